package txn

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/internal/reading/remotescan"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// TryLockKey locks the row of a primary key with replica.KeyShare, and reports whether that row exists.
// It takes one request to the row's leader, where a statement needs a timestamp, a scan and a lock.
//
// It is only a shortcut, for READ COMMITTED and a leader on another node. After false, the row may exist
// all the same, and the caller has to look for it with a statement.
func (t *Txn) TryLockKey(ctx context.Context, tbl *schema.Table, key []vector.Datum) (isLocked bool, err error) {
	storage := tbl.Storage()
	// The leader knows neither the rows nor the DDL of this transaction.
	if t.tables[storage] != nil || t.locks.Has(storage, tablelock.AccessExclusive) || t.isBarred(storage) {
		return false, nil
	}
	group, locator := t.statement().remoteRow(ctx, &KeyLock{Table: tbl, IsPlanCurrent: func() bool {
		stored := t.db.opts.Table(storage)
		return stored != nil && stored.Version == tbl.Version && !t.db.tables.Changed.Since(storage, t.changes)
	}}, key)
	if group == nil {
		return false, nil
	}
	w, err := t.writes(ctx, tbl)
	if err != nil {
		return false, err
	}
	w.lockedRows = true
	t.lockedIn(group) // the group must be unlocked whatever becomes of the request
	row, err := t.db.sites.LockRow(ctx, group, &remotescan.RowLock{
		Txn: t.id, Rev: t.db.neededRev(), Locator: locator, Session: t.Session, Strength: replica.KeyShare, Timeout: t.Timeout, Level: t.lockLevel,
	})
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
