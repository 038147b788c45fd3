package rowstore

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/meta/schema"
)

// With the leader's checkpoints, a follower only appends to the journal of a queue (package directory). The
// price is that it has to rebuild the shard before it answers reads.

var errUnsent = errors.New("rowstore: the checkpoint was not sent")

// sendCheckpoints sends a checkpoint of each shard that is due for one. The caller has just trimmed the
// shards, and still holds collector.trimTurn.
func (g *Group) sendCheckpoints(shards []directory.Garbage, h *Horizons, send func([]byte) bool) error {
	for _, s := range shards {
		// A table's horizon can go back, for example when it gets a gc_ttl. The versions that were
		// visible there are then gone.
		horizon := h.Of(s.Shard.Table)
		if send == nil || horizon < g.Forgot(s.Shard.Table) {
			continue
		}
		err := g.journal.Checkpoint(s.Shard, horizon, func(c *directory.Checkpoint) error {
			if !send(c.Encode()) {
				return errUnsent // an unfinished checkpoint does no harm
			}
			return nil
		})
		if err != nil && !errors.Is(err, errUnsent) {
			return err
		}
	}
	return nil
}

// ApplyCheckpoint applies a piece that the leader's Trim has sent, if this replica can use it. The caller holds Lock.
func (g *Group) ApplyCheckpoint(piece []byte) (err error) {
	// If this replica has collected above the horizon, a listed version may be one whose tombstone is
	// gone. Storing it would bring a deleted row back.
	c, err := directory.DecodeCheckpoint(piece)
	if err != nil || g.Forgot(c.Shard.Table) > c.Horizon || g.journal.Shard(c.Shard) == nil {
		return err
	}
	// A checkpoint removes versions, so reads below its horizon are refused first (I10).
	g.collector.raise(c.Horizon)
	r := collection{Horizons: Horizons{All: c.Horizon}, ctx: g.running, g: g, batch: g.batch}
	switch err := r.step(func() (int, error) { return 0, r.forgetShard(c.Shard) }); {
	case errors.Is(err, errPinned) || errors.Is(err, context.Canceled):
		return nil
	case err != nil:
		return err
	}
	return g.journal.ApplyCheckpoint(c)
}

// NeedsRebuild reports whether a reader might have to wait, because checkpoints have been applied.
func (g *Group) NeedsRebuild() bool { return g.journal.HasAppendOnly() }

// IsAppendOnly is NeedsRebuild for the readers of one storage.
func (g *Group) IsAppendOnly(storage schema.TableID) bool { return g.journal.IsAppendOnly(storage) }

// BeginRebuild starts to make the group ready for readers. The caller holds Lock.
func (g *Group) BeginRebuild() { g.journal.BeginRebuild() }
