package store

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/meta/schema"
)

// lazySnapshots are the open lazy snapshots that may not have been taken yet.
type lazySnapshots struct {
	count atomic.Int32
	mu    sync.Mutex
	open  map[*Snapshot]schema.Timestamp // with the timestamps of their readers
}

// NewLazySnapshot is NewSnapshot for a reader of row versions at a timestamp, who will probably
// find them in memory. Taking a snapshot would force the deferred writes into Pebble. So it is taken
// only when it is first read, or before a write that its reader could notice: any write that is not
// deferred, and the garbage collection that KeepSnapshots announces.
func (m Mark) NewLazySnapshot(reads func(schema.GroupID) bool, at schema.Timestamp) *Snapshot {
	s, l := &Snapshot{mark: m, reads: reads, lazy: true}, &m.s.lazy
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open == nil {
		l.open = map[*Snapshot]schema.Timestamp{}
	}
	l.open[s] = at
	l.count.Store(int32(len(l.open)))
	return s
}

func (l *lazySnapshots) remove(s *Snapshot) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.open, s)
	l.count.Store(int32(len(l.open)))
}

// KeepSnapshots takes the lazy snapshots whose readers are below a horizon. Call it before versions
// that only such readers need are removed by a deferred write.
func (s *Store) KeepSnapshots(horizon schema.Timestamp) {
	l := &s.lazy
	if l.count.Load() == 0 {
		return
	}
	var due []*Snapshot
	l.mu.Lock()
	for snapshot, at := range l.open {
		if at < horizon {
			due = append(due, snapshot)
		}
	}
	l.mu.Unlock()
	for _, snapshot := range due {
		// It stays listed until it is taken, so that a concurrent writer waits for it too.
		snapshot.take()
		l.remove(snapshot)
	}
}

// beforeWrite prepares a write that is not deferred.
func (s *Store) beforeWrite() error {
	s.KeepSnapshots(math.MaxUint64)
	return s.settled()
}
