package store

import (
	"context"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
)

// This file makes compactions take turns with the other long work of the node.

// maxCompactions returns how many compactions may run at once. Pebble uses more than one only under a backlog.
func maxCompactions(processors int) int { return min(max(processors/2, 2), 16) }

const (
	// sufferingRuns is the number of overlapping runs in level 0 at which the debt of compactions is 1. Every
	// lookup searches each run, so small commits get slower with each. A compaction begins at 12 runs.
	sufferingRuns = 40
)

// CompactionDebt says how far compactions are behind, as of the last call of Metrics. At 1, users suffer.
func (s *Store) CompactionDebt() float64 { return float64(s.level0Runs.Load()) / sufferingRuns }

// CompactionTask returns the task of all compactions, which may be nil.
func (s *Store) CompactionTask() *admission.Task { return s.scheduler.task }

// compactionScheduler starts compactions whenever Pebble allows, and paces them while they run. Flushes and
// compactions that only delete files do not come here.
type compactionScheduler struct {
	s    *Store
	db   pebble.DBForCompaction
	task *admission.Task
	// ctx ends when Pebble closes, which waits for the running compactions.
	ctx  context.Context
	stop context.CancelFunc
	// changed wakes grant, which closes stopped at its end.
	changed, stopped chan struct{}
	// running counts the compactions.
	running atomic.Int32
	job     compactionJob
}

func newCompactionScheduler(s *Store, turns *admission.Controller) *compactionScheduler {
	c := &compactionScheduler{s: s, task: turns.NewJobTask(admission.Owed), changed: make(chan struct{}, 1), stopped: make(chan struct{})}
	c.job.wanted, c.job.progress = make(chan struct{}, 1), make(chan struct{}, 1)
	c.ctx, c.stop = context.WithCancel(context.Background())
	return c
}

// Register implements pebble.CompactionScheduler.
func (c *compactionScheduler) Register(_ int, db pebble.DBForCompaction) {
	c.db = db
	go c.grant()
}

// Unregister implements pebble.CompactionScheduler.
func (c *compactionScheduler) Unregister() {
	if c.stop(); c.db != nil {
		<-c.stopped
	}
}

// grant starts the compactions that TrySchedule has refused, because Pebble does not ask a second time.
func (c *compactionScheduler) grant() {
	defer close(c.stopped)
	for {
		select {
		case <-c.changed:
		case <-c.ctx.Done():
			return
		}
		for {
			if isWaiting, _ := c.db.GetWaitingCompaction(); !isWaiting || !c.reserve() {
				break
			}
			if !c.db.Schedule(c) {
				c.running.Add(-1)
			}
		}
		background.Signal(c.job.progress)
	}
}

// reserve counts one more compaction, unless enough are running.
func (c *compactionScheduler) reserve() bool {
	for c.db != nil && c.ctx.Err() == nil && c.job.allowsStart() {
		n := c.running.Load()
		if int(n) >= c.db.GetAllowedWithoutPermission() {
			break
		}
		if c.running.CompareAndSwap(n, n+1) {
			return true
		}
	}
	return false
}

// TrySchedule implements pebble.CompactionScheduler. It runs under Pebble's mutex, and so must not wait.
func (c *compactionScheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	return c.reserve(), c
}

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler.
func (c *compactionScheduler) UpdateGetAllowedWithoutPermission() { background.Signal(c.changed) }

// Started implements pebble.CompactionGrantHandle.
func (c *compactionScheduler) Started() { c.task.SetWorkers(int(c.running.Load())) }

// MeasureCPU implements pebble.CompactionGrantHandle.
func (*compactionScheduler) MeasureCPU(pebble.CompactionGoroutineKind) {}

// CumulativeStats implements pebble.CompactionGrantHandle. Pebble calls it after every 128 keys.
func (c *compactionScheduler) CumulativeStats(pebble.CompactionGrantHandleStats) { c.pace() }

// Done implements pebble.CompactionGrantHandle.
func (c *compactionScheduler) Done() {
	c.task.SetWorkers(int(c.running.Add(-1)))
	background.Signal(c.changed)
}

func (c *compactionScheduler) pace() {
	if c.s.compactions.applyingDeletions.Load() {
		return // the disk is full
	}
	c.task.SetDebt(c.s.CompactionDebt())
	c.task.Pace(c.ctx)
}
