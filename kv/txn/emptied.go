package txn

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/internal/remotescan"
	"github.com/dejaq/fasti/kv/internal/txnerr"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// emptiedLockWait is how long DropEmptied waits for the table's writers. New writers wait behind it.
const emptiedLockWait = 100 * time.Millisecond

// DropEmptied removes those of some shards whose rows have all been deleted at or below settled, which
// comes from a Census. It returns ErrBusy if it cannot lock the table soon. ChangedSince no longer
// reports those deletions afterwards, so no continuous aggregate may depend on the table.
func (db *DB) DropEmptied(ctx context.Context, t *schema.Table, candidates []schema.ShardID, settled schema.Timestamp) error {
	locks := db.newHolder()
	if db.lockForUpkeep(ctx, locks, t.Storage(), emptiedLockWait) != nil {
		return ErrBusy
	}
	err := db.removeIfEmptied(ctx, t, candidates, settled)
	if db.unlockTables(locks, tablelock.All); err != nil {
		return err
	}
	return db.clearSegments(ctx, t.Storage())
}

// removeIfEmptied is DropEmptied under the table's lock.
func (db *DB) removeIfEmptied(ctx context.Context, t *schema.Table, candidates []schema.ShardID, settled schema.Timestamp) error {
	storage := t.Storage()
	// A commit releases the lock before all of its groups have applied it.
	if err := db.settleStorage(ctx, db.groupsOf(storage), storage); err != nil {
		return err
	}
	c, err := db.Census(ctx, t)
	if err != nil {
		return err
	}
	isEmptied := map[schema.ShardID]bool{}
	for _, id := range candidates {
		size := c.Sizes[id]
		isEmptied[id] = size.Rows == 0 && size.LastCommit != 0 && size.LastCommit <= settled && !c.View.IsCopied(id)
	}
	ids := c.Removable(storage, isEmptied)
	if len(ids) == 0 {
		return nil
	}
	if err := db.forgetPast(ctx, c, ids); err != nil {
		return err
	}
	return db.removeShards(ctx, storage, ids)
}

// Removable returns those of a table's emptied shards that may be removed. The written shards of a slice
// go only together. Otherwise the slice's last commit could go back to that of an earlier backup, and the
// next backup would keep the deleted rows.
func (c *Census) Removable(storage schema.TableID, isEmptied map[schema.ShardID]bool) []schema.ShardID {
	ids, staying := removable(c.View, storage, isEmptied), map[int64]int{}
	if len(ids) == 0 {
		return nil
	}
	for id, size := range c.Sizes {
		if size.LastCommit != 0 && id.HasTimedRows() {
			staying[id.Start]++
		}
	}
	for _, id := range ids {
		staying[id.Start]--
	}
	return slices.DeleteFunc(ids, func(id schema.ShardID) bool { return staying[id.Start] > 0 })
}

const methodForget, methodForgotten = "site.forget", "site.forgotten"

// forgetPast makes the groups of emptied shards refuse the reads of the past that need those shards.
func (db *DB) forgetPast(ctx context.Context, c *Census, ids []schema.ShardID) error {
	newest := map[schema.GroupID]schema.Timestamp{}
	for _, id := range ids {
		s, _ := c.View.Shard(id)
		newest[s.Group] = max(newest[s.Group], c.Sizes[id].LastCommit)
	}
	groups := slices.Collect(maps.Keys(newest))
	return txnerr.FromGroup(remotescan.InParallel(ctx, len(groups), func(ctx context.Context, i int) error {
		return db.leader(groups[i]).Call(ctx, remotescan.Method(methodForget), func(w *wire.Writer) {
			w.Uint(uint64(ids[0].Table))
			w.Uint(uint64(newest[groups[i]]))
		}, nil)
	}))
}

func serveForget(ctx context.Context, g *replica.Group, in *wire.Reader, _ *wire.Writer) error {
	storage, below := route.ReadTableID(in), route.ReadTimestamp(in)
	if err := in.Done(); err != nil {
		return err
	}
	return g.ForgetPast(ctx, storage, below)
}

// checkPastOfAllGroups refuses a read of the past if any group has discarded versions that it may need.
// In a cluster, a scan asks only the groups that have shards for it, and so would miss an emptied shard.
func (s statement) checkPastOfAllGroups(ctx context.Context, tbl *schema.Table) error {
	t := s.t
	if !t.past || !tbl.Sliced() || !t.db.shared() || t.view.Level() < cluster.LevelMerges {
		return nil
	}
	storage := tbl.Storage()
	rev := t.view.TableShardsRev(storage)
	if checked, ok := t.pastChecked.Load(storage); ok && checked == rev {
		return nil
	}
	groups := t.db.allGroups()
	err := remotescan.InParallel(ctx, len(groups), func(ctx context.Context, i int) error {
		var forgotten schema.Timestamp
		err := groups[i].Call(ctx, remotescan.Method(methodForgotten),
			func(w *wire.Writer) { w.Uint(uint64(storage)) }, func(r *wire.Reader) { forgotten = route.ReadTimestamp(r) })
		if err == nil && forgotten > t.readTS {
			return txnerr.ErrForgotten
		}
		return txnerr.FromGroup(err)
	})
	if err == nil {
		t.pastChecked.Store(storage, rev)
	}
	return err
}

func serveForgotten(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	storage := route.ReadTableID(in)
	if err := in.Done(); err != nil {
		return err
	}
	out.Uint(uint64(g.Forgot(storage)))
	return g.Confirm(ctx, g.Serving())
}
