package store

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
)

// startJobs registers the store's background work.
func (s *Store) startJobs(p *pebble.Options) (stop func()) {
	background.Signal(s.scheduler.job.wanted) // the last process may have left work
	jobs := []background.Job{
		{
			Name: "compactions", Class: admission.Owed, Wake: s.scheduler.job.wanted,
			Debt: s.CompactionDebt, Task: s.CompactionTask(), Run: background.Step(s.scheduler.runJob),
		},
		{Name: "filter_sizing", Class: admission.Optional, Every: filterCheckInterval, Delay: filterCheckInterval, DutyCycle: filterDutyCycle, Run: background.Do(s.checkFilters)},
	}
	if !p.DisableAutomaticCompactions {
		// It is also periodic, because counting the tombstones may take longer than the delay.
		jobs = append(jobs, background.Job{
			Name: "tombstones", Class: admission.Optional, Wake: s.flushed, Delay: statsDelay, Every: time.Minute, Run: background.Do(s.compactTombstones),
		})
	}
	if s.opts.CheckCompactionSpace != nil {
		// These run only on a nearly full disk. The first follows each abandoned compaction and each excision.
		jobs = append(jobs, background.Job{
			Name: "disk_rescue", Class: admission.Vital, Wake: s.compactions.stuck, Delay: compactionPause,
			Run: background.Do(func(ctx context.Context) { s.applyDeletions(ctx, p.Comparer) }),
		}, background.Job{Name: "disk_rescue", Class: admission.Vital, Wake: s.compactions.reclaim, Run: background.Step(s.reclaim)})
	}
	return s.opts.Background.Start(context.Background(), jobs...)
}

// compactionJob makes Pebble's compactions a background job. Pebble picks them and runs them in its own
// goroutines, but may start one only during a run of the job. That run lasts until none is left.
//
// In particular, none starts while the store is being opened. Pebble's Open would wait for it, and after a
// load the first one can rewrite most of the store.
type compactionJob struct {
	// wanted wakes the job, and progress tells its run that compactions have begun or ended.
	wanted, progress chan struct{}
	// run is the context of the current run, or nil.
	run atomic.Pointer[context.Context]
	// manual counts the running calls of Store.compactDespiteHold.
	manual atomic.Int32
}

// allowsStart reports whether a compaction may start now. Otherwise the job's next run starts it.
func (j *compactionJob) allowsStart() bool {
	background.Signal(j.wanted)
	run := j.run.Load()
	return run != nil && !background.IsHeld(*run) || j.manual.Load() > 0
}

func (c *compactionScheduler) runJob(ctx context.Context) error {
	// The node's start replays its logs, and needs the cores more. A compaction would free no space yet either.
	if k := c.s.keeping; k != nil {
		select {
		case <-k.released:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	c.job.run.Store(&ctx)
	defer c.job.run.Store(nil)
	for background.Signal(c.changed); ; {
		select {
		case <-c.job.progress:
		case <-ctx.Done():
			return ctx.Err()
		}
		if c.running.Load() > 0 {
			continue
		}
		if isWaiting, _ := c.db.GetWaitingCompaction(); (!isWaiting || background.ShouldStop(ctx)) && c.running.Load() == 0 {
			return nil
		}
		background.Signal(c.changed)
	}
}

// compactDespiteHold is Pebble's Compact. VACUUM or a full disk may be waiting for it, so it lifts a hold
// meanwhile. That includes automatic compactions, because Pebble runs those first.
func (s *Store) compactDespiteHold(ctx context.Context, from, to []byte) error {
	s.scheduler.job.manual.Add(1)
	defer s.scheduler.job.manual.Add(-1)
	background.Signal(s.scheduler.changed)
	return s.db.Compact(ctx, from, to, false)
}
