package clock

import (
	"sync/atomic"
	"time"
)

// This file keeps a jump of the only clock from deleting data. The monotonic clock shows the jump.

const (
	// Probation is how long a step of the clock must last before the node believes it by itself.
	Probation = time.Hour
	// maxDowntime is the longest time between two runs of a node that it believes at once.
	maxDowntime = 24 * time.Hour
)

// trust is the time that a node believes in.
type trust struct {
	// atBase is what that time was at Clock.base, in µs since the Unix epoch.
	atBase atomic.Int64
	// doubted is the atBase of a clock that differs from it, and since is when it began to. Clock.mu guards both.
	doubted int64
	since   time.Time
}

// beginTrust believes the clock at the start, unless it is far beyond the time at which the node ran last.
func (c *Clock) beginTrust() {
	now := c.opts.Own()
	if last := c.opts.LastTrusted; !last.IsZero() && now.Sub(last) > maxDowntime {
		now = last
	}
	c.trust.atBase.Store(c.atBase(now))
}

func (c *Clock) atBase(t time.Time) int64 { return t.UnixMicro() - time.Since(c.base).Microseconds() }

// Trusted is Cautious, except that it ignores a step forward which neither another node nor time has confirmed.
func (c *Clock) Trusted() time.Time {
	m := c.middle.Load()
	now, _ := c.read(m)
	if ahead := time.Duration(c.atBase(now)-c.trust.atBase.Load()) * time.Microsecond; m == nil && ahead > tolerance {
		return now.Add(-ahead)
	}
	return now
}

// Latest is Now, except that it ignores a recent step backward. It suits the start of a period for which data is kept.
func (c *Clock) Latest() time.Time {
	now := c.Now()
	if behind := time.Duration(c.trust.atBase.Load()-c.atBase(now)) * time.Microsecond; behind > tolerance {
		return now.Add(behind)
	}
	return now
}

// Review lets the trusted time follow the clock where it may. It returns by how much the clock has stepped, as long as
// the node doubts that step, and otherwise 0. Call it every CompareEvery.
func (c *Clock) Review() (step time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t, m := &c.trust, c.middle.Load()
	now, _ := c.read(m)
	atBase := c.atBase(now)
	isNear := func(other int64) bool { return max(atBase-other, other-atBase) <= tolerance.Microseconds() }
	if t.since.IsZero() || !isNear(t.doubted) {
		t.doubted, t.since = atBase, time.Now()
	}
	if m != nil || isNear(t.atBase.Load()) || time.Since(t.since) >= Probation {
		t.atBase.Store(atBase)
		t.since = time.Time{}
	}
	return time.Duration(atBase-t.atBase.Load()) * time.Microsecond
}

// Confirm makes the node believe its clock, because an operator says that it is right.
func (c *Clock) Confirm() { c.trust.atBase.Store(c.atBase(c.Cautious())) }
