package clock

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Uptime returns a time that no step of the wall clock changes. Unlike Go's monotonic clock, it goes on
// while the machine sleeps.
func Uptime() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(uptimeClock, &now) // it fails only for an unknown clock
	return time.Duration(now.Nano())
}

// stopwatch measures the time since its start, sleep included. Reading the uptime takes a system call, so it
// adds the sleep to the monotonic clock, and measures that only when the wall clock has moved by itself.
type stopwatch struct {
	uptime      func() time.Duration
	base        time.Time
	uptimeStart time.Duration
	// slept is in µs. wallAtBase is what the wall clock would have shown at base, when slept was last measured.
	slept, wallAtBase atomic.Int64
}

func (s *stopwatch) start(uptime func() time.Duration) {
	if s.uptime, s.base = uptime, time.Now(); uptime != nil {
		s.uptimeStart = uptime()
	}
}

// elapsed returns the µs since the start.
func (s *stopwatch) elapsed() int64 { return time.Since(s.base).Microseconds() + s.slept.Load() }

// noticeSleep takes a fresh reading of the wall clock.
func (s *stopwatch) noticeSleep(wall time.Time) {
	atBase := wall.UnixMicro() - time.Since(s.base).Microseconds()
	if moved := atBase - s.wallAtBase.Load(); s.uptime == nil || max(moved, -moved) < time.Second.Microseconds() {
		return
	}
	// In this order, a pause of the process cannot pass for sleep.
	uptime := s.uptime() - s.uptimeStart
	s.slept.Store(max(s.slept.Load(), (uptime - time.Since(s.base)).Microseconds()))
	s.wallAtBase.Store(atBase)
}
