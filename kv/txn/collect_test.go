package txn

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// stored counts the versions of rows and entries in the store.
func (e *env) stored() int { return e.count(keys.KindRow) + e.count(keys.KindIndex) }

// count counts the keys of a kind in the store.
func (e *env) count(kind keys.Kind) (n int) {
	for _, g := range e.host.Groups() {
		e.must(g.Settle(bg, 0))
		from, to := keys.KindBounds(g.ID(), kind)
		it, err := e.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
		require.NoError(e.t, err)
		for ok := it.First(); ok; ok = it.Next() {
			n++
		}
		require.NoError(e.t, it.Close())
	}
	return n
}

// Versions stay while a transaction may read them, and are gone when it is over; of
// removed rows nothing is left. A statement of a transaction that has only read does
// not keep those of the one before.
func TestCollect(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.CollectInterval, o.SealQuiet = -1, -1 })
	tbl := e.table(func(tbl *schema.Table) {
		tbl.Key = []int{0, 1}
		tbl.Indexes = testIndexes()[:1]
	})
	var rows []row
	for i := range 100 {
		rows = append(rows, row{int64(i%3) * 1e6, int64(i), "a", int64(i)})
	}
	write := func(f func(tx *Txn)) {
		tx := e.db.Begin(ReadCommitted)
		require.NoError(t, tx.Statement(bg))
		f(tx)
		require.NoError(t, tx.Commit(bg))
	}
	collect := func() {
		_, err := e.db.Garbage.Collect(bg)
		require.NoError(t, err)
	}
	write(func(tx *Txn) { require.NoError(t, tx.Insert(bg, tbl, batchOf(rows))) })
	repeatable, committed := e.db.Begin(RepeatableRead), e.db.Begin(ReadCommitted)
	require.NoError(t, repeatable.Statement(bg))
	require.NoError(t, committed.Statement(bg))
	for range 3 {
		write(func(tx *Txn) {
			found, err := tryScan(tx, read.Spec{Table: tbl})
			require.NoError(t, err)
			changed := slices.Clone(rowsOf(found))
			for i := range changed {
				changed[i].v++
			}
			require.NoError(t, tx.Update(bg, tbl, locatorsOf(found), batchOf(changed), batchOf(rowsOf(found))))
		})
	}
	require.NoError(t, committed.Statement(bg))
	require.Len(t, e.all(tbl), 100) // all groups have applied the last update then
	collect()
	require.Equal(t, 500, e.stored(), "four versions of each row, and its entry")
	require.NoError(t, repeatable.Statement(bg))
	found, err := tryScan(repeatable, read.Spec{Table: tbl})
	require.NoError(t, err)
	require.ElementsMatch(t, rows, rowsOf(found))
	require.NoError(t, repeatable.Rollback(bg))
	collect()
	require.Equal(t, 200, e.stored())
	write(func(tx *Txn) {
		found, err := tryScan(tx, read.Spec{Table: tbl})
		require.NoError(t, err)
		require.NoError(t, tx.Delete(bg, tbl, locatorsOf(found), vector.Rows{N: len(found)}, batchOf(rowsOf(found))))
	})
	require.NoError(t, committed.Rollback(bg))
	require.Empty(t, e.all(tbl)) // reads later than the removal, which all groups have applied then
	collect()
	require.Zero(t, e.stored())
}

// Whoever leads the groups next does not know the transactions that were open here: what he has
// collected they miss, and learn it.
func TestCollectedByTheNext(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.CollectInterval, o.SealQuiet = -1, -1 })
	tbl := e.table(func(tbl *schema.Table) { tbl.Key = []int{0, 1} })
	e.insert(tbl, row{0, 1, "a", 1})
	old := e.begin(RepeatableRead)
	require.Len(t, scan(t, old, read.Spec{Table: tbl}), 1)
	tx := e.begin(ReadCommitted)
	found := scan(t, tx, read.Spec{Table: tbl})
	require.NoError(t, tx.Update(bg, tbl, locatorsOf(found), batchOf([]row{{0, 1, "a", 2}}), batchOf(rowsOf(found))))
	require.NoError(t, tx.Commit(bg))
	require.Len(t, scan(t, old, read.Spec{Table: tbl}), 1)
	now, err := e.db.Now(bg)
	require.NoError(t, err)
	for _, g := range e.host.Groups() {
		_, err := g.Collect(bg, replica.Horizons{All: now})
		require.NoError(t, err)
	}
	_, err = tryScan(old, read.Spec{Table: tbl})
	require.ErrorIs(t, err, replica.ErrTooOld)
	require.NoError(t, old.Rollback(bg))
}

// A part goes with the tombstones of its rows when each of them was changed or removed, without
// a rest for the sealer and after a restart too; what is left is as it was.
func TestCollectParts(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.CollectInterval, o.SealQuiet = -1, -1 })
	tbl := e.table(nil)
	var rows []row
	for i := range 60 {
		rows = append(rows, row{int64(i % 3), int64(i), "a", int64(i)})
	}
	e.insert(tbl, rows[:30]...)
	e.insert(tbl, rows[30:]...)
	e.insert(tbl, row{1, 100, "version", 1})
	collect := func(parts, versions int) {
		t.Helper()
		e.all(tbl) // reads later than all commits
		_, err := e.db.Garbage.Collect(bg)
		require.NoError(t, err)
		require.Equal(t, parts, e.count(keys.KindPart))
		require.Equal(t, versions, e.count(keys.KindRow))
	}
	change := func(which func(row) bool, remove bool) {
		tx := e.begin(ReadCommitted)
		found := slices.DeleteFunc(scan(t, tx, read.Spec{Table: tbl}), func(f found) bool { return !which(f.row) })
		if old := batchOf(rowsOf(found)); remove {
			require.NoError(t, tx.Delete(bg, tbl, locatorsOf(found), vector.Rows{N: len(found)}, old))
		} else {
			require.NoError(t, tx.Update(bg, tbl, locatorsOf(found), old, old))
		}
		require.NoError(t, tx.Commit(bg))
	}
	collect(2, 1)
	change(func(r row) bool { return r.id == 100 }, true)
	collect(2, 0) // it was in no part
	change(func(r row) bool { return r.id < 20 }, true)
	collect(2, 20)
	change(func(r row) bool { return r.id < 29 }, false)
	collect(2, 29)
	change(func(r row) bool { return r.id == 29 || r.id == 40 }, true)
	collect(1, 10)
	require.Len(t, e.all(tbl), 38)
	change(func(r row) bool { return r.id >= 30 }, true)
	e.crash(100, 1)
	collect(0, 9)
	require.ElementsMatch(t, rows[20:29], e.all(tbl))
}

// Provisional statements that overlap without a pause do not hold the horizon back, although each would
// be content with an old timestamp.
func TestOverlappingStatementsReleaseHorizon(t *testing.T) {
	r := readers{open: map[*Txn]struct{}{}}
	running := new(Txn)
	r.holdFrom(running, 1)
	for now := schema.Timestamp(10); now < 30; now++ {
		r.lift(now)
		next := new(Txn)
		at := r.holdFrom(next, 1)
		require.Less(t, at, now, "it would wait for the commits in flight")
		r.leave(running)
		running = next
		require.Equal(t, at, r.horizon().All)
	}
	require.GreaterOrEqual(t, r.horizon().All, schema.Timestamp(27))
}
