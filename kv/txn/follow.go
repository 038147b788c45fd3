package txn

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// followInterval is how long a shard must not have changed to count as passed, and how soon the
// sealer looks again when it has found one: a small part of the time in which a load fills a memtable.
const followInterval = 50 * time.Millisecond

// follow packs shards that a load has filled with versions and passed, before they have rested for
// as long as quiet says. Versions that go while they are in memory are never written into a file,
// nor merged with others, which is a third of all that they cost. found says that there were such shards.
func (s *sealer) follow(ctx context.Context, g *replica.Group, quiet time.Duration) (found bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.renew(g); g.Serving() == 0 {
		return false, nil
	}
	for shards := g.Written(ago(quiet)); len(shards) > 0 && err == nil; {
		n := 1
		for n < len(shards) && shards[n].ID.Table == shards[0].ID.Table {
			n++
		}
		if passed := s.passed(shards[:n]); len(passed) > 0 {
			found = true
			_, _, err = s.pack(ctx, g, passed)
		}
		shards = shards[n:]
	}
	return found, err
}

// passed returns those of the shards of a table, which are in order, that have got many rows and nothing
// else, and are left alone while a later slice is written. A wrong guess is made once for a shard.
func (s *sealer) passed(shards []replica.ShardStat) (passed []schema.ShardID) {
	t := s.db.opts.Table(shards[0].ID.Table)
	if t == nil || t.History > 0 || s.db.opts.packRows <= 0 {
		return nil
	}
	c, err := s.db.codec(t)
	if err != nil || c.RowID() || !c.Packs() { // pass reports the error; loads without a key are parts
		return nil
	}
	homes, view := layout.Of(t), s.db.opts.Cluster.View()
	front := slices.MaxFunc(shards, func(a, b replica.ShardStat) int {
		return cmp.Or(cmp.Compare(a.LastTS, b.LastTS), cmp.Compare(a.ID.Start, b.ID.Start))
	})
	limit := min(ago(followInterval), s.db.horizon())
	for _, sh := range shards {
		filled := sh.Rows >= s.db.opts.SealRows && !sh.Changed && s.packed[sh.ID] == 0
		left := sh.LastTS <= limit && sh.ID.Start < front.ID.Start
		if filled && left && c.PacksIn(sh.ID) && !sh.ID.Index() && !homes.MayForward(view, sh.ID) {
			passed = append(passed, sh.ID)
		}
	}
	return passed
}

// ago returns the timestamp of so long ago.
func ago(d time.Duration) schema.Timestamp {
	return schema.Timestamp(time.Now().Add(-d).UnixMilli()) << schema.LogicalBits
}
