package txn

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/txn/cleanup"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has the part that transactions play in dropping slices; see package cleanup.

// ErrBusy is returned by upkeep, such as Expire, when transactions write the table for longer than it waits.
var ErrBusy = txnerr.ErrBusy

// ErrWritten is returned by Txn.DropSlices when the slices have been written since they were selected.
var ErrWritten = errors.New("txn: another transaction has written to the slices")

// KeepTables makes the transaction's locks of some storages, which it has taken with ChangeTable,
// outlast its end. The caller must call ReleaseTables after that end.
func (t *Txn) KeepTables(storages []schema.TableID) { t.kept = storages }

// ReleaseTables undoes KeepTables, and then deletes the rows that DropSlices has left in merged shards.
// It may be called more than once.
func (t *Txn) ReleaseTables() error {
	kept := t.kept
	if t.kept = nil; !t.done || kept == nil {
		return nil
	}
	return t.db.trimAfter(&t.locks, kept)
}

// DropSlices is cleanup.Slices.DropSlices for a transaction that has committed. If it has kept the table's lock,
// no writer can put rows into the slices between the commit and their removal. If it has not, the
// slices stay and the result is ErrWritten when they may have changed after since. A since of 0
// removes them regardless.
func (t *Txn) DropSlices(ctx context.Context, id schema.TableID, current func(schema.TableID) *schema.Table, from, before int64, since schema.Timestamp) ([]schema.ShardID, error) {
	return t.db.Retention.DropSlicesIf(ctx, id, current, from, before, t.kept, func(tbl *schema.Table) error {
		if since == 0 || slices.Contains(t.kept, tbl.Storage()) {
			return nil
		}
		return t.db.checkUnwritten(ctx, tbl, from, before, since)
	})
}

// checkUnwritten returns ErrWritten if the times [from, before) of a table may have changed after since.
func (db *DB) checkUnwritten(ctx context.Context, tbl *schema.Table, from, before int64, since schema.Timestamp) error {
	reader := db.Begin(ReadCommitted)
	defer func() { _ = reader.Rollback(ctx) }() // it has written nothing
	if err := reader.Statement(ctx); err != nil {
		return err
	}
	changed, err := reader.Snapshot.ChangedSince(ctx, tbl, from, before, since)
	if err == nil && len(changed.Ranges) > 0 {
		return ErrWritten
	}
	return err
}

// lockForDrop is cleanup.SlicesOptions.Lock.
func (db *DB) lockForDrop(ctx context.Context, storage schema.TableID) (unlock func() error, _ error) {
	locks := db.newHolder()
	return func() error { return db.trimAfter(locks, []schema.TableID{storage}) }, db.lockForUpkeep(ctx, locks, storage, tablelock.YieldTime)
}

// trimAfter gives up the locks of o, which include exclusive ones of some storages, and then deletes
// the rows of their expired slices. The drop has been decided, so no caller can cancel that.
func (db *DB) trimAfter(o *tablelock.Holder, storages []schema.TableID) (err error) {
	// The locks of one transaction do not conflict, so no DDL can come between the two locks.
	weak := &tablelock.Holder{Session: o.Session, Txn: o.Txn}
	defer db.unlockTables(weak, tablelock.All)
	for _, storage := range storages {
		if db.Retention.HasExpired(storage) {
			err = errors.Join(err, db.tables.Lock(db.halted, weak, storage, tablelock.RowExclusive, 0, false))
		}
	}
	db.unlockTables(o, tablelock.All)
	for _, storage := range weak.Storages(tablelock.RowExclusive) {
		err = errors.Join(err, db.Retention.Trim(db.Admission().Ensure(db.halted), storage))
	}
	return err
}

// FinishDrop returns when a table has none of the rows that retention or drop_chunks has begun to remove.
// It waits for the table's lock as long as locking allows.
func (db *DB) FinishDrop(ctx context.Context, storage schema.TableID, locking Locking) (err error) {
	tx := db.Begin(ReadCommitted)
	tx.Locking = locking
	defer func() { err = errors.Join(err, tx.Rollback(context.WithoutCancel(ctx))) }()
	// The weakest lock is enough to wait for a drop that has not marked its slices yet.
	if err := tx.LockTable(ctx, storage, tablelock.AccessShare, true); err != nil {
		return err
	}
	if err := db.Sync(ctx); err != nil || !db.Retention.HasExpired(storage) {
		return err
	}
	if err := tx.LockTable(ctx, storage, tablelock.RowExclusive, true); err != nil {
		return err
	}
	return db.Retention.Trim(ctx, storage)
}

// awaitTrim completes the trim of the merged range at an instant, if there is one.
func (w *table) awaitTrim(ctx context.Context, us int64) error {
	// A guarded transaction runs under the lock of its table, for which a trim would wait.
	if r := w.route.merged.At(us); r == nil || !r.HasExpired() || w.t.guarded {
		return nil
	}
	if err := w.t.Confirm(ctx); err != nil { // as in resolve
		return err
	}
	db, storage := w.t.db, w.tbl.Storage()
	if err := db.Retention.Trim(ctx, storage); err != nil {
		return err
	}
	w.route.merged = db.opts.Cluster.View().Merged(storage)
	return nil
}

// checkNotExpired is for a lookup of the keys of loaded rows. If one of them belongs in an expired slice, it
// completes the trim and makes the statement restart, whose snapshot may have a dropped row with that key.
func (w *table) checkNotExpired(ctx context.Context, rows []uint16) error {
	if len(w.route.merged) == 0 {
		return nil
	}
	for _, row := range rows {
		us, ok := w.route.RowTime(w.enc.Columns()[w.tbl.Time], int(row))
		if r := w.route.merged.At(us); ok && r != nil && r.IsExpired(us) {
			if err := w.awaitTrim(ctx, us); err != nil {
				return err
			}
			w.t.outdated = true
			return ErrTableGone
		}
	}
	return nil
}

// trimReader implements cleanup.Reader.
type trimReader struct{ *Txn }

func (r trimReader) BeginDelete(ctx context.Context, tbl *schema.Table) (cleanup.Deleter, error) {
	tx := r.db.Begin(ReadCommitted)
	tx.guarded, tx.buffered.IsUnlimited = true, true // a slice cannot be divided, and the writes are staged
	_, err := tx.writes(ctx, tbl)
	tx.Snapshot.readTS = r.Snapshot.readTS
	return tx, err
}
