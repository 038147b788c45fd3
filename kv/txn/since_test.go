package txn

import (
	"math"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// modelSnapshot is the committed rows of TestModel's table at a timestamp.
type modelSnapshot struct {
	at   schema.Timestamp
	rows map[string]row
}

// newestAt returns the newest change that a set reports for a time.
func newestAt(set ChangeSet, us int64) schema.Timestamp {
	for _, r := range set.Ranges {
		if r.Lo <= us && (us < r.Hi || r.Hi == math.MaxInt64) {
			return r.Newest
		}
	}
	return 0
}

// checkChanges asserts that one call of ChangedSince reports every row in which a statement's view
// differs from any snapshot since.
func (m *model) checkChanges(t *rapid.T, tx *Txn, view map[string]row) {
	snapshots := m.snapshots[rapid.IntRange(0, len(m.snapshots)-1).Draw(t, "since"):]
	lo, hi := int64(math.MinInt64), int64(math.MaxInt64)
	if m.tbl.Sliced() && rapid.Bool().Draw(t, "bounded") {
		lo, hi = rapid.Int64Range(-4, 2).Draw(t, "lo")*5e5, rapid.Int64Range(0, 6).Draw(t, "hi")*5e5
	}
	set, err := tx.Snapshot.ChangedSince(bg, m.tbl, lo, hi, snapshots[0].at)
	require.NoError(t, err)
	stored, err := tx.Snapshot.StoredRanges(bg, m.tbl, lo, hi)
	require.NoError(t, err)
	for _, r := range view {
		if r.ts != null && lo <= r.ts && r.ts < hi {
			require.True(t, slices.ContainsFunc(stored, func(s read.TimeRange) bool { return s.Lo <= r.ts && r.ts < s.Hi }), "%v in %v", r, stored)
		}
	}
	for _, s := range snapshots {
		if s.at > tx.Snapshot.ReadTS() {
			break
		}
		m.checkChangedRows(t, tx, view, s)
		for _, pair := range [][2]map[string]row{{view, s.rows}, {s.rows, view}} {
			for id, r := range pair[0] {
				switch {
				case pair[1][id] == r:
				case r.ts == null && m.tbl.Sliced():
					require.Greater(t, set.Nulls, s.at, "%v", r)
				case lo <= r.ts && r.ts < hi:
					require.Greater(t, newestAt(set, r.ts), s.at, "%v in %v", r, set)
				}
			}
		}
	}
}

// checkChangedRows asserts that ChangedRows, if it knows them, returns the values in which a statement's
// view differs from a snapshot, and none that neither of them has.
func (m *model) checkChangedRows(t *rapid.T, tx *Txn, view map[string]row, s modelSnapshot) {
	changes, err := tx.Snapshot.ChangedRows(bg, m.tbl, []int{0, 1, 2, 3}, s.at)
	require.NoError(t, err)
	if changes.IsUnknown {
		return
	}
	surplus := map[[4]vector.Datum]int{}
	for sign, rows := range map[int]map[string]row{1: view, -1: s.rows} {
		for _, r := range rows {
			var values [4]vector.Datum
			for i, v := range batchOf([]row{r}).Cols[:4] {
				values[i] = vector.At(v, 0)
			}
			surplus[values] += sign
		}
	}
	for _, r := range changes.Rows {
		require.Contains(t, surplus, [4]vector.Datum(r))
	}
	for values, n := range surplus {
		if n != 0 {
			require.Contains(t, changes.Rows, values[:])
		}
	}
}

// changedSince returns the ranges in which a new transaction is told of changes.
func (e *env) changedSince(tbl *schema.Table, since schema.Timestamp) (ranges []read.TimeRange) {
	tx := e.begin(ReadCommitted)
	defer func() { e.must(tx.Rollback(bg)) }()
	set, err := tx.Snapshot.ChangedSince(bg, tbl, math.MinInt64, math.MaxInt64, since)
	e.must(err)
	for _, r := range set.Ranges {
		ranges = append(ranges, read.TimeRange{Lo: r.Lo, Hi: r.Hi})
	}
	return ranges
}

func (e *env) timestamp() schema.Timestamp {
	ts, err := e.db.Now(bg)
	e.must(err)
	return ts
}

// Writes are reported with the times of their rows, and rewrites by the sealer not at all.
func TestChangedSinceIsFinerThanAShard(t *testing.T) {
	e := newEnv(t, nil)
	for _, shape := range shapes {
		tbl := e.table(shape.change)
		if !tbl.Sliced() {
			continue
		}
		e.insert(tbl, row{100, 1, "a", 1}, row{200, 2, "a", 2}, row{300, 3, "a", 3})
		since := e.timestamp()
		e.must(e.db.Leaders.Seal(bg, tbl.ID))
		require.Empty(t, e.changedSince(tbl, since), shape.name)

		e.insert(tbl, row{400, 4, "a", 4})
		require.Equal(t, []read.TimeRange{{Lo: 400, Hi: 401}}, e.changedSince(tbl, since), shape.name)

		since = e.timestamp()
		tx := e.begin(ReadCommitted)
		rows := scan(t, tx, read.Spec{Table: tbl})[1:2]
		e.must(tx.Delete(bg, tbl, locatorsOf(rows), vector.Rows{N: 1}, batchOf(rowsOf(rows))))
		e.must(tx.Statement(bg))
		own, err := tx.Snapshot.ChangedSince(bg, tbl, 0, 1000, since)
		e.must(err)
		require.Equal(t, ChangeSet{Ranges: []ChangedRange{{200, 201, Uncommitted}}}, own, shape.name)
		e.must(tx.Commit(bg))
		require.Equal(t, []read.TimeRange{{Lo: 200, Hi: 201}}, e.changedSince(tbl, since), shape.name)

		since = e.timestamp()
		tx = e.begin(ReadCommitted)
		rows = scan(t, tx, read.Spec{Table: tbl})[:1]
		e.must(tx.Update(bg, tbl, locatorsOf(rows), batchOf([]row{{150, 1, "a", 1}}), batchOf(rowsOf(rows))))
		e.must(tx.Commit(bg))
		got := e.changedSince(tbl, since)
		require.Equal(t, read.TimeRange{Lo: 100, Hi: 151}, read.TimeRange{Lo: got[0].Lo, Hi: got[len(got)-1].Hi}, shape.name)
	}
}

func TestChangedSinceFallsBackToTheSlice(t *testing.T) {
	e := newEnv(t, nil)
	tbl := e.table(nil)
	e.insert(tbl, row{100, 1, "a", 1}, row{5e6, 2, "a", 2})

	// The old time of a deleted row is unknown.
	since := e.timestamp()
	tx := e.begin(ReadCommitted)
	e.must(tx.Delete(bg, tbl, locatorsOf(scan(t, tx, read.Spec{Table: tbl})[:1]), vector.Rows{N: 1}, nil))
	e.must(tx.Insert(bg, tbl, batchOf([]row{{700, 3, "a", 3}})))
	e.must(tx.Commit(bg))
	require.Equal(t, []read.TimeRange{{Lo: 0, Hi: 1e6}}, e.changedSince(tbl, since))

	// A restart loses the change log, but not the newest commit of each shard.
	since = e.timestamp()
	e.insert(tbl, row{5e6 + 1, 4, "a", 4})
	e.must(e.data.Flush())
	e.crash(0, 1)
	require.Equal(t, []read.TimeRange{{Lo: 5e6, Hi: 6e6}}, e.changedSince(tbl, since))
	since = e.timestamp()
	e.insert(tbl, row{5e6 + 2, 5, "a", 5}, row{math.MaxInt64, 6, "a", 6}, row{math.MinInt64, 7, "a", 7})
	want := []read.TimeRange{{Lo: math.MinInt64, Hi: math.MinInt64 + 1}, {Lo: 5e6 + 2, Hi: 5e6 + 3}, {Lo: math.MaxInt64 - 1, Hi: math.MaxInt64}}
	require.Equal(t, want, e.changedSince(tbl, since))
}

func TestFlatten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ranges := rapid.SliceOf(rapid.Custom(func(t *rapid.T) ChangedRange {
			lo := rapid.Int64Range(-10, 10).Draw(t, "lo")
			return ChangedRange{lo, lo + rapid.Int64Range(1, 10).Draw(t, "width"), schema.Timestamp(rapid.IntRange(1, 5).Draw(t, "ts"))}
		})).Draw(t, "ranges")
		set := ChangeSet{Ranges: flatten(slices.Clone(ranges)), Nulls: 3}
		for i := 1; i < len(set.Ranges); i++ {
			require.LessOrEqual(t, set.Ranges[i-1].Hi, set.Ranges[i].Lo)
		}
		for us := int64(-11); us < 21; us++ {
			var want schema.Timestamp
			for _, r := range ranges {
				want = max(want, newestAt(ChangeSet{Ranges: []ChangedRange{r}}, us))
			}
			require.Equal(t, want, newestAt(set, us), "at %d", us)
		}
		var w wire.Writer
		set.write(&w)
		require.True(t, slices.Equal(set.Ranges, readChangeSet(wire.NewReader(w.B)).Ranges))
	})
}

func FuzzChangeMessages(f *testing.F) {
	var w wire.Writer
	(&ChangeSet{Ranges: []ChangedRange{{1, 5, 7}, {2, 3, 9}}}).write(&w)
	f.Add(w.B)
	f.Fuzz(func(t *testing.T, message []byte) {
		readChangeQuery(wire.NewReader(message))
		readRowQuery(wire.NewReader(message))
		read.DecodeRowChanges(wire.NewReader(message), 2)
		r := wire.NewReader(message)
		if set := readChangeSet(r); r.Err() == nil {
			require.Equal(t, set.Newest(), ChangeSet{flatten(slices.Clone(set.Ranges)), set.Nulls}.Newest())
		}
	})
}

// A tracked table reports its changed rows after a garbage collection, also when later commits have
// pushed their keys out of the row log. Any other table reports that it has forgotten them.
func TestChangedRowsOutliveTheLog(t *testing.T) {
	gotest.Slow(t)
	var tracked atomic.Pointer[map[schema.TableID]bool]
	tracked.Store(new(map[schema.TableID]bool))
	e := newEnv(t, func(o *Options) {
		o.Tracked = func() map[schema.TableID]bool { return *tracked.Load() }
		o.SealQuiet = -1 // the sealer's reads would hold the horizon back
	})
	keyed := func(t *schema.Table) { t.Key = []int{0, 1} }
	tbl, busy, other := e.table(keyed), e.table(keyed), e.table(keyed)
	tracked.Store(&map[schema.TableID]bool{tbl.ID: true, busy.ID: true})
	e.insert(tbl, row{100, 1, "a", 7})
	e.insert(other, row{100, 1, "a", 7})
	since := e.timestamp()
	changes := func(of *schema.Table) read.RowChanges {
		tx := e.begin(ReadCommitted)
		defer func() { e.must(tx.Rollback(bg)) }()
		_, err := e.db.Garbage.Collect(bg)
		e.must(err)
		c, err := tx.Snapshot.ChangedRows(bg, of, []int{1}, since)
		e.must(err)
		return c
	}
	for _, from := range []*schema.Table{tbl, other} {
		tx := e.begin(ReadCommitted)
		rows := scan(t, tx, read.Spec{Table: from})
		e.must(tx.Delete(bg, from, locatorsOf(rows), vector.Rows{N: 1}, batchOf(rowsOf(rows))))
		e.must(tx.Commit(bg))
	}
	require.Equal(t, [][]vector.Datum{{vector.IntDatum(1)}}, changes(tbl).Rows)
	require.True(t, changes(other).IsUnknown)

	const commits, rowsPerCommit = 120, 500 // more than the largest log holds
	for i := range int64(commits) {
		var rows []row
		for k := range int64(rowsPerCommit) {
			rows = append(rows, row{i, k, "a", 0})
		}
		e.insert(busy, rows...)
	}
	require.Len(t, changes(busy).Rows, commits*rowsPerCommit)
}

// BenchmarkChangedSince asks about a table of 5,000 shards, of which one has changed.
func BenchmarkChangedSince(b *testing.B) {
	e := newEnv(b, nil)
	tbl := e.table(nil)
	for first := int64(0); first < 5000; first += 1000 {
		var rows []row
		for i := first; i < first+1000; i++ {
			rows = append(rows, row{i * 1e6, i, "a", i})
		}
		e.insert(tbl, rows...)
	}
	since := e.timestamp()
	e.insert(tbl, row{1, 1, "a", 1})
	for b.Loop() {
		require.Len(b, e.changedSince(tbl, since), 1)
	}
}
