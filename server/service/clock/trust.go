package clock

import (
	"errors"
	"sync/atomic"
	"time"
)

// This file keeps a step of the only clock from deleting data. The uptime shows the step.

const (
	// Probation is how long a step of the clock must last before the node believes it by itself.
	Probation = time.Hour
	// maxDowntime is the longest time between two runs of a node that it believes at once.
	maxDowntime = 24 * time.Hour
	// MaxHoliday is the longest step that a machine which was merely switched off is taken to explain.
	MaxHoliday = 30 * 24 * time.Hour
)

// ErrInDoubt is the cause of a refusal that ends with the doubt about the clock, so the statement can succeed later as it is.
var ErrInDoubt = errors.New("the clock is in doubt")

// Memory is what a node keeps of its clock from one run to the next.
type Memory struct {
	// Trusted is the result of Clock.Trusted.
	Trusted time.Time `json:"time"`
	// Shown is the time of a clock that is ahead of Trusted. It has been so for Doubted.
	Shown   time.Time     `json:"shown,omitzero"`
	Doubted time.Duration `json:"doubted,omitzero"`
	// Skipped is how far Clock.Steady is behind Trusted.
	Skipped time.Duration `json:"skipped,omitzero"`
}

// belief is the time that a node believes in. Both fields are µs.
type belief struct {
	// atBase is what that time was at the base, since the Unix epoch.
	atBase int64
	// skipped adds up the steps forward that it has followed after a doubt.
	skipped int64
}

// trust is the state of this file. Clock.mu guards all changes.
type trust struct {
	belief atomic.Pointer[belief]
	// doubted is the atBase of a clock that differs from the belief. It has done so from the elapsed time since.
	doubted, since int64
}

// beginTrust believes the clock at the start, unless it is far from the time at which the node ran last. A machine
// without a battery clock starts in 1970, and its step to the present must not count as one of decades.
func (c *Clock) beginTrust() {
	now, last, t := c.own(), c.opts.Last, &c.trust
	t.doubted = c.atBase(now)
	// A node may never run for a whole Probation. So the time between its runs counts too, as long as the
	// clock goes on from where it was.
	if off := now.Sub(last.Shown); !last.Shown.IsZero() && off >= 0 && off <= MaxHoliday {
		if last.Doubted += off; last.Doubted >= Probation {
			last.Trusted, last.Skipped = last.Shown, last.Skipped+last.Shown.Sub(last.Trusted)
		} else {
			t.since = -last.Doubted.Microseconds()
		}
	}
	if !last.Trusted.IsZero() && now.Sub(last.Trusted).Abs() > maxDowntime {
		t.belief.Store(&belief{c.atBase(last.Trusted), last.Skipped.Microseconds()})
	} else {
		t.belief.Store(&belief{t.doubted, last.Skipped.Microseconds()})
	}
}

// Memory returns the Options.Last of the next run.
func (c *Clock) Memory() Memory {
	c.mu.Lock()
	defer c.mu.Unlock()
	t, now := &c.trust, c.Cautious()
	m := Memory{Trusted: c.Trusted(), Skipped: micros(t.belief.Load().skipped)}
	if now.Sub(m.Trusted) > tolerance && isNear(c.atBase(now), t.doubted) {
		m.Shown, m.Doubted = now, micros(c.watch.elapsed()-t.since)
	}
	return m
}

func (c *Clock) atBase(t time.Time) int64 { return t.UnixMicro() - c.watch.elapsed() }

func micros(n int64) time.Duration { return time.Duration(n) * time.Microsecond }

func isNear(a, b int64) bool { return max(a-b, b-a) <= tolerance.Microseconds() }

// Trusted is Cautious, except that it ignores a step forward which neither another node nor time has confirmed.
func (c *Clock) Trusted() time.Time { return c.timeBy(c.trust.belief.Load()) }

func (c *Clock) timeBy(b *belief) time.Time {
	m := c.middle.Load()
	now, _ := c.read(m)
	if ahead := c.atBase(now) - b.atBase; m == nil && ahead > tolerance.Microseconds() {
		return time.UnixMicro(now.UnixMicro() - ahead)
	}
	return now
}

// Steady is Trusted, except that it does not leap when a doubt ends. Old row versions age by it, so
// believing a step costs no table its gc_ttl.
func (c *Clock) Steady() time.Time {
	b := c.trust.belief.Load()
	return c.timeBy(b).Add(-micros(b.skipped))
}

// CatchUp lets Steady leap to Trusted.
func (c *Clock) CatchUp() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.trust.belief.Store(&belief{atBase: c.trust.belief.Load().atBase})
}

// Latest is Now, except that it ignores a recent step backward. It suits the start of a period for which data is kept.
func (c *Clock) Latest() time.Time {
	now := c.Now()
	if behind := micros(c.trust.belief.Load().atBase - c.atBase(now)); behind > tolerance {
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
	atBase, b := c.atBase(now), t.belief.Load()
	if !isNear(atBase, t.doubted) {
		t.doubted, t.since = atBase, c.watch.elapsed()
	}
	switch {
	case m != nil || isNear(atBase, b.atBase):
		t.doubted = atBase
		t.belief.Store(&belief{atBase, b.skipped})
	case micros(c.watch.elapsed()-t.since) >= Probation:
		c.believe(atBase)
	}
	return micros(atBase - t.belief.Load().atBase)
}

// Confirm makes the node believe its clock, because an operator says that it is right.
func (c *Clock) Confirm() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.believe(c.atBase(c.Cautious()))
}

// believe ends a doubt. The caller holds mu.
func (c *Clock) believe(atBase int64) {
	b := *c.trust.belief.Load()
	if step := atBase - b.atBase; step > tolerance.Microseconds() {
		b.skipped += step
	}
	c.trust.doubted = atBase
	c.trust.belief.Store(&belief{atBase, b.skipped})
}
