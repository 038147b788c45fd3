package seal

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/meta/schema"
)

// FollowInterval is how long a shard must be unchanged to count as passed by a load, and how soon the
// sealer looks again after it has found one. It is short compared with the time to fill a memtable.
const FollowInterval = 50 * time.Millisecond

// Follow packs the shards that a load has filled with versions and moved past, without waiting until
// they have been unchanged for quiet. Versions that are deleted while still in memory are never flushed
// or compacted, which saves a third of their cost. found reports whether there were such shards.
//
// It also packs the older rows of the shards that are still being written (hot.go).
func (s *Sealer) Follow(ctx context.Context, g *replica.Group, quiet time.Duration) (found bool, err error) {
	s.turn.Lock(ctx)
	defer s.turn.Unlock()
	if s.renew(g); g.Serving() == 0 {
		return false, nil
	}
	var hotErr error
	for shards := g.Written(s.ago(quiet)); len(shards) > 0 && err == nil; {
		n := 1
		for n < len(shards) && shards[n].ID.Table == shards[0].ID.Table {
			n++
		}
		if passed := s.passed(g, shards[:n]); len(passed) > 0 {
			found = true
			_, _, err = s.pack(ctx, g, passed, nil)
		}
		hotErr = errors.Join(hotErr, s.packHot(ctx, g, shards[:n]))
		shards = shards[n:]
	}
	return found, errors.Join(err, hotErr)
}

// passed returns those of the shards of a table, which are in order, that have got many rows and nothing
// else, and are left alone while a later slice is written. A wrong guess is made once for a shard.
func (s *Sealer) passed(g *replica.Group, shards []replica.ShardStat) (passed []schema.ShardID) {
	t := s.node.Table(shards[0].ID.Table)
	if t == nil || t.History > 0 || s.opts.PackRows <= 0 {
		return nil
	}
	c, err := s.node.Codec(t)
	if err != nil || c.RowID() || !c.Packs() { // Pass reports the error; loads without a key are parts
		return nil
	}
	homes, view := layout.Of(t), s.node.View()
	front := slices.MaxFunc(shards, func(a, b replica.ShardStat) int {
		return cmp.Or(cmp.Compare(a.LastTS, b.LastTS), cmp.Compare(a.ID.Start, b.ID.Start))
	})
	limit := min(s.ago(FollowInterval), s.node.Horizon(t.Storage()))
	for _, sh := range shards {
		filled := sh.Rows >= s.opts.SegmentRows && !sh.Changed && s.packed[shardIn{g.ID(), sh.ID}] == 0
		left := sh.LastTS <= limit && sh.ID.Start < front.ID.Start && !awaitsItsTime(t, sh.ID)
		if filled && left && c.PacksIn(sh.ID) && !sh.ID.Index() && !homes.MayForward(view, sh.ID) {
			passed = append(passed, sh.ID)
		}
	}
	return passed
}
