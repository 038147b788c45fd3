package statement

import (
	"context"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
)

// This file keeps statements from losing the history of time-partitioned tables and of their continuous aggregates.

// bypass returns the gates that the session's writes need not pass.
func (r *Runner) bypass() txn.Bypass {
	// A dump may have raw rows in frozen buckets, which count them already.
	v := r.Vars.Values()
	return txn.Bypass{Inserts: v.DiscardsLateRows || v.IsRestore, Deletes: v.ErasesHistory}
}

// mayExceedQuota lets the owner of a table load a dump of it, which may have been taken while the table was full.
// The owner could remove the quota anyway.
func (r *Runner) mayExceedQuota(t *schema.Table) bool {
	a, err := r.Identity.Authority()
	return err == nil && (a.IsSuperuser || privilege.Owns(a.View, a.Current.ID, t.Owner))
}

// checkTruncate refuses a TRUNCATE that removes rows which DELETE could not.
func (r *Runner) checkTruncate(ctx context.Context, p *Plan) error {
	var tables []*schema.Table
	switch n := p.Plan.(type) {
	case *physical.Truncate:
		tables = n.Tables
	case *physical.Change:
		if n.Truncates {
			tables = n.Change.Tables
		}
	}
	for i := 0; i < len(tables) && !r.bypass().Deletes; i++ {
		if err := r.Identity.Authorize(p.Prepared); err != nil { // the refusal tells that there are old rows
			return err
		}
		if err := r.Engine.Rollups.CheckTruncate(ctx, tables[i]); err != nil {
			return err
		}
	}
	return nil
}

// inheritCreation lets the slices of the hypertables that a change has rewritten keep their creation times.
func (r *Runner) inheritCreation(ctx context.Context, c *schema.Change) error {
	for _, t := range c.Tables {
		old := r.Tx.View().TableByID(t.ID)
		if old == nil || !old.FixedOrigin || !old.Sliced() || !t.Sliced() || old.Storage() == t.Storage() {
			continue
		}
		times, err := r.Engine.Cluster.CreationTimes(ctx, old)
		if err == nil {
			err = r.Engine.Cluster.InheritCreation(ctx, t, old, times)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
