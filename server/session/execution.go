package session

import (
	"context"
	"errors"
	"time"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// lifetime says when an execution ends.
type lifetime uint8

const (
	// withinRun ends with the call of run.
	withinRun lifetime = iota
	// lasting outlives it, as the query of a cursor does. Its workers may compute rows ahead.
	lasting
	// lastingOnDemand computes each row only when it is fetched, if the plan has side effects and
	// allows that; see onDemand. Otherwise it is like lasting.
	lastingOnDemand
)

// opening says how a plan is opened. The zero value suits a plan without parameters whose rows are all read.
type opening struct {
	params []vector.Datum
	// input supplies the rows of a physical.Input.
	input op.Operator
	// replaceTxn, if set, returns what the operators write to in place of the transaction.
	replaceTxn txnReplacer
	// profile, if set, records what the operators do.
	profile  *executor.Profile
	lifetime lifetime
	// limit, if positive, is the most rows that the sink wants.
	limit int64
	// isStreamed says that the sink runs other statements between two batches, and may stop early.
	isStreamed bool
	// skipsTriggers keeps the writes of the plan from firing triggers.
	skipsTriggers bool
}

// txnReplacer stands between the operators and their transaction.
type txnReplacer interface {
	replace(*executor.Bound) executor.Txn
}

// execution is an open plan.
type execution struct {
	operators
	plan *plan
	// statement is set if the operators can be kept for its next run.
	statement *statement
	q         *op.Context
	// cancel ends the context of an execution that outlives the call that opened it, and is nil for others.
	cancel context.CancelCauseFunc
	// onDemand is set if the plan has side effects and computes its rows only when they are fetched.
	onDemand *onDemand
	// result is the memory of the rows that the sink keeps, or nil.
	result *op.Account
	// openedBy is the number of the client's statement that opened it, in its transaction.
	openedBy int
	// isRunning is set during next, which may call functions. hasEnded says that the operators are closed.
	isRunning, hasEnded bool
}

// open opens a plan that the sink has accepted.
func (s *Session) open(ctx context.Context, r request, p *plan, how *opening) (_ *execution, err error) {
	defer func() { s.tx.frame.shown = nil }()
	e := &execution{plan: p, openedBy: s.tx.statements}
	if how.input == nil && how.profile == nil {
		e.statement = r.statement
	}
	if how.lifetime == lastingOnDemand && fetchesOnDemand(p.Prepared) {
		s.commitsLate()
		s.saveForRestart()
		e.onDemand = &onDemand{s: s}
	}
	if how.lifetime != withinRun {
		// The execution ends with the contexts of the calls that fetch from it, and not with this one.
		caller := ctx
		ctx, e.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
		defer e.link(caller)()
	}
	if err := s.openOperators(ctx, r.origin, e, how); err != nil {
		e.close()
		return nil, err
	}
	if e.onDemand != nil {
		e.onDemand.snapshot = s.tx.txn.OpenCursor()
	}
	if r.origin == fromFunction {
		s.tx.frame.plan = p.Prepared // the body of a loop runs statements while the plan is open
	}
	return e, nil
}

func (s *Session) openOperators(ctx context.Context, from origin, e *execution, how *opening) error {
	p := e.plan.Prepared
	if !p.DDL {
		if err := s.openDrafts(ctx); err != nil {
			return err
		}
	}
	t, err := s.data(ctx)
	if err == nil {
		err = s.checkPlan(whenReadable, from, e.plan)
	}
	if err != nil {
		return err
	}
	batchRows := 0
	if how.limit > 0 && !p.Writes && (p.Locks != "" || p.Routines) {
		batchRows = int(min(how.limit, vector.MaxRows)) // no row beyond the limit is locked or computed
	}
	if e.q, err = s.opContextWith(ctx, how.params, batchRows); err != nil {
		return err
	}
	q := e.q
	if p.RunAs != 0 {
		q.Session.User = s.view().ObjectByID(p.RunAs).Name
		q.Session.Sequences = s.sequences.As(p.RunAs)
		q.System = refreshFunctions{functions{s.system(), s}}
	}
	if from == fromServer {
		// The server's own statements see expired rows too. Another transaction may be about to commit
		// an extension of such a row, which must not then refer to a key that is gone.
		q.Expiry = time.Time{}
	} else {
		s.allowCalls(p, q)
	}
	if p.Routines {
		s.tx.frame.plan, q.CallsRoutines = p, true
		s.lockEagerly()
	}
	// Functions, later statements and the body of a loop use the transaction between two rows. A worker
	// that began a scan meanwhile, as for the right side of a join, would race with them and see their writes.
	isSerial := p.Routines || e.onDemand != nil || how.isStreamed && countScans(p.Plan) > 1
	if isSerial {
		q.Workers = 1
	}
	if p.Plan == nil {
		return nil
	}
	if e.operators, err = s.build(e, t, how, isSerial); err != nil {
		return err
	}
	q.Scalars = e.scalars
	return e.root.Open(q)
}

func countScans(n physical.Node) (scans int) {
	if _, ok := n.(*physical.Scan); ok {
		scans++
	}
	for _, in := range n.Inputs() {
		scans += countScans(in)
	}
	return scans
}

// next returns the next batch, or nil at the end.
func (e *execution) next() (b *vector.Batch, err error) {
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
	return b, err
}

// want tells the operators how many more rows will be read at least, so that they compute no others.
func (e *execution) want(rows int64) { e.demand.Set(rows) }

// each calls f with each batch that has rows.
func (e *execution) each(f func(*vector.Batch) error) error {
	for {
		b, err := e.next()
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

// discard runs the plan to its end and drops its rows.
func (e *execution) discard() error { return e.each(func(*vector.Batch) error { return nil }) }

// firstRow returns the row of a plan that has exactly one.
func (e *execution) firstRow() ([]vector.Datum, error) {
	b, err := e.next()
	if err != nil {
		return nil, err
	}
	if b == nil || b.Count() == 0 {
		return nil, errSetForValue()
	}
	return appendRow(nil, b.Cols, int(b.Rows().Selection()[0])), nil
}

func errSetForValue() error {
	return sqlerr.New(sqlerr.FeatureNotSupported, "set-valued function called in context that cannot accept a set")
}

func appendRow(dst []vector.Datum, cols []*vector.Vector, row int) []vector.Datum {
	for _, v := range cols {
		dst = append(dst, vector.At(v, row))
	}
	return dst
}

// rowsAffected returns how many rows the plan has inserted, updated or deleted.
func (e *execution) rowsAffected() int64 { return executor.RowsAffected(e.root) }

// resultMemory returns the account for rows that the sink keeps. It is closed with the execution.
func (e *execution) resultMemory(name string) *op.Account {
	if e.result == nil {
		e.result = e.q.Memory.Child(name)
	}
	return e.result
}

// needsSnapshot reports whether the execution has yet to begin a scan at the snapshot that the
// transaction's next statement would replace.
func (e *execution) needsSnapshot() bool {
	return e.cancel != nil && !e.hasEnded && e.onDemand == nil && !e.isRunning && e.txn.ScansLeft(e.plan.Plan)
}

// link makes an execution that outlives calls end with ctx while one of them runs.
func (e *execution) link(ctx context.Context) (unlink func()) {
	if e.cancel == nil {
		return func() {}
	}
	stop := context.AfterFunc(ctx, func() { e.cancel(context.Cause(ctx)) })
	return func() { stop() }
}

// end closes the operators.
func (e *execution) end() error {
	if e.hasEnded || e.root == nil {
		return nil
	}
	e.hasEnded = true
	e.onDemand.close()
	root := e.root
	if e.cancel != nil {
		e.operators = operators{} // a cursor that keeps its rows may stay for long
	}
	return root.Close()
}

var errCursorClosed = errors.New("cursor closed")

// close releases everything. It may be called again.
func (e *execution) close() {
	_ = e.end() // a sink that cares about this error has called end
	e.result.Close()
	if e.q != nil {
		e.q.Close()
		e.q = nil
	}
	if e.cancel != nil {
		e.cancel(errCursorClosed)
	}
}
