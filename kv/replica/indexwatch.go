package replica

import (
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// indexWatches lists the callers of WatchIndexes. The applier reads the list without a lock.
type indexWatches struct {
	mu   sync.Mutex // held while list is replaced
	list atomic.Pointer[[]*indexWatch]
}

type indexWatch struct {
	added func(schema.TableID, schema.ShardID, []byte)
	moved func(schema.TableID)
}

// WatchIndexes calls added for each entry that a committed transaction adds to an index in this
// group, until stop is called. The key begins with the index's ID and is valid only during the call.
//
// The applier calls added before the entry is in the data store, so added must return at once, and
// a reader must pass ReadBarrier with a later timestamp to find the entry. The same transaction may
// remove the entry again. Entries that arrive in a snapshot are not reported, but a leader never
// receives one.
//
// The entries of moving shards are not reported either. Instead the applier calls moved when a move
// has changed the OwnShards of a storage. That function must not call the group.
func (g *Group) WatchIndexes(added func(index schema.TableID, shard schema.ShardID, key []byte), moved func(storage schema.TableID)) (stop func()) {
	x, watch := &g.m.watches, &indexWatch{added, moved}
	x.change(func(list []*indexWatch) []*indexWatch { return append(list, watch) })
	return func() {
		x.change(func(list []*indexWatch) []*indexWatch {
			return slices.DeleteFunc(list, func(w *indexWatch) bool { return w == watch })
		})
	}
}

// change replaces the list by what edit makes of a copy.
func (x *indexWatches) change(edit func([]*indexWatch) []*indexWatch) {
	x.mu.Lock()
	defer x.mu.Unlock()
	var list []*indexWatch
	if old := x.list.Load(); old != nil {
		list = slices.Clone(*old)
	}
	list = edit(list)
	x.list.Store(&list)
}

// report passes a write to the watches, if it adds an index entry.
func (x *indexWatches) report(w *mvcc.Write) {
	list := x.list.Load()
	if list == nil || !w.Index || w.Kind.Tombstone() || len(w.Key) < 4 {
		return
	}
	for _, watch := range *list {
		watch.added(schema.TableID(binary.BigEndian.Uint32(w.Key)), w.Shard, w.Key)
	}
}

func (x *indexWatches) reportMoved(storage schema.TableID) {
	if list := x.list.Load(); list != nil {
		for _, watch := range *list {
			watch.moved(storage)
		}
	}
}
