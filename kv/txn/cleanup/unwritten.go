package cleanup

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// DropUnwrittenShards removes the shards of a table with a time column in which nothing was ever
// committed, and returns their number. Shards are created before their rows commit, so a load that
// fails leaves them behind, and every later scan would visit them.
//
// It never waits for the table's lock, because writers would have to wait behind it. It returns
// ErrBusy when a transaction may still write to such a shard.
func (u *Shards) DropUnwrittenShards(ctx context.Context, t *schema.Table) (removed int, err error) {
	if !t.Sliced() {
		return 0, nil
	}
	storage := t.Storage()
	// A first look without the lock, since most tables have no such shard.
	if ids, err := u.unwrittenShards(ctx, storage); len(ids) == 0 || err != nil {
		return 0, err
	}
	unlock, err := u.node.Lock(ctx, storage, -1)
	if err != nil {
		return 0, txnerr.ErrBusy
	}
	defer unlock()
	// A commit releases the lock before all of its groups have applied it. Until they have, a shard
	// with committed rows looks unwritten.
	if err := u.Leaders.AwaitCommits(ctx, u.Leaders.GroupsOf(storage), storage); err != nil {
		return 0, err
	}
	ids, err := u.unwrittenShards(ctx, storage)
	if len(ids) == 0 || err != nil {
		return 0, err
	}
	return len(ids), u.Remove(ctx, storage, ids)
}

// unwrittenShards returns the shards of a storage whose groups report that they have no commit. A
// shard that its group does not report stays.
func (u *Shards) unwrittenShards(ctx context.Context, storage schema.TableID) ([]schema.ShardID, error) {
	unwritten := make(map[schema.ShardID]bool)
	if u.Leaders.IsClosed() {
		return nil, txnerr.ErrClosed
	}
	groups := u.Leaders.GroupsOf(storage)
	for _, g := range groups {
		var ids []schema.ShardID
		err := g.Call(ctx, remotescan.Method(methodUnwritten),
			func(w *wire.Writer) { w.Uint(uint64(storage)) },
			func(r *wire.Reader) { ids = route.ReadShardIDs(r) })
		if err != nil {
			return nil, txnerr.FromGroup(err)
		}
		for _, id := range ids {
			// The empty copy that a move has left behind says nothing about the shard.
			if s, _ := u.Cluster.View().Shard(id); s.Group == g.ID() {
				unwritten[id] = true
			}
		}
	}
	return removable(u.Cluster.View(), storage, unwritten), nil
}

// removable returns those of a table's empty shards that may be removed. The overflow numbers of a slice
// must not have gaps, so a shard stays if the next one does. The shards of an unfinished merge stay too.
func removable(view *cluster.View, storage schema.TableID, isEmpty map[schema.ShardID]bool) (ids []schema.ShardID) {
	if len(isEmpty) == 0 {
		return nil
	}
	var kept schema.ShardID // the last shard that stays
	for _, s := range slices.Backward(view.AllShards(storage)) {
		next := s.ID
		next.Sequence++
		if isEmpty[s.ID] && next != kept && view.MergeOf(s.ID) == nil {
			ids = append(ids, s.ID)
		} else {
			// Closed shards need the open one after them, which checks their slice's keys.
			kept, next.Sequence = s.ID, uint16(len(view.Closed(storage).Beside(s.ID)))
			for len(ids) > 0 && ids[len(ids)-1].Compare(next) <= 0 {
				ids = ids[:len(ids)-1]
			}
		}
	}
	return ids
}

const methodUnwritten = "site.unwritten"

// serveUnwritten lists a group's shards of a storage that have no commit. It returns ErrBusy if a
// transaction may still commit to one.
func serveUnwritten(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	storage := route.ReadTableID(in)
	if err := in.Done(); err != nil {
		return err
	}
	// A deposed leader would miss the commits of its successor.
	if err := g.Confirm(ctx, g.Serving()); err != nil {
		return err
	}
	// In this order: a transaction that is no longer prepared shows in the shards.
	prepared := g.Info().Prepared > 0
	var ids []schema.ShardID
	for _, s := range g.Shards(storage) {
		if s.LastTS != 0 {
			continue
		}
		if prepared || s.Reserved > 0 {
			return txnerr.ErrBusy
		}
		ids = append(ids, s.ID)
	}
	route.WriteShardIDs(out, ids)
	return nil
}
