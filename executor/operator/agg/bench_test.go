package agg_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/executor/operator/agg"
	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/vector/vectortest"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// benchTypes: carrier code, host name, time, delay, price, exact price, and a host whose rows
// are together.
var benchTypes = optest.Types(types.Text, types.Text, types.Timestamp, types.Int4, types.Float8, types.Numeric, types.Text)

func benchBatches(n int) []*vector.Batch {
	r := rand.New(rand.NewPCG(1, 1))
	var batches []*vector.Batch
	hosts := vector.NewBuilder(vector.Bytes)
	for i := range 100 {
		if err := hosts.AppendDatums([]vector.Datum{vector.StringDatum(fmt.Sprintf("host_%02d", i))}); err != nil {
			panic(err)
		}
	}
	dict := &vector.Dictionary{ID: 1 << 60, Values: hosts.Columns()[0], Sorted: true}
	for i := range n {
		rows := make([]optest.Row, vector.MaxRows)
		for k := range rows {
			rows[k] = optest.Row{
				vector.StringDatum(fmt.Sprintf("%03d", r.IntN(350))), vector.StringDatum(fmt.Sprintf("host_%05d", r.IntN(350))),
				vector.IntDatum(int64(i*vector.MaxRows+k) * 60e6 / 4), vector.IntDatum(int64(r.IntN(2000) - 100)), vector.FloatDatum(float64(r.IntN(100000)) / 100),
				vector.StringDatum(string(decimal.EncodeInt64(nil, r.Int64N(100000), 2))), vector.NullDatum,
			}
			if r.IntN(50) == 0 {
				rows[k][3] = vector.NullDatum
			}
		}
		b := vectortest.Batch(vector.KindsOf(benchTypes), rows)
		b.Cols[5] = new(vector.Scratch).Scale(b.Cols[5], b.Rows()) // as a segment gives it
		codes := make([]uint32, len(rows))
		for k := range codes {
			codes[k] = uint32((i*vector.MaxRows + k) / 360 % 100)
		}
		b.Cols[6] = &vector.Vector{Kind: vector.Bytes, Form: vector.Dict, Dict: dict, Codes: codes, Len: len(codes)}
		batches = append(batches, b)
	}
	return batches
}

func col(i int) expr.Expr { return expr.Column{Index: i, T: benchTypes[i]} }

func call(id function.ID, args ...expr.Expr) physical.Agg {
	s := function.ByID(id)
	return physical.Agg{Func: id, Args: args, T: types.Of(s.Result)}
}

// BenchmarkAggregate measures whole aggregations of 3 million rows in memory.
func BenchmarkAggregate(b *testing.B) {
	const rows = 3 << 20
	batches := benchBatches(64)
	hour := expr.Call{
		Func: "date_trunc(text,timestamp)", T: types.Of(types.Timestamp),
		Args: []expr.Expr{expr.Const{Value: vector.StringDatum("hour"), T: types.Of(types.Text)}, col(2)},
	}
	for _, c := range []struct {
		name string
		keys []expr.Expr
		aggs []physical.Agg
	}{
		{"none/avg(int4)", nil, []physical.Agg{call("avg(int4)", col(3))}},
		{"none/sum(float8)", nil, []physical.Agg{call("sum(float8)", col(4))}},
		{"none/sum(numeric)", nil, []physical.Agg{call("sum(numeric)", col(5))}},
		{"text3/avg(numeric)", []expr.Expr{col(0)}, []physical.Agg{call("avg(numeric)", col(5))}},
		{"numeric/count", []expr.Expr{col(5)}, []physical.Agg{call("count()")}},
		{"text3/count", []expr.Expr{col(0)}, []physical.Agg{call("count()")}},
		{"text3/avg(int4)", []expr.Expr{col(0)}, []physical.Agg{call("avg(int4)", col(3))}},
		{"text10/avg(int4)", []expr.Expr{col(1)}, []physical.Agg{call("avg(int4)", col(3))}},
		{"text3/avg(int4),max(int4),count", []expr.Expr{col(0)}, []physical.Agg{call("avg(int4)", col(3)), call("max(int4)", col(3)), call("count()")}},
		{"text3/avg(float8)", []expr.Expr{col(0)}, []physical.Agg{call("avg(float8)", col(4))}},
		{"hour/avg(int4)", []expr.Expr{hour}, []physical.Agg{call("avg(int4)", col(3))}},
		{"hour,text3/avg(int4)", []expr.Expr{hour, col(0)}, []physical.Agg{call("avg(int4)", col(3))}},
		{"host/avg(int4)", []expr.Expr{col(6)}, []physical.Agg{call("avg(int4)", col(3))}},
		{"hour,host/avg(int4)", []expr.Expr{hour, col(6)}, []physical.Agg{call("avg(int4)", col(3))}},
		{"hour,host/max(float8)", []expr.Expr{hour, col(6)}, []physical.Agg{call("max(float8)", col(4))}},
		{"text3/count(distinct int4)", []expr.Expr{col(0)}, []physical.Agg{{Func: "count(any)", Args: []expr.Expr{col(3)}, T: types.Of(types.Int8), Distinct: true}}},
	} {
		b.Run(c.name, func(b *testing.B) {
			q := optest.Context(b, op.Options{})
			from := optest.CPU(b)
			for b.Loop() {
				a, err := agg.New(&optest.Batches{All: batches, Times: rows / vector.MaxRows / len(batches)}, benchTypes, &physical.Aggregate{Keys: c.keys, Aggs: c.aggs})
				require.NoError(b, err)
				require.NoError(b, a.Open(q))
				for {
					out, err := a.Next()
					require.NoError(b, err)
					if out == nil {
						break
					}
				}
				require.NoError(b, a.Close())
			}
			b.ReportMetric(float64(optest.CPU(b)-from)/float64(b.N)/rows, "cpu-ns/row")
		})
	}
}

// An aggregation's work per batch allocates nothing once its groups are known.
func TestAggregateAllocations(t *testing.T) {
	if invariants.Enabled {
		t.Skip("test builds allocate in their checks")
	}
	batches := benchBatches(4)
	run := func(n int) func() {
		return func() {
			q := optest.Context(t, op.Options{})
			a, err := agg.New(&optest.Batches{All: batches, Times: n / len(batches)}, benchTypes, &physical.Aggregate{
				Keys: []expr.Expr{col(0)}, Aggs: []physical.Agg{call("avg(int4)", col(3)), call("max(int4)", col(3)), call("count()"), call("sum(float8)", col(4)), call("sum(numeric)", col(5))},
			})
			require.NoError(t, err)
			require.NoError(t, a.Open(q))
			_, err = a.Next()
			require.NoError(t, err)
			require.NoError(t, a.Close())
		}
	}
	few, many := testing.AllocsPerRun(5, run(8)), testing.AllocsPerRun(5, run(208))
	require.Less(t, many-few, 4.0, "allocations of 200 batches: %v with 8, %v with 208", few, many)
}
