package session

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/protocol/rowenc"
	"github.com/dejaq/fasti/server/session/internal/replication"
	"github.com/dejaq/fasti/server/session/internal/timescale"
	"github.com/dejaq/fasti/server/session/maintenance"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// Query runs a simple query string.
func (s *Session) Query(ctx context.Context, text string, w *pgwire.Writer) error {
	s.runner.Vars.Refresh()
	s.runner.Prepared.Remove("")
	s.ClosePortal("")
	if s.slots.EndExport(); s.runner.Backend.IsReplication && replication.IsCommand(text) {
		if err := s.replicate(ctx, text, w); err != nil {
			return s.runner.Fail(err, text)
		}
		return nil
	}
	if st := s.runner.Plans.RecallText(text); st != nil {
		if err := s.execute(ctx, &portal{statement: st}, 0, true, w); err != nil {
			return s.runner.Fail(err, text)
		}
		return nil
	}
	script, err := s.read(ctx, text)
	if err != nil {
		return s.failParse(err, text)
	}
	if script.Len == 0 {
		w.Empty()
		return nil
	}
	for _, n := range script.Notices {
		s.runner.Notice(n)
	}
	s.runner.SetScript(script.Len > 1)
	defer s.runner.SetScript(false)
	for i := range script.Len {
		next, err := script.Next()
		if err != nil {
			return s.runner.Fail(err, text)
		}
		p := &portal{statement: s.simpleStatement(text, next.AST)}
		p.statement.Described, p.statement.IsWholeText = describeForStats(&next), script.Len == 1
		p.statement.Start, p.statement.End = next.Pos, next.Pos+len(next.Source)
		if len(script.Notices) == 0 {
			s.runner.Plans.NoteText(p.statement)
		}
		last := i == script.Len-1
		if err := s.execute(ctx, p, 0, last, w); err != nil {
			return s.runner.Fail(err, text)
		}
	}
	return nil
}

// read parses a text, which counts as its first statement's time.
func (s *Session) read(ctx context.Context, text string) (parse.Script, error) {
	_, scope := s.runner.WithStatementTimeout(ctx)
	defer scope.End()
	return parse.NewScript(text, s.runner.ParseOptions())
}

// Execute runs a portal.
func (s *Session) Execute(ctx context.Context, name string, limit uint32, w *pgwire.Writer) error {
	p, ok := s.portals[name]
	if !ok {
		return s.runner.Fail(sqlerr.New(sqlerr.InvalidCursorName, "portal %q does not exist", name), "")
	}
	if p.statement.AST == nil {
		w.Empty()
		return nil
	}
	defer s.runner.Description.Forget()
	err := s.execute(ctx, p, limit, w.SyncFollows(), w)
	if err == nil || errors.Is(err, pgwire.ErrRepeat) {
		return err
	}
	return s.runner.Fail(err, p.statement.Text)
}

// execute runs a portal, for at most limit rows (0: all). last says that nothing
// follows in an implicit transaction, so it is committed before its
// CommandComplete. After an error, or a panic, the portal's cursor is closed.
func (s *Session) execute(ctx context.Context, p *portal, limit uint32, last bool, w *pgwire.Writer) error {
	if err := s.runner.CheckAllowed(p.statement.AST); err != nil {
		s.logUnrun(p.statement, err)
		return err
	}
	if _, isCommit := p.statement.AST.(*ast.Commit); !isCommit && !mayDeferConfirmation(p.statement.AST) {
		if err := s.runner.Confirmation.Settle(nil); err != nil {
			return err
		}
	}
	if p.done {
		return s.again(p, w)
	}
	began := s.runner.EnterStatement(p.statement.Text, p.statement.Described.Fingerprint, last, w)
	defer s.runner.LeaveStatement()
	measured := s.beginExecution(p)
	ctx, scope := s.runner.WithStatementTimeout(admission.WithTask(ctx, s.runner.Backend.Task))
	defer scope.End()
	defer s.runner.Backend.Task.Finish()
	s.current = p
	hasReturned := false
	defer func() {
		if s.current = nil; !hasReturned && p.isAudited {
			s.logRun(p, measured, sqlerr.New(sqlerr.InternalError, "the statement has panicked"), false)
		}
	}()
	err := s.runner.WithCause(ctx, s.dispatch(ctx, p, limit, last, w))
	if err != nil || last {
		err = s.runner.Confirmation.Settle(err)
	}
	if hasReturned = true; errors.Is(err, pgwire.ErrRepeat) {
		s.runner.Tx.UncountStatement()
		return err
	}
	s.endExecution(p, measured, began, err)
	if p.done {
		s.runner.ResetTimeout()
	}
	return err
}

// dispatch runs what kind of statement a portal has.
func (s *Session) dispatch(ctx context.Context, p *portal, limit uint32, last bool, w *pgwire.Writer) error {
	running := true
	defer func() {
		if running {
			p.Close()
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
			err = s.forwardOrQuery(ctx, p, limit, last, w)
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
	if statement.DropsConcurrently(p.statement.AST) {
		plan, err := s.runner.Plans.PlanWithoutLocks(ctx, p.statement)
		if err == nil {
			err = maintenance.PrepareDrop(ctx, s.forMaintenance(), plan.Plan)
		}
		if err != nil {
			return err
		}
	}
	return s.retryPortal(ctx, p, func() error {
		if mayDeferConfirmation(p.statement.AST) {
			s.runner.Confirmation.Defer()
		}
		return s.attempt(ctx, p, limit, last, w)
	})
}

// mayDeferConfirmation reports whether a rollback undoes all that a kind of statement does by itself.
func mayDeferConfirmation(st ast.Stmt) bool {
	switch st.(type) {
	case ast.Query, *ast.Insert, *ast.Update, *ast.Delete, *ast.Merge, *ast.Call, *ast.Do:
		return true
	}
	return false
}

// retryPortal is Retry for the statement of a portal.
func (s *Session) retryPortal(ctx context.Context, p *portal, attempt func() error) error {
	// A restart in a new transaction forgets all portals. This one must stay listed, or nothing would
	// close the cursor of its next attempt.
	isListed := s.portals[p.name] == p
	return s.runner.Retry(ctx, statement.ClientLevel, p, func() error {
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
		isAccepted    bool
		// arguments are those of a CALL, whose plan computes them.
		arguments []vector.Datum
		// late has the rows of an autocommit statement that writes. It hears of conflicts only at its
		// commit, so the rows are sent after that.
		late *held
		rows int64
	)
	accept := func(plan *statement.Plan) (how statement.Opening, err error) {
		if !s.runner.Description.Fits(plan) {
			return how, pgwire.ErrRepeat
		}
		how.Params, columns, isAccepted = p.params, plan.Columns(), true
		if isSuspendable = limit > 0 && columns != nil && plan.Procedure == nil; isSuspendable {
			how.Lifetime = s.lifetimeOfPortal(plan, p.params, int64(limit))
		}
		if plan.DDL {
			err = maintenance.VacateDatabase(ctx, s.forMaintenance(), p.statement.AST)
		}
		return how, err
	}
	drain := func(e *statement.Execution) (err error) {
		if e.Plan.Procedure != nil {
			arguments, err = e.FirstRow()
			return err
		}
		c := p.attach(e)
		if columns != nil {
			err = s.beginResult(ctx, c, columns, p.results, isSuspendable, w)
		}
		switch {
		case err != nil || isSuspendable:
			return err
		case c.held != nil && s.runner.Tx.IsAutocommit():
			late = c.held
		default:
			if rows, err = c.drain(ctx, w); err != nil {
				return err
			}
		}
		p.finish()
		return nil
	}
	sink := statement.Sink{Accept: accept, Drain: drain, Delivery: statement.WholeDelivery}
	if limit > 0 {
		sink.Delivery = statement.PartialDelivery
	}
	plan, err := s.runner.Run(ctx, statement.Request{Origin: statement.FromClient, Statement: p.statement, Params: p.params}, sink)
	switch {
	case err != nil && !isAccepted && ctx.Err() == nil && s.runner.Description.IsOutdated(ctx):
		return pgwire.ErrRepeat // the types of the parameters may be at fault
	case err != nil:
		return err
	case plan.Procedure != nil:
		return s.callStatement(ctx, p, plan, arguments, last, w)
	case isSuspendable:
		return s.fetch(ctx, p, limit, w)
	}
	if insert, ok := plan.Plan.(*physical.Insert); ok && s.runner.Vars.Values().IsRestore {
		if err := s.dumpSession().ProtectLoaded(ctx, insert.Table.ID); err != nil {
			return err
		}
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
func (s *Session) lifetimeOfPortal(plan *statement.Plan, params []vector.Datum, rows int64) statement.Lifetime {
	if plan.Writes || plan.Routines {
		s.runner.Tx.CommitLate()
	}
	if endsWithin(plan.Plan, params, rows) {
		return statement.Lasting
	}
	return statement.LastingOnDemand
}

// beginResult prepares a cursor for sending rows. A statement that writes or locks rows runs to its end
// now, whatever the client takes of its rows, because it may have to restart until then.
func (s *Session) beginResult(ctx context.Context, c *cursor, columns []pgwire.Column, formats []int16, isSuspendable bool, w *pgwire.Writer) (err error) {
	c.columns, c.formats = columns, formats
	if c.enc, err = s.encoder(columns, formats); err != nil {
		return err
	}
	if plan := c.Plan; c.IsOnDemand() || !plan.Writes && plan.Locks == "" && (!plan.Routines || !isSuspendable) {
		return nil
	}
	if err := c.hold(ctx); err != nil {
		return err
	}
	if err := s.runner.EndEarly(ctx, c.Execution); err != nil {
		return err
	}
	w.Columns(columns, formats)
	return nil
}

// commitPlanned commits a statement that is the last of an implicit transaction, and does the work that
// some statements have after their commit.
func (s *Session) commitPlanned(ctx context.Context, plan *statement.Plan, last bool) error {
	if n := statement.ConcurrentIndex(plan.Plan); n != nil {
		return maintenance.BuildConcurrently(ctx, s.forMaintenance(), s.indexes, n)
	}
	if plan.Reindex != nil {
		return maintenance.Reindex(ctx, s.forMaintenance(), s.indexes, plan.Reindex)
	}
	if !last || s.runner.Tx.Status() != statement.Implicit {
		return nil
	}
	if err := s.runner.Tx.Commit(ctx); err != nil || plan.Populate == nil {
		return err
	}
	return timescale.Populate(ctx, s.forTimescale(), plan.Populate[0], plan.Populate[1])
}

// encoder returns the encoder of rows with these columns.
func (s *Session) encoder(columns []pgwire.Column, formats []int16) (*rowenc.Encoder, error) {
	values := s.runner.ValuesNow()
	ts := make([]types.Type, 0, 16) // on the stack, unless there are more columns
	for i := range columns {
		ts = append(ts, columns[i].Type)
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
		s.runner.Finish(p.cursor.Execution)
		p.finish()
		s.completeRows(w, p.tag, rows)
	}
	return nil
}

// finish notes that a portal has come to its end. The caller closes its execution.
func (p *portal) finish() {
	if p.cursor.enc != nil {
		p.tag = p.cursor.tag
		p.cursor.enc.Release()
	}
	p.cursor, p.storage, p.done = nil, cursor{}, true
}
