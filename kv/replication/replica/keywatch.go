package replica

import (
	"bytes"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// maxKeyWatches bounds the watches of a shard. A new one replaces the oldest.
	maxKeyWatches = 4
	// A watch ends when so many entries have changed its shard without a call of FirstWritten.
	maxIdleEntries = 4096
)

// KeyWatch records the first key from some bound on that later commits have written in a shard. A transaction that
// pops many rows remembers how far it has emptied a queue. With a watch, it can trust that while producers commit.
//
// A watch exists only in the memory of one replica, and may end at any time. It need not be closed.
type KeyWatch struct {
	shard schema.ShardID
	// start is the store key at which the reader begins, and desc its direction.
	start []byte
	desc  bool

	// These fields are under the machine's mu. covered is the shard's newest commit that first accounts for.
	covered     schema.Timestamp
	first       []byte
	idleEntries int

	// found is first, together with what the current entry has written. It is the applier's, and so is isLost.
	found  []byte
	isLost bool
}

// WatchKeys begins to watch a shard whose newest commit the caller has seen. It returns nil if there is a newer one.
func (g *Group) WatchKeys(id schema.ShardID, newest schema.Timestamp, start []byte, desc bool) *KeyWatch {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	// The watch would miss the rows that a scheduled commit has already written.
	s := g.m.shards.inUse[id]
	if s == nil || s.lastTS != newest || s.aheadTS > newest {
		return nil
	}
	w := &KeyWatch{shard: id, start: bytes.Clone(start), desc: desc, covered: newest}
	old := s.watching()
	s.keyWatches.Store(new(append(slices.Clone(old[max(0, len(old)-maxKeyWatches+1):]), w)))
	return w
}

// FirstWritten returns the first key that has got a value since w began, without its suffix, or nil if none has.
// ok is false if w is nil or has ended. The caller must have passed its read barrier.
func (g *Group) FirstWritten(w *KeyWatch) (key []byte, ok bool) {
	if w == nil {
		return nil, false
	}
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	s := g.m.shards.inUse[w.shard]
	w.idleEntries = 0
	return w.first, s != nil && w.covered == s.lastTS && slices.Contains(s.watching(), w)
}

// watching returns the shard's watches. The caller must not change the list.
func (s *shard) watching() []*KeyWatch {
	if list := s.keyWatches.Load(); list != nil {
		return *list
	}
	return nil
}

// noteKey shows a write of the current entry to the watches that existed when the entry began.
func (m *machine) noteKey(s *shard, write *mvcc.Write) {
	if !write.Kind.HasValue() {
		return
	}
	kind := keys.KindRow
	if write.Index {
		kind = keys.KindIndex
	}
	key := keys.AppendShard(keys.AppendPrefix(nil, m.gid, kind), s.id)
	key = keys.AppendEnd(append(key, write.Key...))
	for _, w := range s.addKeyWatches {
		isAhead := bytes.Compare(key, w.start) >= 0 != w.desc
		switch bare := key[:len(key)-1]; {
		case write.Kind == mvcc.Pack: // a part has further keys, which may lie on either side of the start
			w.isLost = true
		// The watch keeps the first written key in the direction of its scan.
		case isAhead && (w.found == nil || bytes.Compare(bare, w.found) < 0 != w.desc):
			w.found = bare
		}
	}
}

// publishKeyWatches runs under the machine's mu, before the shard's lastTS advances to newest.
func (s *shard) publishKeyWatches(newest schema.Timestamp) {
	list := s.watching()
	if list == nil {
		return
	}
	var kept []*KeyWatch
	for _, w := range list {
		// A watch that began while the entry was being applied has not seen all of its writes.
		if w.idleEntries++; slices.Contains(s.addKeyWatches, w) && w.covered == s.lastTS && !w.isLost && w.idleEntries <= maxIdleEntries {
			w.covered, w.first = newest, w.found
			kept = append(kept, w)
		}
	}
	s.keyWatches.Store(&kept)
}
