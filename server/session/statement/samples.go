package statement

import (
	"cmp"
	"context"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/server/service/statistics"
)

// PendingSamples returns the results of ANALYZE that only this transaction sees, or nil.
func (r *Runner) PendingSamples() *statistics.Pending { return r.tx.samples }

// KeepSamples adds results of ANALYZE to the transaction. They may have its uncommitted values, so other
// sessions get them only when it commits.
func (r *Runner) KeepSamples(samples *statistics.Pending) { r.tx.samples = samples.Over(r.tx.samples) }

func (r *Runner) publishSamples(ctx context.Context, samples *statistics.Pending) {
	for _, encoded := range r.Engine.Statistics.Publish(samples) {
		r.Engine.Monitor.ShareStatistics(ctx, encoded)
	}
}

// statisticsOf returns the statistics with which the transaction plans the reading of t.
func (r *Runner) statisticsOf(t *schema.Table) *estimate.Statistics {
	return cmp.Or(r.tx.samples.Of(t), r.Engine.Statistics.ForPlan(t))
}

// Estimates returns what the planner knows about the contents of tables.
func (r *Runner) Estimates() estimate.Source {
	return estimate.Source{Rows: r.Engine.rows, Statistics: r.statisticsOf, Evaluate: r.Engine.evaluateConstant}
}

// Estimates is like Runner.Estimates, for operators. It needs no session, so workers may call it.
func (e *Engine) Estimates() estimate.Source {
	return estimate.Source{Rows: e.rows, Statistics: e.Statistics.Of, Evaluate: e.evaluateConstant}
}
