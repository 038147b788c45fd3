package txn

import (
	"bytes"
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// TryLockKey locks the row of a primary key with replica.KeyShare, and reports whether that row exists.
// It takes one call of the row's leader, where a statement needs a timestamp, a scan and a lock.
//
// It is only a shortcut, for READ COMMITTED. After false, the row may exist all the same, and the caller
// has to look for it with a statement.
func (t *Txn) TryLockKey(ctx context.Context, tbl *schema.Table, key []vector.Datum) (isLocked bool, err error) {
	storage := tbl.Storage()
	// The leader knows neither the deletes nor the DDL of this transaction, so it could find a row that is gone.
	if w := t.tables[storage]; w != nil && w.removedRows || t.isChanging(storage) || t.isBarred(storage) {
		return false, nil
	}
	if t.mayRetreat() {
		return false, nil // only a locker gives up its wait in time
	}
	if t.holdsOwnRow(tbl, key) {
		return true, nil
	}
	group, locator := t.statement().rowToLock(ctx, &KeyLock{Table: tbl, IsPlanCurrent: func() bool {
		stored := t.db.opts.Table(storage)
		return stored != nil && stored.Version == tbl.Version && !t.db.tables.Changed.Since(storage, t.changes)
	}}, key, true)
	if group == nil {
		return false, nil
	}
	w, err := t.locksRows(ctx, tbl)
	if err != nil {
		return false, err
	}
	if w.keys != nil && !w.stale && w.keys.has(locator[keys.RowOffset:]) {
		return true, nil // this transaction has inserted the row, so no other can remove it
	}
	w.lockedRows = true
	t.lockedIn(group) // the group must be unlocked whatever becomes of the request
	row, err := t.lockRow(ctx, group, t.rowLock(locator, replica.KeyShare, false))
	switch {
	case errors.Is(err, replica.ErrTooManyLocks), errors.Is(err, replica.ErrLocksLost), errors.Is(err, ErrLost):
		return false, nil // a statement knows what to do about these, such as following a shard that is moving
	case err != nil || row.Term == 0:
		return false, err
	}
	// This makes the commit confirm the lock's term, without which the row could be gone by then.
	k := locker{w: w, only: true, list: t.buffer(group.ID())}
	if err := k.record(lockAnswer{term: row.Term}); err != nil {
		return false, err
	}
	return len(row.Value) > 0, nil
}

// holdsOwnRow reports whether the row of a primary key is the last one that the transaction has locked and updated in
// its table. That lock excludes all that KeyShare would. Programs often update a row and then insert others that refer to it.
func (t *Txn) holdsOwnRow(tbl *schema.Table, key []vector.Datum) bool {
	w := t.tables[tbl.Storage()]
	if w == nil || len(w.lastUpdated) == 0 || w.undone || w.tbl.Version != tbl.Version || !t.locksByKey() || t.outdated {
		return false
	}
	var buffer [64]byte
	return bytes.Equal(w.codec.AppendKeyPrefix(buffer[:0], key), w.lastUpdated)
}

// forgetOwnRows is called when updates are undone or locks are released.
func (t *Txn) forgetOwnRows() {
	for _, w := range t.tables {
		w.lastUpdated = w.lastUpdated[:0]
	}
}

// lockRow locks a row at its leader, if it finds the row. It need not find one that has just been inserted.
func (t *Txn) lockRow(ctx context.Context, group *route.Group, request *remotescan.RowLock) (remotescan.LockedRow, error) {
	local := group.Local()
	if local == nil {
		if !t.db.AllowsLockAhead() {
			return remotescan.LockedRow{}, nil // this node has just lost the leadership
		}
		stepAsideFor(ctx, group, replica.WaitForLock)
		return t.db.sites.LockRow(ctx, group, request)
	}
	// A read barrier would wait for updates that the lock does not conflict with. It is not needed: a deposed
	// leader may find a row that is gone, but the commit then fails to confirm the term of the lock.
	row, err := t.db.sites.LockLocalRow(ctx, local, request)
	if group.Moved(err) {
		return remotescan.LockedRow{}, nil
	}
	return row, txnerr.FromGroup(err)
}
