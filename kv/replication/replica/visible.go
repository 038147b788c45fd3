package replica

import (
	"sync/atomic"

	"github.com/dejaq/fasti/meta/schema"
)

// commitClock tracks, for all groups of a Host, how far commits have got.
type commitClock struct {
	// stamped is the highest timestamp of a one-phase commit that a leader here has proposed.
	stamped atomic.Uint64
	// visible is raised to a commit's timestamp before anybody can learn that it has committed.
	visible atomic.Uint64
}

// raise sets a value to at least a timestamp.
func raise(v *atomic.Uint64, to schema.Timestamp) {
	for old := v.Load(); old < uint64(to) && !v.CompareAndSwap(old, uint64(to)); old = v.Load() {
	}
}

// Visible returns a timestamp at or above every commit that this Host has decided and that a client
// may know of. pending reports whether newer commits are waiting for the log. A read barrier at the
// timestamp does not wait for those.
func (h *Host) Visible() (ts schema.Timestamp, pending bool) {
	visible := h.commits.visible.Load()
	return schema.Timestamp(visible), h.commits.stamped.Load() > visible
}

// NoteVisible raises Visible to the timestamp of a scheduled commit that the oracle has passed.
func (h *Host) NoteVisible(ts schema.Timestamp) { raise(&h.commits.visible, ts) }
