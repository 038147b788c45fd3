package txn

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/internal/sortcache"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// sortsAtOnce makes each scan for some series ask for the shards whose parts it opens.
var sortsAtOnce = sortcache.Options{MinParts: 1}

// A scan for one series of a shard that is being written reads the sorted copy. Whatever happens to the
// shard afterwards, each transaction sees exactly the rows that the test has committed before its snapshot.
func TestFreshRowsAreSorted(t *testing.T) {
	const series = 40
	e := newEnvOf(t, 1, func(o *Options) { o.SealQuiet, o.sorting, o.searchRows, o.groupRows = -1, sortsAtOnce, 1, 256 })
	tbl := e.table(func(t *schema.Table) { t.OrderBy, t.Width = []int{1, 0}, 1e9 })
	var want []row // of series 7
	step := int64(0)
	scrape := func() (rows []row) {
		for s := range int64(series) {
			rows = append(rows, row{step, s, fmt.Sprint("h", s), step})
		}
		step++
		return rows
	}
	write := func(scrapes int) {
		for range scrapes {
			rows := scrape()
			e.insert(tbl, rows...)
			want = append(want, rows[7])
		}
	}
	// check returns how many of the rows came from sorted runs or segments.
	check := func(tx *Txn, want []row) (sorted int) {
		t.Helper()
		if tx == nil {
			tx = e.begin(RepeatableRead)
			defer func() { require.NoError(t, tx.Commit(bg)) }()
		}
		sc, err := tx.Scan(bg, read.Spec{Table: tbl, Columns: []int{0, 1, 2, 3}, Lo: math.MinInt64, Hi: math.MaxInt64, Leads: []vector.Datum{vector.IntDatum(7)}})
		require.NoError(t, err)
		r, err := sc.Open()
		require.NoError(t, err)
		var got []row
		for m, err := r.Next(); m != nil || err != nil; m, err = r.Next() {
			require.NoError(t, err)
			var out [4]vector.Vector
			for col := range out {
				require.NoError(t, m.Decode(col, 0, m.Rows(), &out[col]))
			}
			for i := range m.Rows() {
				if out[1].Int(i) == 7 {
					if got = append(got, row{out[0].Int(i), 7, string(out[2].Bytes(i)), out[3].Int(i)}); m.Sorted() {
						sorted++
					}
				}
			}
		}
		require.NoError(t, r.Close())
		require.NoError(t, sc.Close())
		byTime := func(a, b row) int { return int(a.ts - b.ts) }
		require.Equal(t, slices.SortedFunc(slices.Values(want), byTime), slices.SortedFunc(slices.Values(got), byTime))
		return sorted
	}
	sortAll := func() {
		t.Helper()
		require.NoError(t, e.db.Leaders.Sealer.SortFresh(bg)) // this drops the runs that a write has made useless
		check(nil, want)
		require.NoError(t, e.db.Leaders.Sealer.SortFresh(bg))
		require.Equal(t, len(want), check(nil, want))
	}
	held := func() int64 { return e.db.opts.Data.Cache().Held(store.SortedRows) }

	write(20)
	require.NoError(t, e.db.Leaders.Sealer.SortFresh(bg))
	require.Zero(t, held(), "no scan has asked for the shard")
	for _, scrapes := range []int{0, 3, 3, 30, 1} {
		write(scrapes)
		sortAll()
	}
	require.Positive(t, held())

	// Packing joins the parts on both sides of the end of the runs.
	write(100)
	require.Equal(t, len(want)-100, check(nil, want))
	require.NoError(t, e.packHot())
	sortAll()

	// An open transaction holds the end of the runs back, so that committed rows follow them.
	write(1)
	open := e.begin(ReadCommitted)
	require.NoError(t, open.Insert(bg, tbl, batchOf(scrape())))
	write(1)
	check(nil, want)
	require.NoError(t, e.db.Leaders.Sealer.SortFresh(bg))
	check(nil, want)
	require.NoError(t, open.Rollback(bg))

	// An older snapshot does not see a row whose ID is older than the snapshot, but whose commit is not.
	late, rows := e.begin(ReadCommitted), scrape()
	require.NoError(t, late.Insert(bg, tbl, batchOf(rows)))
	write(2)
	old, seen := e.begin(RepeatableRead), slices.Clone(want)
	check(old, seen)
	require.NoError(t, late.Commit(bg))
	want = append(want, rows[7])
	check(nil, want)
	require.NoError(t, e.db.Leaders.Sealer.SortFresh(bg))
	check(old, seen)
	require.NoError(t, old.Commit(bg))
	sortAll()

	old, seen = e.begin(RepeatableRead), slices.Clone(want)
	e.change(tbl, func(tx *Txn, all []found) {
		e.deleteAll(tx, tbl, slices.DeleteFunc(all, func(f found) bool { return f.ts != 5 }))
		require.NoError(t, tx.Statement(bg))
		check(tx, slices.Delete(slices.Clone(want), 5, 6))
	})
	want = slices.Delete(want, 5, 6)
	require.Zero(t, check(nil, want))
	sortAll()
	check(old, seen)
	require.NoError(t, old.Commit(bg))

	// The segment replaces the runs, and later rows get runs of their own.
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	require.Zero(t, held())
	write(10)
	sortAll()
	require.Positive(t, held())
	e.crash(100, 1)
	sortAll()
}
