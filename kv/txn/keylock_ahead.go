package txn

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/meta/schema"
)

// If another node leads the row of a KeyLock, the statement would need three round trips in sequence: for
// its timestamp, the row and the lock. A locked row cannot change, so its newest version can be read without
// a timestamp. One request therefore locks and reads the row while the oracle answers.
// doc_statements.go has the proof, under "Locking a row by its key".

// rowAhead is a row that was locked and read before its statement's scan.
type rowAhead struct {
	remotescan.LockedRow
	lock    *KeyLock
	locator []byte
	// seenAt is a timestamp at which the row is certain to have had this version. The statement's own is not
	// one, because the lock may have been lost before the oracle answered.
	seenAt schema.Timestamp
}

// AllowsLockAhead reports whether StatementByKey can be of use: this node is in a cluster.
func (db *DB) AllowsLockAhead() bool {
	return db.shared()
}

// StatementByKey is Statement for a statement that will call LockAsRead with the same lock, and then scan
// key. The table must be committed. The row may be locked afterwards, so the caller has already checked
// that the statement is allowed to do that.
func (t *Txn) StatementByKey(ctx context.Context, lock *KeyLock, key []vector.Datum) error {
	group, locator := t.statement().rowToLock(ctx, lock, key, false) // the scan of a local row needs no round trip
	if group == nil {
		return t.Statement(ctx)
	}
	// The leader will have every commit at or below a timestamp that is older than the request.
	t.db.readers.enter(t)
	before := &Txn{db: t.db}
	t.db.readers.pin(before, t)
	defer t.db.readers.leave(before)
	row, err := t.statement().beginWhileLocking(ctx, group, t.rowLock(locator, lock.Strength, lock.IsWritten))
	if err == nil && row.TS > t.readTS {
		// The row has changed since the timestamp. A later one also brings the metadata that its version needs.
		err = t.Statement(ctx)
	}
	if err == nil && len(row.Value) > 0 {
		t.byKey.ahead = &rowAhead{row, lock, locator, max(before.hold, row.TS)}
		t.db.readers.pin(t, before) // a group refuses a check below its horizon
	}
	return err
}

// rowLock returns the request for the lock of one row.
func (t *Txn) rowLock(locator []byte, s replica.Strength, isWritten bool) *remotescan.RowLock {
	r := &remotescan.RowLock{Txn: t.id, Rev: t.db.neededRev(), Locator: locator, Session: t.Session, Strength: s, Timeout: t.Timeout, Level: t.lockLevel}
	if t.db.knowsLockPurposes() {
		r.Purpose, r.DeadlockTimeout = purposeOf(isWritten), t.DeadlockTimeout
	}
	return r
}

// rowToLock returns the group and the locator of a key's row, and locks the table. The group is nil if the
// row cannot be locked without a scan, or if this node leads it and mayBeLocal is not set.
func (s statement) rowToLock(ctx context.Context, lock *KeyLock, key []vector.Datum, mayBeLocal bool) (*route.Group, []byte) {
	t, db, tbl := s.t, s.t.db, lock.Table
	// The row of a time-series table may lie in a part, from which only a scan can take it.
	if !mayBeLocal && !db.AllowsLockAhead() || !t.locksByKey() || cmp.Or(t.usable(), t.broken) != nil || t.outdated || tbl.Sliced() {
		return nil, nil
	}
	if db.readers.last() == 0 {
		return nil, nil // this node has had no timestamp yet
	}
	placement, sn := layout.Of(tbl), localscan.Snapshot{Env: &db.local, View: db.opts.Cluster.View()}
	codec, err := db.codec(tbl)
	if err != nil || placement.KeyCheck != layout.InRowPlace {
		return nil, nil
	}
	home, _ := sn.HomeShards(&read.Spec{Table: tbl, Key: key, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true}, codec, &placement, key)
	if len(home) == 0 {
		return nil, nil
	}
	group := db.leader(home[0].Group)
	if isLocal := group.Local() != nil; isLocal && !mayBeLocal || !isLocal && !db.AllowsLockAhead() {
		return nil, nil
	}
	// The table's lock must come before the row's, and keeps the row in its group. An ordinary statement does
	// any waiting for it, because the holder will probably outdate the plan. It also queues behind a waiting
	// ALTER TABLE or move, which a stream of these statements would otherwise starve.
	if !t.locks.Has(tbl.Storage(), lock.tableMode()) && db.tables.IsWanted(tbl.Storage(), lock.tableMode()) {
		return nil, nil
	}
	if t.lockTable(ctx, tbl.Storage(), lock.tableMode(), t.level, t.lockWait(false)) != nil {
		return nil, nil
	}
	if !lock.IsPlanCurrent() || db.opts.Cluster.View().PlacementRev() != sn.View.PlacementRev() {
		return nil, nil
	}
	return group, localscan.LocatorOf(codec, &home[0], key)
}

// beginWhileLocking calls Statement, and sends a request at the same time. It returns when both have ended.
func (s statement) beginWhileLocking(ctx context.Context, group *route.Group, request *remotescan.RowLock) (row remotescan.LockedRow, err error) {
	t := s.t
	groups := len(t.locked)
	t.lockedIn(group) // the group must be unlocked whatever becomes of the request
	locking, cancel := context.WithCancel(ctx)
	defer cancel()
	var call sync.WaitGroup
	var failure error
	call.Go(func() { row, failure = t.db.sites.LockRow(locking, group, request) })
	if err = t.Statement(ctx); err != nil {
		cancel()
	}
	call.Wait()
	switch {
	case errors.Is(failure, replica.ErrTooManyLocks):
		return remotescan.LockedRow{}, err // the scan decides whether the statement needs the lock
	case errors.Is(failure, replica.ErrLocksLost):
		failure = errors.Join(ErrLost, failure) // the shard is moving
	case failure == nil && row.Term == 0 && !row.IsRepeated:
		t.locked = slices.Delete(t.locked, groups, len(t.locked)) // the end of the transaction need not call this group
	}
	return row, cmp.Or(err, failure)
}

// rowSeenAt is seenAt for the write of a row. A statement that has read a row ahead writes no other.
func (w *table) rowSeenAt() schema.Timestamp {
	if k := &w.t.byKey; k.ahead != nil && k.heldAt == w.t.readTS {
		return k.ahead.seenAt
	}
	return w.seenAt()
}
