package rowstore

import (
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// This file tells the heads of shards (package head) about every change of their rows.

// Follow passes a shard's further writes to a tail, and returns a snapshot with all earlier ones, which is
// to be read at asOf. That is not below at, the timestamp of a running scan. The snapshot is nil if this
// node lacks the shard, or the shard has had no commit.
func (s *Store) Follow(group schema.GroupID, id schema.ShardID, tail *copies.Tail, at schema.Timestamp) (_ *mvcc.View, asOf schema.Timestamp) {
	g := s.group(group)
	if g == nil {
		return nil, 0
	}
	// Between two entries the store has exactly the writes that Apply has seen.
	g.Lock()
	defer g.Unlock()
	info, ok := g.owner.Describe(id)
	if !ok || info.Newest == 0 || g.tails == nil {
		return nil, 0
	}
	for other, t := range g.tails {
		if other == id || t.IsBroken() {
			g.breakTail(other)
		}
	}
	g.tails[id], asOf = tail, max(info.Newest, at)
	return s.Snapshot(s.data.Mark(), func(id schema.GroupID) bool { return id == group }, id.Table, asOf), asOf
}

// CountRows returns how many rows a shard has, or 0 if it is not on this node.
func (s *Store) CountRows(group schema.GroupID, id schema.ShardID) int64 {
	g := s.group(group)
	if g == nil {
		return 0
	}
	info, _ := g.owner.Describe(id)
	return info.Rows
}

// addToTail passes a write to the tail of its shard, if there is one.
func (g *Group) addToTail(w *mvcc.Write, ts schema.Timestamp) {
	if t := g.tails[w.Shard]; t != nil && !t.Add(w, ts) {
		g.breakTail(w.Shard)
	}
}

func (g *Group) breakTail(id schema.ShardID) {
	if t := g.tails[id]; t != nil {
		t.Break()
		delete(g.tails, id)
	}
}

func (g *Group) breakAllTails() {
	for id := range g.tails {
		g.breakTail(id)
	}
}
