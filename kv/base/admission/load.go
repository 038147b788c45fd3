package admission

import (
	"runtime/metrics"
	"sync"
	"syscall"
	"time"
)

const (
	// minQueued is the number of waiting statements from which the cores count as saturated.
	minQueued = 2
	// loadPeriod is the shortest time over which the processor time is measured.
	loadPeriod = 20 * time.Millisecond
)

// ProcessorTime returns how long the process has used its cores, in the kernel and outside it.
func ProcessorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// load has the last measurement of the processor time. No timer takes one, so that an idle node does not wake up.
type load struct {
	processorTime func() time.Duration

	mu sync.Mutex
	// used is the processor time at the time at.
	at, used time.Duration
	isHigh   bool
}

// Saturation reports whether the cores limit the rate of short statements, and returns how many of those wait for a
// slot. Saving processor time is then worth a short wait. c may be nil.
func (c *Controller) Saturation() (queued int, isSaturated bool) {
	if c == nil {
		return 0, false
	}
	c.statements.mu.Lock()
	queued = c.statements.stats.Waiting
	c.statements.mu.Unlock()

	l := &c.load
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := c.now(); now-l.at >= loadPeriod {
		// Half of the cores count as all, because hyperthreads, interrupts and clients share them. Long work
		// would give way, so it does not count.
		used := l.processorTime()
		l.isHigh = float64(used-l.used) >= float64(now-l.at)*c.share.cores/2 && !c.hasLongWork()
		l.at, l.used = now, used
	}
	return queued, l.isHigh || queued >= minQueued
}

func (c *Controller) hasLongWork() bool {
	c.forgetExpired(c.lock())
	defer c.mu.Unlock()
	return len(c.running) > 0
}

const (
	// usefulCores is how many of a node's cores CoreTimes counts. A group applies its commits on one core, so further
	// cores do not help tables that share a group.
	usefulCores = 8
	// The runtime times one in waitsPerSample of a goroutine's waits for a processor.
	waitsPerSample = 8
)

// CoreTimes returns for how long the process has used its cores, and about how long its goroutines have waited
// for them. Both are divided by the number of cores.
func (c *Controller) CoreTimes() (used, queued time.Duration) {
	sample := []metrics.Sample{{Name: "/sched/latencies:seconds"}}
	metrics.Read(sample)
	waits, seconds := sample[0].Value.Float64Histogram(), 0.0
	for i, count := range waits.Counts {
		seconds += float64(count) * max(waits.Buckets[i], 0)
	}
	cores := min(c.share.cores, usefulCores)
	return time.Duration(float64(ProcessorTime()) / cores), time.Duration(seconds * waitsPerSample / cores * float64(time.Second))
}
