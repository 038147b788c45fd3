package tablelock

import (
	"sync/atomic"

	"github.com/dejaq/fasti/meta/schema"
)

// EventClock records the logical time of the last event for each storage ID. IDs share a fixed number
// of slots, so a lookup can give a false positive but never a false negative. The zero EventClock is
// ready, and safe for concurrent use.
type EventClock struct {
	n  atomic.Uint64
	at [256]atomic.Uint64
}

// Now returns the current logical time.
func (e *EventClock) Now() uint64 { return e.n.Load() }

// Record notes an event for a storage.
func (e *EventClock) Record(id schema.TableID) {
	n, at := e.n.Add(1), &e.at[uint(id)%uint(len(e.at))]
	for old := at.Load(); old < n && !at.CompareAndSwap(old, n); old = at.Load() {
	}
}

// Since reports whether a storage may have had an event after a logical time.
func (e *EventClock) Since(id schema.TableID, t uint64) bool {
	return e.at[uint(id)%uint(len(e.at))].Load() > t
}
