package txn

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/colscan"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// A scan for some series and times of a shard that is being written returns all their rows and few
// others, from sorted parts, packed parts and parts with changed rows.
func TestPickSeriesFromParts(t *testing.T) {
	gotest.Slow(t)
	const series, steps = 40, 300
	for name, lead := range map[string]int{"integers": 1, "text": 2} {
		t.Run(name, func(t *testing.T) {
			e := newEnvOf(t, 1, func(o *Options) { o.SealQuiet, o.hotWrites = -1, 10 })
			tbl := e.table(func(t *schema.Table) { t.OrderBy, t.Width = []int{lead, 0}, 1e9 })
			// The integers of all series agree in their low bits with those of some others.
			rowAt := func(step, s int64) row {
				return row{step, s%20 - 10 + s/20*colscan.FilterBits, fmt.Sprint("h", s), step*series + s}
			}
			leadOf := func(r row) vector.Datum {
				if lead == 1 {
					return vector.IntDatum(r.id)
				}
				return vector.Datum{S: r.host}
			}
			write := func(from, to, batch int64) {
				for ; from < to; from += batch {
					var rows []row
					for i := range batch * series {
						rows = append(rows, rowAt(from+i/series, i%series))
					}
					e.insert(tbl, rows...)
				}
			}
			write(0, 120, 1)
			e.all(tbl) // moves the horizon
			require.NoError(t, e.packHot())
			write(120, 270, 50)
			write(270, steps, 1)

			rng := rand.New(rand.NewPCG(1, uint64(lead)))
			check := func(count int, lo, hi int64) (wanted, returned int) {
				spec := read.Spec{Table: tbl, Columns: []int{0, 1, 2, 3}, Lo: lo, Hi: hi}
				for _, s := range rng.Perm(series)[:count] {
					spec.Leads = append(spec.Leads, leadOf(rowAt(0, int64(s))))
				}
				slices.SortFunc(spec.Leads, read.CompareLeads)
				unwanted := func(r row) bool {
					return r.ts < lo || r.ts >= hi || count > 0 && !slices.Contains(spec.Leads, leadOf(r))
				}
				var got []row
				e.scan(spec, func(m read.Morsel, out []vector.Vector) {
					for i := range m.Rows() {
						got = append(got, row{out[0].Int(i), out[1].Int(i), string(out[2].Bytes(i)), out[3].Int(i)})
					}
				})
				returned = len(got)
				got, want := slices.DeleteFunc(got, unwanted), slices.DeleteFunc(e.all(tbl), unwanted)
				for _, rows := range [][]row{got, want} {
					slices.SortFunc(rows, func(a, b row) int { return int(a.v - b.v) })
				}
				require.True(t, slices.Equal(want, got), "%d series in [%d, %d): %d rows, not %d", count, lo, hi, len(got), len(want))
				return len(want), returned
			}
			checkAll := func() {
				for _, count := range []int{0, 1, 3, 10, 30} {
					for _, lo := range []int64{0, 119, 169, steps - 1} {
						check(count, lo, lo+1+rng.Int64N(100))
					}
				}
			}
			wanted, returned := check(2, math.MinInt64, math.MaxInt64)
			require.Equal(t, []int{2 * steps, 2 * steps}, []int{wanted, returned})
			_, returned = check(0, 0, 10)
			require.Less(t, returned, steps*series/2)
			checkAll()

			e.change(tbl, func(tx *Txn, all []found) {
				e.deleteAll(tx, tbl, slices.DeleteFunc(all, func(f found) bool { return f.ts != 119 && f.ts != 169 && f.ts != 280 }))
			})
			checkAll()
		})
	}
}

// A part that does not fit into one morsel and then ends the next one is returned only once.
func TestLargePartAfterSmallOne(t *testing.T) {
	e := newEnvOf(t, 1, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.table(func(t *schema.Table) { t.OrderBy, t.Width = []int{1, 0}, 1e9 })
	total := 0
	for _, n := range []int{500, 4000, 500, 4000} {
		var rows []row
		for range n {
			rows = append(rows, row{int64(total), 1, "h", 0})
			total++
		}
		e.insert(tbl, rows...)
	}
	returned := 0
	e.scan(read.Spec{Table: tbl, Columns: []int{0}, Lo: 0, Hi: int64(total)}, func(m read.Morsel, _ []vector.Vector) {
		returned += m.Rows()
		require.LessOrEqual(t, returned, total)
	})
	require.Equal(t, total, returned)
}
