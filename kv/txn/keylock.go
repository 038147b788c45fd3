package txn

import (
	"bytes"
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// A READ COMMITTED statement usually reads its rows, locks them, and restarts if one has changed. On a
// busy row that happens most of the time. A statement that reads only one row, by its key, has done nothing
// yet when it finds that row. So its scan locks the row, and moves to a new snapshot if the row has changed.

// KeyLock describes a statement that reads nothing but the row of one primary key, and that is certain to
// lock this row if it exists. It does not change once it is in use.
type KeyLock struct {
	Table *schema.Table
	// Strength is replica.NoKeyUpdate or replica.Update, so the row cannot change under the lock.
	Strength replica.Strength
	// IsWritten is false if the statement only locks the row.
	IsWritten bool
	// IsPlanCurrent reports whether this node's catalog is still the one that the statement was planned with.
	IsPlanCurrent func() bool
}

func (l *KeyLock) tableMode() tablelock.Mode {
	if l.IsWritten {
		return tablelock.RowExclusive
	}
	return tablelock.RowShare
}

// keyLocker is the state of such a statement. The next statement resets it, and so does RollbackTo.
type keyLocker struct {
	// wanted is set until the scan is opened.
	wanted *KeyLock
	// held is how the scan has locked row, or nil. The row has not changed since heldAt.
	held   *KeyLock
	row    located
	heldAt schema.Timestamp
}

// LockAsRead makes the next scan of the current statement lock its row. That scan may move the statement
// to a later snapshot. The call does nothing unless the transaction locks early under ReadCommitted, and
// a nil lock withdraws it.
func (rl *RowLocks) LockAsRead(lock *KeyLock) {
	if rl.byKey.wanted = nil; rl.locksByKey() {
		rl.byKey.wanted = lock
	}
}

func (rl *RowLocks) locksByKey() bool {
	t := rl.txn
	return t.Early && t.isolation == ReadCommitted && t.Snapshot.reads == nil && t.provisional == nil
}

// scan opens the scan that LockAsRead has announced.
func (k *keyLocker) scan(ctx context.Context, s statement, spec *read.Spec) (read.Scan, error) {
	t, lock := s.t, k.wanted
	k.wanted = nil
	// Only a lookup of whole keys in the announced table finds exactly the row that the statement is going to lock.
	if spec.Table.Storage() != lock.Table.Storage() || spec.KeyRanges != nil || !spec.HasWholeKeys() || t.outdated {
		return s.open(ctx, spec)
	}
	sc, err := s.open(ctx, spec)
	// A row that may lie in a part needs another kind of scan, and is locked later like any other.
	found, isLookup := sc.(interface{ Locator() []byte })
	if err != nil || !isLookup || found.Locator() == nil {
		return sc, err
	}
	row, err := k.lock(ctx, t, lock, found.Locator())
	switch {
	case errors.Is(err, replica.ErrTooManyLocks):
		return sc, nil // a write can do without the lock, and Lock reports the error
	case err != nil:
		return nil, errors.Join(err, sc.Close())
	case t.outdated:
		if err := errors.Join(sc.Close(), t.Snapshot.renew(ctx, lock)); err != nil {
			return nil, err
		}
		if sc, err = s.open(ctx, spec); err != nil {
			return nil, err
		}
	}
	k.held, k.row, k.heldAt = lock, row, t.Snapshot.readTS
	return sc, nil
}

// lock locks a row that the scan has found. The statement is outdated afterwards if the row has changed.
func (k *keyLocker) lock(ctx context.Context, t *Txn, lock *KeyLock, locator []byte) (row located, err error) {
	w, err := t.use(ctx, lock.Table, lock.tableMode())
	if err != nil {
		return row, err
	}
	if row, err = w.locate(locator, &row); err != nil {
		return row, err
	}
	w.lockedRows = w.lockedRows || !lock.IsWritten
	l := locker{w: w, strength: lock.Strength, only: !lock.IsWritten, purpose: purposeOf(lock.IsWritten), list: row.list}
	if err := l.add(ctx, row.list, row.shard, mvcc.Lock, false, row.rowKey); err != nil {
		return row, err
	}
	return row, l.flush(ctx)
}

// renew takes the place of a restart for a statement that has only locked its row.
func (sn *Snapshot) renew(ctx context.Context, lock *KeyLock) error {
	t := sn.txn
	t.outdated = false
	if err := t.Statement(ctx); err != nil {
		return err
	}
	// The new version of the row may need the new catalog, for example for a label of an enum.
	if !lock.IsPlanCurrent() {
		t.outdated = true
		return ErrConflict
	}
	return nil
}

// covers reports whether the scan has already done what a locker would do for a row.
func (k *keyLocker) covers(l *locker, row located) bool {
	// A cursor may lock the same row at an earlier snapshot, and has to learn whether it has changed since.
	return k.held != nil && k.heldAt == l.w.t.Snapshot.readTS &&
		l.wait == replica.WaitForLock && l.strength <= k.held.Strength && l.only != k.held.IsWritten &&
		row.list == k.row.list && row.shard == k.row.shard && bytes.Equal(row.rowKey, k.row.rowKey)
}
