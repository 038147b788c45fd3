package background

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/meta/tick"
)

const (
	// debtEvery is how often a job's debt is read during a run, and while a hold keeps it from its work.
	debtEvery = time.Second
	// defaultRetry is the default of Job.Retry for a job that is not periodic.
	defaultRetry = time.Second
)

// runner is a registered Job.
type runner struct {
	Job
	registry *Registry
	kind     *kind
	ownsTask bool
	// overrides makes the next run warn that it ignores a hold. Only the job's goroutine uses it.
	overrides bool
	// poke makes the goroutine look at the state again.
	poke chan struct{}

	// debtMu is held during the calls of debtOf, which is Job.Debt until the job stops.
	debtMu sync.Mutex
	debtOf func() float64

	// The Registry's mutex guards the remaining fields.

	// dueAt is when the next run begins. It is zero if that needs a wake-up.
	dueAt time.Time
	// restsUntil is when the job is within its DutyCycle again.
	restsUntil time.Time
	// hasWork says that the next run follows a wake-up or continues the last one.
	hasWork bool
	// active is the current run, and wanted the next one if a caller waits for it.
	active, wanted *run
	// failure is the text of the last run's error.
	failure string
	// countedWait is the part of the task's waits that the kind's totals contain.
	countedWait time.Duration
	// isUnconfirmed is set by AwaitIdle until the goroutine has looked at its state again.
	isUnconfirmed bool
	hasStopped    bool
}

// loop is the job's goroutine.
func (w *runner) loop(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	defer w.finishTask()
	for isWoken := false; ctx.Err() == nil; {
		current, pause, wake := w.next(isWoken, w.readDebt())
		if isWoken = false; current != nil {
			w.execute(ctx, current)
			continue
		}
		// Runs without a pause between them count as one piece of long work.
		w.finishTask()
		if timer.Stop(); pause > 0 {
			timer.Reset(pause)
		}
		select {
		case <-wake:
			isWoken = true
		case <-w.poke:
		case <-timer.C:
		case <-ctx.Done():
		}
	}
}

func (w *runner) finishTask() {
	if w.ownsTask {
		w.Task.Finish()
	}
}

// next begins a run if one is due. Otherwise it returns how long to wait at most, or 0 for no limit,
// and the channel of wake-ups if another one would make a difference.
func (w *runner) next(isWoken bool, debt float64) (_ *run, pause time.Duration, wake <-chan struct{}) {
	w.registry.mu.Lock()
	defer w.registry.mu.Unlock()
	if w.isUnconfirmed {
		w.isUnconfirmed = false
		w.registry.notify()
	}
	select {
	case <-w.Wake:
		isWoken = true
	default:
	}
	now := time.Now()
	if at := now.Add(w.Delay); isWoken && (w.dueAt.IsZero() || at.Before(w.dueAt)) {
		w.dueAt = at
	}
	if w.hasWork = w.hasWork || isWoken; !w.hasWork {
		wake = w.Wake
	}
	isAwaited := w.wanted != nil && !w.hasWork // AwaitIdle does not shorten a Delay
	switch held := w.heldFor(now); {
	case w.wanted != nil && w.wanted.isRequested:
	case w.dueAt.IsZero():
		return nil, 0, wake
	case now.Before(w.dueAt) && !isAwaited:
		return nil, w.dueAt.Sub(now), wake
	case held > 0 && w.Debt == nil:
		return nil, held, wake
	case held > 0 && debt < 1:
		return nil, min(held, tick.Until(debtEvery)), wake
	case held > 0:
		w.overrides, w.kind.isOverridden = !w.kind.isOverridden, true
	}
	w.active, w.wanted = cmp.Or(w.wanted, &run{}), nil
	w.active.began, w.hasWork, w.dueAt = now, false, time.Time{}
	w.active.isResting = now.Before(w.restsUntil) && !w.active.isAwaited && !w.active.isRequested
	if w.Every > 0 {
		pause := tick.Until(w.Every)
		w.dueAt = time.Now().Add(pause)
	}
	return w.active, 0, nil
}

// heldFor returns the remaining time of the job's hold, which is not positive if there is none.
func (w *runner) heldFor(now time.Time) time.Duration {
	if w.Class == admission.Vital {
		return 0
	}
	return w.registry.heldUntil(w.Name).Sub(now)
}

func (w *runner) execute(ctx context.Context, current *run) {
	log := w.registry.log
	if w.overrides {
		w.overrides = false
		log.Warn("a held background job runs anyway, because it has fallen too far behind", slog.String("job", w.Name))
	}
	if w.Debt != nil {
		defer w.followDebt()()
	}
	more, err := w.Run(WithCaller(context.WithValue(ctx, runKey{}, current), w.Name))
	if ctx.Err() != nil {
		return // an error only says that the job was stopped
	}
	if w.end(current, more, err) {
		log.Warn("failed to run a background job; trying again", slog.String("job", w.Name), slog.Any("error", err))
	}
}

// end records a run and plans the next. It reports whether err differs from the last run's error.
func (w *runner) end(current *run, more bool, err error) (isNewFailure bool) {
	w.registry.mu.Lock()
	defer w.registry.mu.Unlock()
	defer w.registry.notify()
	now, totals, before := time.Now(), &w.kind.totals, w.failure
	w.countedWait += w.addTimes(totals, now)
	totals.Runs++
	current.hasEnded, current.err, w.active, w.failure = true, err, nil, ""
	if charged := current.charged.Load(); charged > 0 && w.DutyCycle > 0 {
		w.restsUntil = current.began.Add(time.Duration(float64(charged) / w.DutyCycle))
	}
	if err != nil {
		w.failure, w.dueAt = err.Error(), now.Add(cmp.Or(w.Retry, w.Every, defaultRetry))
		totals.Failures++
		totals.LastError, totals.LastErrorAt = w.failure, now
		return w.failure != before
	}
	totals.LastSuccess = now
	if w.hasWork = more || current.shouldStop.Load(); w.hasWork {
		w.dueAt = now
	} else if current.againIn > 0 {
		w.dueAt = now.Add(current.againIn)
	}
	if current.isResting && (w.dueAt.IsZero() || w.restsUntil.Before(w.dueAt)) {
		w.dueAt = w.restsUntil
	}
	return false
}

// addTimes adds the active run's times so far to s, and returns how long that run has waited for turns.
func (w *runner) addTimes(s *Status, now time.Time) time.Duration {
	waited := w.Task.Waited() - w.countedWait
	s.Waited += waited
	s.Worked += max(now.Sub(w.active.began)-waited, 0)
	return waited
}

// readDebt returns the job's debt, and passes it on to its task.
func (w *runner) readDebt() float64 {
	w.debtMu.Lock()
	defer w.debtMu.Unlock()
	if w.debtOf == nil {
		return 0
	}
	debt := min(max(w.debtOf(), 0), 1)
	if w.ownsTask {
		w.Task.SetDebt(debt)
	}
	return debt
}

// followDebt keeps the task's debt current until stop is called. A short run starts no goroutine for that.
func (w *runner) followDebt() (stop func()) {
	ended := make(chan struct{})
	timer := time.AfterFunc(debtEvery, func() {
		for {
			w.readDebt()
			select {
			case <-time.After(debtEvery):
			case <-ended:
				return
			}
		}
	})
	return func() {
		if !timer.Stop() {
			ended <- struct{}{}
		}
	}
}
