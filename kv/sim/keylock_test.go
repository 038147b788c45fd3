package sim

import (
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has the statements that lock a row by its key, and the scenarios for their rules.

// begin begins a statement as package statement does.
func (r *runner) begin(a action) error {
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
	err := r.x.Statement(r.ctx)
	txn.LockAsRead(r.x, lock)
	return err
}

// writeByKey appends to a row in a transaction block of its own.
func (w *world) writeByKey(n *node, row byte) (f fate, restarts int) {
	f = w.transactAt(n, txn.ReadCommitted, true, func(r *runner) (fate, error) {
		defer func() { restarts = r.restarts }()
		r.byKey = true
		return writeRow(row)(r)
	})
	return f, restarts
}

// whileWritten starts wait while a transaction of the heir has written a row. That transaction then calls
// beforeCommit, and commits.
func (c troupe) whileWritten(row byte, wait, beforeCommit func()) {
	var waiter sync.WaitGroup
	defer waiter.Wait()
	c.transactAt(c.heir, txn.ReadCommitted, true, func(r *runner) (fate, error) {
		if err := r.statement(row, write); err != nil {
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
		c.whileWritten(1, func() { f, restarts = c.writeByKey(n, 1) }, func() {})
		if c.isUndisturbed() {
			require.Equal(c.t, committed, f)
			require.Zero(c.t, restarts)
		}
	}
}

// It does restart if the catalog has changed during the wait.
func (c troupe) busyRowAndCatalog() {
	restarts := 1
	c.whileWritten(1, func() { _, restarts = c.writeByKey(c.leader, 1) }, func() {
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
			rival = c.transactAt(c.heir, txn.ReadCommitted, true, writeRow(row))
			return r.rollBack(err)
		})
		if c.isUndisturbed() {
			require.Equal(c.t, committed, rival)
		}
	}
}
