package replica

import (
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// indexWatches lists the callers of WatchIndexes. The applier reads the list without a lock.
type indexWatches struct {
	mu   sync.Mutex // held while list is replaced
	list atomic.Pointer[[]*IndexWatch]
}

// IndexWatch follows the indexes of a group and the locks on their rows. All its functions are
// required. They must return at once and must not call the group.
type IndexWatch struct {
	// Added and Removed are called for each entry that a committed transaction adds to an index or
	// removes from it. The key begins with the index's ID and is valid only during the call.
	//
	// The applier calls them before the change is in the data store, so a reader must pass ReadBarrier
	// with a later timestamp to find it. The same transaction may remove an entry again. Entries that
	// arrive in a snapshot are not reported, but a leader never receives one.
	Added, Removed func(index schema.TableID, shard schema.ShardID, key []byte)
	// Moved is called when a move has changed the OwnShards of a storage, or a scheduled commit has changed
	// its rows. The entries of neither are reported, so the watch has to read the indexes again.
	Moved func(storage schema.TableID)
	// Locks is called when a request has locked a row of a storage. It returns the function that
	// wants to know the rows, or nil.
	Locks func(storage schema.TableID) RowLocked
}

// WatchIndexes informs a watch until stop is called.
func (g *Group) WatchIndexes(watch *IndexWatch) (stop func()) {
	x := &g.m.watches
	x.change(func(list []*IndexWatch) []*IndexWatch { return append(list, watch) })
	return func() {
		x.change(func(list []*IndexWatch) []*IndexWatch {
			return slices.DeleteFunc(list, func(w *IndexWatch) bool { return w == watch })
		})
	}
}

// change replaces the list by what edit makes of a copy.
func (x *indexWatches) change(edit func([]*IndexWatch) []*IndexWatch) {
	x.mu.Lock()
	defer x.mu.Unlock()
	var list []*IndexWatch
	if old := x.list.Load(); old != nil {
		list = slices.Clone(*old)
	}
	list = edit(list)
	x.list.Store(&list)
}

// report passes a write to the watches, if it changes an index.
func (x *indexWatches) report(w *mvcc.Write) {
	list := x.list.Load()
	if list == nil || !w.Index || len(w.Key) < 4 {
		return
	}
	for _, watch := range *list {
		changed := watch.Added
		if w.Kind.Tombstone() {
			changed = watch.Removed
		}
		changed(schema.TableID(binary.BigEndian.Uint32(w.Key)), w.Shard, w.Key)
	}
}

func (x *indexWatches) reportMoved(storage schema.TableID) {
	if list := x.list.Load(); list != nil {
		for _, watch := range *list {
			watch.Moved(storage)
		}
	}
}
