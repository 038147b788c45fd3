package background

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
)

// Registry runs the jobs of one node. It is safe for concurrent use.
type Registry struct {
	turns *admission.Controller
	log   *slog.Logger

	// mu is never held during a call of a job's function, or while logging.
	mu    sync.Mutex
	kinds map[string]*kind
	// holds has the end of each hold by the job's name. The entry All applies to jobs without their own.
	holds map[string]time.Time
	// changed is closed at the next change of a job's state. It is nil while nobody waits for one.
	changed chan struct{}
}

// kind has the jobs of one name. It outlives them, so its counters continue when a coordinator restarts.
type kind struct {
	runners []*runner // in the order of their registration
	// totals counts the finished runs.
	totals Status
	// shownWork is the highest Status.Worked that was reported.
	shownWork time.Duration
	// isOverridden is set once the log has said that the debt overrides the current hold.
	isOverridden bool
}

// New returns a Registry without jobs. Both arguments may be nil.
func New(turns *admission.Controller, log *slog.Logger) *Registry {
	return &Registry{turns: turns, log: cmp.Or(log, slog.New(slog.DiscardHandler)), kinds: map[string]*kind{}, holds: map[string]time.Time{}}
}

// Start registers jobs, and runs them until ctx ends or stop is called. stop also waits for their runs,
// so the caller must call it in any case. A nil Registry runs the jobs without pacing or logging.
func (r *Registry) Start(ctx context.Context, jobs ...Job) (stop func()) {
	if r == nil {
		r = New(nil, nil)
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, job := range jobs {
		if job.Watch != nil {
			job.Wake = make(chan struct{}, 1)
			running.Go(func() {
				for job.Watch(ctx) == nil && ctx.Err() == nil {
					Signal(job.Wake)
				}
			})
		}
		w := r.add(job)
		running.Go(func() {
			defer r.remove(w)
			w.loop(admission.WithTask(ctx, w.Task))
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// Serve is Start for a caller that blocks until ctx ends.
func (r *Registry) Serve(ctx context.Context, jobs ...Job) {
	defer r.Start(ctx, jobs...)()
	<-ctx.Done()
}

func (r *Registry) add(job Job) *runner {
	r.mu.Lock()
	defer r.mu.Unlock()
	k := r.kinds[job.Name]
	if k == nil {
		k = &kind{totals: Status{Name: job.Name, Class: job.Class.String()}}
		r.kinds[job.Name] = k
	}
	w := &runner{Job: job, registry: r, kind: k, poke: make(chan struct{}, 1), debtOf: job.Debt, ownsTask: job.Task == nil}
	if w.ownsTask {
		w.Task = r.turns.NewJobTask(job.Class)
	}
	if job.Every > 0 {
		w.dueAt = time.Now().Add(job.Delay)
	}
	k.runners = append(k.runners, w)
	return w
}

func (r *Registry) remove(w *runner) {
	w.debtMu.Lock()
	w.debtOf = nil // its owner is about to close what it reads
	w.debtMu.Unlock()

	r.mu.Lock()
	defer r.mu.Unlock()
	w.hasStopped = true
	w.kind.runners = slices.DeleteFunc(w.kind.runners, func(other *runner) bool { return other == w })
	r.notify()
}

// notify wakes the callers of await. mu is held.
func (r *Registry) notify() {
	if r.changed != nil {
		close(r.changed)
		r.changed = nil
	}
}

// await waits for a condition on the jobs' states. mu is held, and is released while it waits.
func (r *Registry) await(ctx context.Context, isDone func() bool) error {
	for !isDone() {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if r.changed == nil {
			r.changed = make(chan struct{})
		}
		changed := r.changed
		r.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		r.mu.Lock()
	}
	return nil
}
