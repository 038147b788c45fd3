package maintenance

import (
	"context"
	"errors"
	"log/slog"

	"github.com/dejaq/fasti/executor/ddl"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/internal/statement"
)

// SettleDueIndexes does for all tables what ddl.SettleDue does in a statement. It finds work after an
// upgrade or a restore. A table that is busy is left to the next call.
func SettleDueIndexes(ctx context.Context, e *statement.Engine, level uint32) {
	for _, t := range e.Catalog.View().Tables() {
		if !ddl.NeedsDueSettled(t, level) {
			continue
		}
		if err := settleDueIndex(ctx, e, t); err != nil && ctx.Err() == nil && !errors.Is(err, txn.ErrBusy) && !errors.Is(err, txn.ErrTableGone) {
			e.Logger.Warn("failed to adjust the index of a due_column", slog.String("table", t.Name), slog.Any("error", err))
		}
	}
}

func settleDueIndex(ctx context.Context, e *statement.Engine, tbl *schema.Table) error {
	t := e.DB.Begin(txn.ReadCommitted)
	defer func() { _ = t.Rollback(context.WithoutCancel(ctx)) }() // it only repeats an error
	if _, err := t.LockForUpkeep(ctx, tbl.Storage(), tablelock.AccessExclusive, tablelock.YieldTime); err != nil {
		return err
	}
	if err := t.ChangeTable(ctx, tbl.Storage()); err != nil {
		return err
	}
	if err := t.Statement(ctx); err != nil {
		return err
	}
	c := e.Catalog.Begin()
	now := c.View().TableByID(tbl.ID)
	if now == nil || now.Storage() != tbl.Storage() {
		return txn.ErrTableGone
	}
	q := op.NewContext(ctx, op.Options{Memory: e.Memory})
	defer q.Close()
	if err := ddl.SettleDue(q, c, t, now); err != nil {
		return err
	}
	return commitChange(ctx, t, c)
}

// commitChange commits a change of the catalog together with the transaction that holds its locks.
func commitChange(ctx context.Context, t *txn.Txn, c *catalog.Tx) error {
	return t.CommitWith(ctx, func(ctx context.Context, with txn.With) error {
		_, err := c.Commit(ctx, catalog.Rows(with))
		return err
	})
}
