package admission

import (
	"sync/atomic"
	"time"
)

// Long tasks cause work that no turn accounts for: replicas apply their writes, the store flushes them,
// and a client on the same machine compresses their results. The durations of small commits show all of that.

// commitTimes summarizes the durations of recent small commits. Concurrent updates may lose a sample.
type commitTimes struct {
	// best follows the fastest commits. It falls quickly and rises slowly, so it is what the disk and
	// the network allow.
	best, mean atomic.Int64
	notedAt    atomic.Int64
	// idle is the mean time before a commit in which no other was running.
	idle atomic.Int64
	// streak counts the latest commits that each began without a pause after the one before.
	streak atomic.Int64
}

// contendedStreak is how many commits without a pause make the node contended. A burst of so many
// fast commits would do the same, by filling half of maxCredit.
const contendedStreak = int64(maxCredit / 2 / commitCredit)

// Commits may take pausedTolerance longer if the pauses between them exceed 1/pausedShare of their durations.
const pausedTolerance, pausedShare = 5 * time.Millisecond, 10

// NoteCommitTime reports how long a small commit has taken since it got its locks.
func (c *Controller) NoteCommitTime(took time.Duration) {
	if c == nil {
		return
	}
	times, sample := &c.commitTimes, int64(took)
	switch best := times.best.Load(); {
	case best == 0:
		times.best.Store(sample)
	case sample < best:
		times.best.Store((best + sample) / 2)
	default:
		times.best.Store(min(sample, best+best/1024+1))
	}
	times.mean.Add((sample - times.mean.Load()) / 64)

	// The rate of commits understates the demand if the clients wait for each answer. Long work that
	// started first can keep them at 20 commits a second, too few to make it give way. But such clients
	// still send each commit right after the one before, however slow those are. A pause counts if it is
	// as long as commitCredit, because then the client would stay below 100 commits a second anyway.
	now := c.now()
	pause := now - took - time.Duration(times.notedAt.Swap(int64(now)))
	times.idle.Add((int64(min(max(pause, 0), commitCredit)) - times.idle.Load()) / 64)
	if pause >= commitCredit {
		times.streak.Store(0)
	} else if times.streak.Add(1) >= contendedStreak {
		c.contendedUntil.Store(int64(now + contendedFor))
	}
}

// commitsAreDelayed reports whether the node is contended and small commits take much longer than they could.
func (c *Controller) commitsAreDelayed() bool {
	times := &c.commitTimes
	// A node that has become a follower still counts commits, but no longer learns their durations.
	isCurrent := c.now() < time.Duration(times.notedAt.Load())+contendedFor
	// Clients that send each commit right after the one before lose throughput with every delay. Those that
	// leave pauses keep their rate, and so tolerate more.
	mean, tolerance := times.mean.Load(), time.Millisecond
	if times.idle.Load() > mean/pausedShare {
		tolerance = pausedTolerance
	}
	return isCurrent && c.Contended() && mean > 2*times.best.Load()+int64(tolerance)
}

// Bulk writes rest as long as they work for each restStep by which small commits are slower than they could
// be, but at most maxRests times as long, and at most maxRest at a time.
const restStep, maxRests, maxRest = 8 * time.Millisecond, 4, 500 * time.Millisecond

// RestFor returns how long a bulk writer should pause after a log entry that has taken some time. Each
// replica has to flush and compact those writes later, so half of the time is not always enough.
func (c *Controller) RestFor(work time.Duration) time.Duration {
	if c == nil || !c.commitsAreDelayed() {
		return 0
	}
	delay := time.Duration(c.commitTimes.mean.Load() - c.commitTimes.best.Load())
	return min(work*time.Duration(min(int64(delay/restStep), maxRests)), maxRest)
}

// nextTurn returns the length of a turn that begins now, or 0 if none may. While commits are delayed, all long
// work rests together for every other turnLength. Tasks that mostly wait thus lose no more than those that compute.
func (c *Controller) nextTurn(now time.Duration) time.Duration {
	if c.commitsAreDelayed() {
		return max(0, turnLength-now%(2*turnLength))
	}
	return turnLength
}
