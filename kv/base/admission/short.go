package admission

import (
	"context"
	"time"
)

const (
	// spareSlots is how many more short statements run at once than there are cores. They fill the gaps
	// in which others wait for a mutex or a page. Many more would only make every snapshot older.
	spareSlots = 2
	// While others wait, a statement loses its slot after slotLasts, whatever it is doing (A4).
	slotLasts = 50 * time.Millisecond
	// A lease spends most of its time between nodes. So leasesPerSlot times as many may be on their way to
	// each table, and they keep their slots for longer.
	leasesPerSlot, leaseSlotLasts = 3, time.Second
	// Distant nodes need more leases on their way for the same rate. So a table gets that many slots for each
	// nearLease that its fastest leases take.
	nearLease = 5 * time.Millisecond
	// Tables share leaseSets sets of such slots. A table whose leader is lost thus holds up few others.
	leaseSets = 64
)

// Ticket describes a statement that asks for a slot.
type Ticket struct {
	// Kind is equal for statements that do the same, such as those with one text.
	Kind uint64
	// IsUnderway says that the session holds locks or a snapshot, so that others may be waiting for it.
	IsUnderway bool
}

// Admit returns when a statement may begin, or with the cause if ctx ends first. It must precede the statement's
// snapshot, which would otherwise age in the queue. The task then has a slot until it steps aside, becomes long
// or finishes. Admit does nothing for a task that has a slot already, or is long.
func (t *Task) Admit(ctx context.Context, ticket Ticket) error {
	if !t.isShort() || t.running.hasSlot.Load() || t.controller.statements.takeOrQueue(&t.running, ticket) {
		return nil
	}
	return t.controller.statements.waitForSlot(ctx, &t.running)
}

// AdmitLease is a second Admit, for a statement with SKIP LOCKED in a cluster. Those on one table compete for the
// same rows, and each has to pass over all that others take between its snapshot and its locks. So they
// are bounded while they wait for other nodes too. table is any number that identifies the table.
func (t *Task) AdmitLease(ctx context.Context, table uint64, ticket Ticket) error {
	if !t.isShort() || t.leasing.hasSlot.Load() {
		return nil
	}
	s := &t.controller.leases[table%leaseSets]
	defer t.hasAwaitedNode.Store(false)
	if t.leases.Store(s); s.takeOrQueue(&t.leasing, ticket) {
		return nil
	}
	t.AwaitNode()
	return s.waitForSlot(ctx, &t.leasing)
}

func (t *Task) isShort() bool { return t != nil && t.class == Awaited && t.steps.Load() <= freeSteps }

// StepAside passes the task's slots on, if it has any. The caller is about to wait for a lock, the log or
// a client. It goes on without a slot afterwards, because others may then be waiting for it.
func (t *Task) StepAside() {
	if t == nil {
		return
	}
	t.controller.statements.release(&t.running)
	if t.leasing.hasSlot.Load() {
		s := t.leases.Load()
		if t.hasAwaitedNode.Load() {
			s.scaleToDistance(&t.leasing)
		}
		s.release(&t.leasing)
	}
}

// scaleToDistance sets the extra slots by the time for which a lease has had its slot. Overload makes leases slow
// too, so only one that was alone can raise the estimate.
func (s *slots) scaleToDistance(w *slotClaim) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch took := s.controller.now() - w.since; {
	case s.fastest == 0 || took < s.fastest:
		s.fastest = max(took, 1)
	case len(s.holders) == 1:
		s.fastest += (took - s.fastest) / 8
	}
	s.extra = min(s.limit*max(int(s.fastest/nearLease)-1, 0), maxExtraSlots)
}

// StepAside is Task.StepAside for the task of a context.
func StepAside(ctx context.Context) { TaskOf(ctx).StepAside() }

// AwaitNode is StepAside for a wait for another node. It keeps the slot of AdmitLease.
func (t *Task) AwaitNode() {
	if t != nil {
		t.nodeWaits.Add(1)
		t.hasAwaitedNode.Store(true)
		t.controller.statements.release(&t.running)
	}
}

// NodeWaits returns how often AwaitNode has been called.
func (t *Task) NodeWaits() int64 {
	if t == nil {
		return 0
	}
	return t.nodeWaits.Load()
}

// SlotStats describes the queues of short statements.
type SlotStats struct {
	// Waiting is their length.
	Waiting int
	// Waits counts the waits that have ended, and Abandoned those that a cancel or a timeout has ended.
	Waits, Abandoned int64
	Waited           time.Duration
}

// SlotStats returns the totals since New.
func (c *Controller) SlotStats() (sum SlotStats) {
	add := func(s *slots) {
		s.mu.Lock()
		defer s.mu.Unlock()
		sum = SlotStats{sum.Waiting + s.stats.Waiting, sum.Waits + s.stats.Waits, sum.Abandoned + s.stats.Abandoned, sum.Waited + s.stats.Waited}
	}
	add(&c.statements)
	for i := range c.leases {
		add(&c.leases[i])
	}
	return sum
}

// idleCores returns how many cores have no work, or only long work, which gives way.
func (c *Controller) idleCores() int {
	c.forgetExpired(c.lock())
	defer c.mu.Unlock()
	return int(c.share.cores) - (c.busy() - c.runningWidth())
}
