package rowstore

import (
	"slices"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// A queue that is sliced by its due time uses up one slice after the other. When its consumers catch up, a
// slice may last for only a few commits. If it had to prove itself busy first, it would be empty by then, and
// each of its rows would have cost several seeks: to be leased, to be deleted, and to be collected. So such a
// slice enters the directory just before a consumer's commit is applied.

const (
	// A write set is taken for a consumer's if it replaces or deletes at least minConsumedRows rows of slices.
	minConsumedRows = 16
	// maxEntryLoads bounds the slices that one log entry loads, because the group's commits wait meanwhile.
	maxEntryLoads = 4
	// maxConsumedSlices bounds the slices of a set that are considered.
	maxConsumedSlices = 64
)

// writtenSlice counts the rows that a write set writes in a slice.
type writtenSlice struct {
	id   schema.ShardID
	rows int
}

// admitConsumed offers the slices that a consumer's write set is about to write to the directory. That
// includes the slice to which a lease moves its rows, because their acknowledgement follows at once.
func (g *Group) admitConsumed(ws []byte) error {
	allowed := g.s.mayJournal.Load()
	// After a crash, the store may already have a part of the first entry.
	if allowed == nil || g.bulk != nil || g.isFirstEntry || g.entryLoads == maxEntryLoads {
		return nil
	}
	var memory [maxConsumedSlices]writtenSlice
	for _, s := range slicesOfConsumer(memory[:0], ws) {
		if g.journal.Shard(s.id) != nil || g.bypassed.has(s.id) || !g.isUnwritten(s.id) || !(*allowed)(s.id.Table) {
			continue
		}
		hasSearched, err := g.journal.AdmitConsumed(s.id, s.rows)
		if g.current = nil; hasSearched {
			g.entryLoads++
		}
		if err != nil || g.entryLoads == maxEntryLoads {
			return err
		}
	}
	return nil
}

// slicesOfConsumer appends the first slices in which a set writes rows to an empty list, up to its
// capacity. It returns nil unless the set is a consumer's.
func slicesOfConsumer(list []writtenSlice, ws []byte) []writtenSlice {
	changed := 0
	for it := mvcc.ReadWrites(ws); it.Next(); {
		w := &it.Write
		if w.Kind == mvcc.Pack || w.Shard.Start == 0 && !w.Shard.Index() && w.Kind != mvcc.Record {
			return nil // a load, or a regular table; neither need pay for a look at all its writes
		}
		if w.Index || w.Shard.Index() || w.Kind == mvcc.Lock || w.Kind == mvcc.Record {
			continue
		}
		if w.Kind.Tombstone() || w.Check == mvcc.Unchanged {
			changed++
		}
		if i := slices.IndexFunc(list, func(s writtenSlice) bool { return s.id == w.Shard }); i >= 0 {
			list[i].rows++
		} else if len(list) < cap(list) {
			list = append(list, writtenSlice{w.Shard, 1})
		} else if changed == 0 {
			return nil // a producer's rows are scattered
		}
	}
	if changed < minConsumedRows {
		return nil
	}
	return list
}

// isUnwritten reports whether a shard exists, and the current entry has not written it. A load would miss
// such writes, because they are not in the store yet.
func (g *Group) isUnwritten(id schema.ShardID) bool {
	_, exists := g.owner.Describe(id)
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.owner.InUse(id)
	return exists && (s == nil || s.changes.Load()%2 == 0)
}
