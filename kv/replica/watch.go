package replica

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// Watch notices writes to the older rows of a shard whose table has no primary key. While it is intact,
// every read at or above AsOf sees the same rows below the row ID To, in whatever form they are stored.
// A reader that has passed its barrier may therefore use a copy of those rows. A Watch delays no writer.
type Watch struct {
	To   uint64
	AsOf schema.Timestamp

	l        *leader
	shard    *shard
	isBroken bool // guarded by the machine's mu
}

// Watch begins to watch the row IDs below to. It lowers that bound below the writes that are not applied
// yet. It returns nil if this replica does not lead, or lacks the shard. The caller calls Close.
func (g *Group) Watch(id schema.ShardID, to uint64) *Watch {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	l := g.leader
	if l == nil || !l.ready {
		return nil
	}
	s := g.m.shards.use(id)
	if s == nil {
		return nil
	}
	w := &Watch{To: to, AsOf: s.lastTS, l: l, shard: s}
	for _, shards := range l.writing {
		if i, ok := slices.BinarySearchFunc(shards, id, func(u shardUse, id schema.ShardID) int { return u.id.Compare(id) }); ok && shards[i].ids.writes > 0 {
			w.To = min(w.To, shards[i].ids.first)
		}
	}
	s.watches = append(s.watches, w)
	return w
}

// IsIntact reports whether no write to the watched rows has been admitted. A watch also ends with the
// leader's term, and when its shard is dropped, moved away or folded.
func (w *Watch) IsIntact() bool {
	m := w.l.g.m
	m.mu.Lock()
	defer m.mu.Unlock()
	return !w.isBroken && w.l.alive() && m.shards.inUse[w.shard.id] == w.shard
}

// Close ends the watch, which is not intact afterwards.
func (w *Watch) Close() {
	m := w.l.g.m
	m.mu.Lock()
	defer m.mu.Unlock()
	w.isBroken = true
	w.shard.watches = slices.DeleteFunc(w.shard.watches, func(other *Watch) bool { return other == w })
}

// breakWatches is called for the row IDs that an admitted request writes; mu is held.
func (s *shard) breakWatches(ids idSpan) {
	for _, w := range s.watches {
		w.isBroken = w.isBroken || ids.writes > 0 && ids.first < w.To
	}
}
