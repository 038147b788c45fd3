package recovery

import (
	"context"
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// The metadata, the source and the target of a move may each have stopped at a different step. A group
// lists a shard only while it has a whole copy, so the copy with the newest commit is the one to keep.

// shardCopy is what one group has of a shard.
type shardCopy struct {
	group  schema.GroupID
	newest schema.Timestamp
}

// bestCopies has the copy to keep of each shard.
type bestCopies map[schema.ShardID]shardCopy

// consider looks at the shards of a group. Of equal copies, the one that the metadata names wins.
func (b bestCopies) consider(p *plan, group schema.GroupID, shards []replica.ShardStat) {
	view := p.metadata.cluster
	for _, s := range shards {
		known, ok := view.Shard(s.ID)
		named := !ok || known.Group == group
		owner := p.groups[known.Group]
		// Complete metadata proves that no shard has ever moved, or else a complete owner has all commits.
		if !named && p.metadataComplete && (view.PlacementRev() == 0 && view.MoveOf(s.ID) == nil || owner != nil && owner.condition == complete) {
			continue
		}
		if best := b[s.ID]; s.LastTS > best.newest || s.LastTS == best.newest && named {
			b[s.ID] = shardCopy{group, s.LastTS}
		}
	}
}

// settleMoves ends the moves in all groups, and leaves each shard in the group with its best copy.
func (r *repair) settleMoves(ctx context.Context) error {
	view, best := r.node.Cluster.View(), bestCopies{}
	// A transaction that is still prepared may be all that makes one copy newer than the other.
	if err := r.node.DB.Leaders.CatchUp(ctx); err != nil {
		return err
	}
	for _, g := range r.node.Host.Groups() {
		for _, m := range g.Moves() {
			if err := g.Mover().End(ctx, m.ID, true, 0); err != nil {
				return err
			}
		}
		best.consider(r.plan, g.ID(), g.Shards(0))
	}
	for _, g := range r.node.Host.Groups() {
		var spare, moved []schema.ShardID
		tables := map[schema.TableID]bool{}
		for _, s := range g.Shards(0) {
			if known, ok := view.Shard(s.ID); best[s.ID].group != g.ID() {
				spare, tables[s.ID.Table] = append(spare, s.ID), true
			} else if ok && known.Group != g.ID() {
				moved = append(moved, s.ID)
			}
		}
		if err := g.DropShards(ctx, spare); err != nil {
			return err
		}
		for _, id := range slices.Sorted(maps.Keys(tables)) {
			if err := r.node.DB.Leaders.ClearSegmentsIn(ctx, g.ID(), id); err != nil {
				return err
			}
		}
		// Even without such shards, index entries may name an earlier group of one that is newer than the metadata.
		if len(moved) > 0 || !r.metadataComplete {
			if err := r.node.Cluster.ReassignShards(ctx, moved, g.ID()); err != nil {
				return err
			}
		}
	}
	return nil
}
