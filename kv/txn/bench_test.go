package txn

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// flights creates the table of the performance targets: slices of 15 minutes.
func (e *env) flights(change func(*schema.Table)) *schema.Table {
	return e.table(func(t *schema.Table) {
		t.Width = 900e6
		t.Columns = []schema.Column{
			{ID: 1, Name: "ts", Type: types.Of(types.Timestamp)},
			{ID: 2, Name: "delay", Type: types.Of(types.Int4)},
			{ID: 3, Name: "distance", Type: types.Of(types.Int4)},
			{ID: 4, Name: "origin", Type: types.Of(types.Text)},
			{ID: 5, Name: "destination", Type: types.Of(types.Text)},
		}
		if change != nil {
			change(t)
		}
	})
}

// flightBatch returns n rows in time order from row at on, 190 in a slice.
func flightBatch(at, n int) *vector.Batch {
	airports := []string{"ABQ", "ATL", "DFW", "DEN", "JFK", "LAX", "ORD", "SEA"}
	b := &vector.Batch{Len: n}
	ts := &vector.Vector{Kind: vector.Int64, Len: n, I64: make([]int64, n)}
	delay := &vector.Vector{Kind: vector.Int32, Len: n, I32: make([]int32, n)}
	distance := &vector.Vector{Kind: vector.Int32, Len: n, I32: make([]int32, n)}
	b.Cols = []*vector.Vector{ts, delay, distance}
	for k := range 2 {
		v := &vector.Vector{Kind: vector.Bytes, Len: n}
		for i := range n {
			v.Spans = append(v.Spans, vector.Span{Off: uint32(len(v.Arena)), Len: 3})
			v.Arena = append(v.Arena, airports[(i*7+k*3)%8]...)
		}
		b.Cols = append(b.Cols, v)
	}
	for i := range n {
		ts.I64[i] = int64(at+i) * (900_000_000 / 190)
		delay.I32[i], distance.I32[i] = int32(i%90-20), int32((at+i)%2500)
	}
	return b
}

// cpu returns the processor time that the process has used.
func cpu(t testing.TB) time.Duration {
	var u syscall.Rusage
	require.NoError(t, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// reportLoops reports what processor time for so many rows, or keys, is beside a plain loop: how many values of a
// slice that adds up meanwhile. The slice fits no cache of a core, as the column of BenchmarkReadings does not.
func reportLoops(b *testing.B, took time.Duration, rows int) {
	b.StopTimer()
	values := slices.Repeat([]int64{1}, 3*8640*100)
	var times []time.Duration
	for range 9 {
		began := cpu(b)
		if sumOf(values) != int64(len(values)) {
			b.Fatal("no sum")
		}
		times = append(times, cpu(b)-began)
	}
	b.ReportMetric(float64(took)/float64(rows)*float64(len(values))/float64(middle(times)), "loop-values/row")
}

// metrics creates the table of readings of the performance targets.
func (e *env) metrics(change func(*schema.Table)) *schema.Table {
	return e.table(func(t *schema.Table) {
		change(t)
		t.Width = 900e6
		t.Columns = []schema.Column{{ID: 1, Name: "ts", Type: types.Of(types.Timestamp)}, {ID: 2, Name: "host", Type: types.Of(types.Text)}}
		for i := range 10 {
			t.Columns = append(t.Columns, schema.Column{ID: schema.ColumnID(3 + i), Name: fmt.Sprint("m", i), Type: types.Of(types.Float8)})
		}
	})
}

// metricBatches returns readings of 100 hosts each 10 seconds, as they come: walks between 0
// and 100 in steps of up to 1, rounded to so many digits.
func metricBatches(rows, digits int) (all []*vector.Batch) {
	r := rand.New(rand.NewPCG(1, 1))
	now := make([]float64, 1000)
	scale := math.Pow10(digits)
	kinds := append([]vector.Kind{vector.Int64, vector.Bytes}, slices.Repeat([]vector.Kind{vector.Float64}, 10)...)
	row, hosts := make([]vector.Datum, len(kinds)), make([]vector.Datum, 100)
	for i := range hosts {
		hosts[i] = vector.StringDatum(fmt.Sprint("host_", i))
	}
	for at := 0; at < rows; {
		b := vector.NewBuilder(kinds...)
		for ; at < rows && b.Len() < 4000; at++ {
			row[0], row[1] = vector.IntDatum(int64(at/100)*10e6), hosts[at%100]
			for i := range 10 {
				v := &now[at%100*10+i]
				*v = min(max(*v+2*r.Float64()-1, 0), 100)
				row[2+i] = vector.FloatDatum(math.Round(*v*scale) / scale)
			}
			_ = b.AppendDatums(row)
		}
		all = append(all, b.Batch())
	}
	return all
}

// What a bulk load costs from batches to the acknowledged commit; and, in rows for each second
// of one core, with all that follows: log, apply, segments, what the store makes of it; and
// what is on disk in the end, in bytes a row: of the segments and in all.
func BenchmarkLoad(b *testing.B) {
	flights := func(rows int) (all []*vector.Batch) {
		for at := 0; at < rows; at += 4000 {
			all = append(all, flightBatch(at, 4000))
		}
		return all
	}
	integers := func(rows int) []*vector.Batch { return metricBatches(rows, 0) }
	decimals := func(rows int) []*vector.Batch { return metricBatches(rows, 2) }
	plain := func(e *env) *schema.Table { return e.metrics(func(*schema.Table) {}) }
	ordered := func(e *env) *schema.Table { return e.metrics(func(t *schema.Table) { t.OrderBy = []int{1, 0} }) }
	indexed := func(e *env) *schema.Table {
		return e.metrics(func(t *schema.Table) {
			t.Indexes = []schema.Index{
				{ID: 1, Name: "host", Keys: []schema.IndexKey{{Column: 1}, {Column: 0, Desc: true}}, State: schema.IndexReady},
				{ID: 2, Name: "ts", Keys: []schema.IndexKey{{Column: 0, Desc: true}}, State: schema.IndexReady},
			}
		})
	}
	for _, load := range []struct {
		name    string
		table   func(*env) *schema.Table
		batches func(rows int) []*vector.Batch
		rows    int
	}{
		{"flights", func(e *env) *schema.Table { return e.flights(nil) }, flights, 1_000_000},
		{"flights with a key", func(e *env) *schema.Table {
			return e.flights(func(t *schema.Table) { t.Key = []int{0, 2, 1, 3} })
		}, flights, 400_000},
		{"integers", plain, integers, 1_000_000},
		{"two decimals", plain, decimals, 1_000_000},
		{"integers by host", ordered, integers, 1_000_000},
		{"two decimals by host", ordered, decimals, 1_000_000},
		{"two indexes", indexed, decimals, 400_000},
	} {
		b.Run(load.name, func(b *testing.B) {
			e := newEnv(b, func(o *Options) { o.MaxTxnBytes, o.SealQuiet = 1<<30, -1 })
			rows, batches := 0, load.batches(load.rows)
			runtime.GC() // of what it took to make them
			b.ResetTimer()
			began, took := cpu(b), time.Duration(0)
			for range b.N {
				start := time.Now()
				tbl := load.table(e)
				tx := e.begin(ReadCommitted)
				for some := range slices.Chunk(batches, 16) { // as INSERT and COPY gather them
					require.NoError(b, tx.Expect(bg, tbl, slices.Values(some)))
					for _, batch := range some {
						require.NoError(b, tx.Insert(bg, tbl, batch))
						rows += batch.Len
					}
				}
				require.NoError(b, tx.Commit(bg))
				took += time.Since(start)
				e.read(tbl, nil, func(read.Morsel) {}) // when all groups have the commit
				require.NoError(b, e.db.Leaders.Seal(bg, tbl.ID))
				require.NoError(b, e.data.Flush())
			}
			b.ReportMetric(float64(rows)/took.Seconds()/1e6, "Mrows/s")
			used := cpu(b) - began
			b.ReportMetric(float64(rows)/used.Seconds()/1e6, "Mrows/core-s")
			reportLoops(b, used, rows)
			var all, segments uint64
			for g := range schema.GroupID(4) {
				from, to := keys.GroupBounds(g)
				require.NoError(b, e.data.Compact(bg, from, to))
				n, err := e.data.DiskUsage(from, to)
				require.NoError(b, err)
				all += n
				n, err = e.data.DiskUsage(keys.KindBounds(g, keys.KindColumn))
				require.NoError(b, err)
				segments += n
			}
			b.ReportMetric(float64(segments)/float64(rows), "sealed-B/row")
			b.ReportMetric(float64(all)/float64(rows), "B/row")
		})
	}
}

// What a scan with one worker costs: of the parts of a load, of segments, and of segments after
// one row of a hundred has changed.
func BenchmarkScan(b *testing.B) {
	const rows = 400_000
	e := newEnv(b, func(o *Options) { o.MaxTxnBytes, o.SealQuiet = 1<<30, -1 })
	tbl := e.flights(nil)
	tx := e.begin(ReadCommitted)
	for at := 0; at < rows; at += 4000 {
		require.NoError(b, tx.Insert(bg, tbl, flightBatch(at, 4000)))
	}
	require.NoError(b, tx.Commit(bg))
	tx = e.begin(ReadCommitted)
	sc, err := tx.Scan(bg, read.Spec{Table: tbl, Lo: math.MinInt64, Hi: math.MaxInt64}) // waits until all is applied
	require.NoError(b, err)
	require.NoError(b, sc.Close())
	from, _ := keys.GroupBounds(0)
	_, to := keys.GroupBounds(10)
	require.NoError(b, e.data.Compact(context.Background(), from, to))
	for _, state := range []struct {
		name    string
		prepare func()
	}{
		{"parts", func() {}},
		{"segments", func() { require.NoError(b, e.db.Leaders.Seal(bg, tbl.ID)) }},
		{"changed", func() { e.changeOne(tbl, 100) }},
	} {
		state.prepare()
		for _, columns := range [][]int{{}, {1}, {0, 1, 2, 3, 4}} {
			b.Run(fmt.Sprintf("%s/columns=%d", state.name, len(columns)), func(b *testing.B) {
				var out [5]vector.Vector
				b.ReportAllocs()
				began := cpu(b)
				for b.Loop() {
					require.Equal(b, rows, e.read(tbl, columns, func(m read.Morsel) {
						for i := range columns {
							require.NoError(b, m.Decode(i, 0, m.Rows(), &out[i]))
						}
					}))
				}
				b.ReportMetric(float64(b.N)*rows/(cpu(b)-began).Seconds()/1e6, "Mrows/core-s")
			})
		}
	}
}

// read gives f the morsels of a whole table and returns the number of rows.
func (e *env) read(tbl *schema.Table, columns []int, f func(read.Morsel)) (n int) {
	tx := e.begin(ReadCommitted)
	sc, err := tx.Scan(bg, read.Spec{Table: tbl, Columns: columns, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true})
	require.NoError(e.t, err)
	r, err := sc.Open()
	require.NoError(e.t, err)
	for {
		m, err := r.Next()
		require.NoError(e.t, err)
		if m == nil {
			break
		}
		n += m.Rows()
		f(m)
	}
	require.NoError(e.t, r.Close())
	require.NoError(e.t, sc.Close())
	require.NoError(e.t, tx.Commit(bg))
	return n
}

// changeOne updates one of so many rows of a table.
func (e *env) changeOne(tbl *schema.Table, of int) {
	tx := e.begin(ReadCommitted)
	seen := 0
	var columns []int
	for o := range tbl.Columns {
		columns = append(columns, o)
	}
	e.read(tbl, append(columns, read.Locator), func(m read.Morsel) {
		cols := make([]vector.Vector, len(columns)+1)
		var sel []uint16
		for i := range cols {
			require.NoError(e.t, m.Decode(i, 0, m.Rows(), &cols[i]))
		}
		for i := range m.Rows() {
			if seen++; seen%of == 0 {
				sel = append(sel, uint16(i))
			}
		}
		b := &vector.Batch{Len: m.Rows(), Sel: sel}
		for i := range columns {
			b.Cols = append(b.Cols, &cols[i])
		}
		require.NoError(e.t, tx.Update(bg, tbl, &cols[len(columns)], b, nil))
	})
	require.NoError(e.t, tx.Commit(bg))
}

// What transactions of one row cost.
func BenchmarkSmall(b *testing.B) {
	e := newEnv(b, nil)
	plain, keyed := e.table(nil), e.table(func(t *schema.Table) { t.Key = []int{0, 1} })
	for name, tbl := range map[string]*schema.Table{"insert": plain, "insert keyed": keyed} {
		b.Run(name, func(b *testing.B) {
			i := int64(0)
			for b.Loop() {
				i++
				e.insert(tbl, row{i % 1000, i, "host", i})
			}
		})
	}
	accounts := e.table(func(t *schema.Table) { t.Time, t.Width, t.Key = -1, 0, []int{1} })
	const rows = 100_000
	var all []row
	for i := range int64(rows) {
		all = append(all, row{i, i, "host", i})
	}
	for part := range slices.Chunk(all, 4000) {
		e.insert(accounts, part...)
	}
	require.NoError(b, e.data.Flush()) // rows that nobody uses do not lie in a table of memory
	for name, different := range map[string]int64{"select by key": rows, "select by key, in use": 1000} {
		b.Run(name, func(b *testing.B) {
			at, found, began := int64(0), 0, cpu(b)
			for b.Loop() {
				at = (at + 7919) % different
				e.scan(read.Spec{Table: accounts, Columns: []int{3}, Key: []vector.Datum{vector.IntDatum(at)}}, func(m read.Morsel, _ []vector.Vector) { found += m.Rows() })
			}
			b.ReportMetric(float64((cpu(b)-began).Microseconds())/float64(b.N), "cpu-µs/op")
			require.Equal(b, b.N, found)
		})
	}
}

// What three days of readings cost that come in transactions of 100 rows, in rows for each second of one
// core, until all of them are in segments on disk. Several clients share the cost of commits.
func BenchmarkBatches(b *testing.B) {
	const commits = 3 * 24 * 360
	batches := metricBatches(100_000, 0)
	for _, key := range []struct {
		name    string
		columns []int
	}{{"none", nil}, {"time,host", []int{0, 1}}, {"host,time", []int{1, 0}}} {
		for _, clients := range []int{1, 16} {
			b.Run(fmt.Sprintf("key=%s/clients=%d", key.name, clients), func(b *testing.B) {
				e := newEnv(b, nil)
				began := cpu(b)
				for b.Loop() {
					tbl := e.metrics(func(t *schema.Table) { t.Key = key.columns })
					e.insertReadings(b, tbl, batches, commits, clients)
					require.NoError(b, e.db.Leaders.Seal(bg, tbl.ID))
					require.NoError(b, e.data.Flush())
				}
				used := cpu(b) - began
				b.ReportMetric(float64(b.N)*commits*100/used.Seconds()/1e6, "Mrows/core-s")
				reportLoops(b, used, b.N*commits*100)
			})
		}
	}
}

// insertReadings commits so many times the next readings of 100 hosts, by so many clients.
func (e *env) insertReadings(b *testing.B, tbl *schema.Table, batches []*vector.Batch, commits, clients int) {
	var next atomic.Int64
	var wg sync.WaitGroup
	for range clients {
		wg.Go(func() {
			var w vector.Window
			now := &vector.Vector{Kind: vector.Int64, Len: 100, I64: make([]int64, 100)}
			for i := int(next.Add(1)) - 1; i < commits; i = int(next.Add(1)) - 1 {
				tx, at := e.db.Begin(ReadCommitted), i%1000*100
				batch := w.Slice(batches[at/4000].Cols, at%4000, at%4000+100)
				for j := range now.I64 {
					now.I64[j] = int64(i) * 10e6
				}
				batch.Cols[0] = now
				tx.setRetried(true) // as a statement that is alone
				if err := tx.Insert(bg, tbl, batch); err != nil {
					b.Error(err)
				}
				if err := tx.Commit(bg); err != nil {
					b.Error(err)
				}
			}
		})
	}
	wg.Wait()
}
