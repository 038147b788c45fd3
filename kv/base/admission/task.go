package admission

import (
	"context"
	"math"
	"sync/atomic"
	"time"
)

// Go has no clock for the CPU time of a goroutine. A task's work is therefore estimated by counting the
// intervals of stepLength in which it calls Pace. A wait for a lock counts as one step, however long it is.
const (
	stepLength = 500 * time.Microsecond
	freeSteps  = 20
	// A task calls KeepPolling after pollingSteps steps. For a shorter task, the call would cost too much.
	pollingSteps = 4
)

// Task is a statement or a background job. All its goroutines may use it at once. A nil Task never waits.
type Task struct {
	controller *Controller
	class      Class
	// debt holds the bits of the latest argument of SetDebt.
	debt   atomic.Uint64
	waited atomic.Int64
	// runUntil is the end of the current step or turn.
	runUntil  atomic.Int64
	steps     atomic.Int64
	nodeWaits atomic.Int64
	// promotions counts the calls of Promote that have not been undone.
	promotions atomic.Int32
	// yieldAt is when the task next offers its core.
	yieldAt atomic.Int64
	// continues is set by Continue.
	continues atomic.Bool
	// extraWorkers counts the task's parallel goroutines beyond the first.
	extraWorkers atomic.Int64
	// running and leasing are its places in Controller.statements and in leases.
	running, leasing slotClaim
	leases           atomic.Pointer[slots]
	// hasAwaitedNode says that AwaitNode has been called since AdmitLease.
	hasAwaitedNode atomic.Bool

	// The Controller's mutex guards these fields.
	admitted       chan struct{} // nil unless the task is in the queue
	queuedAt, rank time.Duration
	served         time.Duration // the length of its turns so far
	// isPreempted says that the last turn was cut short, so that the task keeps its rank.
	isPreempted bool
}

// NewTask returns a task that has done no work yet.
func (c *Controller) NewTask() *Task {
	if c == nil {
		return nil
	}
	return &Task{controller: c}
}

// NewJobTask returns a task for background work of a class.
func (c *Controller) NewJobTask(class Class) *Task {
	if c == nil {
		return nil
	}
	return &Task{controller: c, class: class}
}

// SetDebt says how far owed work is behind: 0 means not at all, and 1 that users suffer.
func (t *Task) SetDebt(debt float64) {
	if t != nil {
		t.debt.Store(math.Float64bits(debt))
	}
}

// Waited returns the total duration of the task's finished waits for a turn.
func (t *Task) Waited() time.Duration {
	if t == nil {
		return 0
	}
	return time.Duration(t.waited.Load())
}

// Worked returns about how long the task has worked since Finish. Waits do not count.
func (t *Task) Worked() time.Duration {
	if t == nil {
		return 0
	}
	return time.Duration(t.steps.Load()) * stepLength
}

// Pace returns when the task may go on, or when ctx ends. It usually costs one reading of the clock.
// The caller must not hold a mutex that short statements need.
func (t *Task) Pace(ctx context.Context) {
	if t == nil || t.class == Vital {
		return
	}
	now := t.controller.now()
	if int64(now) < t.runUntil.Load() {
		t.yield(now)
		return
	}
	steps := t.steps.Add(1)
	if steps == pollingSteps {
		KeepPolling()
	}
	if steps <= freeSteps {
		t.runUntil.Store(int64(now + stepLength))
		return
	}
	t.StepAside()
	if admitted := t.controller.request(t); admitted != nil {
		select {
		case <-admitted:
		case <-ctx.Done():
		}
	}
}

// Finish passes the task's slot or the rest of its turn on, and resets the task for its next use.
func (t *Task) Finish() {
	t.StepAside()
	if t != nil && !t.continues.Swap(false) && t.steps.Swap(0) > freeSteps {
		t.controller.remove(t)
	}
}

// Continue makes the next Finish do nothing. It is for long work that consists of many short statements.
func (t *Task) Continue() {
	if t != nil {
		t.continues.Store(true)
	}
}

// IsWaiting reports whether the task is waiting for a turn or a slot.
func (t *Task) IsWaiting() bool {
	if t == nil {
		return false
	}
	t.controller.mu.Lock()
	defer t.controller.mu.Unlock()
	return t.admitted != nil || t.running.isQueued.Load() || t.leasing.isQueued.Load()
}

// RunWorker calls work as the task's parallel worker with a number, which counts from 0. A worker for
// which there is no core starts only when there is one, or when finishing is closed.
func (t *Task) RunWorker(number int, finishing <-chan struct{}, work func()) {
	if t == nil || number == 0 {
		work()
		return
	}
	for waiting := true; waiting && number >= t.controller.maxWorkers(); {
		select {
		case <-time.After(busyInterval):
		case <-finishing:
			waiting = false
		}
	}
	t.extraWorkers.Add(1)
	defer t.extraWorkers.Add(-1)
	work()
}

// SetWorkers says how many goroutines a task has that does not use RunWorker.
func (t *Task) SetWorkers(n int) {
	if t != nil {
		t.extraWorkers.Store(int64(max(n-1, 0)))
	}
}

// IsAwaited reports whether a client may be waiting for the task.
func (t *Task) IsAwaited() bool { return t == nil || t.class == Awaited || t.promotions.Load() > 0 }

// Promote lets a job run at least as fast as awaited work, until the caller calls undo. It is for the
// periods in which clients lose more by waiting for the job than by sharing the cores with it.
func (t *Task) Promote() (undo func()) {
	t.addPromotions(1)
	return func() { t.addPromotions(-1) }
}

func (t *Task) addPromotions(n int32) {
	if t != nil {
		t.promotions.Add(n)
	}
}

func (t *Task) currentDebt() float64 { return math.Float64frombits(t.debt.Load()) }

// handicap returns for how long later arrivals go before the task in the queue.
func (t *Task) handicap() time.Duration {
	behind := 0.0
	switch t.class {
	case Owed: // it equals a statement at PressingDebt, and then goes first
		behind = PressingDebt - min(t.currentDebt(), 1)
	case Optional:
		behind = 1
	default:
	}
	if t.IsAwaited() {
		behind = min(behind, 0)
	}
	return min(t.served, maxHandicap) + time.Duration(behind*float64(maxHandicap))
}

func (t *Task) width() int { return 1 + int(t.extraWorkers.Load()) }

type taskKey struct{}

// WithTask returns a context that carries a task to the code that does its work.
func WithTask(ctx context.Context, t *Task) context.Context {
	return context.WithValue(ctx, taskKey{}, t)
}

// TaskOf returns the task of a context, or nil.
func TaskOf(ctx context.Context) *Task {
	if t, ok := ctx.Value(taskKey{}).(*Task); ok {
		return t
	}
	return nil
}

// Pace is Task.Pace for the task of a context. It returns the cause if the context has ended.
func Pace(ctx context.Context) error {
	if TaskOf(ctx).Pace(ctx); ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}

// Ensure returns ctx with a new task, unless it has one. The task needs no Finish, because turns expire.
func (c *Controller) Ensure(ctx context.Context) context.Context {
	if c == nil || TaskOf(ctx) != nil {
		return ctx
	}
	return WithTask(ctx, c.NewTask())
}
