package txn

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// TryLockKey locks the row of a primary key with replica.KeyShare, and reports whether that row exists.
// It needs one call to the row's leader, whereas a statement needs a timestamp, a scan and a lock.
//
// It is only a shortcut, for READ COMMITTED. After false the row may still exist, and the caller has to
// look for it with a statement.
func (rl *RowLocks) TryLockKey(ctx context.Context, tbl *schema.Table, key []vector.Datum) (isLocked bool, err error) {
	t := rl.txn
	storage := tbl.Storage()
	// The leader knows neither the deletes nor the DDL of this transaction, so it could find a row that is gone.
	if w := t.tables[storage]; w != nil && w.removedRows || t.isChanging(storage) || t.isBarred(storage) {
		return false, nil
	}
	if rl.mayRetreat() {
		return false, nil // only a locker gives up its wait in time
	}
	if rl.holdsOwnRow(tbl, key) {
		return true, nil
	}
	group, locator := rl.rowToLock(ctx, tbl, key)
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
	rl.lockedIn(group) // the group must be unlocked whatever becomes of the request
	request := &remotescan.RowLock{
		Txn: t.id, Rev: t.db.neededRev(), Locator: locator, Session: t.Session, Strength: replica.KeyShare, Timeout: t.Timeout, Level: rl.level,
	}
	if t.db.knowsLockPurposes() {
		request.Purpose, request.DeadlockTimeout = rowlock.ToHold, t.DeadlockTimeout
	}
	row, err := rl.lockRow(ctx, group, request)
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

// locksByKey reports whether the transaction may lock a row that none of its snapshots has read.
func (rl *RowLocks) locksByKey() bool {
	t := rl.txn
	return t.Early && t.isolation == ReadCommitted && t.Snapshot.reads == nil && t.provisional == nil
}

// rowToLock returns the group and the locator of a key's row, and locks the table. The group is nil if the
// row cannot be locked without a scan.
func (rl *RowLocks) rowToLock(ctx context.Context, tbl *schema.Table, key []vector.Datum) (*route.Group, []byte) {
	t := rl.txn
	db, storage := t.db, tbl.Storage()
	// The row of a time-partitioned table may be stored in a part, which only a scan can read.
	if !rl.locksByKey() || cmp.Or(t.usable(), t.broken) != nil || t.outdated || tbl.Sliced() {
		return nil, nil
	}
	placement, sn := layout.Of(tbl), localscan.Snapshot{Env: &db.local, View: db.opts.Cluster.View()}
	codec, err := db.codec(tbl)
	if err != nil || placement.KeyCheck != layout.InRowPlace {
		return nil, nil
	}
	home, _ := sn.HomeShards(&read.Spec{Table: tbl, Key: key, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true}, codec, &placement, key)
	// The table's lock must come before the row's, and keeps the row in its group. An ordinary statement does
	// any waiting for it, because the holder will probably outdate the plan. It also queues behind a waiting
	// ALTER TABLE or move, which a stream of these locks would otherwise starve.
	if len(home) == 0 || !t.locks.Has(storage, tablelock.RowShare) && db.tables.IsWanted(storage, tablelock.RowShare) {
		return nil, nil
	}
	if t.lockTable(ctx, storage, tablelock.RowShare, t.level, t.lockWait(false)) != nil {
		return nil, nil
	}
	stored := db.opts.Table(storage)
	// Without a snapshot, the locator is right only if neither the table nor the placement has changed since the plan.
	if stored == nil || stored.Version != tbl.Version || db.tables.Changed.Since(storage, t.Snapshot.changes) || db.opts.Cluster.View().PlacementRev() != sn.View.PlacementRev() {
		return nil, nil
	}
	return db.leader(home[0].Group), localscan.LocatorOf(codec, &home[0], key)
}

// holdsOwnRow reports whether the row of a primary key is the last one that the transaction has locked and updated in
// its table. That lock excludes all that KeyShare would. Programs often update a row and then insert others that refer to it.
func (rl *RowLocks) holdsOwnRow(tbl *schema.Table, key []vector.Datum) bool {
	w := rl.txn.tables[tbl.Storage()]
	// A rollback to a savepoint or a restart may have released that lock, and another version may encode keys differently.
	if w == nil || len(w.lastUpdated) == 0 || w.undone || w.tbl.Version != tbl.Version || !rl.locksByKey() || rl.txn.outdated {
		return false
	}
	var buffer [64]byte
	return bytes.Equal(w.codec.AppendKeyPrefix(buffer[:0], key), w.lastUpdated)
}

// forgetOwnRows is called when updates are undone or locks are released.
func (rl *RowLocks) forgetOwnRows() {
	for _, w := range rl.txn.tables {
		w.lastUpdated = w.lastUpdated[:0]
	}
}

// lockRow locks a row at its leader, if it finds the row. It need not find one that has just been inserted.
func (rl *RowLocks) lockRow(ctx context.Context, group *route.Group, request *remotescan.RowLock) (remotescan.LockedRow, error) {
	local := group.Local()
	if local == nil {
		stepAsideFor(ctx, group, replica.WaitForLock)
		return rl.txn.db.sites.LockRow(ctx, group, request)
	}
	// A read barrier would wait for updates that the lock does not conflict with. It is not needed: a deposed
	// leader may find a row that is gone, but the commit then fails to confirm the term of the lock.
	row, err := rl.txn.db.sites.LockLocalRow(ctx, local, request)
	if group.Moved(err) {
		return remotescan.LockedRow{}, nil
	}
	return row, txnerr.FromGroup(err)
}
