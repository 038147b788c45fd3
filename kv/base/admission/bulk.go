package admission

import (
	"context"
	"time"

	"github.com/dejaq/fasti/meta/tick"
)

// The work of a large log entry is done by the replicas' appliers and flushes, which must never wait for a
// turn. So its writer waits in their place, before it proposes the entry.
const (
	// maxBulkWait is far below the timeouts of calls between nodes.
	maxBulkWait = time.Second
	// bulkTurn is how long one entry counts as working at most. Its group may have lost its majority, which
	// must not stop the loads of other groups.
	bulkTurn = 100 * time.Millisecond
	// The pause for each MiB grows by pausePerDebt from PressingDebt on, until the writers are no faster than
	// the compactions. It is bounded, because on a full disk only a large DELETE can end the backlog.
	pausePerDebt, maxPausePerMiB = 800 * time.Millisecond, 200 * time.Millisecond
	// Up to maxBulkCredit of the time without large writes counts as such a pause. A short chore thus does not
	// wait for the debt of the one before it.
	maxBulkCredit = 4 * time.Second
	// Rest takes at most maxRestFactor times as long as the work. Under such pressure, most of that time is
	// already spent waiting for cores.
	maxRestFactor = 1
)

// bulkWrites orders the large log entries of a node. The Controller's mutex guards it.
type bulkWrites struct {
	// next is when the next entry may begin, and retiredAt when the pauses for the debt are over. Those add
	// up, so that more writers are no faster.
	next, retiredAt time.Duration
}

// PaceWrite returns when a large entry may go into the log, or when ctx ends. debt is that of the compactions
// that will have to merge its bytes. The caller calls done once the entry is applied.
func (c *Controller) PaceWrite(ctx context.Context, bytes int, debt float64) (done func()) {
	if c == nil {
		return func() {}
	}
	now, b := c.lock(), &c.bulk
	defer c.mu.Unlock()
	earliest, latest := now, now+maxBulkWait
	if perMiB := min(time.Duration((debt-PressingDebt)*float64(pausePerDebt)), maxPausePerMiB); perMiB > 0 && bytes > 0 {
		b.retiredAt = min(max(b.retiredAt, now-maxBulkCredit)+perMiB*time.Duration(bytes)>>20, latest)
		earliest = b.retiredAt
	}
	for ctx.Err() == nil && now < min(max(earliest, b.next), latest) {
		c.mu.Unlock()
		time.Sleep(pollEvery)
		now = c.lock()
	}
	if c.share.now >= c.share.target(Crowded) {
		return func() {}
	}
	// All groups share the log's syncs, so the entries go one at a time now. Each takes a core from the other tasks.
	b.next = now + bulkTurn
	task := c.NewTask()
	c.begin(task, now, bulkTurn)
	return func() {
		end := c.lock()
		defer c.mu.Unlock()
		// The task keeps its core for a moment, because the next entry usually follows at once.
		task.runUntil.Store(int64(end + pollEvery))
		if b.next != now+bulkTurn {
			return // another entry has taken over
		}
		// The flush of an entry costs as much again, so writes slow down twice as much as statements.
		part := min(c.share.now/c.share.target(Delayed), 1)
		b.next = end + time.Duration(float64(min(end-now, bulkTurn))*(1/(part*part)-1))
	}
}

// Rest slows down work whose steps run on several nodes, and so cannot take turns. It pauses while the share is
// less than one core. worked is how long the last step has taken.
func (c *Controller) Rest(ctx context.Context, worked time.Duration) {
	if c == nil {
		return
	}
	if rest := time.Duration(float64(worked) * min(1/c.Share()-1, maxRestFactor)); rest > 0 {
		_ = tick.Sleep(ctx, min(rest, maxBulkWait))
	}
}
