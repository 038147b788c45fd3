package window_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/executor/operator/window"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/vector/vectortest"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// partitionRows is how many rows a partition of the benchmark has.
const partitionRows = 3000

// BenchmarkWindow measures calls over a million rows that are in order already, per
// row of processor time, the median of the runs: what the whole operator takes, what of that is
// the keeping of its input until a partition is whole, which every call shares, and
// what a bare loop takes that computes the same over the vectors of one partition
// after the other.
func BenchmarkWindow(b *testing.B) {
	ts := optest.Types(types.Int8, types.Int8, types.Int4, types.Float8)
	var batches []*vector.Batch
	for n := 0; len(batches) < 4; {
		rows := make([]optest.Row, vector.MaxRows)
		for k := range rows {
			rows[k] = optest.Row{
				vector.IntDatum(int64(n / partitionRows)), vector.IntDatum(int64(n)), vector.IntDatum(int64(n * 7919 % 1000)), vector.FloatDatum(float64(n*7919%1000) / 8),
			}
			n++
		}
		batches = append(batches, vectortest.Batch(vector.KindsOf(ts), rows))
	}
	// As an operator below gives them, the vectors stand in the processor's cache.
	for len(batches) < 256 {
		batches = append(batches, batches[:4]...)
	}
	n := len(batches) * vector.MaxRows
	col := func(i int) expr.Expr { return expr.Column{Index: i, T: ts[i]} }
	rows := func(start, end physical.FrameBound) physical.Frame {
		return physical.Frame{Mode: physical.RowsFrame, Start: start, End: end}
	}
	preceding := func(n int64) physical.FrameBound {
		return physical.FrameBound{Kind: physical.Preceding, Offset: number(n)}
	}
	current, whole := physical.FrameBound{Kind: physical.CurrentRow}, physical.Frame{End: physical.FrameBound{Kind: physical.UnboundedFollowing}}
	run := func(calls ...physical.WindowCall) time.Duration {
		n := &physical.Window{Partition: []expr.Expr{col(0)}, Order: []physical.SortKey{{Expr: col(1)}}, Calls: calls}
		o, err := window.New(&optest.Batches{All: batches}, ts, n)
		require.NoError(b, err)
		q := op.NewContext(b.Context(), op.Options{})
		defer q.Close()
		start := optest.CPU(b)
		require.NoError(b, o.Open(q))
		for {
			batch, err := o.Next()
			require.NoError(b, err)
			if batch == nil {
				break
			}
		}
		require.NoError(b, o.Close())
		return optest.CPU(b) - start
	}
	for _, c := range []struct {
		name  string
		id    function.ID
		arg   int
		frame physical.Frame
		bare  func(ints []int32, floats []float64)
	}{
		{"row_number", "row_number()", -1, physical.DefaultFrame, bareNumber},
		{"rank", "rank()", -1, physical.DefaultFrame, nil},
		{"lag", "lag(anyelement)", 3, physical.DefaultFrame, bareLag},
		{"lead", "lead(anyelement)", 3, physical.DefaultFrame, bareLag},
		{"running sum", "sum(int4)", 2, physical.DefaultFrame, bareSum},
		{"running sum of floats", "sum(float8)", 3, physical.DefaultFrame, bareFloatSum},
		{"moving avg of 7", "avg(float8)", 3, rows(preceding(6), current), bareMoving},
		{"avg of the partition", "avg(float8)", 3, whole, bareWhole},
		{"moving min of 100", "min(int4)", 2, rows(preceding(99), current), nil},
		{"moving stddev of 100", "stddev(float8)", 3, rows(preceding(99), current), nil},
		{"range sum of 100", "sum(int4)", 2, physical.Frame{Start: preceding(99), End: current}, nil},
	} {
		b.Run(c.name, func(b *testing.B) {
			w := physical.WindowCall{Func: c.id, Frame: c.frame, T: types.Of(function.ByID(c.id).Result)}
			if c.arg >= 0 {
				w.Args = []expr.Expr{col(c.arg)}
			}
			if function.ByID(c.id).Kind == function.Window && c.arg >= 0 {
				w.T = ts[c.arg]
			}
			var all, keeping, bare []time.Duration
			for b.Loop() {
				all, keeping = append(all, run(w)), append(keeping, run())
				if c.bare == nil {
					continue
				}
				start := optest.CPU(b)
				for _, batch := range batches {
					for at := 0; at < batch.Len; at += partitionRows {
						to := min(at+partitionRows, batch.Len)
						c.bare(batch.Cols[2].I32[at:to], batch.Cols[3].F64[at:to])
					}
				}
				bare = append(bare, optest.CPU(b)-start)
			}
			b.ReportMetric(0, "ns/op")
			for _, m := range []struct {
				name  string
				times []time.Duration
			}{{"ns/row", all}, {"ns/row-kept", keeping}, {"ns/row-bare", bare}} {
				if len(m.times) > 0 {
					slices.Sort(m.times)
					b.ReportMetric(float64(m.times[len(m.times)/2].Nanoseconds())/float64(n), m.name)
				}
			}
		})
	}
}

// What the bare loops write.
var (
	bareInts   [partitionRows]int64
	bareFloats [partitionRows]float64
)

func bareNumber(ints []int32, _ []float64) {
	out := bareInts[:len(ints)]
	for i := range out {
		out[i] = int64(i + 1)
	}
}

func bareLag(_ []int32, floats []float64) {
	bareFloats[0] = 0
	copy(bareFloats[1:], floats)
}

func bareSum(ints []int32, _ []float64) {
	out, sum := bareInts[:len(ints)], int64(0)
	for i, x := range ints {
		sum += int64(x)
		out[i] = sum
	}
}

func bareFloatSum(_ []int32, floats []float64) {
	out, sum := bareFloats[:len(floats)], 0.0
	for i, x := range floats {
		sum += x
		out[i] = sum
	}
}

func bareMoving(_ []int32, floats []float64) {
	out, sum := bareFloats[:len(floats)], 0.0
	for i, x := range floats {
		sum += x
		n := i + 1
		if i >= 7 {
			sum -= floats[i-7]
			n = 7
		}
		out[i] = sum / float64(n)
	}
}

func bareWhole(_ []int32, floats []float64) {
	sum := 0.0
	for _, x := range floats {
		sum += x
	}
	avg, out := sum/float64(len(floats)), bareFloats[:len(floats)]
	for i := range out {
		out[i] = avg
	}
}
