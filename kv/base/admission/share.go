package admission

import (
	"time"

	"github.com/dejaq/fasti/kv/base/portable"
)

const (
	// Every adjustEvery, the share falls to shareDecay of itself, or rises by shareGrowth of the cores.
	adjustEvery             = 100 * time.Millisecond
	shareDecay, shareGrowth = 0.75, 1.0 / 20
	// A pressure counts for pressureLasts unless there is a newer one. Otherwise long work that has stalled
	// the commits would conclude that there are none. Leaders report theirs more often than this.
	pressureLasts = 400 * time.Millisecond
	// Awaited work may use awaitedFactor times the share, up to half of the cores. So background work gives
	// way first, and a client's statement slows down further only if commits are stalled.
	awaitedFactor = 4
	// PressingDebt is the debt at which owed work may use twice the share. Each further debtPerDoubling doubles that.
	// So the work gets all cores before its debt is 1, however low the share is.
	PressingDebt, debtPerDoubling = 0.5, 0.125
)

// share is the number of cores that long work may use. The Controller's mutex guards it.
type share struct {
	cores, now float64
	adjustedAt time.Duration
	// own is the pressure on the commits that this node leads, as of judgedAt.
	own      Pressure
	judgedAt time.Duration
	// reportedUntil says for each pressure until when another node's report of it counts.
	reportedUntil [Stalled + 1]time.Duration
}

// target returns the value towards which a pressure moves the share.
func (s *share) target(p Pressure) float64 {
	switch p {
	case Stalled:
		return s.cores / 16
	case Delayed:
		return s.cores / 8
	case Crowded:
		return float64(max(1, int(s.cores)*3/4))
	default:
		return s.cores
	}
}

func (s *share) ownPressure(at time.Duration) Pressure {
	if at >= s.judgedAt+pressureLasts {
		return Idle
	}
	return s.own
}

func (s *share) pressure(at time.Duration) Pressure {
	own, p := s.ownPressure(at), Stalled
	for p > own && at >= s.reportedUntil[p] {
		p--
	}
	return p
}

// adjust makes up for the adjustments that are due. No timer makes them, so that an idle node does not wake up.
func (s *share) adjust(now time.Duration) {
	for ; s.adjustedAt+adjustEvery <= now; s.adjustedAt += adjustEvery {
		switch target := s.target(s.pressure(s.adjustedAt + adjustEvery)); {
		case s.now > target:
			s.now = max(target, s.now*shareDecay)
		case s.now < s.cores:
			s.now = min(target, s.now+s.cores*shareGrowth)
		default: // pressures only expire, so the remaining rounds would change nothing
			s.adjustedAt = now - adjustEvery
		}
	}
}

// allowance returns how many cores all long work together may use while a task runs.
func (s *share) allowance(t *Task) float64 {
	cores := s.now
	if t.IsAwaited() {
		cores = max(cores, min(awaitedFactor*s.now, max(s.cores/2, 1)))
	}
	if t.class == Owed && t.currentDebt() > PressingDebt-debtPerDoubling {
		cores = max(cores, 2*s.now*portable.Pow(2, (t.currentDebt()-PressingDebt)/debtPerDoubling))
	}
	return min(cores, s.cores)
}

// lock takes mu, and brings the share up to date. It returns the time.
func (c *Controller) lock() time.Duration {
	c.mu.Lock()
	now := c.now()
	c.share.adjust(now)
	return now
}

// NoteCommitTime reports how long a small commit has taken since it got its locks.
func (c *Controller) NoteCommitTime(took time.Duration) {
	if c == nil {
		return
	}
	c.commitTimes.add(took)
	due, now := c.judgeAt.Load(), c.now()
	if int64(now) < due || !c.judgeAt.CompareAndSwap(due, int64(now+adjustEvery)) {
		return
	}
	c.lock()
	defer c.mu.Unlock()
	c.share.own, c.share.judgedAt = c.commitTimes.judge(max(now-c.share.judgedAt, adjustEvery)), now
	if c.share.own != Idle {
		c.busyUntil.Store(int64(now + pressureLasts))
	}
}

// OwnPressure returns the pressure on the commits that this node leads.
func (c *Controller) OwnPressure() Pressure {
	if c == nil {
		return Idle
	}
	now := c.lock()
	defer c.mu.Unlock()
	return c.share.ownPressure(now)
}

// NotePressure reports the OwnPressure of a node whose commits wait for this one.
func (c *Controller) NotePressure(p Pressure) {
	if c != nil && p != Idle {
		now := c.lock()
		defer c.mu.Unlock()
		c.share.reportedUntil[min(p, Stalled)] = now + pressureLasts
		c.busyUntil.Store(int64(now + pressureLasts))
	}
}

// IsBusy reports whether small commits are frequent or suffer. Long work should then write short log entries,
// because commits wait behind each of them. It is no reason to rest.
func (c *Controller) IsBusy() bool { return c != nil && int64(c.now()) < c.busyUntil.Load() }

// Share returns the number of cores that long work may use now.
func (c *Controller) Share() float64 {
	c.lock()
	defer c.mu.Unlock()
	return c.share.now
}
