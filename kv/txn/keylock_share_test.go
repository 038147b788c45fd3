package txn

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/tablelock"
)

// On a single node, TryLockKey finds and keeps a stored row, and does not wait for an update of it. It claims
// no row that is missing, or that this transaction or a concurrent one has deleted.
func TestTryLockKey(t *testing.T) { simulate(t, testTryLockKey) }

func testTryLockKey(t *testing.T) {
	e := newEnv(t, nil)
	tbl := e.table(keyed)
	e.insert(tbl, row{0, 1, "a", 10}, row{0, 2, "b", 20})
	try := func(tx *Txn, id int64) (isLocked bool) {
		require.NoError(t, tx.Statement(bg))
		isLocked, err := tx.RowLocks.TryLockKey(bg, tbl, []vector.Datum{vector.IntDatum(id)})
		require.NoError(t, err)
		return isLocked
	}
	remove := func(tx *Txn, id int64) error {
		return runStatement(tx, func() error {
			hit, err := readAll(tx, read.Spec{Table: tbl, Key: []vector.Datum{vector.IntDatum(id)}}, true, false)
			if err != nil {
				return err
			}
			return tx.Delete(bg, tbl, locatorsOf(hit), vector.Rows{N: len(hit)}, nil)
		})
	}

	updater, referrer, deleter := e.early(ReadCommitted), e.early(ReadCommitted), e.early(ReadCommitted)
	require.NoError(t, add(t, updater, tbl, 1, 1))
	require.True(t, try(updater, 1))
	require.True(t, try(referrer, 1))
	require.True(t, try(referrer, 2))
	require.False(t, try(referrer, 3))
	require.NoError(t, updater.Commit(bg))
	require.NoError(t, blocked(t, func() error { return remove(deleter, 1) }, func() { require.NoError(t, referrer.Commit(bg)) }))
	require.False(t, try(deleter, 1))

	late, isLocked := e.early(ReadCommitted), true
	require.NoError(t, blocked(t, func() error {
		isLocked = try(late, 1)
		return late.Rollback(bg)
	}, func() { require.NoError(t, deleter.Commit(bg)) }))
	require.False(t, isLocked)
}

// The lock of an update serves for a reference to its row, but only until a rollback releases it.
func TestTryLockUpdatedKey(t *testing.T) {
	simulate(t, func(t *testing.T) {
		e := newEnv(t, nil)
		tbl := e.table(keyed)
		e.insert(tbl, row{0, 1, "a", 10}, row{0, 2, "b", 20})
		tx, deleter := e.early(ReadCommitted), e.early(ReadCommitted)
		key := []vector.Datum{vector.IntDatum(1)}
		require.NoError(t, add(t, tx, tbl, 2, 1)) // the table's state then outlives the rollback
		mark := tx.Savepoint()
		require.NoError(t, add(t, tx, tbl, 1, 1))
		require.True(t, tx.RowLocks.holdsOwnRow(tbl, key))
		require.False(t, tx.RowLocks.holdsOwnRow(tbl, []vector.Datum{vector.IntDatum(3)}))

		require.NoError(t, tx.RollbackTo(mark))
		require.NoError(t, runStatement(deleter, func() error {
			hit, err := readAll(deleter, read.Spec{Table: tbl, Key: key}, true, false)
			if err != nil {
				return err
			}
			return deleter.Delete(bg, tbl, locatorsOf(hit), vector.Rows{N: len(hit)}, nil)
		}))
		require.NoError(t, deleter.Commit(bg))
		require.NoError(t, tx.Statement(bg))
		isLocked, err := tx.RowLocks.TryLockKey(bg, tbl, key)
		require.NoError(t, err)
		require.False(t, isLocked)
		require.NoError(t, tx.Rollback(bg))
	})
}

// A new transaction does not pass a statement that waits for the whole table, whereas the one that it waits for goes on.
func TestLockByKeyYields(t *testing.T) {
	simulate(t, func(t *testing.T) {
		e := newEnv(t, nil)
		tbl := e.table(keyed)
		e.insert(tbl, row{0, 1, "a", 10})
		holder, alterer, late := e.early(ReadCommitted), e.begin(ReadCommitted), e.early(ReadCommitted)
		try := func(tx *Txn) (isLocked bool) {
			require.NoError(t, tx.Statement(bg))
			isLocked, err := tx.RowLocks.TryLockKey(bg, tbl, []vector.Datum{vector.IntDatum(1)})
			require.NoError(t, err)
			return isLocked
		}
		require.True(t, try(holder))
		require.NoError(t, blocked(t, func() error { return alterer.LockTable(bg, tbl.Storage(), tablelock.Exclusive, true) }, func() {
			hasPassed := try(late)
			require.NoError(t, late.Rollback(bg))
			require.True(t, try(holder))
			require.NoError(t, holder.Commit(bg))
			require.False(t, hasPassed)
		}))
		require.NoError(t, alterer.Rollback(bg))
	})
}
