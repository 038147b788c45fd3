package admission

import "time"

// The kernel lets a computing thread keep its core for some milliseconds. A commit wakes about ten threads in
// turn, and on a machine without idle cores it waits that long for each. Lowering the priority of a thread
// cannot be undone without privileges, so long work instead offers its core to the others now and then.
// That takes a microsecond if nobody wants it.
const (
	yieldEvery = 200 * time.Microsecond
	// Another program that computes takes the core for a whole time slice. After that, the task works for at least
	// 1/maxYieldRatio of the time that it has lost.
	maxYieldRatio = 4
	// Owed work no longer yields from urgentDebt on.
	urgentDebt = 0.8
)

// Yield lets the threads run that wait for the caller's core, while small commits are frequent. Pace does so
// too. Unlike Pace, it never waits for a turn, so it suits vital work and loops that hold an iterator.
func (t *Task) Yield() {
	if t != nil {
		t.yield(t.controller.now())
	}
}

func (t *Task) yield(now time.Duration) {
	c := t.controller
	if int64(now) >= c.busyUntil.Load() || int64(now) < t.yieldAt.Load() {
		return
	}
	if t.class == Awaited && t.steps.Load() <= freeSteps || t.currentDebt() >= urgentDebt {
		return
	}
	c.yieldThread()
	after := c.now()
	t.yieldAt.Store(int64(after + max(yieldEvery, (after-now)/maxYieldRatio)))
}
