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
	// maxHandicap bounds how far a task's earlier turns move it back in the queue.
	maxHandicap = 200 * time.Millisecond
	// Each small commit adds commitCredit to a credit that runs down with the clock. Cores are kept
	// free while the credit is above half of maxCredit, which takes over 100 commits a second. An
	// occasional commit thus does not slow long work down. NoteCommitTime has a second rule for slow commits.
	commitCredit, maxCredit = 10 * time.Millisecond, 200 * time.Millisecond
	// contendedFor is how long that state outlasts the credit. Otherwise long work that has stalled the
	// commits once would conclude that there are none, and stall them again.
	contendedFor = 500 * time.Millisecond
	// pollEvery is how often the Controller looks for expired turns and idle cores while tasks wait.
	pollEvery = 2 * time.Millisecond
)

// Controller admits the long work of one node. It is safe for concurrent use. A nil Controller admits
// everything at once.
type Controller struct {
	cores int
	start time.Time // times are measured from here
	// busy returns how many other goroutines of the process are running or want to. mu is held.
	busy func() int
	// creditUntil is when the credit of small commits runs out.
	creditUntil    atomic.Int64
	contendedUntil atomic.Int64
	commitTimes    commitTimes
	// bulk holds a token while a bulk write has its turn.
	bulk chan struct{}

	mu      sync.Mutex
	running []*Task // have turns, which may have expired
	// queue is ordered by Task.rank. It has at most one entry for each statement and job.
	queue   []*Task
	polling bool // a call of poll is scheduled
	waited  time.Duration
}

// New returns a Controller for a process that may use so many cores.
func New(cores int) *Controller {
	samples := []metrics.Sample{{Name: "/sched/goroutines/running:goroutines"}, {Name: "/sched/goroutines/runnable:goroutines"}}
	return &Controller{cores: cores, start: time.Now(), bulk: make(chan struct{}, 1), busy: func() int {
		metrics.Read(samples)
		return max(0, int(samples[0].Value.Uint64()+samples[1].Value.Uint64())-1)
	}}
}

func (c *Controller) now() time.Duration { return time.Since(c.start) }

// NoteSmallCommit counts a small commit. While those are frequent, long work leaves a quarter of the
// cores free, and at least one of several.
func (c *Controller) NoteSmallCommit() {
	if c == nil {
		return
	}
	// Concurrent calls may lose some credit, which matters only when there is plenty.
	now := c.now()
	if until := max(time.Duration(c.creditUntil.Load()), now) + commitCredit; until <= now+maxCredit {
		if c.creditUntil.Store(int64(until)); until > now+maxCredit/2 {
			c.contendedUntil.Store(int64(now + contendedFor))
		}
	}
}

// Contended reports whether small commits are frequent or follow each other without a pause, so that long
// work should hold them up as little as it can.
func (c *Controller) Contended() bool {
	return c != nil && int64(c.now()) < c.contendedUntil.Load()
}

// capacity returns how many goroutines of long tasks should run now.
func (c *Controller) capacity() int {
	if c.Contended() {
		return max(1, c.cores*3/4)
	}
	return c.cores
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
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := c.now(); t.admitted == nil && int64(now) >= t.runUntil.Load() {
		t.admitted, t.queuedAt = make(chan struct{}), now
		t.rank = now + min(t.served, maxHandicap)
		i := len(c.queue)
		for i > 0 && c.queue[i-1].rank > t.rank {
			i--
		}
		c.queue = slices.Insert(c.queue, i, t)
		c.dispatch(0)
	}
	return t.admitted
}

// dispatch gives turns to waiting tasks while the tasks with turns leave cores free, or while the
// caller has found cores idle. mu is held.
func (c *Controller) dispatch(idle int) {
	now, free := c.now(), c.capacity()
	length := c.nextTurn(now)
	c.running = slices.DeleteFunc(c.running, func(t *Task) bool { return t.runUntil.Load() <= int64(now) })
	for _, t := range c.running {
		free -= t.width()
	}
	for free = max(free, idle); length > 0 && free > 0 && len(c.queue) > 0; {
		t := c.queue[0]
		t.runUntil.Store(int64(now + length))
		t.served += length
		c.running = append(c.running, t)
		c.dequeue(0)
		free -= t.width()
	}
	if len(c.queue) > 0 && !c.polling {
		c.polling = true
		time.AfterFunc(pollEvery, c.poll)
	}
}

// dequeue removes a task from the queue and wakes its goroutines. mu is held.
func (c *Controller) dequeue(i int) {
	t := c.queue[i]
	c.queue = slices.Delete(c.queue, i, i+1)
	c.waited += c.now() - t.queuedAt
	t.waited.Add(int64(c.now() - t.queuedAt))
	close(t.admitted)
	t.admitted = nil
}

// poll upholds A1 and A3, because a task that blocks does not say so.
func (c *Controller) poll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.polling = false
	c.dispatch(c.capacity() - c.busy())
}

// remove ends the turn or the wait of a task.
func (c *Controller) remove(t *Task) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.queue, t); i >= 0 {
		c.dequeue(i)
	}
	t.runUntil.Store(0)
	t.served = 0
	c.dispatch(0)
}
