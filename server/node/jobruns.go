package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// yieldEvery is how often a running job looks whether DDL waits for it.
const yieldEvery = time.Second

// jobSupervisor lists the scheduled runs of jobs among the sessions, and cancels them for clients.
type jobSupervisor struct {
	n *Node
	c *coordinator
	// pids has the free process IDs. There are more than runs, and the oldest is used first, so that
	// a late pg_cancel_backend is unlikely to hit another job.
	pids chan uint32
}

func newJobSupervisor(n *Node, c *coordinator) *jobSupervisor {
	s := &jobSupervisor{n, c, make(chan uint32, pgwire.BackgroundPIDs)}
	for i := range uint32(pgwire.BackgroundPIDs) {
		s.pids <- pgwire.BackgroundPID(uint16(n.self.Node), i)
	}
	return s
}

// supervise is jobs.Options.Supervise.
func (s *jobSupervisor) supervise(j *policy.Job, cancel context.CancelCauseFunc) (end func()) {
	view, now := s.c.catalog.View(), s.c.engine.Clock()
	nameOf := func(id schema.ObjectID) string { return cmp.Or(view.ObjectByID(id), &schema.Object{}).Name }
	b := &monitor.Backend{
		Identity: monitor.Identity{
			PID: <-s.pids, User: nameOf(cmp.Or(j.Table.Owner, schema.BootstrapRole)), IsJob: true,
			Database: nameOf(j.Table.DatabaseID()), DatabaseID: j.Table.DatabaseID(), Start: now,
		},
		Interrupt: func(bool) { cancel(sqlerr.New(sqlerr.QueryCanceled, "canceling job due to user request")) },
	}
	b.SetApplication(j.Title())
	s.c.engine.Activity.Add(b)
	b.Set(monitor.BackendState{State: "active", Changed: now, Begin: now, Query: fmt.Sprintf("CALL run_job(%d)", j.ID)})

	// Like PostgreSQL's autovacuum, a long run gives way to DDL. Otherwise a continuous aggregate
	// with an endless query could not be dropped.
	stop := spawn(func(ctx context.Context) {
		for wanted := false; tick.Sleep(ctx, yieldEvery) == nil; {
			before := wanted
			if wanted = s.isAwaited(j); wanted && before {
				cancel(sqlerr.New(sqlerr.LockNotAvailable, "canceling job because a statement needs the lock of its table"))
			}
		}
	})
	return func() {
		_ = stop(context.Background()) // it only waits
		s.c.engine.Activity.Remove(b)
		s.pids <- b.PID
	}
}

// isAwaited reports whether a statement on any node wants a strong lock of a table that j locks.
func (s *jobSupervisor) isAwaited(j *policy.Job) bool {
	storages := s.c.engine.Rollups.LockedByJob(j.Table, j.Kind)
	conflicts := func(id schema.TableID, mode tablelock.Mode) bool {
		return mode >= tablelock.Share && slices.Contains(storages, id)
	}
	return slices.ContainsFunc(s.c.db.TableLocks(), func(l tablelock.Entry) bool { return !l.Granted && conflicts(l.Storage, l.Mode) }) ||
		slices.ContainsFunc(s.n.registry.View().Locks(), func(l live.Lock) bool { return conflicts(l.Storage, tablelock.Mode(l.Mode)) })
}
