package statement

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
)

// This file applies the session's settings to the gates that protect the history in continuous aggregates.

// bypass returns the gates that the session's writes need not pass.
func (r *Runner) bypass() txn.Bypass {
	// A dump may have raw rows in frozen buckets, which count them already.
	v := r.Vars.Values()
	return txn.Bypass{Inserts: v.DiscardsLateRows || v.IsRestore, Deletes: v.ErasesHistory}
}

// bypassesGate reports whether a plan may write past a gate. Another node would not know that it may.
func (r *Runner) bypassesGate(p *Plan) bool {
	return r.bypass() != txn.Bypass{} && slices.ContainsFunc(p.Access, func(a *privilege.Access) bool { return len(r.View().RollupsOn(a.Relation)) > 0 })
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
		if err := r.Authorize(p.Prepared); err != nil { // the refusal tells that there are old rows
			return err
		}
		if err := r.Engine.Rollups.CheckTruncate(ctx, tables[i]); err != nil {
			return err
		}
	}
	return nil
}
