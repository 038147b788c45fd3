package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/service/jobs"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// openJobs creates the coordinator's job scheduler, which runs nothing until it gets its first tick.
func (n *Node) openJobs(c *coordinator) {
	s := jobs.New(jobs.Options{
		Store: n.meta, Tables: c.catalog.Select(func(t *schema.Table) bool { return len(policy.Of(t)) > 0 }), Table: c.catalog.Table,
		InCharge: n.expires, Term: n.managerTerm.Load, Clock: n.clock.Now, Logger: n.log.With(slog.String("component", "jobs")),
		Background: n.jobs, Counters: &n.counters.Jobs, Supervise: newJobSupervisor(n, c).supervise,
		Procedures: func() []policy.Job { return policy.Procedures(c.catalog.View()) }, Call: c.callJob,
	})
	s.Register(schema.JobRetention, func(ctx context.Context, t *schema.Table) error { return n.applyRetention(ctx, c, t) })
	// Packing also sorts the rows by the table's order.
	pack := func(ctx context.Context, t *schema.Table) error { return c.db.Leaders.Pack(ctx, t.Storage()) }
	s.Register(schema.JobCompression, pack)
	s.Register(schema.JobReorder, pack)
	s.Register(schema.JobRefresh, c.engine.Rollups.Maintain)
	s.Register(schema.JobRefreshPolicy, c.engine.Rollups.Maintain)
	c.engine.Jobs = s
	c.onClose(func(context.Context) error { s.Close(); return nil })
}

// applyRetention drops the slices of t that are older than its retention.
func (n *Node) applyRetention(ctx context.Context, c *coordinator, t *schema.Table) error {
	if t.RetentionSuspended() {
		w := ddl.SuspendedRetention(t)
		return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "%s", w.Message).WithHint("%s", w.Hint)
	}
	now, err := n.clock.Confirmed()
	var spared []read.TimeRange
	if err == nil && jobs.IsScheduled(ctx) {
		spared, err = c.engine.Rollups.BeingLoaded(ctx, t, now)
	}
	if err != nil {
		return err
	}
	dropped, err := c.db.Retention.Expire(ctx, t.ID, c.catalog.Table, now, spared...)
	if errors.Is(err, txn.ErrBusy) {
		return sqlerr.New(sqlerr.LockNotAvailable, "could not drop old slices of \"%s\": it is being written", t.Name)
	}
	if dropped > 0 {
		n.log.Info("dropped expired slices", slog.String("table", t.Name), slog.Int("shards", dropped))
	}
	return err
}

// callJob runs a job of add_job in a new session of its owner, who must be allowed to connect.
func (c *coordinator) callJob(ctx context.Context, j *policy.Job) error {
	owner, database := c.catalog.Object(j.Owner()), c.catalog.Object(j.Object.DatabaseID())
	if owner == nil || database == nil || j.Routine == nil {
		return sqlerr.New(sqlerr.UndefinedObject, "job %d not found", j.ID)
	}
	if j.NextStartSet == policy.Restored {
		if err := jobs.CheckNotLoading(ctx, c.db, database.ID); err != nil {
			return err
		}
	}
	startup := pgwire.Startup{User: owner.Name, Database: database.Name, Parameters: map[string]string{"application_name": j.Title()}}
	caller := background.Caller(ctx) // the session has a context of its own
	return c.wire.RunLocal(ctx, startup, func(ctx context.Context, h pgwire.Handler, w *pgwire.Writer) error {
		err := h.Query(background.WithCaller(ctx, caller), "DO "+format.String(j.Block()), w)
		return cmp.Or(err, h.Sync(ctx, err != nil, w))
	})
}
