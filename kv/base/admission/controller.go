package admission

import (
	"runtime/metrics"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// turnLength is long enough that changing tasks costs little in cache misses.
	turnLength = 20 * time.Millisecond
	// A fraction of a core is the first part of each cycle. Cycles follow the wall clock, so that all tasks and
	// all nodes rest together. A commit needs several nodes, and is fast only if none of them is occupied.
	cycle = 2 * turnLength
	// maxHandicap bounds how far a task's earlier turns move it back in the queue. Background work stands up to
	// as much further back, so it gets one turn for ten of a statement.
	maxHandicap = 200 * time.Millisecond
	// pollEvery is how often the Controller looks for expired turns and idle cores while tasks wait.
	pollEvery = 2 * time.Millisecond
)

// Controller admits the statements and the background work of one node. It is safe for concurrent use. A nil Controller admits
// everything at once.
type Controller struct {
	start time.Time // times are measured from here
	// busy returns how many other goroutines of the process are running or want to. mu is held.
	busy        func() int
	commitTimes commitTimes
	// judgeAt is when commitTimes has covered a period.
	judgeAt atomic.Int64
	// busyUntil is when the last pressure above Idle expires.
	busyUntil   atomic.Int64
	yieldThread func()
	// statements and leases are the slots of Admit and AdmitLease.
	statements slots
	leases     [leaseSets]slots
	impatience impatience
	load       load

	mu      sync.Mutex
	share   share
	bulk    bulkWrites
	running []*Task // have turns, which may have expired
	// queue is ordered by Task.rank. It has at most one entry for each statement and job.
	queue   []*Task
	polling bool // a call of poll is scheduled
	waited  time.Duration
}

// New returns a Controller for a process that may use so many cores.
func New(cores int) *Controller {
	samples := []metrics.Sample{{Name: "/sched/goroutines/running:goroutines"}, {Name: "/sched/goroutines/runnable:goroutines"}}
	c := &Controller{share: share{cores: float64(cores), now: float64(cores)}, start: time.Now(), yieldThread: yieldThread, busy: func() int {
		metrics.Read(samples)
		return max(0, int(samples[0].Value.Uint64()+samples[1].Value.Uint64())-1)
	}}
	c.load.processorTime = ProcessorTime
	c.statements = slots{controller: c, limit: cores + spareSlots, lasts: slotLasts, fillsIdleCores: true}
	for i := range c.leases {
		c.leases[i] = slots{controller: c, limit: leasesPerSlot * (cores + spareSlots), lasts: leaseSlotLasts}
	}
	return c
}

func (c *Controller) now() time.Duration { return time.Since(c.start) }

// maxWorkers returns how many parallel workers a statement may have. A worker that has started cannot give
// its core back, so some cores stay free for frequent commits even before those suffer.
func (c *Controller) maxWorkers() int {
	if c.IsBusy() {
		return int(c.share.target(Crowded))
	}
	return int(c.share.cores)
}

// Stats returns how many tasks are waiting, and the total duration of the finished waits.
func (c *Controller) Stats() (waiting int, waited time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.queue), c.waited
}

// request queues a task whose turn has ended. It returns a channel that is closed when the next turn
// begins, or nil if it has begun. All goroutines of a task share one place in the queue.
func (c *Controller) request(t *Task) <-chan struct{} {
	now := c.lock()
	defer c.mu.Unlock()
	if t.admitted != nil || int64(now) < t.runUntil.Load() {
		return t.admitted
	}
	// Owed work costs the same whenever it runs, so it waits only for the sake of small commits.
	if t.class == Owed && c.share.allowance(t) >= c.share.cores {
		t.runUntil.Store(int64(now + turnLength))
		return nil
	}
	t.admitted, t.queuedAt = make(chan struct{}), now
	if !t.isPreempted {
		t.rank = now + t.handicap()
	}
	t.isPreempted = false
	i := len(c.queue)
	for i > 0 && c.queue[i-1].rank > t.rank {
		i--
	}
	c.queue = slices.Insert(c.queue, i, t)
	if c.dispatch(now, -1); t.admitted != nil && t.class == Awaited && c.preemptFor(t) {
		c.dispatch(now, -1)
	}
	return t.admitted
}

// preemptFor ends the turns of the background tasks that stand behind t, and reports whether there were any.
// Otherwise a statement would lose a whole turn each time that it has waited for the log. mu is held.
func (c *Controller) preemptFor(t *Task) (found bool) {
	for _, other := range c.running {
		if other.class != Awaited && other.rank > t.rank {
			other.runUntil.Store(0)
			other.isPreempted, found = true, true
		}
	}
	return found
}

// dispatch gives turns to the waiting tasks for which the share has room. busy is the number of goroutines
// that want a core, or -1 if the caller has not counted them. mu is held.
func (c *Controller) dispatch(now time.Duration, busy int) {
	c.forgetExpired(now)
	used := c.runningWidth()
	if busy >= 0 {
		used = min(used, busy)
	}
	phase := time.Duration(time.Now().UnixNano()) % cycle
	for i := 0; i < len(c.queue) && float64(used) < c.share.cores; {
		t, length := c.queue[i], turnLength
		allowed := c.share.allowance(t)
		room := allowed - float64(used)
		if t.class != Awaited && now-t.queuedAt > 2*maxHandicap {
			room = allowed // statements may use more than the share, and must not keep it from the jobs for ever (A2)
		}
		if part := room / float64(t.width()); part < 1 && allowed < c.share.cores {
			length = min(length, time.Duration(part*float64(cycle))-phase)
		}
		if length <= 0 {
			i++
			continue
		}
		c.begin(t, now, length)
		c.dequeue(i)
		used += t.width()
	}
	if len(c.queue) > 0 && !c.polling {
		c.polling = true
		time.AfterFunc(pollEvery, c.poll)
	}
}

// runningWidth returns the number of goroutines of the tasks that have turns. mu is held.
func (c *Controller) runningWidth() (width int) {
	for _, t := range c.running {
		width += t.width()
	}
	return width
}

func (c *Controller) forgetExpired(now time.Duration) {
	c.running = slices.DeleteFunc(c.running, func(t *Task) bool { return t.runUntil.Load() <= int64(now) })
}

// begin gives a task a turn. mu is held.
func (c *Controller) begin(t *Task, now, length time.Duration) {
	c.forgetExpired(now)
	t.runUntil.Store(int64(now + length))
	t.served += length
	c.running = append(c.running, t)
}

// dequeue removes a task from the queue and wakes its goroutines. mu is held.
func (c *Controller) dequeue(i int) {
	t := c.queue[i]
	c.queue = slices.Delete(c.queue, i, i+1)
	waited := c.now() - t.queuedAt
	c.waited += waited
	t.waited.Add(int64(waited))
	close(t.admitted)
	t.admitted = nil
}

// poll upholds A1 and A3, because a task that blocks does not say so.
func (c *Controller) poll() {
	now := c.lock()
	defer c.mu.Unlock()
	c.polling = false
	c.dispatch(now, c.busy())
}

// remove ends the turn or the wait of a task.
func (c *Controller) remove(t *Task) {
	now := c.lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.queue, t); i >= 0 {
		c.dequeue(i)
	}
	t.runUntil.Store(0)
	t.served, t.isPreempted = 0, false
	c.dispatch(now, -1)
}
