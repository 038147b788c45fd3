package session

import (
	"context"
	"errors"
	"time"

	"github.com/dejaq/fasti/kv/admission"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/pgwire"
	"github.com/dejaq/fasti/server/rowenc"
	"github.com/dejaq/fasti/sql/parse"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Query runs a simple query string.
func (s *Session) Query(ctx context.Context, text string, w *pgwire.Writer) error {
	s.statements.remove("")
	s.ClosePortal("")
	script, err := s.read(ctx, text)
	if err != nil {
		return s.fail(err, text)
	}
	if script.Len == 0 {
		w.Empty()
		return nil
	}
	for _, n := range script.Notices {
		s.notice(n)
	}
	s.several = script.Len > 1
	defer func() { s.several = false }()
	for i := range script.Len {
		next, err := script.Next()
		if err != nil {
			return s.fail(err, text)
		}
		p := &portal{statement: s.simpleStatement(text, next.AST)}
		p.statement.described = describeForStats(&next)
		p.statement.start, p.statement.end = next.Pos, next.Pos+len(next.Source)
		last := i == script.Len-1
		if err := s.execute(ctx, p, 0, last, w); err != nil {
			return s.fail(err, text)
		}
	}
	return nil
}

// read parses a text, which counts as its first statement's time.
func (s *Session) read(ctx context.Context, text string) (parse.Script, error) {
	_, scope := s.withStatementTimeout(ctx)
	defer scope.end()
	return parse.NewScript(text, s.parseOptions())
}

// withStatementTimeout returns ctx with the deadline that statement_timeout sets. A statement may
// come in several messages, and its time starts with the first. Until the scope ends, parsing and
// planning also end with the returned context.
func (s *Session) withStatementTimeout(ctx context.Context) (context.Context, timeoutScope) {
	cancel := func() {}
	if timeout := s.vars.Values().StatementTimeout; timeout == 0 {
		s.due = time.Time{}
	} else {
		if s.due.IsZero() {
			s.due = time.Now().Add(timeout)
		}
		ctx, cancel = context.WithDeadlineCause(ctx, s.due, sqlerr.New(sqlerr.QueryCanceled, "canceling statement due to statement timeout"))
	}
	before := s.running
	s.running = ctx
	return ctx, timeoutScope{s, before, cancel}
}

// timeoutScope undoes withStatementTimeout. A closure would cost an allocation for each message.
type timeoutScope struct {
	session *Session
	before  context.Context
	cancel  context.CancelFunc
}

func (t timeoutScope) end() {
	t.session.running = t.before
	t.cancel()
}

// interrupted returns why reading and planning have to end, nil while they need not.
func (s *Session) interrupted() *sqlerr.Error {
	if s.running == nil || s.running.Err() == nil {
		return nil
	}
	var e *sqlerr.Error
	if !errors.As(s.translate(context.Cause(s.running)), &e) {
		e = sqlerr.New(sqlerr.QueryCanceled, "canceling statement due to user request")
	}
	return e
}

// check is interrupted for those who take any error.
func (s *Session) check() error {
	if e := s.interrupted(); e != nil {
		return e
	}
	return nil
}

// Execute runs a portal.
func (s *Session) Execute(ctx context.Context, name string, limit uint32, w *pgwire.Writer) error {
	p, ok := s.portals[name]
	if !ok {
		return s.fail(sqlerr.New(sqlerr.InvalidCursorName, "portal %q does not exist", name), "")
	}
	if p.statement.ast == nil {
		w.Empty()
		return nil
	}
	if err := s.execute(ctx, p, limit, w.SyncFollows(), w); err != nil {
		return s.fail(err, p.statement.text)
	}
	return nil
}

// execute runs a portal, for at most limit rows (0: all). last says that nothing
// follows in an implicit transaction, so it is committed before its
// CommandComplete. After an error, or a panic, the portal's cursor is closed.
func (s *Session) execute(ctx context.Context, p *portal, limit uint32, last bool, w *pgwire.Writer) error {
	if err := s.allowed(p.statement.ast); err != nil {
		return err
	}
	if p.done {
		return s.again(p, w)
	}
	s.enter()
	s.tx.statements++
	s.tx.alone = last && s.tx.status == txImplicit && s.tx.statements == 1
	s.tx.frame = frame{}
	began := s.active(p.statement.text)
	measured := s.beginExecution(p)
	ctx, scope := s.withStatementTimeout(admission.WithTask(ctx, s.backend.Task))
	defer scope.end()
	defer s.backend.Task.Finish()
	defer s.sendNotices(w)
	s.nest.portal, s.nest.writer = p, w
	defer func() { s.nest.portal, s.nest.writer, s.tx.frame = nil, nil, frame{} }()
	err := s.because(ctx, s.dispatch(ctx, p, limit, last, w))
	s.endExecution(p, measured, began, err)
	if p.done {
		s.due = time.Time{}
	}
	return err
}

// dispatch runs what kind of statement a portal has.
func (s *Session) dispatch(ctx context.Context, p *portal, limit uint32, last bool, w *pgwire.Writer) error {
	running := true
	defer func() {
		if running {
			p.close()
		}
	}()
	var err error
	switch tag, ok := "", false; {
	case p.direct != nil:
		err = p.direct(ctx, p)
	case p.cursor != nil:
		err = s.fetch(ctx, p, limit, w)
	default:
		if tag, ok, err = s.utility(ctx, p, last, w); !ok {
			err = s.query(ctx, p, limit, last, w)
			break
		}
		p.done = true
		if err == nil && tag != "" {
			s.complete(w, tag)
		}
	}
	running = err != nil
	return err
}

// again executes a portal that has come to its end.
func (s *Session) again(p *portal, w *pgwire.Writer) error {
	switch p.tag {
	case "":
		return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "portal %q cannot be run", p.name)
	case "SHOW", "EXPLAIN":
		s.complete(w, p.tag)
	default:
		s.completeRows(w, p.tag, 0)
	}
	return nil
}

// query runs a planned statement.
func (s *Session) query(ctx context.Context, p *portal, limit uint32, last bool, w *pgwire.Writer) error {
	return s.retry(ctx, p, w, func() error { return s.attempt(ctx, p, limit, last, w) })
}

// attempt runs a planned statement once.
func (s *Session) attempt(ctx context.Context, p *portal, limit uint32, last bool, w *pgwire.Writer) error {
	if err := s.alone(p.statement.ast); err != nil {
		return err
	}
	s.beginStatement()
	plan, err := s.beginWithoutExpired(ctx, p.statement)
	if err != nil {
		return err
	}
	if err := s.writable(plan); err != nil {
		return err
	}
	if plan.DDL {
		if err := s.vacateDatabase(ctx, p.statement.ast); err != nil {
			return err
		}
		if err := s.checkNotPending(plan.Plan, plan.Tag); err != nil {
			return err
		}
	}
	for _, n := range plan.Notices {
		s.notice(n)
	}
	if plan.Procedure != nil {
		return s.callStatement(ctx, p, plan, last, w)
	}
	columns := columnsOf(plan)
	if limit > 0 && columns != nil && fetchesOnDemand(plan.Prepared) && !endsWithin(plan.Plan, p.params, int64(limit)) {
		p.cursor, err = openOnDemand(ctx, s, plan.Prepared, p.params)
	} else if limit > 0 && columns != nil {
		if plan.Writes || plan.Routines { // its commit comes behind its rows, too late to hear of conflicts
			s.tx.alone, s.tx.again = false, false
		}
		p.cursor, err = s.openLasting(ctx, plan.Prepared, p.params)
	} else {
		p.cursor, err = s.open(ctx, plan.Prepared, p.params, nil)
	}
	if err != nil {
		return err
	}
	p.cursor.tag = plan.Tag
	if columns != nil {
		if err := s.shape(p.cursor, columns, p.results); err != nil {
			return err
		}
	}
	if columns != nil && p.cursor.onDemand == nil && (plan.Writes || plan.Locks != "" || plan.Routines && limit > 0) {
		// It runs to its end now, whatever the client takes of its rows, and may have to
		// begin again until then.
		if err := p.cursor.hold(ctx); err != nil {
			return err
		}
		if s.outdated() {
			return txn.ErrConflict
		}
		if s.foreign.HasChanges() || s.triggers.HasEvents() {
			if err := errors.Join(p.cursor.end(), s.endStatement(ctx)); err != nil {
				return err
			}
		}
		w.Columns(columns, p.results)
	}
	if limit > 0 && columns != nil {
		return s.fetch(ctx, p, limit, w)
	}
	var rows int64
	late := p.cursor.held // one that is alone hears of conflicts at its commit, so its rows come behind that
	if late == nil || !s.tx.alone {
		late = nil
		if rows, err = p.cursor.drain(ctx, w); err != nil {
			return err
		}
	}
	if s.outdated() {
		return txn.ErrConflict
	}
	s.finish(p)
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
	if n := concurrent(plan.Plan); n != nil {
		err = s.buildConcurrently(ctx, p, n)
	} else if last && s.tx.status == txImplicit {
		if err = s.commit(ctx); err == nil && plan.Populate != nil {
			p.committed = true
			err = s.populate(ctx, plan.Populate[0], plan.Populate[1])
		}
	}
	if err == nil && late != nil {
		rows, _, err = late.send(w, -1)
		late.recycle()
	}
	if err != nil {
		return err
	}
	switch plan.Tag {
	case "INSERT", "SELECT", "UPDATE", "DELETE", "MERGE":
		s.completeRows(w, plan.Tag, rows)
	default:
		s.complete(w, plan.Tag)
	}
	return nil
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

// shape gives a cursor the columns of its rows and their encoder.
func (s *Session) shape(c *cursor, columns []pgwire.Column, formats []int16) (err error) {
	c.columns, c.formats = columns, formats
	c.enc, err = s.encoder(columns, formats)
	return err
}

// encoder returns the encoder of rows with these columns.
func (s *Session) encoder(columns []pgwire.Column, formats []int16) (*rowenc.Encoder, error) {
	values := s.valuesNow()
	ts := make([]types.Type, len(columns))
	for i := range columns {
		ts[i] = columns[i].Type
	}
	enc, err := rowenc.New(ts, formats, values)
	if err == nil {
		enc.SetEncoding(s.Encoding())
	}
	return enc, err
}

// fetch sends the next limit rows of a suspended portal.
func (s *Session) fetch(ctx context.Context, p *portal, limit uint32, w *pgwire.Writer) error {
	if p.declared != nil {
		return s.executeDeclared(ctx, p, limit, w)
	}
	rows, more, err := p.cursor.fetch(ctx, w, int64(limit))
	switch {
	case err != nil:
		return err
	case more:
		s.taggedRows = rows
		w.Suspended()
	default:
		s.finish(p)
		s.completeRows(w, p.tag, rows)
	}
	return nil
}

// finish notes that a portal has come to its end.
func (s *Session) finish(p *portal) {
	c := p.cursor
	if c.enc != nil {
		p.tag = c.tag
	}
	o, idle := c.operators, little(c.q)
	p.close()
	p.done = true
	if plan := p.statement.plan; idle && plan != nil && plan.Prepared == c.plan {
		s.reuse(plan, o)
	}
}

// writable refuses a statement that changes something where that cannot be.
func (s *Session) writable(plan *plan) error {
	if plan.Locks != "" && !plan.Writes && s.tx.isReadOnly(s) {
		return sqlerr.New(sqlerr.ReadOnlySQLTransaction, "cannot execute %s in a read-only transaction", plan.Locks)
	}
	if !plan.Writes {
		return nil
	}
	if s.tx.isReadOnly(s) {
		return sqlerr.New(sqlerr.ReadOnlySQLTransaction, "cannot execute %s in a read-only transaction", plan.Tag)
	}
	s.tx.wrote = true
	return nil
}
