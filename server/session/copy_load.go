package session

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/ddl"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/executor/write"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/internal/statement"
)

// copyLoad is the transaction as the operators of an atomic COPY see it. It sends their inserts
// through a txn.Load, so that --max-txn-bytes does not limit a COPY into an empty table.
type copyLoad struct {
	*executor.Bound
	s      *Session
	insert *physical.Insert
	load   *txn.Load
	q      *op.Context
}

// newCopyLoad returns nil if the table's rows cannot move to another storage during the COPY.
func newCopyLoad(s *Session, p *statement.Plan) *copyLoad {
	// Functions, triggers, foreign keys and cursors could look for the rows in the old storage. Reads of the
	// past need that storage, and so does an index that is being built concurrently.
	insert, ok := p.Plan.(*physical.Insert)
	if !ok || p.Routines || insert.Triggers != nil || len(insert.Table.Triggers) > 0 || insert.Routing != nil || insert.Table.History > 0 ||
		slices.ContainsFunc(insert.Table.Indexes, func(x schema.Index) bool { return x.State == schema.IndexBuilding }) ||
		slices.ContainsFunc(s.View().Lineage(insert.Table), func(t *schema.Table) bool { return len(t.ForeignKeys) > 0 }) {
		return nil
	}
	if len(sessionHost{s}.OpenExecutions()) > 0 {
		return nil
	}
	return &copyLoad{s: s, insert: insert}
}

// Insert implements write.Store.
func (l *copyLoad) Insert(ctx context.Context, t *schema.Table, b *vector.Batch) error {
	return l.load.Insert(ctx, t, b)
}

// Expect implements write.Store.
func (l *copyLoad) Expect(ctx context.Context, t *schema.Table, batches iter.Seq[*vector.Batch]) error {
	return l.load.Expect(ctx, t, batches)
}

// Replace implements TxnReplacer.
func (l *copyLoad) Replace(t *executor.Bound) executor.Txn {
	l.Bound = t
	return l
}

// run runs the open operators of the COPY to their end.
func (l *copyLoad) run(ctx context.Context, e *statement.Execution) (err error) {
	l.q, l.load = e.Context, txn.NewLoad(l.Txn, l.newDraft)
	defer func() {
		if failure := l.load.Close(ctx); failure != nil {
			err = errors.Join(err, failure)
		}
	}()
	if err := e.Discard(); err != nil {
		return err
	}
	draft, err := l.load.Finish(ctx)
	if err != nil {
		return l.q.Explain(write.Error(err, l.q.Values))
	}
	if draft == nil {
		return nil
	}
	return l.replaceStorage(ctx, draft)
}

func (l *copyLoad) newDraft(ctx context.Context) (*schema.Table, txn.Derive, error) {
	s := l.s
	deriver, err := write.NewDeriver(l.insert.Table, l.insert.Derived)
	if err != nil {
		return nil, nil, err
	}
	draft, err := s.CatalogTx().Draft(ctx, l.insert.Table)
	return draft, func(b *vector.Batch) (*vector.Batch, error) { return deriver.Derive(l.q, b) }, err
}

// replaceStorage gives the table the rows of the draft. It takes the lock that TRUNCATE takes.
func (l *copyLoad) replaceStorage(ctx context.Context, draft *schema.Table) error {
	s, planned := l.s, l.insert.Table
	if err := l.ChangeTable(ctx, planned.Storage()); err != nil {
		return err
	}
	if err := s.RefreshCatalog(ctx); err != nil {
		return err
	}
	view := s.View()
	t := view.TableByID(planned.ID)
	if t == nil || t.Version != planned.Version {
		return errChangedDuringCopy(planned)
	}
	t = t.Clone()
	ddl.UseDraft(t, draft)
	_, err := s.ApplyChange(ctx, &schema.Change{At: view.DefinitionsRev(), Tables: []*schema.Table{t}})
	return err
}
