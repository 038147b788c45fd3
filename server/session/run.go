package session

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
)

// origin says on whose behalf a statement runs. It selects the checks that apply to the statement.
type origin uint8

const (
	// fromClient is a statement that a client has sent, also as the subject of EXPLAIN or COPY.
	fromClient origin = 1 << iota
	// fromFunction is a statement of a user-defined function. It runs inside nested.
	fromFunction
	// asPart is a plan that is only a part of the running statement, such as the arguments of EXECUTE, a
	// call of create_hypertable, or the query of DECLARE. It has no foreign key checks or triggers of its own.
	asPart
	// fromServer is SQL that the server has written, such as the check of a foreign key.
	fromServer

	fromUser = fromClient | fromFunction | asPart
)

// request is what run is to run.
type request struct {
	origin    origin
	statement *statement
	// plan, unless nil, is run in place of a plan of statement. It may lack operators, and the sink then
	// does all the work.
	plan *plan
	// keepsSnapshot makes the statement read at the snapshot of its caller, as in a STABLE function.
	keepsSnapshot bool
}

// sink is the part of a run that differs between callers.
type sink struct {
	// accept sees the plan after its first checks. It refuses the plan, or says how to open it.
	// It may be nil.
	accept func(*plan) (opening, error)
	// drain reads the rows that it wants.
	drain func(*execution) error
}

// phase says when a check is made.
type phase uint8

const (
	// whenPlanned comes before the sink sees the plan. DDL has no snapshot yet.
	whenPlanned phase = iota
	// whenReadable comes just before the operators are opened. The statement has its snapshot.
	whenReadable
)

// planChecks are the checks that a plan must pass before it is opened, in order.
var planChecks = []struct {
	phase   phase
	origins origin
	check   func(*Session, *plan) error
}{
	{whenPlanned, fromUser, (*Session).writable},
	{whenPlanned, fromFunction, (*Session).checkNestedDDL},
	{whenPlanned, fromUser, (*Session).checkNotPending},
	{whenPlanned, fromUser, (*Session).reportNotices},
	{whenPlanned, fromUser, func(s *Session, p *plan) error { return s.permitted(p.Prepared) }},
	{whenPlanned, fromServer, (*Session).mayUseSequences},
	{whenPlanned, fromUser, (*Session).checkPopulated},
	{whenPlanned, fromUser, (*Session).checkNotFetched},
	{whenReadable, fromUser, (*Session).checkPartitions},
}

func (s *Session) checkPlan(now phase, from origin, p *plan) error {
	for _, c := range planChecks {
		if c.phase != now || c.origins&from == 0 {
			continue
		}
		if err := c.check(s, p); err != nil {
			return err
		}
	}
	return nil
}

// run runs a statement once: it plans it, takes its snapshot, checks and opens the plan, lets the sink
// read the rows, and does the work that follows the last row. It neither commits nor restarts; see retry.
// It returns the plan, also with an error if there is one by then.
//
// If the sink asks for an execution that outlives the call, run returns after drain. Unless it fails,
// the caller then has to close the execution.
func (s *Session) run(ctx context.Context, r request, to sink) (p *plan, err error) {
	hasOwnEnd := r.origin&(fromClient|fromFunction) != 0
	if hasOwnEnd {
		s.beginStatement()
	}
	if p, err = s.planRequest(ctx, r); err != nil {
		return nil, err
	}
	if err := s.checkPlan(whenPlanned, r.origin, p); err != nil {
		return p, err
	}
	var how opening
	if to.accept != nil {
		if how, err = to.accept(p); err != nil {
			return p, err
		}
	}
	isSuspended, err := s.openAndDrain(ctx, r, p, &how, to.drain)
	if err != nil || isSuspended || !hasOwnEnd {
		return p, err
	}
	if p.DDL {
		s.madeTemporary(p.Temporary)
	}
	if err := s.endStatement(ctx); err != nil {
		return p, err
	}
	for _, k := range p.Validate {
		if err := s.foreign.Validate(ctx, k); err != nil {
			return p, err
		}
	}
	return p, nil
}

// planRequest returns the plan of a request, with the snapshot that it is to read.
func (s *Session) planRequest(ctx context.Context, r request) (*plan, error) {
	if r.plan != nil {
		return r.plan, nil
	}
	if err := s.alone(r.statement.ast); err != nil {
		return nil, err
	}
	if !r.keepsSnapshot {
		return s.beginWithoutExpired(ctx, r.statement)
	}
	p, err := s.ready(ctx, r.statement)
	s.tx.frame.hasSnapshot = err == nil && s.tx.txn.ReadTS() != 0 && !s.tx.hasJustDeletedFrom(s.view(), p)
	return p, err
}

// openAndDrain opens a plan, calls drain, and closes the plan unless it is to outlive the call.
func (s *Session) openAndDrain(ctx context.Context, r request, p *plan, how *opening, drain func(*execution) error) (isSuspended bool, err error) {
	e, err := s.open(ctx, r, p, how)
	if err != nil {
		return false, err
	}
	defer func() {
		if !isSuspended {
			e.close()
		}
	}()
	if err := drain(e); err != nil {
		return false, err
	}
	if s.outdated() {
		return false, txn.ErrConflict
	}
	if how.lifetime != withinRun {
		return true, nil
	}
	s.finishExecution(e)
	return false, nil
}

// firstRow runs a part of the running statement that returns exactly one row.
func (s *Session) firstRow(ctx context.Context, p *plan) (row []vector.Datum, err error) {
	_, err = s.run(ctx, request{origin: asPart, plan: p}, sink{drain: func(e *execution) (err error) {
		row, err = e.firstRow()
		return err
	}})
	return row, err
}

// begin returns the plan of a statement, and takes the snapshot that it is to see, which shows what it
// was planned over.
func (s *Session) begin(ctx context.Context, st *statement) (*plan, error) {
	plan, err := s.ready(ctx, st)
	for holds := false; err == nil && !plan.DDL && !holds; {
		if holds, err = s.take(ctx, plan); err == nil && !holds {
			plan, err = s.ready(ctx, st)
		}
	}
	return plan, err
}

// beginStatement forgets the work that a failed statement or attempt has left for endStatement.
func (s *Session) beginStatement() {
	s.foreign.BeginStatement()
	s.triggers.BeginStatement()
}

// endStatement does the work that follows the last row of any statement.
func (s *Session) endStatement(ctx context.Context) error {
	s.tx.frame.plan = nil
	if err := s.foreign.Enforce(ctx); err != nil {
		return err
	}
	return s.triggers.Fire(ctx)
}

// endEarly is for a sink that has taken all rows, and must not pass them on before the statement is
// known to succeed. It does the part of run's remaining work that can fail.
func (s *Session) endEarly(ctx context.Context, e *execution) error {
	if s.outdated() {
		return txn.ErrConflict
	}
	if !s.foreign.HasChanges() && !s.triggers.HasEvents() {
		return nil
	}
	return errors.Join(e.end(), s.endStatement(ctx))
}
