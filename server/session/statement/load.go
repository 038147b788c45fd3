package statement

import (
	"context"
	"iter"
	"slices"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/shortcut"
	"github.com/dejaq/fasti/executor/operator/ddl"
	"github.com/dejaq/fasti/executor/operator/write"
	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Load is the transaction as the operators of an atomic COPY or of INSERT … SELECT see it. It sends their inserts
// through a txn.Load, so that --max-txn-bytes does not limit the filling of an empty table.
type Load struct {
	*executor.Bound
	r      *Runner
	insert *physical.Insert
	load   *txn.Load
	q      *op.Context
}

// NewLoad returns nil if the definitions keep the table's rows from moving to another storage.
func NewLoad(r *Runner, p *Plan) *Load {
	// Functions could look for the rows in the old storage, and so would the foreign keys of an ancestor.
	insert, ok := p.Plan.(*physical.Insert)
	if !ok || !r.Vars.Values().Off.Use(optimization.DraftLoads) || p.Routines || insert.Triggers != nil || insert.Routing != nil || !shortcut.DraftLoad.Allows(insert.Table) ||
		slices.ContainsFunc(r.Tx.View().Lineage(insert.Table), shortcut.References.AnyIn) {
		return nil
	}
	return &Load{r: r, insert: insert}
}

// newQueryLoad is NewLoad for INSERT … SELECT. It returns nil for other plans, which then pay nothing.
func newQueryLoad(r *Runner, p *Plan) *Load {
	insert, ok := p.Plan.(*physical.Insert)
	if !ok || p.Copy != nil || len(insert.Returning) > 0 {
		return nil
	}
	source := insert.Input
	for project, ok := source.(*physical.Project); ok; project, ok = source.(*physical.Project) {
		source = project.Input
	}
	if _, isList := source.(*physical.Values); isList {
		return nil
	}
	return NewLoad(r, p)
}

// begin prepares a run. The rows stay in the transaction if a cursor or an outer statement may be reading the table.
func (l *Load) begin(q *op.Context, isTopLevel, hasQuery bool) {
	l.q, l.load = q, txn.NewLoad(l.Txn, l.newDraft)
	l.load.HasQuery = hasQuery
	if !isTopLevel || len(l.r.host.OpenExecutions()) > 0 {
		l.load.ForbidDraft()
	}
}

// Insert implements write.Store.
func (l *Load) Insert(ctx context.Context, t *schema.Table, b *vector.Batch) error {
	if err := l.load.Insert(ctx, t, b); err != nil || !l.load.HasDraft() {
		return err
	}
	return l.CheckNewRows(ctx, t, b) // the transactions that fill a draft do not
}

// Expect implements write.Store.
func (l *Load) Expect(ctx context.Context, t *schema.Table, batches iter.Seq[*vector.Batch]) error {
	return l.load.Expect(ctx, t, batches)
}

// Replace implements TxnReplacer.
func (l *Load) Replace(t *executor.Bound) executor.Txn {
	l.Bound = t
	return l
}

// Run runs the open operators of a COPY to their end.
func (l *Load) Run(e *Execution) error {
	l.begin(e.Context, true, false)
	defer l.close()
	if err := e.Discard(); err != nil {
		return err
	}
	return l.finish()
}

// close ends a run. l may be nil.
func (l *Load) close() {
	if l != nil && l.load != nil {
		_ = l.load.Close(l.q.Go) // it has work only if the statement has failed anyway
		l.q, l.load = nil, nil
	}
}

// finishQuery follows the last row of INSERT … SELECT.
func (l *Load) finishQuery(e *Execution) error {
	if !l.load.HasDraft() {
		return nil
	}
	if err := e.End(); err != nil { // finish replaces the snapshot of the scans
		return err
	}
	return l.finish()
}

func (l *Load) finish() error {
	ctx := l.q.Go
	draft, err := l.load.Finish(ctx)
	if err != nil {
		return l.q.Explain(write.Error(err, l.q.Values))
	}
	if draft == nil {
		return nil
	}
	return l.replaceStorage(ctx, draft)
}

func (l *Load) newDraft(ctx context.Context) (*schema.Table, txn.Derive, error) {
	deriver, err := write.NewDeriver(l.insert.Table, l.insert.Derived)
	if err != nil {
		return nil, nil, err
	}
	draft, err := l.r.Tx.CatalogTx().Draft(ctx, l.insert.Table)
	return draft, func(b *vector.Batch) (*vector.Batch, error) { return deriver.Derive(l.q, b) }, err
}

// replaceStorage gives the table the rows of the draft. It takes the lock that TRUNCATE takes.
func (l *Load) replaceStorage(ctx context.Context, draft *schema.Table) error {
	r, planned := l.r, l.insert.Table
	if err := l.ChangeTable(ctx, planned.Storage()); err != nil {
		return err
	}
	if err := r.Tx.RefreshCatalog(ctx); err != nil {
		return err
	}
	view := r.Tx.View()
	t := view.TableByID(planned.ID)
	if t == nil || t.Version != planned.Version {
		return sqlerr.New(sqlerr.SerializationFailure, "table \"%s\" has changed while it was loaded", planned.Name)
	}
	t = t.Clone()
	ddl.UseDraft(t, draft)
	_, err := r.Tx.ApplyChange(ctx, &schema.Change{At: view.DefinitionsRev(), Tables: []*schema.Table{t}})
	return err
}
