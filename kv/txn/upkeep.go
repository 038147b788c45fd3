package txn

import (
	"context"
	"errors"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/txn/cleanup"
	"github.com/dejaq/fasti/kv/txn/internal/leadertask"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// This file connects the DB with the packages that maintain its tables.

// initUpkeep gives those packages what they need of the DB. It follows initReadPath.
func (db *DB) initUpkeep() {
	o := &db.opts
	db.Leaders = leadertask.Leaders{
		Sites: &db.sites, Snapshot: db.pinNow, Sync: db.Sync, NeededRev: db.neededRev, EachNode: db.eachNode, IsClosed: db.closed.Load,
		Beat: func(ctx context.Context) error { return db.beat(ctx, db.peers.heartbeat.Send) },
	}
	db.Shards = cleanup.NewShards(upkeepCoordinator{db}, cleanup.ShardsOptions{Leaders: &db.Leaders, Cluster: o.Cluster, Former: o.Former})
	db.Retention = cleanup.NewSlices(cleanup.SlicesOptions{
		Shards: db.Shards, Now: db.Now, Lock: db.lockForDrop, IsIndexing: db.Builds.Has, Derive: o.Derive,
		Begin: func() cleanup.Reader { return trimReader{db.Begin(RepeatableRead)} },
	})
	db.Garbage = cleanup.NewCollector(cleanup.CollectorOptions{
		Leaders: &db.Leaders, Horizon: db.tableHorizon, LastRead: db.readers.last,
		Tables: o.Tables, Tracked: o.Tracked, RemoveFormers: db.Shards.RemoveFormers, WithoutDDL: db.withoutDDL,
	})
	db.Leaders.Horizons, db.local.IsFormerAt = db.Garbage.Horizons, db.Shards.IsFormerAt
}

// upkeepCoordinator implements cleanup.Coordinator.
type upkeepCoordinator struct{ db *DB }

func (c upkeepCoordinator) BeginCensus(ctx context.Context, t *schema.Table) (*cleanup.Census, func(), error) {
	tx := c.db.Begin(ReadCommitted)
	end := func() { _ = tx.Rollback(ctx) } // it has written nothing
	if err := tx.Statement(ctx); err != nil {
		end()
		return nil, nil, err
	}
	horizon := min(c.db.horizon(), tx.Snapshot.readTS)
	census := &cleanup.Census{At: tx.Snapshot.readTS, Horizon: horizon, Settled: layout.HistoryStart(t, horizon), View: tx.Snapshot.view}
	if c.db.isTracked(t.Storage()) {
		census.Settled = min(census.Settled, layout.TrackedStart(horizon))
	}
	return census, end, nil
}

func (c upkeepCoordinator) Lock(ctx context.Context, storage schema.TableID, limit time.Duration) (func(), error) {
	locks := c.db.newHolder()
	return func() { c.db.unlockTables(locks, tablelock.All) }, c.db.lockForUpkeep(ctx, locks, storage, limit)
}

func (c upkeepCoordinator) LockHere(ctx context.Context, storage schema.TableID) (func(), error) {
	locks := c.db.newHolder()
	return func() { c.db.unlockTables(locks, tablelock.All) }, c.db.tables.Lock(ctx, locks, storage, tablelock.AccessExclusive, 0, true)
}

func (c upkeepCoordinator) Announce(ctx context.Context, rev int64) error {
	return c.db.announce(ctx, rev)
}

func (c upkeepCoordinator) Horizon(id schema.TableID) schema.Timestamp {
	return c.db.tableHorizon().Of(id)
}
func (c upkeepCoordinator) LiftHorizon(ctx context.Context) { _, _ = c.db.Horizon(ctx) }
func (c upkeepCoordinator) ForgetStates(id schema.TableID)  { c.db.states.forget(id) }
func (c upkeepCoordinator) ForgetCodec(id schema.TableID)   { c.db.codecs.Delete(id) }

// withoutDDL is cleanup.CollectorOptions.WithoutDDL. DDL keeps writers out, so it is enough to lock as a writer.
func (db *DB) withoutDDL(ctx context.Context, storage schema.TableID, f func()) (err error) {
	tx := db.Begin(ReadCommitted)
	defer func() { err = errors.Join(err, tx.Rollback(ctx)) }()
	if tx.LockTable(ctx, storage, tablelock.RowExclusive, false) != nil || db.isInDoubt.Load() {
		return ErrBusy
	}
	if err := tx.Statement(ctx); err != nil {
		return err
	}
	f()
	return nil
}

// pinNow is leadertask.Leaders.Snapshot.
func (db *DB) pinNow(ctx context.Context) (schema.Timestamp, func(), error) {
	var holder Txn
	db.readers.enter(&holder)
	ts, err := db.Now(ctx)
	if err != nil {
		db.readers.leave(&holder)
	}
	return ts, func() { db.readers.leave(&holder) }, err
}

// newHolder returns a holder of table locks for work outside any transaction.
func (db *DB) newHolder() *tablelock.Holder {
	id := db.ids.Next()
	return &tablelock.Holder{Session: replica.SessionID(0).Or(id), Txn: id}
}

// Recover finishes the removals that dead coordinators have left incomplete. It removes the shards of
// storages for which exists returns false, and the shards that were being dropped or had expired. It
// returns ErrBusy for the tables of an unfinished decision.
func (db *DB) Recover(ctx context.Context, exists func(schema.TableID) bool) error {
	view := db.opts.Cluster.View()
	isUndecided, err := db.undecidedStorages(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, id := range view.Tables() {
		switch {
		case isUndecided(id):
			errs = append(errs, ErrBusy)
		case !exists(id):
			errs = append(errs, db.Shards.DropTable(ctx, id))
		case view.IsRemovingShards(id) && db.isPublic(id): // a temporary table is its session's business
			errs = append(errs, db.Shards.FinishRemoval(ctx, id))
		}
		if !isUndecided(id) && db.isPublic(id) && db.Retention.HasExpired(id) {
			errs = append(errs, db.finishTrim(ctx, id))
		}
	}
	return errors.Join(errs...)
}

// finishTrim is FinishDrop for Recover, which must not wait long for a table.
func (db *DB) finishTrim(ctx context.Context, id schema.TableID) error {
	err := db.FinishDrop(ctx, id, Locking{Timeout: tablelock.YieldTime})
	if errors.Is(err, replica.ErrLockTimeout) || errors.Is(err, ErrTableGone) {
		return ErrBusy
	}
	return err
}

// startJobs registers the background work that does not depend on other nodes.
func (db *DB) startJobs() (stop func()) {
	jobs := []background.Job{{
		Name: "shard_states", Class: admission.Vital, Wake: db.states.wake, Delay: stateDelay,
		Run: background.Do(func(context.Context) { db.states.flush() }),
	}}
	if every := db.opts.CollectInterval; every > 0 {
		jobs = append(jobs, background.Job{
			Name: replica.GarbageJob, Class: admission.Owed, Every: every, Delay: every,
			Debt: db.opts.Host.Rows().GarbageDebt, Run: background.Step(db.Garbage.Trim),
		})
	}
	return db.Background().Start(context.Background(), jobs...)
}
