package maintenance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/ddl"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// dropPatience is how long one try to drop an index that has failed waits for writers.
const dropPatience = time.Second

// indexWork is an index that is being built, and that no statement looks after.
type indexWork struct {
	table, index schema.TableID
	drop         bool // else it is to be completed
}

// LeftIndexes lists such indexes of a node, each at most once, for Finish. The zero value is ready.
type LeftIndexes struct {
	mu   sync.Mutex
	list []indexWork
}

func (l *LeftIndexes) add(w indexWork) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = append(l.list, w)
}

func (l *LeftIndexes) take() (list []indexWork) {
	l.mu.Lock()
	defer l.mu.Unlock()
	list, l.list = l.list, nil
	return list
}

// BuildConcurrently is the rest of CREATE INDEX CONCURRENTLY, whose transaction has given the table an index without
// entries. Where PostgreSQL leaves an invalid index after a failure, it leaves none.
func BuildConcurrently(ctx context.Context, r Session, left *LeftIndexes, n *physical.CreateIndex) error {
	work := indexWork{table: n.Table.ID, index: r.Tx.View().TableByID(n.Table.ID).IndexNamed(n.Index().Name).ID}
	locking := r.Tx.CurrentTxn().Locking
	q, err := r.NewContext(ctx, nil)
	if err != nil {
		return err
	}
	defer q.Close()
	if err = r.Tx.Commit(ctx); err == nil {
		err = finishIndex(r.Engine, q, locking, work)
	}
	if err != nil {
		left.abandon(r, locking, work)
	}
	return err
}

// abandon drops an index whose build has failed, or else leaves that to Finish.
func (l *LeftIndexes) abandon(r Session, locking txn.Locking, work indexWork) {
	work.drop = true
	ctx, cancel := r.DetachedContext(statement.EndTimeout)
	defer cancel()
	if finishLeft(ctx, r.Engine, locking, work) != nil {
		l.add(work)
	}
}

// Find leaves all half-built indexes to Finish. Call it when a coordinator has died. An
// index whose builder is still alive does no harm: Finish waits for its lock.
func (l *LeftIndexes) Find(e *statement.Engine) {
	for _, t := range e.Catalog.View().Tables() {
		for i := range t.Indexes {
			if x := &t.Indexes[i]; x.IsUnfinished() && x.Purpose == schema.UserIndex { // SettleDueIndexes has the others
				l.add(indexWork{table: t.ID, index: x.ID})
			}
		}
	}
}

// Finish completes the indexes whose statement has gone, and drops those that have failed or that
// the rows do not allow. What it cannot do now it leaves to the next call.
func (l *LeftIndexes) Finish(ctx context.Context, e *statement.Engine) {
	for _, work := range l.take() {
		err := finishLeft(ctx, e, txn.Locking{}, work)
		if err == nil || errors.Is(err, errIndexGone) || ctx.Err() != nil {
			continue
		}
		work.drop = work.drop || hopeless(err)
		e.Logger.Warn("failed to finish building or dropping an index",
			slog.Any("table", uint32(work.table)), slog.Any("index", uint32(work.index)), slog.Bool("drop", work.drop), slog.Any("error", err))
		l.add(work)
	}
}

// hopeless reports whether a build has failed for the rows, and would again: bad data, a duplicate, a key too long.
func hopeless(err error) bool {
	class := sqlerr.Code(err)[:2]
	return class == "22" || class == "23" || class == "54" || errors.As(err, new(*txn.TooLargeError)) || errors.Is(err, errPanic)
}

var errPanic = errors.New("internal error")

// finishLeft is finishIndex outside of a statement. A panic in an expression of the index must not end the node at each start.
func finishLeft(ctx context.Context, e *statement.Engine, locking txn.Locking, work indexWork) (err error) {
	if work.drop {
		locking.Timeout = dropPatience
	}
	q := op.NewContext(ctx, op.Options{Memory: e.Memory})
	defer q.Close()
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", errPanic, p)
		}
	}()
	return finishIndex(e, q, locking, work)
}

var errIndexGone = errors.New("the index was dropped while it was being built")

// finishIndex makes an index that is being built ready, or drops it. Writers wait only while the descriptor changes.
func finishIndex(e *statement.Engine, q *op.Context, locking txn.Locking, work indexWork) error {
	ctx, t := q.Go, e.DB.Begin(txn.ReadCommitted)
	t.Locking = locking
	defer func() { _ = t.Rollback(context.WithoutCancel(ctx)) }() // it writes no rows
	tbl, err := keepTable(ctx, e, t, work.table)
	switch {
	case err != nil:
		return err
	case tbl == nil || tbl.Index(work.index) == nil:
		if work.drop {
			return nil
		}
		gone := sqlerr.New(sqlerr.UndefinedObject, "%v", errIndexGone)
		gone.Cause = errIndexGone
		return gone
	case !tbl.Index(work.index).IsUnfinished():
		return nil // it needs no entries, or the rows were written anew with them
	case tbl.Index(work.index).State != schema.IndexBuilding:
		work.drop = true // a rewrite has rebuilt the index that this one was to replace
	}
	if !work.drop {
		only := tbl.WithOnlyIndex(*tbl.Index(work.index))
		view := e.Catalog.View()
		derived, err := planner.Derived(view, only, syscat.NamesIn(view.In(tbl.Database)))
		if err != nil {
			return err
		}
		if err := ddl.CompleteIndex(q, t, only, derived); err != nil {
			return err
		}
	}
	_, err = changeIndexes(ctx, e, t, tbl, func(tbl *schema.Table) {
		x := tbl.Index(work.index)
		if !work.drop && x.Replaces == 0 {
			x.State = schema.IndexReady
			ddl.ReconsiderDue(tbl, x)
			return
		}
		replaced := schema.TableID(x.Replaces)
		tbl.Indexes = slices.DeleteFunc(tbl.Indexes, func(x schema.Index) bool { return x.ID == work.index })
		if old := tbl.Index(replaced); old != nil && old.State == schema.IndexReady && !work.drop {
			old.TakeID(work.index)
		}
	})
	return err
}

// changeIndexes edits the descriptor of a result of keepTable, commits t, and returns the new descriptor.
// An index without an ID gets one. Writers wait only for a moment.
func changeIndexes(ctx context.Context, e *statement.Engine, t *txn.Txn, tbl *schema.Table, edit func(*schema.Table)) (*schema.Table, error) {
	if err := t.ChangeTableYielding(ctx, tbl.Storage(), tablelock.Redefine); err != nil {
		return nil, err
	}
	c := e.Catalog.Begin()
	tbl = c.View().TableByID(tbl.ID).Clone()
	edit(tbl)
	made, err := c.Apply(ctx, &schema.Change{At: schema.ByVersions, Tables: []*schema.Table{tbl}})
	if err != nil {
		return nil, ddl.Error(err, tbl)
	}
	return made.Tables[0], commitChange(ctx, t, c)
}

// beginBuild is changeIndexes in a transaction of its own. It returns nil if the table is gone.
func beginBuild(ctx context.Context, e *statement.Engine, locking txn.Locking, id schema.TableID, edit func(*schema.Table)) (*schema.Table, error) {
	t := e.DB.Begin(txn.ReadCommitted)
	t.Locking = locking
	defer func() { _ = t.Rollback(context.WithoutCancel(ctx)) }() // it writes no rows
	tbl, err := keepTable(ctx, e, t, id)
	if tbl == nil || err != nil {
		return nil, err
	}
	return changeIndexes(ctx, e, t, tbl, edit)
}

// keepTable returns a table, which nobody changes until t ends, nil when it is gone. Others may write it.
func keepTable(ctx context.Context, e *statement.Engine, t *txn.Txn, id schema.TableID) (*schema.Table, error) {
	for {
		tbl := e.Catalog.Table(id)
		if tbl == nil {
			return nil, nil
		}
		err := t.LockTable(ctx, tbl.Storage(), tablelock.ShareUpdateExclusive, true)
		if err != nil && !errors.Is(err, txn.ErrTableGone) {
			return nil, err
		}
		if now := e.Catalog.Table(id); now != nil && now.Storage() == tbl.Storage() {
			return now, err
		}
	}
}

// BuildLate completes the indexes of a restore. It drops those that the rows do not allow, and
// returns a note for each. After an error, it leaves the remaining ones to Finish.
func (l *LeftIndexes) BuildLate(ctx context.Context, e *statement.Engine, list []backup.LateIndex) (notes []string, err error) {
	for _, x := range list {
		work := indexWork{table: x.Table, index: x.ID}
		if err == nil {
			err = finishLeft(ctx, e, txn.Locking{}, work)
			if work.drop = err != nil && hopeless(err); work.drop {
				notes = append(notes, fmt.Sprintf("%s cannot be computed and was left out: %v", x.Description, err))
				err = finishLeft(ctx, e, txn.Locking{}, work)
			}
		}
		if err != nil {
			l.add(work)
		}
	}
	return notes, err
}
