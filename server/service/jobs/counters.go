package jobs

import (
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// numKinds is the length of an array that is indexed by schema.JobKind, which is one decimal digit.
const numKinds = 10

// Counters describe the scheduled runs on one node, by schema.JobKind. They outlive a Scheduler.
type Counters [numKinds]KindCounters

// KindCounters describe the scheduled runs of one kind of job.
type KindCounters struct {
	// Successes, Failures and Busy count the finished runs. A busy run did not get its table's lock,
	// which is normal for a table that is being written.
	Successes, Failures, Busy atomic.Int64
	// Nanos is the duration of the finished runs.
	Nanos atomic.Int64
	// Running is the number of runs in progress.
	Running atomic.Int64
	// Failing is the number of jobs, not paused, whose last run counts as a failure.
	Failing atomic.Int64
}

func (r Run) isFailure() bool { return r.Code != "" && r.Code != sqlerr.LockNotAvailable }

func (c *Counters) countRun(kind schema.JobKind, r Run) {
	k := &c[kind]
	k.Nanos.Add(max(0, r.Finish-r.Start) * int64(time.Microsecond))
	switch {
	case r.Code == "":
		k.Successes.Add(1)
	case r.isFailure():
		k.Failures.Add(1)
	default:
		k.Busy.Add(1)
	}
}

func (c *Counters) setFailing(failing [numKinds]int64) {
	for kind, n := range failing {
		c[kind].Failing.Store(n)
	}
}
