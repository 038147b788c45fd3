package sim

import (
	"slices"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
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
	if !r.byKey || a != write && a != scribble {
		return r.x.Statement(r.ctx)
	}
	return r.beginByKey()
}

func (r *runner) beginByKey() error {
	b := r.node.up()
	if b == nil {
		return txn.ErrClosed
	}
	definitions := b.roles.catalog.View().DefinitionsRev()
	lock := &txn.KeyLock{
		Table: r.table, Strength: replica.NoKeyUpdate, IsWritten: true,
		IsPlanCurrent: func() bool { return b.roles.catalog.View().DefinitionsRev() == definitions },
	}
	defer r.x.RowLocks.LockAsRead(lock)
	return r.x.Statement(r.ctx)
}

// writeByKey appends to row 1 in a transaction block of its own.
func (w *world) writeByKey(n *node) (f fate, restarts int) {
	f = w.transactAt(n, txn.ReadCommitted, true, func(r *runner) (fate, error) {
		defer func() { restarts = r.restarts }()
		r.byKey = true
		return writeRow(1)(r)
	})
	return f, restarts
}

// whileWritten starts wait while a transaction of the heir has written row 1. That transaction then calls
// beforeCommit, and commits.
func (c troupe) whileWritten(wait, beforeCommit func()) {
	var waiter sync.WaitGroup
	defer waiter.Wait()
	c.transactAt(c.heir, txn.ReadCommitted, true, func(r *runner) (fate, error) {
		if err := r.statement(1, write); err != nil {
			return r.rollBack(err)
		}
		waiter.Go(wait)
		time.Sleep(50 * time.Millisecond)
		beforeCommit()
		return end(r.x.Commit(r.ctx))
	})
}

// A statement that has waited for its row goes on with the new version, and does not restart (S1, S2).
func (c troupe) busyRow() {
	for _, n := range []*node{c.leader, c.follower} {
		f, restarts := committed, 0
		c.whileWritten(func() { f, restarts = c.writeByKey(n) }, func() {})
		if c.isUndisturbed() {
			require.Equal(c.t, committed, f)
			require.Zero(c.t, restarts)
		}
	}
}

// It does restart if the catalog has changed during the wait.
func (c troupe) busyRowAndCatalog() {
	restarts := 1
	c.whileWritten(func() { _, restarts = c.writeByKey(c.leader) }, func() {
		by, b := c.heir.enterCoordinator()
		defer by.users.Done()
		tbl := schema.Table{Namespace: "public", Name: "other", Time: -1, Partitions: 1, Replicas: 1, Columns: c.meta.table.Columns}
		_, err := b.roles.catalog.As(by.Coordinator).CreateTable(by.ctx, tbl)
		require.NoError(c.t, err)
		require.NoError(c.t, b.roles.oracle.Announce(by.ctx, b.roles.catalog.View().Rev()))
	})
	if c.isUndisturbed() {
		require.Equal(c.t, 1, restarts)
	}
}

// A statement that finds no row leaves its key to others.
func (c troupe) missingRow() {
	for i, n := range []*node{c.leader, c.follower} {
		row, rival := byte(30+i), committed
		c.transactAt(n, txn.ReadCommitted, true, func(r *runner) (fate, error) {
			err := r.beginByKey()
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
		forUpdate := &txn.KeyLock{Table: r.table, Strength: replica.Update, IsPlanCurrent: func() bool { return true }}
		require.NoError(c.t, r.x.Statement(r.ctx))
		r.x.RowLocks.LockAsRead(forUpdate)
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
