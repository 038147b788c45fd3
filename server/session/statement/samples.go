package statement

import (
	"cmp"
	"context"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/server/service/statistics"
)

// PendingSamples returns the results of ANALYZE that only this transaction sees, or nil.
func (tx *Transaction) PendingSamples() *statistics.Pending { return tx.samples }

// KeepSamples adds results of ANALYZE to the transaction. They may have its uncommitted values, so other
// sessions get them only when it commits.
func (tx *Transaction) KeepSamples(samples *statistics.Pending) {
	tx.samples = samples.Over(tx.samples)
}

func (tx *Transaction) publishSamples(ctx context.Context, samples *statistics.Pending) {
	for _, encoded := range tx.runner.Engine.Statistics.Publish(samples) {
		tx.runner.Engine.Monitor.ShareStatistics(ctx, encoded)
	}
}

// statisticsOf returns the statistics with which the transaction plans the reading of t.
func (tx *Transaction) statisticsOf(t *schema.Table) *estimate.Statistics {
	return cmp.Or(tx.samples.Of(t), tx.runner.Engine.Statistics.ForPlan(t))
}

// Estimates returns what the planner knows about the contents of tables.
func (ps *Plans) Estimates() estimate.Source {
	r := ps.runner
	return estimate.Source{Rows: r.Engine.rows, Statistics: r.Tx.statisticsOf, Evaluate: r.Engine.evaluateConstant}
}

// Estimates is like Plans.Estimates, for operators. It needs no session, so workers may call it.
func (e *Engine) Estimates() estimate.Source {
	return estimate.Source{Rows: e.rows, Statistics: e.Statistics.Of, Evaluate: e.evaluateConstant}
}
