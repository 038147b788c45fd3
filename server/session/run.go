package session

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/pgwire"
	"github.com/dejaq/fasti/server/rowenc"
	"github.com/dejaq/fasti/sql/parse"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Query runs a simple query string.
func (s *Session) Query(ctx context.Context, text string, w *pgwire.Writer) error {
	delete(s.statements, "")
	s.ClosePortal("")
	list, err := s.read(ctx, text)
	if err != nil {
		return s.fail(err, text)
	}
	if len(list) == 0 {
		w.Empty()
		return nil
	}
	for _, n := range list[0].Notices {
		s.notice(n)
	}
	s.several = len(list) > 1
	defer func() { s.several = false }()
	for i := range list {
		p := &portal{statement: &statement{text: text, ast: list[i].AST}}
		last := i == len(list)-1
		if err := s.execute(ctx, p, 0, last, w); err != nil {
			return s.fail(err, text)
		}
	}
	return nil
}

// read parses a text, which counts as its first statement's time.
func (s *Session) read(ctx context.Context, text string) ([]parse.Statement, error) {
	_, done := s.withStatementTimeout(ctx)
	defer done()
	return parse.Parse(text, s.parseOptions())
}

// withStatementTimeout returns ctx with the deadline that statement_timeout sets. A statement may
// come in several messages, and its time starts with the first. Until done is called, parsing and
// planning also end with the returned context.
func (s *Session) withStatementTimeout(ctx context.Context) (_ context.Context, done func()) {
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
	return ctx, func() { s.running = before; cancel() }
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

// retriesMax bounds how often a statement that is alone in its transaction is
// run again after a conflict.
const retriesMax = 30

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
	s.tx.taken, s.tx.shown = false, nil
	s.active(p.statement.text)
	ctx, done := s.withStatementTimeout(ctx)
	defer done()
	defer s.sendNotices(w)
	err := s.because(ctx, s.dispatch(ctx, p, limit, last, w))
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

// retry runs the statement of a portal, and again when others have changed what it found
// since it began, and nothing of its result has been sent. In a block it keeps the locks
// that it took meanwhile; one that is alone in its transaction begins that anew, and
// locks early from then on.
func (s *Session) retry(ctx context.Context, p *portal, w *pgwire.Writer, run func() error) error {
	alone := s.tx.alone
	s.tx.again, s.tx.unconfigured = alone, nil
	s.advisory.Begin()
	again := func() error { // in the same transaction, without what the statement has done
		p.close()
		s.notices = s.notices[:0]
		if l := s.tx.unconfigured; l != nil {
			s.restore(*l)
		}
		if err := errors.Join(s.tx.txn.Restart(), s.advisory.Undo(), context.Cause(ctx)); err != nil {
			return err
		}
		return run()
	}
	for attempt := 0; ; attempt++ {
		mark := w.Mark()
		s.tx.ran++
		err := run()
		if errors.Is(err, txn.ErrIndexNewer) && !s.tx.behind && s.tx.txn.Snapshot() != 0 && w.Rewind(mark) {
			s.tx.behind = true
			err = again()
		}
		for s.outdated() && w.Rewind(mark) {
			err = again()
		}
		if err == nil || !alone || p.committed || attempt == retriesMax || !s.retryable(err) || !w.Rewind(mark) {
			return err
		}
		p.close()
		s.notices = s.notices[:0]
		if e := s.advisory.Undo(); e != nil {
			return e
		}
		listed := s.portals[p.name] == p
		s.rollback()
		if listed { // who closes it closes the cursor of the next attempt
			s.portals[p.name] = p
		}
		s.enter()
		s.tx.statements++
		if attempt == 0 {
			continue
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(time.Duration(rand.Int64N(int64(time.Millisecond) << min(attempt, 6)))):
		}
	}
}

// outdated reports whether the current statement has to begin again.
func (s *Session) outdated() bool { return s.tx.txn != nil && s.tx.txn.Outdated() }

// attempt runs a planned statement once.
func (s *Session) attempt(ctx context.Context, p *portal, limit uint32, last bool, w *pgwire.Writer) error {
	if err := s.alone(p.statement.ast); err != nil {
		return err
	}
	s.foreign.BeginStatement()
	plan, err := s.begin(ctx, p.statement)
	if err != nil {
		return err
	}
	if err := s.writable(plan); err != nil {
		return err
	}
	if plan.DDL {
		if err := s.foreign.CheckNotPending(plan.Plan, plan.Tag); err != nil {
			return err
		}
	}
	for _, n := range plan.Notices {
		s.notice(n)
	}
	columns := columnsOf(plan)
	if limit > 0 && columns != nil {
		if plan.Writes { // its commit comes behind its rows, too late to hear of conflicts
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
	if columns != nil && (plan.Writes || plan.Locks != "") {
		// It runs to its end now, whatever the client takes of its rows, and may have to
		// begin again until then.
		if err := p.cursor.hold(ctx); err != nil {
			return err
		}
		if s.outdated() {
			return txn.ErrConflict
		}
		if s.foreign.HasChanges() {
			if err := errors.Join(p.cursor.end(), s.foreign.Enforce(ctx)); err != nil {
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
		s.changed()
		s.madeTemporary(plan.Temporary)
	}
	if err := s.foreign.Enforce(ctx); err != nil {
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
		err = s.commit(ctx)
	}
	if err == nil && late != nil {
		rows, _, err = late.send(w, -1)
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
	return rowenc.New(ts, formats, values)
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

// retryable reports whether running the statement again can help.
func (s *Session) retryable(err error) bool {
	code := sqlerr.Code(s.translate(err))
	return code == sqlerr.SerializationFailure || code == sqlerr.DeadlockDetected || errors.Is(err, txn.ErrLost)
}

// cursor is a running plan.
type cursor struct {
	operators // root is nil when they are closed
	plan      *planner.Prepared
	q         *op.Context
	// cancel ends the context of a cursor that may outlive the call that opened it; else nil.
	cancel context.CancelCauseFunc
	tag    string
	// statement is the number of the one that opened it, in its transaction.
	statement int
	// columns, their formats and the encoder; nil when there are no rows to send.
	columns   []pgwire.Column
	formats   []int16
	enc       *rowenc.Encoder
	announced bool          // RowDescription has been sent
	batch     *vector.Batch // of root, sent up to at
	at        int
	held      *held // all rows that are left, nil while root makes them
	past      *past // of a cursor that keeps its rows, else nil
	// row is the one that the cursor is on, counted from 1: the rows taken so far.
	// begun: it is not before the first row any more; atEnd: it is behind the last.
	row          int64
	begun, atEnd bool
}

// held is the result of a statement that has come to its end before its client has
// taken all rows.
type held struct {
	rows   []byte // DataRow messages
	memory *op.Account
}

// open starts a plan, which ends with ctx.
func (s *Session) open(ctx context.Context, p *planner.Prepared, params []vector.Datum, input op.Operator) (*cursor, error) {
	return s.start(ctx, p, params, input, nil)
}

// openLasting starts a plan that may be suspended: it ends with the contexts of the calls that
// run it.
func (s *Session) openLasting(ctx context.Context, p *planner.Prepared, params []vector.Datum) (*cursor, error) {
	own, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer (&cursor{cancel: cancel}).link(ctx)()
	c, err := s.open(own, p, params, nil)
	if err != nil {
		cancel(nil)
		return nil, err
	}
	c.cancel = cancel
	return c, nil
}

// start is open with a profile of what the operators do; nil for none.
func (s *Session) start(ctx context.Context, p *planner.Prepared, params []vector.Datum, input op.Operator, profile *executor.Profile) (*cursor, error) {
	defer func() { s.tx.shown = nil }()
	if err := s.permitted(p); err != nil {
		return nil, err
	}
	if !p.DDL {
		if err := s.openDrafts(ctx); err != nil {
			return nil, err
		}
	}
	t, err := s.data(ctx)
	if err != nil {
		return nil, err
	}
	q, err := s.opContext(ctx, params)
	if err != nil {
		return nil, err
	}
	c := &cursor{plan: p, q: q, statement: s.tx.statements}
	if c.operators, err = s.build(p, t, input, profile); err != nil {
		c.close()
		return nil, err
	}
	if err := c.root.Open(q); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// link makes a cursor that outlives calls end with ctx while one of them runs.
func (c *cursor) link(ctx context.Context) (unlink func()) {
	if c.cancel == nil {
		return func() {}
	}
	stop := context.AfterFunc(ctx, func() { c.cancel(context.Cause(ctx)) })
	return func() { stop() }
}

// drain sends every row, or runs a statement without rows to its end, and
// returns the count for the command tag.
func (c *cursor) drain(ctx context.Context, w *pgwire.Writer) (rows int64, err error) {
	rows, _, err = c.fetch(ctx, w, -1)
	if n := executor.RowsAffected(c.root); n > 0 {
		rows = n
	}
	return rows, err
}

// fetch sends at most limit rows (below 0: all). more says that it stopped at
// the limit, which says nothing about what is left.
func (c *cursor) fetch(ctx context.Context, w *pgwire.Writer, limit int64) (rows int64, more bool, err error) {
	defer c.link(ctx)()
	if limit == 0 {
		limit = -1
	}
	if c.held != nil {
		return c.held.send(w, limit)
	}
	for rows != limit {
		n, err := c.advance(limit - rows)
		if err != nil {
			return rows, false, err
		}
		if c.enc != nil && !c.announced {
			// Not before there is a first batch: a statement that fails at once
			// answers nothing but the error.
			c.announced = true
			w.Columns(c.columns, c.formats)
		}
		if n == 0 {
			return rows, false, nil
		}
		if c.enc != nil {
			if err := w.Batch(c.enc, c.batch, c.at, c.at+n); err != nil {
				return rows, false, err
			}
		}
		rows += int64(n)
		c.took(n)
	}
	return rows, true, nil
}

// took notes that n rows were taken.
func (c *cursor) took(n int) {
	c.at += n
	c.row += int64(n)
	c.begun = true
}

// advance returns how many of at most limit rows (below 0: any number) stand in
// batch from at on; 0 at the end.
func (c *cursor) advance(limit int64) (n int, err error) {
	if c.batch == nil || c.at == c.batch.Count() {
		if err := c.next(); c.batch == nil || err != nil {
			return 0, err
		}
	}
	n = c.batch.Count() - c.at
	if limit >= 0 {
		n = int(min(int64(n), limit))
	}
	return n, nil
}

// next takes the next batch, nil at the end.
func (c *cursor) next() (err error) {
	c.batch, c.at = nil, 0
	switch {
	case c.past != nil && c.row < c.past.rows():
		c.at = c.past.seek(c, c.row)
		return nil
	case c.root == nil: // at its end, and past has all rows
		return nil
	}
	if c.batch, err = c.root.Next(); c.past != nil && c.batch != nil && err == nil {
		c.batch, err = c.past.add(c.batch)
	}
	return err
}

// hold runs the plan to its end and keeps its rows.
func (c *cursor) hold(ctx context.Context) error {
	defer c.link(ctx)()
	h := &held{memory: c.q.Memory.Child("result")}
	c.held = h
	for {
		n, err := c.advance(-1)
		if n == 0 || err != nil {
			return err
		}
		if h.rows, err = c.enc.AppendRows(h.rows, c.batch, c.at, c.at+n); err != nil {
			return err
		}
		c.at += n
		if err := h.memory.Set(int64(cap(h.rows))); err != nil {
			return err
		}
	}
}

// send is fetch over held rows.
func (h *held) send(w *pgwire.Writer, limit int64) (rows int64, more bool, err error) {
	for rows != limit {
		if len(h.rows) == 0 {
			return rows, false, nil
		}
		size := 1 + binary.BigEndian.Uint32(h.rows[1:])
		if err := w.Row(h.rows[:size]); err != nil {
			return rows, false, err
		}
		h.rows = h.rows[size:]
		rows++
	}
	return rows, true, nil
}

// end closes the operators.
func (c *cursor) end() error {
	if c.root == nil {
		return nil
	}
	root := c.root
	c.root = nil
	return root.Close()
}

func (c *cursor) close() {
	_ = c.end()
	if c.held != nil {
		c.held.memory.Close()
	}
	if c.past != nil {
		c.past.memory.Close()
	}
	c.q.Close()
	if c.cancel != nil {
		c.cancel(errors.New("cursor closed"))
	}
}
