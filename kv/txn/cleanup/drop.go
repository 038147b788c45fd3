package cleanup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// RemovalTimeout bounds how long the removal of a table's shards goes on, once it has
// begun, whatever becomes of the statement that wants it.
const RemovalTimeout = time.Minute

// DropTable removes the rows and shards of a storage that no table of the catalog has any
// more. It waits for the transactions of this node that write it. Scans of statements that
// were planned before return ErrTableGone. A former storage is only removed once no snapshot needs it.
func (u *Shards) DropTable(ctx context.Context, id schema.TableID) error {
	// The last line of defence against a caller that is wrong about the outcome of a commit.
	if t := u.Leaders.Sites.Local.Table(id); t != nil {
		return fmt.Errorf("txn: refusing to drop storage %d, which holds the rows of table %s", id, t.Name)
	}
	if u.spareFormer(ctx, id) {
		return nil
	}
	return u.clear(ctx, id, func() {
		u.node.ForgetCodec(id)
		u.Leaders.Gone.Add(id)
	})
}

// Retire keeps statements that were planned before from storages that no table has any
// more, which DropTable then removes.
func (u *Shards) Retire(storages ...schema.TableID) {
	for _, id := range storages {
		u.Leaders.Gone.Add(id)
	}
}

// Truncate removes all rows and shards of a table, which stays. It waits for the
// transactions of this node that write the table; those that begin to write it
// meanwhile wait for it. Scans of statements that have begun return ErrTableGone.
// Once it has begun to remove shards, the end of ctx does not stop it.
func (u *Shards) Truncate(ctx context.Context, t *schema.Table) error {
	return u.clear(ctx, t.Storage(), func() {})
}

// clear removes all rows and shards of a storage, and calls first before any is out of
// sight.
func (u *Shards) clear(ctx context.Context, id schema.TableID, first func()) error {
	if u.Leaders.IsClosed() {
		return txnerr.ErrClosed
	}
	unlock, err := u.node.LockHere(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	first()
	return u.empty(ctx, id)
}

// empty removes all shards of a table: first from sight, then from their groups, then
// from the metadata. Its steps may be repeated.
func (u *Shards) empty(ctx context.Context, id schema.TableID) error {
	shards := u.Cluster.View().AllShards(id)
	if len(shards) == 0 {
		return nil
	}
	ids := make([]schema.ShardID, len(shards))
	for i, s := range shards {
		ids[i] = s.ID
	}
	groups := u.Leaders.GroupsOf(id)
	if err := u.Leaders.AwaitCommits(ctx, groups, id); err != nil {
		return err
	}
	u.node.ForgetStates(id)
	// Half of it is no state to stop in: the table would take no rows.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), RemovalTimeout)
	defer cancel()
	rev, err := u.Cluster.SetShardState(ctx, ids, schema.ShardDropping)
	if err != nil {
		return err
	}
	if err := u.node.Announce(ctx, rev); err != nil {
		return err
	}
	if err := u.Leaders.DropTable(ctx, groups, id, rev); err != nil {
		return err
	}
	// A removal of slices may have been interrupted before the table was rewritten or dropped.
	if err := u.settle(ctx, id); err != nil {
		return err
	}
	if rev, err = u.Cluster.DropTable(ctx, id); err != nil {
		return err
	}
	return u.node.Announce(ctx, rev)
}

// FinishRemoval removes the shards of a table that are on their way out. A living coordinator that
// is removing them holds the table's lock, so they are gone once this one has it.
func (u *Shards) FinishRemoval(ctx context.Context, id schema.TableID) error {
	unlock, err := u.node.Lock(ctx, id, tablelock.YieldTime)
	if err != nil {
		return err
	}
	defer unlock()
	if slices.ContainsFunc(u.Cluster.View().AllShards(id), func(s schema.Shard) bool { return s.State == schema.ShardDropping }) {
		return u.empty(ctx, id)
	}
	if err := u.removeExpired(ctx, id); err != nil {
		return err
	}
	return u.Leaders.ClearSegments(ctx, id)
}

// Remove removes shards of a storage that have no rows. The caller holds the storage's lock and has
// waited until all earlier commits are applied.
func (u *Shards) Remove(ctx context.Context, id schema.TableID, ids []schema.ShardID) error {
	// The Archiver would take these shards for the slices that it has confirmed for a removal which failed.
	if a := u.archiver.Load(); a != nil {
		if err := (*a).Withdraw(ctx, id); err != nil {
			return err
		}
	}
	return u.removeInSteps(ctx, id, [][]schema.ShardID{ids})
}

// removeInSteps is Remove for shards that may have rows, and marks slices of merged ranges as expired.
// Each step is a separate change of the metadata.
func (u *Shards) removeInSteps(ctx context.Context, id schema.TableID, steps [][]schema.ShardID) (err error) {
	u.node.ForgetStates(id)
	// What has begun goes on: rows of half-removed slices could not be written.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), RemovalTimeout)
	defer cancel()
	var rev int64
	for _, ids := range steps {
		if rev, err = u.Cluster.SetShardState(ctx, ids, schema.ShardExpired); err != nil {
			return err
		}
	}
	if err := u.node.Announce(ctx, rev); err != nil {
		return err
	}
	return u.removeExpired(ctx, id)
}

// removeExpired removes the shards in state expired: from their groups, then from the
// metadata. Its steps may be repeated.
func (u *Shards) removeExpired(ctx context.Context, id schema.TableID) error {
	groups := map[schema.GroupID][]schema.ShardID{}
	var ids []schema.ShardID
	view := u.Cluster.View()
	for _, s := range view.AllShards(id) {
		if s.State == schema.ShardExpired {
			groups[s.Group], ids = append(groups[s.Group], s.ID), append(ids, s.ID)
		}
	}
	var all errgroup.Group
	for gid, gone := range groups {
		all.Go(func() error { return u.Leaders.DropShards(ctx, gid, gone, view.Rev()) })
	}
	if err := all.Wait(); err != nil {
		return err
	}
	return u.Forget(ctx, ids)
}

// Forget removes shards or slices of one storage that have no rows any more from the metadata.
func (u *Shards) Forget(ctx context.Context, ids []schema.ShardID) error {
	if len(ids) > 0 {
		if err := u.settle(ctx, ids[0].Table); err != nil {
			return err
		}
	}
	rev, err := u.Cluster.RemoveShards(ctx, ids)
	if err != nil {
		return err
	}
	return u.node.Announce(ctx, rev)
}

func (u *Shards) settle(ctx context.Context, id schema.TableID) error {
	if a := u.archiver.Load(); a != nil {
		return (*a).Settle(ctx, id)
	}
	return nil
}
