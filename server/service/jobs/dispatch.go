package jobs

import (
	"context"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// slowAfter is how long a run keeps the other jobs of its kind waiting.
	slowAfter = 2 * time.Second
	// maxRunsOfKind bounds the runs of one kind at a time, and maxRunsOfOwner the share of one role.
	maxRunsOfKind  = 16
	maxRunsOfOwner = 4
)

// task is a job that waits for its turn, or runs.
type task struct {
	id    schema.JobID
	owner schema.ObjectID
	// began and cancel are set when the job runs.
	began  time.Time
	cancel context.CancelFunc
}

// lane has the tasks of one kind of job, at most one for each job.
type lane struct{ waiting, running []*task }

// next moves the first task that may start to the running ones. It returns nil if there is none.
func (l *lane) next(now time.Time) *task {
	runs := map[schema.ObjectID]int{}
	for _, t := range l.running {
		if now.Sub(t.began) < slowAfter {
			return nil
		}
		runs[t.owner]++
	}
	i := slices.IndexFunc(l.waiting, func(t *task) bool { return runs[t.owner] < maxRunsOfOwner })
	if i < 0 || len(l.running) >= maxRunsOfKind {
		return nil
	}
	t := l.waiting[i]
	t.began, l.waiting, l.running = now, slices.Delete(l.waiting, i, i+1), append(l.running, t)
	// Users choose how many jobs of add_job there are and how long they take, so their owners take turns.
	if t.id.Kind() == schema.JobProcedure {
		own := slices.DeleteFunc(slices.Clone(l.waiting), func(other *task) bool { return other.owner != t.owner })
		l.waiting = append(slices.DeleteFunc(l.waiting, func(other *task) bool { return other.owner == t.owner }), own...)
	}
	return t
}

// start starts the waiting jobs whose turn it is.
func (s *Scheduler) start() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for kind := range s.lanes {
		if len(s.lanes[kind].waiting) > 0 {
			background.Signal(s.gates[kind].wake)
			s.startNext(schema.JobKind(kind))
		}
	}
}

// startNext starts a job of the lane if one may run. When it ends, the next one follows without
// waiting for a Tick. The caller holds s.mu.
func (s *Scheduler) startNext(kind schema.JobKind) {
	l, g := &s.lanes[kind], &s.gates[kind]
	if len(l.waiting) == 0 || s.runs.Err() != nil || g.run == nil || background.IsHeld(g.run) {
		return
	}
	t := l.next(time.Now())
	if t == nil {
		return
	}
	ctx, cancel := context.WithCancel(admission.WithTask(background.WithCaller(s.runs, background.Caller(g.run)), admission.TaskOf(g.run)))
	t.cancel = cancel
	s.workers.Go(func() {
		defer cancel()
		s.run(ctx, t.id)
		s.mu.Lock()
		defer s.mu.Unlock()
		l.running = slices.DeleteFunc(l.running, func(other *task) bool { return other == t })
		delete(s.tasks, t.id)
		s.startNext(kind)
		background.Signal(g.ended)
	})
}
