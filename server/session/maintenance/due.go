package maintenance

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/ddl"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/session/statement"
)

// SettleDueIndexes gives up the due indexes that are spare, and builds those that lack entries. It finds work
// after an upgrade, a restore or a crash. A table that is busy is left to the next call.
func SettleDueIndexes(ctx context.Context, e *statement.Engine) {
	for _, t := range e.Catalog.View().Tables() {
		var err error
		switch d, isQueue := t.Due(); {
		case !isQueue:
		case d.Index.IsUnfinished():
			err = inBackground(ctx, func(ctx context.Context, locking txn.Locking) error {
				return finishLeft(ctx, e, locking, indexWork{table: t.ID, index: d.Index.ID})
			})
		case !ddl.NeedsDueSettled(t):
		case d.Index.Unbuilt != "":
			err = buildDueIndexInBackground(ctx, e, t.ID)
		default:
			err = settleDueIndex(ctx, e, t)
		}
		warnOfDueIndex(ctx, e, t, err)
	}
}

// dueLockPatience bounds each wait for a lock in the background, so that one table does not hold up the others.
const dueLockPatience = 10 * time.Second

// inBackground runs a build that no user has asked for. Like PostgreSQL's autovacuum, it gives way to DDL, and
// then returns txn.ErrBusy. A later call of SettleDueIndexes finishes the index.
func inBackground(ctx context.Context, build func(context.Context, txn.Locking) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	err := build(ctx, txn.Locking{Timeout: dueLockPatience, GiveWay: func() { cancel(txn.ErrBusy) }})
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

func buildDueIndexInBackground(ctx context.Context, e *statement.Engine, table schema.TableID) error {
	return inBackground(ctx, func(ctx context.Context, locking txn.Locking) error { return buildDueIndex(ctx, e, locking, table) })
}

// warnOfDueIndex logs an error of background work, unless the table was only busy or gone.
func warnOfDueIndex(ctx context.Context, e *statement.Engine, t *schema.Table, err error) {
	expected := []error{nil, txn.ErrBusy, txn.ErrTableGone, replica.ErrLockTimeout, errIndexGone}
	if ctx.Err() == nil && !slices.ContainsFunc(expected, func(target error) bool { return errors.Is(err, target) }) {
		e.Logger.Warn("failed to adjust the index of a due_column", slog.String("table", t.Name), slog.Any("error", err))
	}
}

// buildDueIndex gives a due index its entries beside the table's writers, and makes it keep them.
func buildDueIndex(ctx context.Context, e *statement.Engine, locking txn.Locking, table schema.TableID) error {
	tbl, err := beginBuild(ctx, e, locking, table, func(t *schema.Table) {
		if d, ok := t.Due(); ok {
			if d.Index.KeepsEntries = true; d.Index.Unbuilt != "" {
				d.Index.ID, d.Index.Unbuilt, d.Index.State = 0, "", schema.IndexBuilding
			}
		}
	})
	if tbl == nil || err != nil {
		return err
	}
	d, ok := tbl.Due()
	if !ok {
		return nil
	}
	return finishLeft(ctx, e, locking, indexWork{table: table, index: d.Index.ID})
}

// PrepareDrop precedes DROP INDEX CONCURRENTLY, whose plan is given. If the index stands in for a due index,
// PrepareDrop builds that one first. The statement would otherwise do so while it has the table locked.
func PrepareDrop(ctx context.Context, r Session, plan physical.Node) error {
	drop, ok := plan.(*physical.Change)
	if !ok {
		return nil
	}
	for _, after := range drop.Change.Tables {
		if d, ok := after.Due(); ok && d.Index.State != schema.IndexReady && after.DueSubstitute() == nil {
			if err := buildDueIndex(ctx, r.Engine, r.Tx.Txn().Locking, after.ID); err != nil {
				return r.Translate(err)
			}
		}
	}
	return nil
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
