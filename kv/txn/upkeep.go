package txn

import (
	"context"
	"time"

	"github.com/dejaq/fasti/kv/internal/upkeep"
	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// ShardCount returns how many shards a table has for its rows.
func (db *DB) ShardCount(t *schema.Table) int { return db.opts.Cluster.View().ShardCount(t.Storage()) }

// upkeepCoordinator implements upkeep.Coordinator.
type upkeepCoordinator struct{ db *DB }

func (c upkeepCoordinator) View() *cluster.View                   { return c.db.opts.Cluster.View() }
func (c upkeepCoordinator) Leader(id schema.GroupID) *route.Group { return c.db.leader(id) }

func (c upkeepCoordinator) GroupsOf(storage schema.TableID) ([]*route.Group, error) {
	if c.db.closed.Load() {
		return nil, ErrClosed
	}
	return c.db.groupsOf(storage), nil
}

func (c upkeepCoordinator) BeginCensus(ctx context.Context, t *schema.Table) (*upkeep.Census, func(), error) {
	tx := c.db.Begin(ReadCommitted)
	end := func() { _ = tx.Rollback(ctx) } // it has written nothing
	if err := tx.Statement(ctx); err != nil {
		end()
		return nil, nil, err
	}
	horizon := min(c.db.horizon(), tx.readTS)
	census := &upkeep.Census{At: tx.readTS, Horizon: horizon, Settled: layout.HistoryStart(t, horizon), View: tx.view}
	if c.db.isTracked(t.Storage()) {
		census.Settled = min(census.Settled, layout.TrackedStart(horizon))
	}
	return census, end, nil
}

func (c upkeepCoordinator) Lock(ctx context.Context, storage schema.TableID, limit time.Duration) (func(), error) {
	locks := c.db.newHolder()
	return func() { c.db.unlockTables(locks, tablelock.All) }, c.db.lockForUpkeep(ctx, locks, storage, limit)
}

func (c upkeepCoordinator) AwaitCommits(ctx context.Context, storage schema.TableID) error {
	return c.db.settleStorage(ctx, c.db.groupsOf(storage), storage)
}

func (c upkeepCoordinator) RemoveShards(ctx context.Context, storage schema.TableID, ids []schema.ShardID) error {
	return c.db.removeShards(ctx, storage, ids)
}

func (c upkeepCoordinator) ClearSegments(ctx context.Context, storage schema.TableID) error {
	return c.db.clearSegments(ctx, storage)
}
