package background

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
)

const (
	// All stands for every job that is not vital, as the name in a hold.
	All = "all"
	// Forever is the length of a hold that lasts until it is released.
	Forever time.Duration = math.MaxInt64 / 2

	// A job that runs less often than maxPollInterval works by the calendar, like the daily check of all
	// files. It would always find work, so AwaitIdle does not start it.
	maxPollInterval = time.Minute
)

// The errors of the methods that control jobs.
var (
	ErrUnknown = errors.New("no background job has this name")
	ErrVital   = errors.New("the node cannot work without this background job")
	ErrStopped = errors.New("the background job has stopped")
	ErrOwnRun  = errors.New("a background job cannot wait for its own next run")
)

// CheckHold returns ErrUnknown or ErrVital if holding a name would have no effect on the jobs so far.
func (r *Registry) CheckHold(name string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch k := r.kinds[name]; {
	case name == All:
	case k == nil:
		return ErrUnknown
	case k.totals.Class == admission.Vital.String():
		return ErrVital
	}
	return nil
}

// Hold keeps a job from running for some time, and waits until its current run or the hold ends. It replaces
// an earlier hold, so a length of 0 releases the job. The hold stays if ctx ends first.
//
// The job may register later. The caller therefore checks a name that comes from a user.
func (r *Registry) Hold(ctx context.Context, name string, length time.Duration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if name == All {
		clear(r.holds)
	}
	until := time.Now().Add(min(length, Forever))
	r.holds[name] = until
	r.notify()
	active := map[*runner]*run{}
	for _, w := range r.runners() {
		if w.Class == admission.Vital || name != All && name != w.Name {
			continue
		}
		w.kind.isOverridden = false
		Signal(w.poke)
		if w.active == nil {
			continue
		}
		if w.active.heldUntil.Store(&until); length > 0 {
			w.active.shouldStop.Store(true)
			active[w] = w.active
		}
	}
	whileHeld, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	err := r.await(whileHeld, func() bool {
		maps.DeleteFunc(active, func(w *runner, current *run) bool {
			return current.hasEnded || w.hasStopped || w.Name == Caller(ctx) || w.heldFor(time.Now()) <= 0
		})
		return len(active) == 0
	})
	if ctx.Err() == nil {
		return nil
	}
	return err
}

func (r *Registry) heldUntil(name string) time.Time { return cmp.Or(r.holds[name], r.holds[All]) }

// runners returns all jobs in the order of their names. mu is held.
func (r *Registry) runners() (all []*runner) {
	for _, name := range slices.Sorted(maps.Keys(r.kinds)) {
		all = append(all, r.kinds[name].runners...)
	}
	return all
}

// Run makes one run of a job that begins after the call, even if the job is held, and returns that
// run's error. The run goes on if ctx ends first. Jobs of one name run one after the other, from
// the last registered to the first, because upper layers make work for those below them.
func (r *Registry) Run(ctx context.Context, name string) (failures error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	k := r.kinds[name]
	if k == nil || len(k.runners) == 0 {
		return ErrUnknown
	}
	if name == Caller(ctx) {
		return ErrOwnRun
	}
	for _, w := range slices.Backward(slices.Clone(k.runners)) {
		wanted := w.want()
		wanted.isRequested = true
		if err := r.await(ctx, func() bool { return wanted.hasEnded || w.hasStopped }); err != nil {
			return err
		}
		if !wanted.hasEnded {
			return ErrStopped
		}
		failures = errors.Join(failures, wanted.err)
	}
	return failures
}

// want asks for a run, which concurrent callers share. The Registry's mutex is held.
func (w *runner) want() *run {
	if w.wanted == nil {
		w.wanted = &run{isAwaited: true}
	}
	Signal(w.poke)
	return w.wanted
}

// AwaitIdle waits until no job has work that is due, apart from the vital and the held ones. If ctx ends
// first, it returns the names of the busy jobs. A job whose last run has failed is busy.
func (r *Registry) AwaitIdle(ctx context.Context) (busy []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// The second round finds the work that the jobs have made for each other in the first.
	for range 2 {
		round := map[*runner]*run{}
		for _, w := range r.runners() {
			if w.isAwaitable() && w.Every > 0 && w.Every <= maxPollInterval {
				round[w] = w.want()
			}
			// The goroutine may have received a wake-up and not yet noted it.
			w.isUnconfirmed = true
			Signal(w.poke)
		}
		isIdle := func() bool {
			busy = nil
			for _, w := range r.runners() {
				if w.isAwaitable() && w.Name != Caller(ctx) && (w.isBusy() || round[w] != nil && !round[w].hasEnded) {
					busy = append(busy, w.Name)
				}
			}
			return busy == nil
		}
		if r.await(ctx, isIdle) != nil {
			return slices.Compact(busy)
		}
	}
	return nil
}

func (w *runner) isAwaitable() bool { return w.Class != admission.Vital && w.heldFor(time.Now()) <= 0 }

func (w *runner) isBusy() bool {
	return w.active != nil || w.hasWork || w.isUnconfirmed || len(w.Wake) > 0 || w.failure != "" && w.Every <= maxPollInterval
}
