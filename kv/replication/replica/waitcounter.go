package replica

import (
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

// WaitCounter counts the waits for one kind of lock. A request that gets its lock at once does not
// touch the counter. The zero value is ready for concurrent use.
type WaitCounter struct {
	begun, waiting, nanos atomic.Int64
}

// Begin counts a new wait. The caller passes the result to End when the wait is over.
func (c *WaitCounter) Begin() time.Time {
	c.begun.Add(1)
	c.waiting.Add(1)
	return time.Now()
}

// End ends the wait that began at a time. It does nothing for the zero time, so that it can be
// deferred before the caller knows whether it will wait.
func (c *WaitCounter) End(began time.Time) {
	if !began.IsZero() {
		c.nanos.Add(int64(time.Since(began)))
		c.waiting.Add(-1)
	}
}

// Read returns how many waits have begun, how many are in progress, and how long the others took.
func (c *WaitCounter) Read() (begun, waiting int64, total time.Duration) {
	return c.begun.Load(), c.waiting.Load(), time.Duration(c.nanos.Load())
}

// LockWaits returns the counters of the waits in the groups that this node leads or has led.
func (h *Host) LockWaits() (rows, advisory *WaitCounter) { return &h.rowWaits, &h.advisoryWaits }

// waitCounter returns the counter for the group's locks. The system group has only advisory locks.
func (g *Group) waitCounter() *WaitCounter {
	if g.id == schema.SystemGroup {
		return &g.h.advisoryWaits
	}
	return &g.h.rowWaits
}
