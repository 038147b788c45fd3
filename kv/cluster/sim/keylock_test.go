package sim

import (
	"slices"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has the statements that lock a row by its key, and the scenarios for their rules.

// begin begins a statement as package statement does.
func (r *runner) begin(a action) error {
	if r.follows && (a == readOne || a == readAll) {
		r.x.Snapshot.ExpectQuery(&txn.Query{Tables: []*schema.Table{r.table}})
	}
	return r.x.Statement(r.ctx)
}

// writeByKey appends to row 1 in a transaction block of its own.
func (w *world) writeByKey(n *node) (f fate, restarts int) {
	f = w.transactAt(n, txn.ReadCommitted, true, func(r *runner) (fate, error) {
		defer func() { restarts = r.restarts }()
		return writeRow(1)(r)
	})
	return f, restarts
}

// whileWritten starts wait while a transaction of the heir has written row 1. That transaction then commits.
func (c troupe) whileWritten(wait func()) {
	var waiter sync.WaitGroup
	defer waiter.Wait()
	c.transactAt(c.heir, txn.ReadCommitted, true, func(r *runner) (fate, error) {
		if err := r.statement(1, write); err != nil {
			return r.rollBack(err)
		}
		waiter.Go(wait)
		time.Sleep(50 * time.Millisecond)
		return end(r.x.Commit(r.ctx))
	})
}

// A statement that has waited for its row restarts once, and goes on with the new version (S1, S2).
func (c troupe) busyRow() {
	for _, n := range []*node{c.leader, c.follower} {
		f, restarts := committed, 0
		c.whileWritten(func() { f, restarts = c.writeByKey(n) })
		if c.isUndisturbed() {
			require.Equal(c.t, committed, f)
			require.Equal(c.t, 1, restarts)
		}
	}
}

// A statement that finds no row leaves its key to others.
func (c troupe) missingRow() {
	for i, n := range []*node{c.leader, c.follower} {
		row, rival := byte(30+i), committed
		c.transactAt(n, txn.ReadCommitted, true, func(r *runner) (fate, error) {
			err := r.x.Statement(r.ctx)
			if err == nil {
				err = r.execute(row, readOne)
			}
			if err == nil {
				_, err = r.x.RowLocks.TryLockKey(r.ctx, r.table, []vector.Datum{vector.IntDatum(int64(row))})
			}
			rival = c.transactAt(c.heir, txn.ReadCommitted, true, writeRow(row))
			return r.rollBack(err)
		})
		if c.isUndisturbed() {
			require.Equal(c.t, committed, rival)
		}
	}
}

// outsider returns the node that has no replica of the group.
func (c troupe) outsider() *node {
	return c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n != c.leader && n != c.follower && n != c.heir })]
}

// A transaction that has only locked a row by its key does not commit after the lock's term (S6).
func (c troupe) lockedInEarlierTerm() {
	c.transactAt(c.follower, txn.ReadCommitted, true, func(r *runner) (fate, error) {
		require.NoError(c.t, r.x.Statement(r.ctx))
		require.NoError(c.t, r.execute(1, lock))
		require.NoError(c.t, c.group.Transfer(r.ctx, c.heirID))
		c.writeByKey(c.heir)
		return writeRow(2)(r)
	})
}

// The same holds for the lock with which a foreign key keeps the row that it refers to.
func (c troupe) keyLockedInEarlierTerm() {
	isLocked := false
	f := c.transactAt(c.follower, txn.ReadCommitted, true, func(r *runner) (_ fate, err error) {
		if err = r.x.Statement(r.ctx); err == nil {
			isLocked, err = r.x.RowLocks.TryLockKey(r.ctx, r.table, []vector.Datum{vector.IntDatum(1)})
		}
		if err != nil {
			return r.rollBack(err)
		}
		require.True(c.t, isLocked || !c.isUndisturbed())
		require.NoError(c.t, c.group.Transfer(r.ctx, c.heirID))
		return writeRow(2)(r)
	})
	if isLocked {
		require.NotEqual(c.t, committed, f)
	}
}

// A statement that waits for the lock of its table does not hold its row meanwhile.
func (c troupe) lockedTable() {
	var client sync.WaitGroup
	defer client.Wait()
	f := c.transactAt(c.heir, txn.ReadCommitted, true, func(r *runner) (fate, error) {
		if err := r.x.LockTable(r.ctx, r.table.Storage(), tablelock.Exclusive, true); err != nil {
			return r.rollBack(err)
		}
		client.Go(func() { c.writeByKey(c.follower) })
		client.Go(func() {
			c.transactAt(c.leader, txn.ReadCommitted, true, func(r *runner) (fate, error) {
				r.lends = true
				return writeRow(1)(r)
			})
		})
		time.Sleep(50 * time.Millisecond)
		r.x.Timeout = 50 * time.Millisecond
		return writeRow(1)(r)
	})
	if c.isUndisturbed() {
		require.Equal(c.t, committed, f)
	}
}
