package txn

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// BenchmarkReadings measures scans of three days of readings, 100 hosts each 10 seconds, from
// segments with one worker, in processor time: of whole columns, beside a loop over the same
// values in a slice; of one host's rows; of the last row of each host; and of a whole column after
// one row of a hundred has changed, beside the same scan where none has.
func BenchmarkReadings(b *testing.B) {
	const rows = 3 * 8640 * 100
	for _, digits := range []int{0, 2} {
		name := map[int]string{0: "integers", 2: "two decimals"}[digits]
		e := newEnv(b, func(o *Options) { o.MaxTxnBytes, o.SealQuiet = 2<<30, -1 })
		load := func() *schema.Table {
			tbl := e.metrics(func(t *schema.Table) { t.OrderBy = []int{1, 0} })
			tx := e.begin(ReadCommitted)
			for _, batch := range metricBatches(rows, digits) {
				require.NoError(b, tx.Insert(bg, tbl, batch))
			}
			require.NoError(b, tx.Commit(bg))
			e.read(tbl, nil, func(read.Morsel) {}) // when all groups have the commit
			require.NoError(b, e.db.Leaders.Seal(bg, tbl.ID))
			require.NoError(b, e.data.Flush())
			return tbl
		}
		tbl := load()

		whole := read.Spec{Table: tbl, Columns: []int{2}, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true}
		floats := make([]float64, 0, rows)
		e.scan(whole, func(m read.Morsel, out []vector.Vector) { floats = append(floats, out[0].F64...) })
		require.Len(b, floats, rows)
		coefficients := make([]int64, rows)
		for i, f := range floats {
			coefficients[i] = int64(math.Round(f * math.Pow10(digits)))
		}
		var sum float64
		var ints int64
		b.Run(name+"/sum of floats", func(b *testing.B) {
			beside(b, rows, func() {
				e.scan(whole, func(_ read.Morsel, out []vector.Vector) {
					sum += sumOf(out[0].F64)
				})
			}, func() {
				sum += sumOf(floats)
			})
		})
		whole.Decimals, whole.Sums = []int{0}, []int{0}
		coefficientsOf := func(spec read.Spec) func() {
			return func() {
				e.scan(spec, func(_ read.Morsel, out []vector.Vector) {
					if v := &out[0]; v.Form == vector.Packed {
						ints += v.Ints.Sum(0, v.Len)
					} else { // rows that have changed
						sum += sumOf(v.F64[:v.Len])
					}
				})
			}
		}
		b.Run(name+"/sum of coefficients", func(b *testing.B) {
			beside(b, rows, coefficientsOf(whole), func() { ints += sumOf(coefficients) })
		})
		for _, columns := range []int{1, 10} {
			spec := read.Spec{Table: tbl, Columns: []int{1}, Runs: []int{0}, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true}
			for i := range columns {
				spec.Columns, spec.Sums = append(spec.Columns, 2+i), append(spec.Sums, 1+i)
			}
			spec.Decimals = spec.Sums
			sums := make([]int64, 100*columns) // of a host in an hour; who wants all hours adds these up
			b.Run(fmt.Sprintf("%s/by hour and host, columns=%d", name, columns), func(b *testing.B) {
				beside(b, rows, func() {
					e.scan(spec, func(_ read.Morsel, out []vector.Vector) {
						if out[0].Form != vector.Runs {
							b.Fatal("hosts come in no runs")
						}
						for i := range columns {
							from := 0
							for run, end := range out[0].Ends {
								sums[int(out[0].Codes[run])*columns+i] += out[1+i].Ints.Sum(from, int(end))
								from = int(end)
							}
						}
					})
				}, func() {
					for range columns {
						ints += sumOf(coefficients)
					}
				})
			})
		}
		lead := vector.StringDatum("host_7")
		for _, hours := range []int{1, 12} {
			spec := read.Spec{Table: tbl, Columns: []int{0, 1, 2}, Lo: 20 * 3600e6, Hi: int64(20+hours) * 3600e6, Leads: []vector.Datum{lead}}
			b.Run(fmt.Sprintf("%s/one host, hours=%d", name, hours), func(b *testing.B) {
				began := cpu(b)
				for b.Loop() {
					n := 0
					e.scan(spec, func(m read.Morsel, _ []vector.Vector) { n += m.Rows() })
					require.InDelta(b, 360*hours, n, 90) // whole slices
				}
				used := cpu(b) - began
				b.ReportMetric(float64(used.Microseconds())/float64(b.N), "cpu-µs/op")
				reportLoops(b, used, b.N*360*hours)
			})
		}
		b.Run(name+"/last of each host", func(b *testing.B) {
			newest := read.Spec{Table: tbl, Runs: []int{1}, Lo: math.MinInt64, Hi: math.MaxInt64, Order: read.Order{By: read.SliceOrder, Desc: true}}
			for o := range tbl.Columns {
				newest.Columns = append(newest.Columns, o)
			}
			began := cpu(b)
			for b.Loop() {
				require.InDelta(b, 100, e.lastOfEach(newest), 3) // who lies in two morsels counts twice
			}
			used := cpu(b) - began
			b.ReportMetric(float64(used.Microseconds())/float64(b.N), "cpu-µs/op")
			reportLoops(b, used, b.N*100)
		})
		if digits > 0 {
			continue
		}
		changed := whole
		changed.Table = load()
		e.changeOne(changed.Table, 100)
		coefficientsOf(changed)() // the first scan finds the changes
		b.Run(name+"/sum of coefficients, one of 100 changed", func(b *testing.B) {
			beside(b, rows, coefficientsOf(changed), coefficientsOf(whole))
		})
	}
}

// sumOf adds in four registers, so that no addition waits for the one before.
func sumOf[T int64 | float64](vals []T) T {
	var a, b, c, d T
	for ; len(vals) >= 4; vals = vals[4:] {
		a += vals[0]
		b += vals[1]
		c += vals[2]
		d += vals[3]
	}
	for _, x := range vals {
		a += x
	}
	return a + b + c + d
}

// middle returns the median.
func middle(d []time.Duration) time.Duration {
	slices.Sort(d)
	return d[len(d)/2]
}

// scan gives f the morsels of a scan and their columns.
func (e *env) scan(s read.Spec, f func(read.Morsel, []vector.Vector)) {
	tx := e.begin(ReadCommitted)
	sc, err := tx.Scan(bg, s)
	e.must(err)
	r, err := sc.Open()
	e.must(err)
	out := make([]vector.Vector, len(s.Columns))
	for {
		m, err := r.Next()
		if m == nil {
			e.must(err)
			break
		}
		for i := range out {
			e.must(m.Decode(i, 0, m.Rows(), &out[i]))
		}
		f(m, out)
	}
	e.must(r.Close())
	e.must(sc.Close())
	e.must(tx.Commit(bg))
}

// lastOfEach decodes the last row of each host of the newest slice, and returns how many there are.
func (e *env) lastOfEach(s read.Spec) (hosts int) {
	tx := e.begin(ReadCommitted)
	sc, err := tx.Scan(bg, s)
	e.must(err)
	r, err := sc.Open()
	e.must(err)
	var out vector.Vector
	for {
		m, err := r.Next()
		e.must(err)
		if m == nil || m.Seq() > 0 {
			break
		}
		e.must(m.Decode(1, 0, m.Rows(), &out))
		last := slices.Clone(out.Ends)
		for i := range last {
			last[i]--
		}
		for i := range s.Columns {
			e.must(m.DecodeSel(i, last, &out))
		}
		hosts += len(last)
	}
	e.must(r.Close())
	e.must(sc.Close())
	e.must(tx.Commit(bg))
	return hosts
}

// beside reports how many rows scan reads in a second, and how many times as long as loop it takes: medians of runs that
// take turns.
func beside(b *testing.B, rows int, scan, loop func()) {
	var times [2][]time.Duration
	for b.Loop() {
		for i, f := range []func(){scan, loop} {
			began := cpu(b)
			f()
			times[i] = append(times[i], cpu(b)-began)
		}
	}
	a, c := middle(times[0]), middle(times[1])
	b.ReportMetric(float64(rows)/a.Seconds()/1e6, "Mrows/core-s")
	b.ReportMetric(float64(a)/float64(c), "times-beside")
}
