package session

import (
	"context"
	"errors"
	"time"

	"github.com/dejaq/fasti/kv/admission"
	"github.com/dejaq/fasti/kv/vector"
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
	s.tx.frame, s.isCommitted = frame{}, false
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
		p.done = err == nil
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
	return s.retryPortal(ctx, p, func() error { return s.attempt(ctx, p, limit, last, w) })
}

// retryPortal is retry for the statement of a portal.
func (s *Session) retryPortal(ctx context.Context, p *portal, attempt func() error) error {
	// A restart in a new transaction forgets all portals. This one must stay listed, or nothing would
	// close the cursor of its next attempt.
	isListed := s.portals[p.name] == p
	return s.retry(ctx, clientLevel, p, func() error {
		if isListed {
			s.portals[p.name] = p
		}
		return attempt()
	})
}

// attempt runs a planned statement once. It sends at most limit rows, or all if limit is 0.
func (s *Session) attempt(ctx context.Context, p *portal, limit uint32, last bool, w *pgwire.Writer) error {
	var (
		columns []pgwire.Column
		// isSuspendable says that the portal stays open until the client has fetched all rows.
		isSuspendable bool
		// arguments are those of a CALL, whose plan computes them.
		arguments []vector.Datum
		// late has the rows of an autocommit statement that writes. It hears of conflicts only at its
		// commit, so the rows are sent after that.
		late *held
		rows int64
	)
	accept := func(plan *plan) (how opening, err error) {
		how.params, columns = p.params, columnsOf(plan)
		if isSuspendable = limit > 0 && columns != nil && plan.Procedure == nil; isSuspendable {
			how.lifetime = s.lifetimeOfPortal(plan, p.params, int64(limit))
		}
		if plan.DDL {
			err = s.vacateDatabase(ctx, p.statement.ast)
		}
		return how, err
	}
	drain := func(e *execution) (err error) {
		if e.plan.Procedure != nil {
			arguments, err = e.firstRow()
			return err
		}
		c := p.attach(e)
		if columns != nil {
			err = s.beginResult(ctx, c, columns, p.results, isSuspendable, w)
		}
		switch {
		case err != nil || isSuspendable:
			return err
		case c.held != nil && s.tx.alone:
			late = c.held
		default:
			if rows, err = c.drain(ctx, w); err != nil {
				return err
			}
		}
		p.finish()
		return nil
	}
	plan, err := s.run(ctx, request{origin: fromClient, statement: p.statement}, sink{accept, drain})
	switch {
	case err != nil:
		return err
	case plan.Procedure != nil:
		return s.callStatement(ctx, p, plan, arguments, last, w)
	case isSuspendable:
		return s.fetch(ctx, p, limit, w)
	}
	if err := s.commitPlanned(ctx, plan, last); err != nil {
		return err
	}
	if late != nil {
		rows, _, err = late.send(w, -1)
		if late.recycle(); err != nil {
			return err
		}
	}
	switch plan.Tag {
	case "INSERT", "SELECT", "UPDATE", "DELETE", "MERGE":
		s.completeRows(w, plan.Tag, rows)
	default:
		s.complete(w, plan.Tag)
	}
	return nil
}

// lifetimeOfPortal chooses how a plan runs whose client fetches so many rows at a time.
func (s *Session) lifetimeOfPortal(plan *plan, params []vector.Datum, rows int64) lifetime {
	if plan.Writes || plan.Routines {
		s.commitsLate()
	}
	if endsWithin(plan.Plan, params, rows) {
		return lasting
	}
	return lastingOnDemand
}

// beginResult prepares a cursor for sending rows. A statement that writes or locks rows runs to its end
// now, whatever the client takes of its rows, because it may have to restart until then.
func (s *Session) beginResult(ctx context.Context, c *cursor, columns []pgwire.Column, formats []int16, isSuspendable bool, w *pgwire.Writer) (err error) {
	c.columns, c.formats = columns, formats
	if c.enc, err = s.encoder(columns, formats); err != nil {
		return err
	}
	if plan := c.plan; c.onDemand != nil || !plan.Writes && plan.Locks == "" && (!plan.Routines || !isSuspendable) {
		return nil
	}
	if err := c.hold(ctx); err != nil {
		return err
	}
	if err := s.endEarly(ctx, c.execution); err != nil {
		return err
	}
	w.Columns(columns, formats)
	return nil
}

// commitPlanned commits a statement that is the last of an implicit transaction, and does the work that
// some statements have after their commit.
func (s *Session) commitPlanned(ctx context.Context, plan *plan, last bool) error {
	if n := concurrent(plan.Plan); n != nil {
		return s.buildConcurrently(ctx, n)
	}
	if !last || s.tx.status != txImplicit {
		return nil
	}
	if err := s.commit(ctx); err != nil || plan.Populate == nil {
		return err
	}
	return s.populate(ctx, plan.Populate[0], plan.Populate[1])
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
		s.finishExecution(p.cursor.execution)
		p.finish()
		s.completeRows(w, p.tag, rows)
	}
	return nil
}

// finish notes that a portal has come to its end. The caller closes its execution.
func (p *portal) finish() {
	if p.cursor.enc != nil {
		p.tag = p.cursor.tag
	}
	p.cursor, p.storage, p.done = nil, cursor{}, true
}
