package txn

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/internal/txnerr"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// ErrBusy is returned by Expire when transactions write the table for longer than it waits.
var ErrBusy = txnerr.ErrBusy

// ErrWritten is returned by Txn.DropSlices when the slices have been written since they were selected.
var ErrWritten = errors.New("txn: another transaction has written to the slices")

// Expire removes the slices of a table that are older than its retention says, and returns
// how many shards that were. Rows at the infinities and without a time stay. current returns
// the table's newest descriptor, nil when it is gone.
//
// It waits for the transactions that write the table, but not longer than
// others would have to wait behind it, and gives up with ErrBusy then. Statements that read
// meanwhile may miss the rows that go.
func (db *DB) Expire(ctx context.Context, id schema.TableID, current func(schema.TableID) *schema.Table, now time.Time) (removed int, err error) {
	ids, err := db.remove(ctx, id, current, removal{times: func(t *schema.Table) read.TimeRange { return expiredTimes(t, now) }, filter: db.expiryFilter.Load()})
	return len(ids), err
}

// DropSlices removes the slices of a table that lie in [from, before), in µs as its time
// column counts them, as Expire does, and returns their shards.
func (db *DB) DropSlices(ctx context.Context, id schema.TableID, current func(schema.TableID) *schema.Table, from, before int64) ([]schema.ShardID, error) {
	return db.remove(ctx, id, current, removal{times: fixedTimes(from, before)})
}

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
	return t.db.trimAfter(&t.locks, kept, func() { t.db.unlockTables(&t.locks, tablelock.All) })
}

// DropSlices is DB.DropSlices for a transaction that has committed. If it has kept the table's lock,
// no writer can put rows into the slices between the commit and their removal. If it has not, the
// slices stay and the result is ErrWritten when they may have changed after since. A since of 0
// removes them regardless.
func (t *Txn) DropSlices(ctx context.Context, id schema.TableID, current func(schema.TableID) *schema.Table, from, before int64, since schema.Timestamp) ([]schema.ShardID, error) {
	return t.db.remove(ctx, id, current, removal{
		locked: t.kept,
		times:  fixedTimes(from, before),
		check: func(tbl *schema.Table) error {
			if since == 0 || slices.Contains(t.kept, tbl.Storage()) {
				return nil
			}
			return t.db.checkUnwritten(ctx, tbl, from, before, since)
		},
	})
}

// checkUnwritten returns ErrWritten if the times [from, before) of a table may have changed after since.
func (db *DB) checkUnwritten(ctx context.Context, tbl *schema.Table, from, before int64, since schema.Timestamp) error {
	reader := db.Begin(ReadCommitted)
	defer func() { _ = reader.Rollback(ctx) }() // it has written nothing
	if err := reader.Statement(ctx); err != nil {
		return err
	}
	changed, err := reader.ChangedSince(ctx, tbl, from, before, since)
	if err == nil && len(changed.Ranges) > 0 {
		return ErrWritten
	}
	return err
}

// DropHook is told which shards of t Expire or DropSlices is about to remove, and can still read
// them. It is called twice: first while the table can be written, so that slow work holds nobody up,
// and then with locked set, while writers wait. If it fails, the shards stay.
type DropHook func(ctx context.Context, t *schema.Table, shards []schema.ShardID, locked bool) error

// OnDrop sets the DB's DropHook.
func (db *DB) OnDrop(hook DropHook) { db.beforeDrop.Store(&hook) }

// DropFilter returns those of the shards, whose slices lie in [from, before), that may be removed now.
type DropFilter func(t *schema.Table, from, before int64, shards []schema.ShardID) []schema.ShardID

// FilterExpiry sets the DropFilter by which Expire holds slices back.
func (db *DB) FilterExpiry(filter DropFilter) { db.expiryFilter.Store(&filter) }

func (db *DB) callDropHook(ctx context.Context, t *schema.Table, shards []schema.ShardID, locked bool) error {
	if hook := db.beforeDrop.Load(); hook != nil {
		return (*hook)(ctx, t, shards, locked)
	}
	return nil
}

// removal says which shards of a table are to be removed.
type removal struct {
	// times returns the range in which the slices lie. filter, if not nil, holds some of them back.
	times  func(*schema.Table) read.TimeRange
	filter *DropFilter
	// locked are the storages whose locks the caller holds.
	locked []schema.TableID
	// check, if not nil, runs under the table's lock. Its error keeps the shards.
	check func(*schema.Table) error
}

func fixedTimes(from, before int64) func(*schema.Table) read.TimeRange {
	return func(*schema.Table) read.TimeRange { return read.TimeRange{Lo: from, Hi: before} }
}

// selectSlices returns the slices of a removal. t may be nil.
func (db *DB) selectSlices(t *schema.Table, r removal) []schema.ShardID {
	times := r.times(t)
	ids := db.Slices(t, times.Lo, times.Hi)
	if r.filter != nil && len(ids) > 0 {
		return (*r.filter)(t, times.Lo, times.Hi, ids)
	}
	return ids
}

// remove removes shards of a table. It locks the table unless the caller has.
func (db *DB) remove(ctx context.Context, id schema.TableID, current func(schema.TableID) *schema.Table, r removal) (ids []schema.ShardID, err error) {
	if db.closed.Load() {
		return nil, ErrClosed
	}
	t := current(id)
	if len(db.selectSlices(t, r)) == 0 {
		return nil, nil
	}
	locked := slices.Contains(r.locked, t.Storage())
	if !locked && slices.ContainsFunc(db.Builds(), func(b Build) bool { return b.Table.Storage() == t.Storage() }) {
		return nil, ErrBusy // to wait would only hold writers up
	}
	if err := db.callDropHook(ctx, t, db.selectSlices(t, r), false); err != nil {
		return nil, err
	}
	locks, storage := db.newHolder(), t.Storage()
	if !locked {
		err = db.lockForUpkeep(ctx, locks, storage, tablelock.YieldTime)
	}
	if err != nil {
		if _, deadlock := errors.AsType[*replica.DeadlockError](err); deadlock {
			err = ErrBusy
		}
		return nil, err
	}
	// It may have another retention by now, or another storage.
	if t = current(id); t != nil && t.Storage() == storage {
		if r.check != nil {
			err = r.check(t)
		}
		if err == nil {
			ids, err = db.expire(ctx, t, db.selectSlices(t, r), r.times(t))
		}
	}
	if !locked {
		err = errors.Join(err, db.trimAfter(locks, []schema.TableID{storage}, func() { db.unlockTables(locks, tablelock.All) }))
	}
	if len(ids) == 0 || err != nil {
		return ids, err
	}
	// The slices are gone, so a cancellation comes too late.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), emptyTimeout)
	defer cancel()
	return ids, db.clearSegments(ctx, storage)
}

// clearSegments removes the segments of a table that have no shard any more.
func (db *DB) clearSegments(ctx context.Context, storage schema.TableID) error {
	_, err := db.maintain(ctx, db.allGroups(), task{kind: taskClearSegments, storage: storage})
	return err
}

// expire removes shards of a table, with its lock.
func (db *DB) expire(ctx context.Context, t *schema.Table, ids []schema.ShardID, times read.TimeRange) ([]schema.ShardID, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	id := t.Storage()
	if name := t.TimelessIndex(); name != "" { // it has entries of all slices together
		return nil, fmt.Errorf("txn: table %s cannot expire: unique index %s does not include the time column", t.Name, name)
	}
	if err := db.settleStorage(ctx, db.groupsOf(id), id); err != nil {
		return nil, err
	}
	if err := db.callDropHook(ctx, t, ids, true); err != nil {
		return nil, err
	}
	view := db.opts.Cluster.View()
	whole, trimmed := splitMerged(view, t, ids, times)
	if len(trimmed) > 0 && view.Level() < cluster.LevelExpiredSlices { // only the lock keeps writers out of them
		if err := db.trim(db.halted, id, func() ([]schema.ShardID, error) { return trimmed, nil }); err != nil {
			return nil, err
		}
		trimmed = nil
	}
	return ids, db.removeShards(ctx, id, append(whole, trimmed...))
}

// removeShards removes shards of a storage, and marks slices of merged ranges as expired. The caller holds
// the storage's lock and has waited until all earlier commits are applied.
func (db *DB) removeShards(ctx context.Context, id schema.TableID, ids []schema.ShardID) error {
	db.states.forget(id)
	// What has begun goes on: rows of half-removed slices could not be written.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), emptyTimeout)
	defer cancel()
	rev, err := db.opts.Cluster.SetShardState(ctx, ids, schema.ShardExpired)
	if err != nil {
		return err
	}
	if err := db.announce(ctx, rev); err != nil {
		return err
	}
	return db.removeExpired(ctx, id)
}

// expiredTimes returns the times of a table that are beyond its retention. An integer
// time column counts from 1970.
func expiredTimes(t *schema.Table, now time.Time) read.TimeRange {
	if t == nil || t.Retention == 0 || t.RetentionSuspended() {
		return read.TimeRange{Lo: math.MinInt64, Hi: math.MinInt64}
	}
	before := t.RetainedFrom(now)
	if t.TimeUnit == 0 {
		before -= vector.EpochUnixMicro
	}
	return read.TimeRange{Lo: math.MinInt64, Hi: before}
}

// Slices is cluster.View's of now.
func (db *DB) Slices(t *schema.Table, from, before int64) []schema.ShardID {
	if t == nil {
		return nil
	}
	return db.opts.Cluster.View().Slices(t, from, before)
}

// removeExpired removes the shards in state expired: from their groups, then from the
// metadata. Its steps may be repeated.
func (db *DB) removeExpired(ctx context.Context, id schema.TableID) error {
	groups := map[schema.GroupID][]schema.ShardID{}
	var ids []schema.ShardID
	view := db.opts.Cluster.View()
	for _, s := range view.AllShards(id) {
		if s.State == schema.ShardExpired {
			groups[s.Group], ids = append(groups[s.Group], s.ID), append(ids, s.ID)
		}
	}
	var all errgroup.Group
	for gid, gone := range groups {
		all.Go(func() error {
			_, err := db.maintain(ctx, []*route.Group{db.leader(gid)}, task{kind: taskDropShards, rev: view.Rev(), storage: id, shards: gone})
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return err
	}
	rev, err := db.opts.Cluster.RemoveShards(ctx, ids)
	if err != nil {
		return err
	}
	return db.announce(ctx, rev)
}
