package cleanup

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// emptiedLockWait is how long DropEmptied waits for the table's writers. New writers wait behind it.
const emptiedLockWait = 100 * time.Millisecond

// DropEmptied removes those of some shards whose rows have all been deleted at or below settled, which
// comes from a Census. It returns ErrBusy if it cannot lock the table soon. ChangedSince no longer
// reports those deletions afterwards, so no continuous aggregate may depend on the table.
func (u *Shards) DropEmptied(ctx context.Context, t *schema.Table, candidates []schema.ShardID, settled schema.Timestamp) error {
	unlock, err := u.node.Lock(ctx, t.Storage(), emptiedLockWait)
	if err != nil {
		return txnerr.ErrBusy
	}
	err = u.removeIfEmptied(ctx, t, candidates, settled)
	if unlock(); err != nil {
		return err
	}
	return u.Leaders.ClearSegments(ctx, t.Storage())
}

// removeIfEmptied is DropEmptied under the table's lock.
func (u *Shards) removeIfEmptied(ctx context.Context, t *schema.Table, candidates []schema.ShardID, settled schema.Timestamp) error {
	storage := t.Storage()
	// A commit releases the lock before all of its groups have applied it.
	if err := u.Leaders.AwaitCommits(ctx, u.Leaders.GroupsOf(storage), storage); err != nil {
		return err
	}
	c, err := u.Census(ctx, t)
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
	if err := u.forgetPast(ctx, c, ids); err != nil {
		return err
	}
	return u.Remove(ctx, storage, ids)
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

const methodForget = "site.forget"

// forgetPast makes the groups of emptied shards refuse the reads of the past that need those shards.
func (u *Shards) forgetPast(ctx context.Context, c *Census, ids []schema.ShardID) error {
	newest := map[schema.GroupID]schema.Timestamp{}
	for _, id := range ids {
		s, _ := c.View.Shard(id)
		newest[s.Group] = max(newest[s.Group], c.Sizes[id].LastCommit)
	}
	groups := slices.Collect(maps.Keys(newest))
	return txnerr.FromGroup(remotescan.InParallel(ctx, len(groups), func(ctx context.Context, i int) error {
		return u.Leaders.Sites.Router.Group(groups[i]).Call(ctx, remotescan.Method(methodForget), func(w *wire.Writer) {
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
