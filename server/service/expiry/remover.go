package expiry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/syntax/lex"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

const (
	// interval is how often a node looks for expired rows.
	interval = time.Second
	// sufferingAfter is how long the removal may lag behind without a break until its debt is 1.
	sufferingAfter = 10 * time.Minute
	// batchRows bounds the rows that one transaction removes.
	batchRows = 1000
	// lockTimeout bounds the wait for a table that DDL has locked, since other tables wait too.
	lockTimeout = 50 * time.Millisecond
)

// Condition returns the SQL condition that a row of t, named by the alias t, has expired at an
// instant. The table must have a ttl_column.
func Condition(t *schema.Table, at time.Time) string {
	ttl, _ := t.TTL()
	reached := ttl.Reached(at.UnixMicro())
	limit := strconv.FormatInt(reached, 10)
	if ttl.Unit == 0 { // a timestamp without time zone ignores the offset
		limit = time.UnixMicro(reached + vector.EpochUnixMicro).UTC().Format("'2006-01-02 15:04:05.000000+00'")
	}
	return "t." + lex.QuoteIdent(t.Columns[ttl.Column].Name) + " <= " + limit
}

// TableAs returns the SQL that names a table and gives it the alias t.
func TableAs(t *schema.Table) string {
	return lex.QuoteIdent(t.Namespace) + "." + lex.QuoteIdent(t.Name) + " AS t"
}

// Remover deletes expired rows. It is used by one goroutine.
type Remover struct {
	Catalog *catalog.Catalog
	DB      *txn.DB
	// Memory is the node's budget for running statements.
	Memory *op.Account
	// Clock returns the present, or an error if it is too uncertain to delete by.
	Clock func() (time.Time, error)
	// Expired returns the permanent tables that have expired rows in the groups led by this node. If
	// several nodes work on one table, they skip each other's rows.
	Expired func(ctx context.Context, now time.Time) []schema.TableID
	// InCharge reports whether a temporary table belongs to this node. Only that node can lock it.
	InCharge func(*schema.Table) bool

	// behindSince is nil unless a batch has left expired rows behind.
	behindSince atomic.Pointer[time.Time]
	// temporary has this node's temporary tables with a ttl_column, as of the revision listedRev.
	temporary []schema.TableID
	listedRev int64
}

// Job returns the background job that removes expired rows.
func (r *Remover) Job() background.Job {
	return background.Job{Name: "expiry", Class: admission.Owed, Every: interval, Debt: r.debt, Run: background.Step(r.run)}
}

func (r *Remover) debt() float64 {
	if since := r.behindSince.Load(); since != nil {
		return time.Since(*since).Seconds() / sufferingAfter.Seconds()
	}
	return 0
}

// run removes expired rows until none is left that it can lock. Tables take turns batch by batch,
// and all are looked at again after each interval, so one table's backlog does not delay the others.
func (r *Remover) run(ctx context.Context) (failure error) {
	var pending []schema.TableID
	isFinished := func(id schema.TableID) bool {
		removed, err := r.removeBatch(ctx, id)
		contended := errors.Is(err, txn.ErrConflict) || errors.Is(err, txn.ErrTableGone) || errors.Is(err, replica.ErrLockTimeout)
		if err != nil && !contended {
			failure = cmp.Or(failure, fmt.Errorf("remove the expired rows of table %d: %w", id, err))
		}
		return err != nil || removed < batchRows
	}
	for listed := (time.Time{}); admission.Pace(ctx) == nil && !background.ShouldStop(ctx); {
		if time.Since(listed) >= interval {
			pending, listed = r.tables(ctx), time.Now()
		}
		if pending = slices.DeleteFunc(pending, isFinished); len(pending) == 0 {
			r.behindSince.Store(nil)
			break
		}
		r.behindSince.CompareAndSwap(nil, new(time.Now()))
	}
	return failure
}

// tables lists the tables to look at.
func (r *Remover) tables(ctx context.Context) (ids []schema.TableID) {
	now, err := r.Clock()
	if err != nil {
		now = time.Now() // removeBatch deletes nothing then, and reports why
	}
	ids = r.Expired(ctx, now)
	if view := r.Catalog.View(); view.TablesRev() != r.listedRev {
		r.temporary, r.listedRev = nil, view.TablesRev()
		for _, t := range view.Tables() {
			if _, ok := t.TTL(); ok && t.Temporary != 0 && r.InCharge(t) {
				r.temporary = append(r.temporary, t.ID)
			}
		}
	}
	return append(ids, r.temporary...)
}

// removeBatch deletes up to batchRows expired rows in one transaction.
func (r *Remover) removeBatch(ctx context.Context, id schema.TableID) (removed int64, err error) {
	// Deleting a row evaluates the expressions of its table's indexes. A panic in one of those
	// would otherwise end the node again after every start.
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("internal error: %v", p)
		}
	}()
	tx := r.DB.Begin(txn.ReadCommitted)
	// The remover never waits for a client's row lock, so it cannot be part of a deadlock.
	tx.Locking = txn.Locking{CallerRetries: true, Timeout: lockTimeout}
	defer func() { err = errors.Join(err, tx.Rollback(context.WithoutCancel(ctx))) }()
	// The descriptor is read after the snapshot, which brings this node's catalog up to date.
	if err := tx.Statement(ctx); err != nil {
		return 0, err
	}
	view := r.Catalog.View()
	t := view.TableByID(id)
	if t == nil {
		return 0, nil
	}
	if _, ok := t.TTL(); !ok {
		return 0, nil
	}
	now, err := r.Clock()
	if err != nil {
		return 0, err
	}
	plan, err := planBatch(view, t, now)
	if err != nil {
		return 0, err
	}
	root, err := executor.Build(plan, &executor.Env{Txn: executor.Over(tx), DB: tx})
	if err != nil {
		return 0, err
	}
	// The context has no Expiry, so the scan returns expired rows. It has no task either, because
	// an insert of the same key waits for the locks of this batch.
	q := op.NewContext(admission.WithTask(ctx, nil), op.Options{Memory: r.Memory, Workers: 1})
	defer q.Close()
	if err := executor.Run(q, root, func(*vector.Batch) error { return nil }); err != nil {
		return 0, err
	}
	if tx.Outdated() {
		return 0, txn.ErrConflict
	}
	return executor.RowsAffected(root), tx.Commit(ctx)
}

// planBatch plans the deletion of the rows that expired first. The order makes the scan read the
// option's index and stop early. SKIP LOCKED leaves out the rows that another transaction has
// locked or has changed since the snapshot, for example to extend them.
func planBatch(view *catalog.View, t *schema.Table, now time.Time) (*physical.Delete, error) {
	ttl, _ := t.TTL()
	table, options := TableAs(t), planner.Options{Catalog: oneTable{t}, View: view.In(t.Database), RawLocators: true}
	if t.Temporary != 0 {
		options.Temporary = resolve.Temporary{Namespace: t.Namespace}
	}
	list, err := parse.Parse(fmt.Sprintf("SELECT t.ctid FROM %s WHERE %s ORDER BY t.%s LIMIT %d FOR UPDATE SKIP LOCKED; DELETE FROM %[1]s",
		table, Condition(t, now), lex.QuoteIdent(t.Columns[ttl.Column].Name), batchRows), parse.Options{})
	if err != nil {
		return nil, err
	}
	locked, err := planner.Plan(list[0].AST, options)
	if err != nil {
		return nil, err
	}
	// A DELETE has no SKIP LOCKED, so the query becomes its input.
	all, err := planner.Plan(list[1].AST, options)
	if err != nil {
		return nil, err
	}
	derived := planner.WithoutDomainChecks(all.Plan.(*physical.Delete).Derived) //nolint:errcheck // the plan of a DELETE
	return &physical.Delete{Input: locked.Plan, Table: t, Derived: derived}, nil
}

// oneTable is a planner.Catalog with a single table.
type oneTable struct{ table *schema.Table }

func (o oneTable) Table(namespace, name string) (t *schema.Table, virtual bool) {
	if namespace != o.table.Namespace || name != o.table.Name {
		return nil, false
	}
	return o.table, false
}
