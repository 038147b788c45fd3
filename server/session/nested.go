package session

import (
	"context"
	"errors"
	"time"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/pgwire"
	"github.com/dejaq/fasti/server/udf"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file runs a statement inside another one, on behalf of a function. The outer statement is
// suspended meanwhile. The inner one has its own snapshot, foreign key checks and restarts, so a
// write conflict repeats only the inner statement.

// nesting is the session's state for the statements that functions run.
type nesting struct {
	// batchRows, if positive, is the batch size of the next plan that starts.
	batchRows int
	// serial keeps the plan that starts next on the session's goroutine.
	serial bool
	// partial says that not all rows of the next plan may be read. onDemand is set if a cursor reads them.
	partial  bool
	onDemand *onDemand
	// mayCommit is set while a built-in procedure runs that a procedure or DO has called outside a transaction block.
	mayCommit bool
	// portal and writer are those of the client's statement, and nil between statements.
	portal *portal
	writer *pgwire.Writer
	// flushed is when notices were last sent in the middle of a statement.
	flushed time.Time
	// textRows receives the result of SHOW or EXPLAIN inside a function.
	textRows [][]string
	// cursors counts the cursors that have been declared, and unnamed the names made for them.
	cursors, unnamed int
}

// allowRoutines prepares for running p, which may call user-defined functions or fire triggers.
// They run statements in the session's transaction, so p must run on the session's goroutine.
func (s *Session) allowRoutines(p *planner.Prepared, q *op.Context) {
	if p.Routines {
		s.tx.frame.plan, q.Workers, q.CallsRoutines = p, 1, true
		s.lockEagerly()
	} else if s.nest.serial {
		q.Workers = 1
	}
}

// endStatement does the work that follows the last row of any statement.
func (s *Session) endStatement(ctx context.Context) error {
	s.tx.frame.plan = nil
	if err := s.foreign.Enforce(ctx); err != nil {
		return err
	}
	return s.triggers.Fire(ctx)
}

// undoCalls takes back what the functions of a restarting statement have done besides writing rows.
func (s *Session) undoCalls() {
	if p := s.tx.frame.undo; p != nil {
		if s.undoSince(p) {
			s.tx.txn.ForgetDescriptors()
		}
	}
}

// retryNested is retry for a statement inside a function. run reports whether it has passed on
// rows, after which it cannot be repeated. fresh says that the statement takes its own snapshot.
func (s *Session) retryNested(ctx context.Context, fresh bool, run func() (delivered bool, err error)) error {
	before, notices := s.newSavepoint(), len(s.notices)
	s.tx.frame.undo = &before
	for {
		s.tx.frame.hasCalled = false
		delivered, err := run()
		switch {
		case delivered:
			// The outer statement must not restart for this error, because it may have ended already.
			s.tx.behind = s.tx.behind || errors.Is(err, txn.ErrIndexNewer) && s.tx.txn.Snapshot() != 0
			return err
		case errors.Is(err, txn.ErrIndexNewer) && !s.tx.behind && s.tx.txn.Snapshot() != 0:
			s.tx.behind = true
		case !s.outdated():
			return err
		}
		s.recorder.CountRetry()
		s.notices = s.notices[:min(notices, len(s.notices))]
		if !fresh {
			continue // it has written nothing, and Restart would undo the writes of its caller
		}
		if err := errors.Join(s.tx.txn.Restart(), s.advisory.Undo(), context.Cause(ctx)); err != nil {
			return err
		}
		s.undoCalls()
	}
}

// nestedRun is one execution of a planned statement inside a function.
type nestedRun struct {
	statement *statement
	// prepare is called before each attempt plans the statement, and args afterwards.
	prepare func()
	args    func(*plan) ([]vector.Datum, error)
	// limit, if positive, is the most rows that are wanted.
	limit int64
	// stream, if set, takes the rows of a query as they come, and returns whether it wants more.
	// Otherwise the rows are collected in rows if keep is set, and charged to memory.
	stream func(*plan, *vector.Batch) (bool, error)
	keep   bool
	memory *op.Account

	plan  *plan
	rows  *vector.Builder
	count int64
}

// runNested runs a planned statement inside the running one.
func (f frameRunner) runNested(r *nestedRun) error {
	return f.s.nested(func() error {
		return f.s.retryNested(f.Context(), f.Rules().Fresh, func() (bool, error) {
			err := f.attemptNested(r)
			return r.streams() && r.count > 0, err
		})
	})
}

// streams reports whether rows are passed on while the statement runs. A statement that writes or
// locks rows may have to restart until its last row.
func (r *nestedRun) streams() bool {
	return r.stream != nil && r.plan != nil && !r.plan.Writes && r.plan.Locks == "" && r.plan.Procedure == nil
}

// attemptNested is attempt for a statement inside a function.
func (f frameRunner) attemptNested(r *nestedRun) (err error) {
	s, ctx := f.s, f.Context()
	r.plan, r.rows, r.count = nil, nil, 0
	s.beginStatement()
	r.prepare()
	if f.Rules().Fresh {
		r.plan, err = s.beginWithoutExpired(ctx, r.statement)
	} else {
		r.plan, err = s.ready(ctx, r.statement)
		s.tx.frame.hasSnapshot = err == nil && s.tx.txn.ReadTS() != 0 && !s.tx.hasJustDeletedFrom(s.view(), r.plan)
	}
	if err != nil {
		return err
	}
	plan := r.plan
	if err := f.mayRunNested(plan); err != nil {
		return err
	}
	for _, n := range plan.Notices {
		s.notice(n)
	}
	params, err := r.args(plan)
	if err != nil {
		return err
	}
	if r.limit > 0 && !plan.Writes && (plan.Locks != "" || plan.Routines) {
		s.nest.batchRows = int(min(r.limit, vector.MaxRows)) // no row beyond the limit is locked or computed
	}
	// The body of a loop uses the transaction between two rows. A worker that began a scan meanwhile,
	// as for the right side of a join, would race with the body and see its writes.
	s.nest.serial = r.streams() && countScans(plan.Plan) > 1
	s.nest.partial = plan.Effect != expr.Pure && !plan.Writes && (r.limit > 0 || r.streams())
	c, err := s.open(ctx, plan.Prepared, params, nil)
	s.nest.batchRows, s.nest.serial, s.nest.partial = 0, false, false
	if err != nil {
		return err
	}
	s.tx.frame.plan = plan.Prepared
	if err := f.drainNested(c, r); err != nil {
		return err
	}
	if plan.DDL {
		s.madeTemporary(plan.Temporary)
	}
	if err := s.endStatement(ctx); err != nil {
		return err
	}
	for _, k := range plan.Validate {
		if err := s.foreign.Validate(ctx, k); err != nil {
			return err
		}
	}
	return nil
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

// mayRunNested refuses a plan that the transaction or the suspended statements do not allow.
func (f frameRunner) mayRunNested(p *plan) error {
	s := f.s
	if err := s.writable(p); err != nil || !p.DDL {
		return err
	}
	if p.Temporary != nil && s.routines.IsRestricted() {
		return errRestrictedOperation("create a temporary object")
	}
	if p.Populate != nil {
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "CREATE MATERIALIZED VIEW ... WITH DATA cannot be executed from a function")
	}
	// A suspended statement was planned for the old definition of its tables.
	storages := changes(p.Plan, s.view())
	for outer := s.tx.frame.outer; outer != nil; outer = outer.outer {
		if outer.plan == nil {
			continue
		}
		for _, a := range outer.plan.Access {
			if t := storedAmong(s.view(), a, storages); t != nil && (disturbsReaders(p.Tag) || writesRows(a)) {
				return errTableInUse(p.Tag, t)
			}
		}
	}
	return s.checkNotPending(p.Plan, p.Tag)
}

// drainNested takes the rows of a cursor, and closes it.
func (f frameRunner) drainNested(c *cursor, r *nestedRun) error {
	s := f.s
	defer c.close()
	for more := true; more; {
		c.demand.Set(r.wanted())
		b, err := c.root.Next()
		if err != nil {
			return err
		}
		if b == nil {
			break
		}
		if more, err = r.take(b); err != nil {
			return err
		}
	}
	if n := executor.RowsAffected(c.root); n > 0 {
		r.count = n
	}
	if s.outdated() {
		return txn.ErrConflict
	}
	o, idle := c.operators, little(c.q)
	if err := c.end(); err != nil {
		return err
	}
	if idle {
		s.reuse(r.plan, o)
	}
	return nil
}

// take passes on or keeps the rows of a batch, and reports whether the statement has to go on.
func (r *nestedRun) take(b *vector.Batch) (more bool, err error) {
	all := int64(b.Count())
	wanted := all
	if r.limit > 0 {
		wanted = max(0, min(all, r.limit-r.count))
	}
	if r.count += wanted; r.plan.Writes {
		r.count += all - wanted
	}
	more = r.plan.Writes || r.limit <= 0 || r.count < r.limit
	if wanted == 0 || !r.keep {
		return more, nil
	}
	if wanted < all {
		b = &vector.Batch{Len: b.Len, Sel: b.Rows().Selection()[:wanted], Cols: b.Cols}
	}
	if r.streams() {
		goOn, err := r.stream(r.plan, b)
		return more && goOn, err
	}
	if r.rows == nil {
		kinds := make([]vector.Kind, len(b.Cols))
		for i, v := range b.Cols {
			kinds[i] = v.Kind
		}
		r.rows = vector.NewBuilder(kinds...)
	}
	if err := r.rows.Append(b); err != nil {
		return false, err
	}
	return more, r.memory.Set(r.rows.Bytes())
}

// resultFields returns the columns of a plan's rows, or nil if it returns none.
func (p *plan) resultFields() []types.Field {
	if p.columns == nil {
		p.columns = udf.ResultFields(p.Prepared)
	}
	return p.columns
}
