package rowstore

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// kindOffset is where a store key has its keys.Kind, after the group.
	kindOffset = 4
	// A batch is applied when it has partBytes, so that it fits the megabyte of buffer which Pebble keeps for
	// the next one, or partKeys. Pebble reserves about 200 bytes for each key, and starts a new memtable for
	// every batch that would take half of one.
	partBytes, partKeys = 1<<20 - 64<<10, 8 << 10
)

// writer is the state of the goroutine that holds Group.Lock.
type writer struct {
	batch    *store.Batch
	taken    versions
	bulk     *bulkVersions // replaces taken between BeginBulk and EndBulk
	bypassed bypassedShards
	tails    map[schema.ShardID]*copies.Tail // nil after Close
	touched  []*Shard
	over     superseded // keys that are not in the collector's list yet
	// target is the journal of the shard current, or nil if its writes go to the store.
	current      *Shard
	target       *directory.Shard
	holdsForms   bool // see holdCollector
	isIndexBuild bool // see BeginSet
	entryLoads   int  // see admitConsumed
	// isFirstEntry says that no entry has been applied since the state was loaded. A part of the next one may be
	// in the store already, because a long entry takes several batches.
	isFirstEntry bool
}

// Lock makes the caller the group's writer.
func (g *Group) Lock() { g.journal.Lock() }

// Unlock ends Lock, after the batch has been applied or reset.
func (g *Group) Unlock() {
	if g.holdsForms {
		g.holdsForms = false
		g.collector.forms.Unlock()
	}
	g.journal.Unlock()
}

// BeginSet announces the write set whose writes are applied next.
//
// A concurrent index build writes each entry as if it replaced one, which hardly any does. The collector
// therefore scans their range once, instead of seeking each of them.
func (g *Group) BeginSet(ws []byte) error {
	g.isIndexBuild = len(ws) > smallSet
	for it := mvcc.ReadWrites(ws); g.isIndexBuild && it.Next(); {
		g.isIndexBuild = it.Write.Index && it.Write.Kind == mvcc.Replace && it.Write.Check == mvcc.None
	}
	return g.admitConsumed(ws)
}

// Apply adds a write that has committed at ts, from a write set of setBytes. Its key and value must stay
// unchanged until Flush. Of two writes of one key at one timestamp, the later one counts.
func (g *Group) Apply(s *Shard, w *mvcc.Write, ts schema.Timestamp, setBytes int) (err error) {
	p := &s.pending
	if s.changes.Load()%2 == 0 {
		s.changes.Add(1)
		g.touched = append(g.touched, s)
	}
	if !w.Index {
		g.noteRecent(s, w, ts, setBytes)
		g.addToTail(w, ts)
	}
	if p.newest = max(p.newest, ts); w.Kind == mvcc.Pack {
		g.current, p.skipsRows, p.skipsTop = nil, true, true // the key is only that of the part's first row
		if err = errors.Join(g.makeRoom(), g.journal.Remove(w.Shard)); err == nil {
			_, err = w.Put(g.batch, g.id, ts)
		}
		return err
	}
	if !w.Index {
		if bytes.Compare(w.Key, p.top) > 0 {
			p.top = append(p.top[:0], w.Key...)
		}
		p.isInside = p.isInside || bytes.Compare(w.Key, s.top) <= 0
	}
	isJournaled, err := g.addToJournal(s, w, ts)
	if !isJournaled && err == nil {
		g.addToStore(s, w, ts, setBytes <= smallSet)
	}
	return err
}

// IsNewKey reports whether a write gives a value to a key that has none, and so leaves no garbage. A new
// forwarding entry or unique index entry is no Insert, but the leader has checked that its key is free.
func IsNewKey(w *mvcc.Write) bool {
	return w.Kind == mvcc.Insert || w.Kind == mvcc.Replace && w.Check == mvcc.Absent
}

// isNewPrimaryKey reports whether the leader has searched for the key of a write, in a regular table or
// in a shard that only checks keys for uniqueness.
func isNewPrimaryKey(w *mvcc.Write) bool {
	return w.Check == mvcc.Absent && !w.Index && (w.Shard.Start == 0 || w.Shard.Index())
}

// addToJournal journals a write if its shard is in the directory, and stays there.
func (g *Group) addToJournal(s *Shard, w *mvcc.Write, ts schema.Timestamp) (ok bool, err error) {
	if g.current != s {
		if j := g.journal.Shard(w.Shard); j != nil && g.bulk.bypassesJournal(j.JournalBytes()) {
			g.bypassed.add(w.Shard)
			err = j.Leave()
		} else if j != nil && (g.bulk != nil || g.isFirstEntry) {
			j.MayBeStored(ts) // the store may have got some of its versions before a crash, or with a snapshot
		}
		g.current, g.target = s, g.journal.Shard(w.Shard)
	}
	if g.target == nil || err != nil {
		return false, err
	}
	if ok, err = g.target.Add(&directory.Write{Key: w.Key, Value: w.Value, TS: ts, Index: w.Index, Insert: IsNewKey(w)}); !ok {
		g.target = nil
		return false, err
	}
	s.pending.skipsRows, s.pending.skipsEnds = true, true
	// The leader's searches make it load the shard, and a follower counts them too. If it loaded the shard
	// later, it would have to search the store for each row that has arrived until then, when that is deleted.
	if isNewPrimaryKey(w) && g.owner.IsFollower() {
		g.target.Missed(directory.SeekWork)
	}
	return true, err
}

// addToStore adds a version that is stored under its own key.
func (g *Group) addToStore(s *Shard, w *mvcc.Write, ts schema.Timestamp, isSmall bool) {
	var storeKey []byte
	if g.bulk != nil {
		storeKey = g.bulk.add(w)
	} else {
		storeKey = g.taken.add(g.id, w, ts)
		g.s.source.Storing(storeKey)
	}
	key := storeKey[:len(storeKey)-keys.VersionLen]
	g.journal.NoteStored(w.Shard, key)
	if !w.Index {
		if g.ends.note(s, key); isSmall && !g.s.noRowCache {
			g.rows.note(s, w, ts, key)
		} else {
			s.pending.skipsRows = true
		}
	}
	if p := &s.pending; g.isIndexBuild {
		p.builtEntries.add(key)
		p.builtAt = min(cmp.Or(p.builtAt, ts), ts)
	} else if !IsNewKey(w) && (g.bulk == nil || g.bulk.lists(s, key)) {
		if g.over.append(supersededKey{by: ts}, key); g.over.size() >= supersededPart {
			g.mu.Lock()
			g.collector.take(&g.over)
			g.mu.Unlock()
		}
	}
	// Changes of rows cost less in a journal, and so do batches of scattered keys, as when a queue fills.
	// A follower may have no readers, so such writes make its shards busy too. Each commit counts once.
	if s.countedTS != ts && !g.bulk.bypassesJournal(0) &&
		(w.Kind.Tombstone() || w.Check == mvcc.Unchanged || !isSmall && isNewPrimaryKey(w) && (s.pending.isInside || !s.hasTop || s.newest == 0)) {
		seeks := 1
		if s.countedTS = ts; g.bulk != nil && w.Kind == mvcc.Insert {
			seeks = 8 // two such loads are enough; otherwise most of a queue's backlog would be stored
		}
		g.s.CountSeeks(key, seeks, true)
	}
}

// Flush puts the applied writes into the batch or the store.
func (g *Group) Flush() error {
	v := &g.taken
	defer v.reset()
	v.sort()
	for _, x := range v.order {
		if err := g.set(v.keys[x.from:x.to], v.values[x.value]); err != nil {
			return err
		}
	}
	g.current = nil
	return g.journal.Flush()
}

// Publish updates the caches after the batch has been applied. The caller holds the group's mutex.
func (g *Group) Publish() {
	g.rows.publish()
	for _, s := range g.touched {
		p := &s.pending
		if g.ends.publishShard(s); p.skipsRows {
			s.rowEpoch++
		}
		if s.hasTop = s.hasTop && !p.skipsTop; s.hasTop && bytes.Compare(p.top, s.top) > 0 {
			s.top, p.top = p.top, s.top
		}
		for _, h := range p.builtEntries {
			g.collector.miss(p.builtAt, p.newest, h.least)
			g.collector.miss(p.newest, p.newest, h.greatest)
		}
		s.unnoted = max(s.unnoted, p.unnoted)
		s.newest, *p = max(s.newest, p.newest), pendingWrites{top: p.top[:0]}
		s.changes.Add(1)
	}
	g.touched, g.isFirstEntry, g.entryLoads = g.touched[:0], false, 0
	g.ends.publish()
	g.collector.take(&g.over)
	if cap(g.taken.keys) > g.s.data.MemTableBytes()/32 {
		g.taken = versions{} // a large commit has left these buffers
	}
}

func (g *Group) set(storeKey, value []byte) error {
	if err := g.makeRoom(); err != nil {
		return err
	}
	return g.batch.Set(storeKey, value, nil)
}

// makeRoom applies the batch if it is full. Readers wait until the entry is published, and writing a
// version again after a crash changes nothing (I2).
func (g *Group) makeRoom() error {
	if g.batch.Len() < partBytes && g.batch.Count() < partKeys {
		return nil
	}
	return g.applyBatch()
}

func (g *Group) applyBatch() error {
	defer g.batch.Reset()
	return g.s.data.Apply(g.batch)
}
