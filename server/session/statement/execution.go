package statement

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Lifetime says when an execution ends.
type Lifetime uint8

const (
	// WithinRun ends with the call of Run.
	WithinRun Lifetime = iota
	// Lasting outlives it, as the query of a cursor does. Its workers may compute rows ahead.
	Lasting
	// LastingOnDemand computes each row only when it is fetched, if the plan has side effects and
	// allows that; see onDemand. Otherwise it is like Lasting.
	LastingOnDemand
)

// Opening says how a plan is opened. The zero value suits a plan without parameters whose rows are all read.
type Opening struct {
	Params []vector.Datum
	// Input supplies the rows of a physical.Input.
	Input op.Operator
	// ReplaceTxn, if set, returns what the operators write to in place of the transaction.
	ReplaceTxn TxnReplacer
	// Profile, if set, records what the operators do.
	Profile  *executor.Profile
	Lifetime Lifetime
	// Limit, if positive, is the most rows that the sink wants.
	Limit int64
	// IsStreamed says that the sink runs other statements between two batches, and may stop early.
	IsStreamed bool
	// skipsTriggers keeps the writes of the plan from firing triggers.
	skipsTriggers bool
}

// TxnReplacer stands between the operators and their transaction.
type TxnReplacer interface {
	Replace(*executor.Bound) executor.Txn
}

// Execution is an open plan.
type Execution struct {
	operators
	Plan *Plan
	// statement is set if the operators can be kept for its next run.
	statement *Statement
	// Context is nil once the execution is closed.
	Context *op.Context
	// cancel ends the context of an execution that outlives the call that opened it, and is nil for others.
	cancel context.CancelCauseFunc
	// onDemand is set if the plan has side effects and computes its rows only when they are fetched.
	onDemand *onDemand
	// result is the memory of the rows that the sink keeps, or nil.
	result *op.Account
	// dueSearch is nil unless the plan misses a due index.
	dueSearch *dueSearch
	// OpenedBy is the number of the client's statement that opened it, in its transaction.
	OpenedBy int
	// isRunning is set during Next, which may call functions. hasEnded says that the operators are closed.
	isRunning, hasEnded bool
}

// open opens a plan that the sink has accepted.
func (r *Runner) open(ctx context.Context, req Request, p *Plan, how *Opening) (*Execution, error) {
	defer func() { r.Tx.frame.shown = nil }()
	e := &Execution{Plan: p, OpenedBy: r.Tx.statements}
	if how.Input == nil && how.Profile == nil {
		e.statement = req.Statement
	}
	if how.Lifetime == LastingOnDemand && fetchesOnDemand(p.Prepared) {
		r.Tx.CommitLate()
		r.saveForRestart()
		e.onDemand = &onDemand{runner: r}
	}
	if how.Lifetime != WithinRun {
		// The execution ends with the contexts of the calls that fetch from it, and not with this one.
		caller := ctx
		ctx, e.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
		defer e.Link(caller)()
	}
	if err := r.openOperators(ctx, req, e, how); err != nil {
		e.Close()
		return nil, err
	}
	if e.onDemand != nil {
		e.onDemand.snapshot = r.Tx.txn.OpenCursor(lockedStorages(p))
	}
	if req.Origin == FromFunction {
		r.Tx.frame.plan = p.Prepared // the body of a loop runs statements while the plan is open
	}
	return e, nil
}

func (r *Runner) openOperators(ctx context.Context, req Request, e *Execution, how *Opening) error {
	p, from := e.Plan.Prepared, req.Origin
	if _, runsQuery := p.Plan.(*physical.CreateTableAs); runsQuery || !p.DDL {
		if err := r.Tx.OpenDrafts(ctx); err != nil {
			return err
		}
	}
	t, err := r.Tx.TxnAtSnapshot(ctx)
	if err == nil {
		err = r.checkPlan(whenReadable, from, e.Plan)
	}
	if err != nil {
		return err
	}
	r.Tx.noteWriter(p.Writes)
	r.Tx.frame.opened = p
	if p.Writes || p.Locks != "" {
		r.Advisory.HoldUnlocksBack()
	}
	batchRows := 0
	if how.Limit > 0 && !p.Writes && (p.Locks != "" || p.Routines) {
		batchRows = int(min(how.Limit, vector.MaxRows)) // no row beyond the limit is locked or computed
	}
	if p.ChangesSettingsPerRow {
		batchRows = 1
	}
	if e.Context, err = r.newContext(ctx, how.Params, batchRows); err != nil {
		return err
	}
	if r.Tx.frame.clientPlan = nil; from == FromClient {
		r.Tx.frame.clientPlan = p
	}
	q := e.Context
	if r.Identity.HidesCounts(p) {
		q.Rows = q.Rows.WithoutExamined()
	}
	e.dueSearch = r.beginDueSearch(e.Plan, q.Rows)
	if p.RunAs != 0 {
		q.Session.User = r.Tx.View().ObjectByID(p.RunAs).Name
		q.Session.Sequences = r.Sequences.As(p.RunAs)
		q.System = r.host.Functions(r.system(), true)
	}
	if from == fromServer {
		// The server's own statements see expired rows too. Another transaction may be about to commit
		// an extension of such a row, which must not then refer to a key that is gone.
		q.Expiry = time.Time{}
	} else {
		r.allowCalls(p, q)
	}
	if p.Routines {
		r.Tx.frame.plan, q.CallsRoutines = p, true
		r.Tx.LockEagerly()
		// The settings, which a stable function may read, can change between two fetches from a cursor.
		// So can the value of currval between two rows.
		if !p.ChangesSettings && !p.RecallsValues && how.Lifetime == WithinRun && q.Off.Allows(optimization.CallMemos) {
			q.Calls = &op.CallMemo{Settings: r.Vars}
		}
	}
	// Functions, later statements and the body of a loop use the transaction between two rows. A worker
	// that began a scan meanwhile, as for the right side of a join, would race with them and see their writes.
	isSerial := p.Routines || p.ChangesSettings || e.onDemand != nil || how.IsStreamed && countScans(p.Plan) > 1
	if isSerial {
		q.Workers = 1
	}
	if p.Plan == nil {
		return nil
	}
	if err := r.prepareNextval(q, t, e.Plan.provisional); err != nil {
		return err
	}
	if e.operators, err = r.build(e, t, how, isSerial); err != nil {
		return err
	}
	q.Scalars = e.scalars
	if e.load != nil {
		e.load.begin(q, from == FromClient && how.Lifetime == WithinRun, true)
	}
	return e.root.Open(q)
}

func countScans(n physical.Node) int { return len(appendScanned(nil, n)) }

// appendScanned appends the table of each scan in a plan.
func appendScanned(tables []*schema.Table, n physical.Node) []*schema.Table {
	if s, ok := n.(*physical.Scan); ok {
		tables = append(tables, s.Table)
	}
	for _, in := range n.Inputs() {
		tables = appendScanned(tables, in)
	}
	return tables
}

// Next returns the next batch, or nil at the end.
func (e *Execution) Next() (b *vector.Batch, err error) {
	if e.hasEnded {
		return nil, nil
	}
	e.isRunning = true
	if e.onDemand != nil {
		b, err = e.onDemand.next(e)
	} else {
		b, err = e.root.Next()
	}
	e.isRunning = false
	if b == nil && err == nil && e.load != nil {
		err = e.load.finishQuery(e)
	}
	return b, err
}

// Running reports whether a call of Next is in progress, as it is while the plan calls a function.
func (e *Execution) Running() bool { return e.isRunning }

// Ended reports whether the operators are closed.
func (e *Execution) Ended() bool { return e.hasEnded }

// IsOnDemand reports whether the plan computes its rows only when they are fetched.
func (e *Execution) IsOnDemand() bool { return e.onDemand != nil }

// Want tells the operators how many more rows will be read at least, so that they compute no others.
func (e *Execution) Want(rows int64) { e.demand.Set(rows) }

// Each calls f with each batch that has rows.
func (e *Execution) Each(f func(*vector.Batch) error) error {
	for {
		b, err := e.Next()
		if b == nil || err != nil {
			return err
		}
		if b.Count() == 0 {
			continue
		}
		if err := f(b); err != nil {
			return err
		}
	}
}

// Discard runs the plan to its end and drops its rows.
func (e *Execution) Discard() error { return e.Each(func(*vector.Batch) error { return nil }) }

// FirstRow returns the row of a plan that has exactly one.
func (e *Execution) FirstRow() ([]vector.Datum, error) {
	b, err := e.Next()
	if err != nil {
		return nil, err
	}
	if b == nil || b.Count() == 0 {
		return nil, ErrSetForValue()
	}
	return AppendRow(nil, b.Cols, int(b.Rows().Selection()[0])), nil
}

// ErrSetForValue is the error for an argument that has no row or several.
func ErrSetForValue() error {
	return sqlerr.New(sqlerr.FeatureNotSupported, "set-valued function called in context that cannot accept a set")
}

// AppendRow appends the values of one row of some columns to dst.
func AppendRow(dst []vector.Datum, cols []*vector.Vector, row int) []vector.Datum {
	dst = slices.Grow(dst, len(cols))
	for _, v := range cols {
		dst = append(dst, vector.At(v, row))
	}
	return dst
}

// RowsAffected returns how many rows the plan has inserted, updated or deleted.
func (e *Execution) RowsAffected() int64 { return executor.RowsAffected(e.root) }

// ResultMemory returns the account for rows that the sink keeps. It is closed with the execution.
func (e *Execution) ResultMemory(name string) *op.Account {
	if e.result == nil {
		e.result = e.Context.Memory.Child(name)
	}
	return e.result
}

// NeedsSnapshot reports whether the execution has yet to begin a scan at the snapshot that the
// transaction's next statement would replace.
func (e *Execution) NeedsSnapshot() bool {
	return e.cancel != nil && !e.hasEnded && e.onDemand == nil && !e.isRunning && e.txn.ScansLeft(e.Plan.Plan)
}

// Link makes an execution that outlives calls end with ctx while one of them runs.
func (e *Execution) Link(ctx context.Context) (unlink func()) {
	if e.cancel == nil {
		return func() {}
	}
	stop := context.AfterFunc(ctx, func() { e.cancel(context.Cause(ctx)) })
	return func() { stop() }
}

// End closes the operators.
func (e *Execution) End() error {
	if e.hasEnded || e.root == nil {
		return nil
	}
	e.hasEnded = true
	defer e.dueSearch.end()
	e.onDemand.close()
	root := e.root
	if e.cancel != nil {
		e.operators = operators{} // a cursor that keeps its rows may stay for long
	}
	return root.Close()
}

var errCursorClosed = errors.New("cursor closed")

// Close releases everything. It may be called again.
func (e *Execution) Close() {
	_ = e.End() // a sink that cares about this error has called End
	e.load.close()
	e.result.Close()
	if e.Context != nil {
		e.Context.Close()
		e.Context = nil
	}
	if e.cancel != nil {
		e.cancel(errCursorClosed)
	}
}
