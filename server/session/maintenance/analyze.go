package maintenance

import (
	"context"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/service/statistics"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// analyzeTables runs ANALYZE. It renews the row counts of all tables, and samples the given ones,
// or with all every table that the role owns. The samples include the transaction's own rows.
func analyzeTables(ctx context.Context, r Session, tables []*schema.Table, all bool) error {
	if err := renewCounts(ctx, r); err != nil {
		return err
	}
	a, err := r.Identity.Authority()
	if err != nil {
		return err
	}
	if all {
		tables = r.Tx.View().Tables()
	}
	if err := r.Tx.OpenDrafts(ctx); err != nil {
		return r.Translate(err)
	}
	x, err := r.Tx.TxnAtSnapshot(ctx)
	if err != nil {
		return r.Translate(err)
	}
	var samples statistics.Pending
	for _, t := range tables {
		if t == nil || !privilege.Maintains(a.View, a.Current.ID, t) ||
			schema.TemporaryNamespace(t.Namespace) && t.Namespace != r.Temporary.Namespace() {
			continue
		}
		err := r.Engine.Statistics.Analyze(ctx, x, t, &samples)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil { // for example, another session has just dropped the table
			w := sqlerr.New(sqlerr.Warning, "skipping analyze of \"%s\"", t.Name).WithDetail("%v", r.Translate(err))
			w.Severity = "WARNING"
			r.Notice(w)
		}
	}
	r.Tx.KeepSamples(&samples)
	return nil
}
