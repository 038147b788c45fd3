package admission

import (
	"sync/atomic"
	"time"
)

// Pressure says how much small commits suffer. Their durations show all that long work takes from them,
// also what Go cannot see: the disk, the replicas, and other processes on the machine.
// Leaders send these values to their followers, so the numbers must not change.
type Pressure uint8

const (
	// Idle means that small commits are rare.
	Idle Pressure = iota
	// Busy means that they are frequent, and as fast as usual.
	Busy
	// Crowded means that each loses little time, but so many do that the clients' throughput falls.
	Crowded
	// Delayed means that many of them take much longer than they could.
	Delayed
	// Stalled means that the delays are so long that clients fall behind.
	Stalled
)

const (
	// Commits are frequent if one arrives every busyInterval.
	busyInterval = 10 * time.Millisecond
	// A commit is slow if it takes twice as long as the fastest recent ones, plus slowMargin. Commits are
	// delayed if more than slowShare of them are slow.
	slowMargin, slowShare = time.Millisecond, 1.0 / 3
	// The time that all commits lose in a second is the mean number of clients that are being held up. These
	// are its thresholds. An occasional slow commit reaches none of them.
	crowdedClients, stalledClients = 1.0 / 3, 5
	// stalledDelay is the mean delay at which even a few clients count as stalled.
	stalledDelay = 15 * time.Millisecond
)

// commitTimes summarizes the small commits since the last call of judge. A commit that is concurrent with
// that call may be counted in part.
type commitTimes struct {
	// best follows the fastest commits. It falls quickly and rises slowly, so it is what the disk and
	// the network allow.
	best atomic.Int64
	// lost is the sum of the durations beyond best.
	count, slow, lost atomic.Int64
}

func (t *commitTimes) add(took time.Duration) {
	best, sample := t.best.Load(), int64(took)
	switch {
	case best == 0:
		best = sample
	case sample < best:
		best = (best + sample) / 2
	default:
		best = min(sample, best+best/256+1)
	}
	t.best.Store(best)
	t.count.Add(1)
	t.lost.Add(max(sample-best, 0))
	if sample > 2*best+int64(slowMargin) {
		t.slow.Add(1)
	}
}

// judge returns the pressure in a period that has just ended, and begins the next.
func (t *commitTimes) judge(period time.Duration) Pressure {
	count, slow, lost := t.count.Swap(0), t.slow.Swap(0), t.lost.Swap(0)
	switch heldUp := float64(lost) / float64(period); {
	case heldUp < crowdedClients && count < int64(period/busyInterval):
		return Idle
	case heldUp < crowdedClients:
		return Busy
	case float64(slow) <= slowShare*float64(count):
		return Crowded
	case heldUp < stalledClients && lost < count*int64(stalledDelay):
		return Delayed
	}
	return Stalled
}
