package txn

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/head"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// eagerHeads makes each scan for some series load the heads of its shards, and freeze eight rows or more.
var eagerHeads = head.Options{IsEager: true, FreezeRows: 1, GroupRows: 256}

func sortedByTime(rows []row) []row {
	return slices.SortedFunc(slices.Values(rows), func(a, b row) int { return int(a.ts - b.ts) })
}

// scanSeries returns the rows of some series by time, how many of them were in sorted morsels, and the number of morsels.
func scanSeries(t *testing.T, tx *Txn, tbl *schema.Table, series ...int64) (got []row, sorted, morsels int) {
	spec := read.Spec{Table: tbl, Columns: []int{0, 1, 2, 3}, Lo: math.MinInt64, Hi: math.MaxInt64}
	for _, s := range series {
		spec.Leads = append(spec.Leads, vector.IntDatum(s))
	}
	sc, err := tx.Scan(bg, spec)
	require.NoError(t, err)
	r, err := sc.Open()
	require.NoError(t, err)
	for m, err := r.Next(); m != nil || err != nil; m, err = r.Next() {
		require.NoError(t, err)
		morsels++
		var out [4]vector.Vector
		for col := range out {
			require.NoError(t, m.Decode(col, 0, m.Rows(), &out[col]))
		}
		for i := range m.Rows() {
			if slices.Contains(series, out[1].Int(i)) {
				if got = append(got, row{out[0].Int(i), out[1].Int(i), string(out[2].Bytes(i)), out[3].Int(i)}); m.Sorted() {
					sorted++
				}
			}
		}
	}
	require.NoError(t, r.Close())
	require.NoError(t, sc.Close())
	return sortedByTime(got), sorted, morsels
}

// A scan for one series of a shard that is being written reads its head. Whatever happens to the
// shard afterwards, each transaction sees exactly the rows that the test has committed before its snapshot.
func TestFreshRowsAreSorted(t *testing.T) {
	const series = 40
	e := newEnvOf(t, 1, func(o *Options) { o.SealQuiet, o.heads, o.searchRows = -1, eagerHeads, 1 })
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
		got, sorted, _ := scanSeries(t, tx, tbl, 7)
		require.Equal(t, sortedByTime(want), got)
		return sorted
	}
	sortAll := func() {
		t.Helper()
		check(nil, want) // this drops a head that cannot follow a write
		require.Equal(t, len(want), check(nil, want))
	}
	held := func() int64 { return e.db.opts.Data.Cache().Held(store.SortedRows) }

	write(20)
	require.Zero(t, held(), "no scan has asked for the shard")
	for _, scrapes := range []int{0, 3, 3, 30, 1} {
		write(scrapes)
		sortAll()
	}
	require.Positive(t, held())

	// Packing joins parts that the head has with parts that are in its tail.
	write(100)
	require.NoError(t, e.packHot())
	sortAll()

	// Committed rows follow the row IDs of an open transaction.
	write(1)
	open := e.begin(ReadCommitted)
	require.NoError(t, open.Insert(bg, tbl, batchOf(scrape())))
	write(1)
	check(nil, want)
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
	sortAll()
	check(old, seen)
	require.NoError(t, old.Commit(bg))

	// The segment replaces the head, and later rows get another.
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	require.Zero(t, held())
	write(10)
	sortAll()
	require.Positive(t, held())
	e.crash(100, 1)
	sortAll()
}

// Scattered series are copied out of all runs into one morsel, unless they have many rows.
func TestSeriesArePickedFromRuns(t *testing.T) {
	e := newEnvOf(t, 1, func(o *Options) { o.SealQuiet, o.heads, o.searchRows = -1, eagerHeads, 1 })
	tbl := e.table(func(t *schema.Table) { t.OrderBy, t.Width = []int{1, 0}, 1e9 })
	var all []row
	check := func(series ...int64) (morsels int) {
		t.Helper()
		tx := e.begin(RepeatableRead)
		got, _, morsels := scanSeries(t, tx, tbl, series...)
		require.NoError(t, tx.Commit(bg))
		require.Equal(t, slices.DeleteFunc(slices.Clone(all), func(r row) bool { return !slices.Contains(series, r.id) }), got)
		return morsels
	}
	// Each step makes a run that is too small to be merged with the one before, except for the last.
	for _, scrapes := range []int{50, 9, 1, 150} {
		for range scrapes {
			before := len(all)
			for s := int64(-5); s < 60; s++ {
				if ts := int64(len(all)); s%10 != 3 && (s+ts)%7 != 0 {
					all = append(all, row{ts, s, fmt.Sprint("h", s), ts})
				}
			}
			e.insert(tbl, all[before:]...)
		}
		check(0, 20)
		for first := int64(-7); first < 20; first++ {
			if morsels := check(math.MinInt64, first, first+1, first+20, first+42, math.MaxInt64); scrapes < 150 {
				require.Equal(t, 1, morsels)
			}
		}
	}
}

// A scan for all series from some time on skips the parts that the head knows to be earlier. It must still
// find the rows that have arrived before their time, and those after the load.
func TestRecentRowsBesideSortedCopy(t *testing.T) {
	e := newEnvOf(t, 1, func(o *Options) { o.SealQuiet, o.heads = -1, eagerHeads })
	tbl := e.table(func(t *schema.Table) { t.OrderBy, t.Width = []int{1, 0}, 1e9 })
	var times []int64
	for step, time := range []int64{1, 2, 3, 4, 5, 6, 7, 8, 9, 14, 10, 11, 2, 12, 13, 15, 16, 17} {
		var rows []row
		for s := range int64(600) {
			rows, times = append(rows, row{time, s, "h", 0}), append(times, time)
		}
		e.insert(tbl, rows...)
		tx := e.begin(RepeatableRead)
		if step == 7 {
			scanSeries(t, tx, tbl, 7)
		}
		for lo := range int64(19) {
			want := slices.DeleteFunc(slices.Clone(times), func(time int64) bool { return time < lo })
			require.Equal(t, len(want), countFrom(t, tx, tbl, lo), "from %d at step %d", lo, step)
		}
		require.NoError(t, tx.Commit(bg))
		if step == 15 {
			require.NoError(t, e.packHot())
		}
	}
	require.Positive(t, e.db.opts.Data.Cache().Held(store.SortedRows))
}

// A shard is written again after it has been sealed. A scan for one series must pick its rows out of the new
// parts, also out of the first, instead of returning those parts whole.
func TestSeriesArePickedAfterSegment(t *testing.T) {
	const series = 600
	e := newEnvOf(t, 1, func(o *Options) { o.SealQuiet, o.searchRows = -1, 1 })
	tbl := e.table(func(t *schema.Table) { t.OrderBy, t.Width = []int{1, 0}, 1e9 })
	for step := range int64(12) {
		var rows []row
		for s := range int64(series) {
			rows = append(rows, row{step, s, "h", 0})
		}
		if e.insert(tbl, rows...); step == 9 {
			e.release(tbl)
		}
	}
	leads := []vector.Datum{vector.IntDatum(1), vector.IntDatum(series - 2)}
	require.Equal(t, 4, countReturned(t, e, read.Spec{Table: tbl, Columns: []int{0, 1}, Leads: leads, Lo: 10, Hi: math.MaxInt64}))
}

// A small shard is read whole, but its morsel must not run on into the large one that follows.
func TestSeriesAfterSmallShard(t *testing.T) {
	e := newEnvOf(t, 1, func(o *Options) { o.SealQuiet, o.searchRows = -1, 100 })
	tbl := e.table(func(t *schema.Table) { t.OrderBy, t.Origin = []int{1, 0}, 1 })
	rows := []row{{1, 7, "h", 0}}
	for s := range int64(2000) {
		rows = append(rows, row{1e6 + 1, s, "h", 0})
	}
	e.insert(tbl, rows...)
	e.release(tbl)
	require.Equal(t, 2, countReturned(t, e, read.Spec{Table: tbl, Columns: []int{1}, Leads: []vector.Datum{vector.IntDatum(7)}, Hi: math.MaxInt64}))
}

// One unit has the recent rows of a head, and then the rows that were added to the copy of a shard without a head.
func TestHeadBesideChangedCopy(t *testing.T) {
	e := newEnvOf(t, 1, func(o *Options) { o.SealQuiet, o.heads = -1, head.Options{IsEager: true} })
	tbl := e.table(func(t *schema.Table) { t.OrderBy, t.Origin, t.Width = []int{1, 0}, 380e6, 1e9 })
	rows := []row{{null, 7, "h", 1}, {-5, 7, "h", 2}, {null, 7, "h", 3}, {-4, 7, "h", 4}}
	e.insert(tbl, rows[:2]...)
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	e.insert(tbl, rows[2:]...)
	spec := read.Spec{Table: tbl, Columns: []int{1}, Leads: []vector.Datum{vector.IntDatum(7)}, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true}
	require.Equal(t, len(rows), countReturned(t, e, spec))
}

// countReturned counts the rows that a scan returns, wanted or not.
func countReturned(t *testing.T, e *env, spec read.Spec) int {
	tx := e.begin(RepeatableRead)
	sc, err := tx.Scan(bg, spec)
	require.NoError(t, err)
	r, err := sc.Open()
	require.NoError(t, err)
	returned := 0
	for m, err := r.Next(); m != nil || err != nil; m, err = r.Next() {
		require.NoError(t, err)
		returned += m.Rows()
	}
	require.NoError(t, errors.Join(r.Close(), sc.Close(), tx.Commit(bg)))
	return returned
}

// countFrom counts the rows from a time on.
func countFrom(t *testing.T, tx *Txn, tbl *schema.Table, lo int64) (count int) {
	sc, err := tx.Scan(bg, read.Spec{Table: tbl, Columns: []int{0}, Lo: lo, Hi: math.MaxInt64})
	require.NoError(t, err)
	r, err := sc.Open()
	require.NoError(t, err)
	for m, err := r.Next(); m != nil || err != nil; m, err = r.Next() {
		require.NoError(t, err)
		var times vector.Vector
		require.NoError(t, m.Decode(0, 0, m.Rows(), &times))
		for i := range m.Rows() {
			if times.Int(i) >= lo {
				count++
			}
		}
	}
	require.NoError(t, r.Close())
	require.NoError(t, sc.Close())
	return count
}

// Scans of one series return the rows of a model, while random writes and packing leave many small shards
// in every form. The seeds cover tables with and without a key, each with three settings of heads.
func TestSparseSeriesMatchModel(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { checkSparseSeries(t, seed) })
	}
}

func checkSparseSeries(t *testing.T, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 1))
	isKeyed := seed%2 == 0
	e := newEnvOf(t, 1, func(o *Options) {
		o.SealQuiet, o.groupRows, o.searchRows = -1, []int{16, 700}[r.IntN(2)], []int{1, 12, 100}[r.IntN(3)]
		o.heads = []head.Options{{}, {IsEager: true}, {IsEager: true, FreezeRows: 4, GroupRows: 256}}[seed/2%3]
	})
	tbl := e.table(func(t *schema.Table) {
		if t.Origin = 1; isKeyed {
			t.Key = []int{1, 0}
		} else {
			t.OrderBy = []int{1, 0}
		}
	})
	var rows []row
	next := int64(0)
	fresh := func() (some []row) {
		shard, n := r.Int64N(10), []int{1, 1, 2, 5, 40, 150}[r.IntN(6)]
		for range n {
			if next++; r.IntN(30) == 0 {
				shard = r.Int64N(10)
			}
			id := r.Int64N(3)
			some = append(some, row{(shard+1)*1e6 + 1 + next*7919%999983, id, seriesName(int(id)), next})
		}
		return some
	}
	check := func(tx *Txn, rows []row) {
		rows = slices.SortedFunc(slices.Values(rows), compareRows)
		for range 4 {
			id := r.IntN(3)
			s := read.Spec{Table: tbl, Columns: []int{3, 0, 2, 1}, Lo: math.MinInt64, Hi: math.MaxInt64}
			if r.IntN(2) == 0 {
				s.Lo = 1e6 + r.Int64N(6e6)
				s.Hi = s.Lo + 1 + r.Int64N(9e6)
			}
			s.Order.Desc = r.IntN(2) == 0
			isKey := isKeyed && r.IntN(3) > 0
			if isKey {
				s.Key = []vector.Datum{vector.IntDatum(int64(id))}
			} else {
				s.Leads = []vector.Datum{vector.IntDatum(int64(id))}
			}
			if !isKeyed && r.IntN(4) == 0 {
				s.Columns = append(s.Columns, read.Locator)
			}
			if r.IntN(4) == 0 {
				s.Order.By = read.SliceOrder
			}
			end := runEnd(r.IntN(5) % 3)
			sc, err := tx.Scan(bg, s)
			e.must(err)
			got := e.readNarrowed(r, sc, s, end)
			e.must(sc.Close())
			seen := map[row]bool{}
			for _, f := range got {
				if _, exists := slices.BinarySearchFunc(rows, f.row, compareRows); !exists || seen[f.row] || isKey && f.id != int64(id) {
					t.Fatalf("%v: exists %v, twice %v, key %v", f.row, exists, seen[f.row], isKey)
				}
				seen[f.row] = true
			}
			require.Empty(t, slices.DeleteFunc(wantedRows(rows, s, []int{id}, end), func(w row) bool { return seen[w] }))
		}
	}
	var old *Txn
	var oldRows []row
	for step := range 70 {
		if step%10 == 3 {
			old, oldRows = e.begin(RepeatableRead), slices.Clone(rows)
			check(old, oldRows)
		}
		tx := e.begin(ReadCommitted)
		switch op := r.IntN(10); {
		case op < 5:
			some := fresh()
			e.must(tx.Insert(bg, tbl, batchOf(some)))
			rows = append(rows, some...)
		case op < 8:
			shard, share := 1+r.Int64N(10), []int{1, 1, 5}[r.IntN(3)]
			var some []found
			var updated []row
			rows = nil
			for _, f := range scan(t, tx, read.Spec{Table: tbl}) {
				if f.ts/1e6 == shard && r.IntN(share) == 0 {
					some, updated = append(some, f), append(updated, row{f.ts, f.id, f.host, f.v + 1e6})
				} else {
					rows = append(rows, f.row)
				}
			}
			if len(some) > 0 && op < 7 {
				e.deleteAll(tx, tbl, some)
			} else if len(some) > 0 {
				e.must(tx.Update(bg, tbl, locatorsOf(some), batchOf(updated), batchOf(rowsOf(some))))
				rows = append(rows, updated...)
			}
		case op == 8:
			e.must(e.db.Leaders.Seal(bg, tbl.ID))
		default:
			e.release(tbl)
		}
		e.must(tx.Statement(bg))
		check(tx, rows)
		e.must(tx.Commit(bg))
		tx = e.begin(ReadCommitted)
		check(tx, rows)
		e.must(tx.Commit(bg))
		if old != nil {
			if check(old, oldRows); step%10 == 6 {
				e.must(old.Commit(bg))
				old = nil
			}
		}
	}
}
