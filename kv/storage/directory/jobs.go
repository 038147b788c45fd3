package directory

import (
	"context"
	"runtime"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
)

// lockingSteps is how many steps a shard gets at a time from a job that has to lock each shard to find its work.
const lockingSteps = 32

// Run maintains the shards until ctx ends or the store fails. The registry may be nil.
func (d *Directory) Run(ctx context.Context, jobs *background.Registry) error {
	running, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	// each makes a job that calls step for all shards, and again while one of them reports more work.
	each := func(stepsPerShard int, step func(*Shard) (more bool, err error)) func(context.Context) (bool, error) {
		return func(ctx context.Context) (more bool, _ error) {
			for _, s := range d.view.Load().shards {
				for range stepsPerShard {
					hasMore, err := step(s)
					if err != nil {
						fail(err)
						return false, err
					}
					if !hasMore {
						break
					}
					more = true
					runtime.Gosched() // a commit that has waited for the lock goes first
					admission.TaskOf(ctx).Pace(ctx)
				}
			}
			return more, nil
		}
	}
	var victim *Shard
	stepAll := each(1, (*Shard).stepIfBusy)
	evict := func(ctx context.Context) (bool, error) {
		if shards := d.view.Load().shards; d.bytes.Load() > d.evictLimit() && len(shards) > 0 {
			victim = evictOne(shards, victim)
		} else {
			victim = nil
		}
		return stepAll(ctx)
	}
	jobs.Serve(running,
		background.Job{Name: "evictions", Class: admission.Owed, Wake: d.wake, Debt: d.evictionDebt, Run: evict},
		background.Job{Name: "journal_rebuilds", Class: admission.Vital, Wake: d.wakeRebuilder, Run: each(lockingSteps, (*Shard).stepIfRebuilding)},
		background.Job{
			Name: "journal_aging", Class: admission.Vital, Every: tickEvery, Delay: tickEvery,
			Run: each(1, func(s *Shard) (bool, error) { return false, s.maintain(s.tick) }),
		},
		background.Job{
			Name: "key_filters", Class: admission.Owed, Wake: d.wakeBuilder, Debt: d.filterDebt,
			Run: each(lockingSteps, func(s *Shard) (bool, error) { return s.buildSome(), nil }),
		},
		// Short statements search the store until their range is loaded, so this job takes no turns.
		background.Job{
			Name: "range_loads", Class: admission.Vital, Wake: d.wakeLoader,
			Run: each(lockingSteps, func(s *Shard) (bool, error) { return s.loadWantedRange(), nil }),
		})
	if ctx.Err() != nil {
		return nil
	}
	return context.Cause(running)
}

func (s *Shard) stepIfBusy() (hasWorked bool, err error) {
	if !s.busy.Swap(false) {
		return false, nil
	}
	return true, s.maintain(s.step)
}

func (s *Shard) stepIfRebuilding() (hasWorked bool, err error) {
	err = s.maintain(func() error {
		if hasWorked = s.appendOnly != nil && s.appendOnly.isRebuilding; !hasWorked {
			return nil
		}
		return s.step()
	})
	return hasWorked, err
}

// evictionDebt is 0 where evictions begin, and 1 where writers have to evict.
func (d *Directory) evictionDebt() float64 {
	return float64(d.bytes.Load()-d.evictLimit()) / float64(max(d.opts.Limit-d.evictLimit(), 1))
}

// filterDebt compares the searches that a new filter would have saved with the rows that building it
// reads. It approaches 1 but never gets there, because a shard without a filter is only slower.
func (d *Directory) filterDebt() (debt float64) {
	for _, s := range d.view.Load().shards {
		for span := range s.stored {
			if rows := s.searchedRows.Load(); rows > 0 {
				wasted := s.stored[span].fruitless.Load()
				debt = max(debt, float64(wasted)/float64(wasted+rows+minFruitless))
			}
		}
	}
	return debt
}
