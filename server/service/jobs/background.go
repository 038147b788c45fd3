package jobs

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file makes each lane a background job of the node, so that operators can see, hold and await it.

// gate lets the tasks of a lane start only during a run of its background job.
type gate struct {
	// wake asks for a run, and ended tells the run that a task has ended.
	wake, ended chan struct{}
	// run is the context of the current run, or nil.
	run context.Context
}

func (s *Scheduler) laneJobs() []background.Job {
	job := func(kind schema.JobKind, name string, class admission.Class) background.Job {
		s.gates[kind] = gate{wake: make(chan struct{}, 1), ended: make(chan struct{}, 1)}
		return background.Job{Name: name, Class: class, Wake: s.gates[kind].wake, Run: background.Step(func(ctx context.Context) error {
			s.runLane(ctx, kind)
			// A user's procedure may do anything, so it runs only when it is due.
			if background.IsRequested(ctx) && kind != schema.JobProcedure {
				return s.runAll(ctx, kind)
			}
			return nil // the statuses have the failures
		})}
	}
	return []background.Job{
		job(schema.JobRetention, "retention", admission.Awaited), // writers wait for its lock
		job(schema.JobCompression, "packing_policies", admission.Optional),
		job(schema.JobReorder, "packing_policies", admission.Optional),
		job(schema.JobRefreshPolicy, "rollups", admission.Optional),
		job(schema.JobRefresh, "rollups", admission.Optional),
		job(schema.JobProcedure, "user_jobs", admission.Awaited),
	}
}

// runLane opens a lane until none of its tasks is running.
func (s *Scheduler) runLane(ctx context.Context, kind schema.JobKind) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := &s.gates[kind]
	g.run = ctx
	for s.startNext(kind); len(s.lanes[kind].running) > 0 && ctx.Err() == nil; {
		s.mu.Unlock()
		select {
		case <-g.ended:
		case <-ctx.Done():
		}
		s.mu.Lock()
	}
	g.run = nil
}

// runAll runs this node's jobs of a kind, except the paused ones. As with RunNow, their statuses do not change.
func (s *Scheduler) runAll(ctx context.Context, kind schema.JobKind) (failure error) {
	s.mu.Lock()
	var all []policy.Job
	if s.runs != nil { // before the first Tick, the functions may not be registered yet
		all = s.opts.all()
	}
	s.mu.Unlock()
	// A continuous aggregate has a higher ID than those it reads.
	slices.SortFunc(all, func(a, b policy.Job) int { return cmp.Compare(a.ID, b.ID) })
	for _, listed := range all {
		if listed.Kind != kind || background.ShouldStop(ctx) {
			continue
		}
		j, exists := s.opts.find(listed.ID)
		if !exists || j.Paused || !s.opts.InCharge(j.Table) {
			continue
		}
		if err := s.runWithinLimit(ctx, &j, s.opts.Clock().UnixMicro()); err != nil {
			// This error goes to the log, and the job's message may quote the table's values.
			failure = cmp.Or(failure, fmt.Errorf("%s failed with SQLSTATE %s; CALL run_job(%d) shows why", j.Title(), sqlerr.Code(err), j.ID))
		}
	}
	return failure
}
