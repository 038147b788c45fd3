package session

import (
	"context"
	"errors"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/session/maintenance"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// utility runs a statement that is not planned. ok is false for one that is. A
// tag of "" has been sent already.
//
// Each case has all that is special about its statement. One that looks up names without a snapshot
// calls SyncCatalog first, and one that leaves something in the session calls checkUnrestricted.
func (s *Session) utility(ctx context.Context, p *portal, last bool, w *pgwire.Writer) (tag string, ok bool, err error) {
	switch st := p.statement.AST.(type) {
	case *ast.Begin, *ast.Commit, *ast.Rollback, *ast.Savepoint, *ast.Release, *ast.SetTransaction:
		tag, err = s.runner.Tx.Control(ctx, st)
	case *ast.Do:
		tag, err = "DO", s.doStatement(ctx, p, st, last)
	case *ast.SetVar:
		tag, err = s.set(ctx, p, st)
	case *ast.AlterSystem:
		if err = s.runner.Tx.SyncCatalog(ctx); err == nil {
			tag, err = "ALTER SYSTEM", s.runner.Identity.AlterSystem(ctx, st)
		}
		if err == nil && !st.Set.Default {
			s.noteNoEffect(st.Set.Name)
		}
	case *ast.Show:
		tag, err = "", s.show(st, p, w)
	case *ast.Discard:
		if err = s.checkUnrestricted(p); err == nil {
			tag, err = s.discard(ctx, st)
		}
	case *ast.Extension:
		if err = s.runner.Tx.SyncCatalog(ctx); err == nil {
			tag, err = maintenance.Extension(s.forMaintenance(), st)
		}
	case *ast.SetConstraints:
		if err = s.runner.Tx.SyncCatalog(ctx); err == nil {
			s.runner.Tx.WarnOutsideBlock("SET CONSTRAINTS")
			tag, err = "SET CONSTRAINTS", s.runner.Tx.SetConstraints(ctx, st)
		}
	case *ast.LockTable:
		if err = s.runner.Tx.SyncCatalog(ctx); err == nil {
			tag, err = "LOCK TABLE", maintenance.LockTable(ctx, s.forMaintenance(), st)
		}
	case *ast.Prepare:
		if err = s.checkUnrestricted(p); err == nil {
			tag, err = "PREPARE", s.prepareStatement(ctx, p, st)
		}
	case *ast.CreateTable:
		if st.Execute == nil {
			return "", false, nil
		}
		tag, err = "", s.createTableExecute(ctx, p, st, last, w)
	case *ast.Execute:
		tag, err = "", s.executeStatement(ctx, p, st, last, w)
	case *ast.Deallocate:
		if err = s.checkUnrestricted(p); err == nil {
			tag, err = s.deallocate(st)
		}
	case *ast.Explain:
		if err = s.runner.Tx.SyncCatalog(ctx); err == nil {
			tag, err = "", s.explain(ctx, p, st, last, w)
		}
	case *ast.Copy:
		if run := func() error { return s.copy(ctx, p, st, last, w) }; st.From {
			err = run() // the client sends its rows once
		} else {
			s.runner.Tx.CommitLate() // its commit comes behind its rows
			err = s.retryPortal(ctx, p, run)
		}
	case *ast.Declare:
		s.runner.Tx.CommitLate() // its commit is not part of it
		tag, err = "DECLARE CURSOR", s.retryPortal(ctx, p, func() error { return s.declare(ctx, p, st, false) })
	case *ast.Fetch:
		tag, err = "", s.fetchStatement(ctx, p, st, w)
	case *ast.Close:
		tag, err = s.closeStatement(p, st)
	case *ast.Vacuum:
		if err = s.runner.Tx.SyncCatalog(ctx); err == nil {
			tag, err = maintenance.Vacuum(ctx, s.forMaintenance(), st)
		}
	case *ast.Listen:
		if err = s.checkUnrestricted(p); err == nil {
			tag, err = "LISTEN", s.listen(st.Channel)
		}
	case *ast.Unlisten:
		tag, err = "UNLISTEN", s.unlisten(st.Channel)
	case *ast.Notify:
		tag, err = "NOTIFY", s.runner.Notifications.Notify(st.Channel, st.Payload)
	case *ast.NoOp:
		tag = st.Tag
	case *ast.Unsupported:
		err = sqlerr.NotSupported("%s", st.What).At(st.Pos)
	default:
		return "", false, nil
	}
	return tag, true, err
}

// checkUnrestricted refuses a statement inside a function that REFRESH MATERIALIZED VIEW has called. The
// view's owner wrote that function, so its effects must not outlast the refresh.
func (s *Session) checkUnrestricted(p *portal) error {
	if s.runner.Routines.IsRestricted() {
		return statement.ErrRestrictedOperation("execute " + commandOf(p.statement))
	}
	return nil
}

func (s *Session) set(ctx context.Context, p *portal, st *ast.SetVar) (string, error) {
	if st.Name == "role" || st.Name == "session_authorization" {
		if err := s.runner.Tx.SyncCatalog(ctx); err != nil {
			return "", err
		}
	}
	scope := settings.Session
	if st.Local {
		s.runner.Tx.WarnOutsideBlock("SET LOCAL")
		scope = settings.Local
	}
	switch {
	case st.Default && st.Name == "":
		s.runner.Identity.ResetAll()
		return "RESET", nil
	case st.Default:
		tag := "SET"
		if text := p.statement.Text[st.Pos:]; len(text) >= 5 && strings.EqualFold(text[:5], "RESET") {
			tag = "RESET" // RESET x is SET x TO DEFAULT but for its tag
		}
		return tag, s.runner.Identity.Reset(scope, st.Name)
	}
	text, err := s.runner.Identity.SettingText(st)
	if err != nil {
		return "", err
	}
	if err = s.runner.Identity.Set(scope, st.Name, text); err == nil {
		s.noteNoEffect(st.Name)
	}
	return "SET", err
}

// noteNoEffect tells the client if a parameter that it has set is ignored.
func (s *Session) noteNoEffect(name string) {
	if name = strings.ToLower(name); s.runner.Engine.Settings.HasNoEffect(name) {
		s.runner.Notice(&sqlerr.Error{Severity: "NOTICE", Code: sqlerr.SuccessfulCompletion, Message: "parameter \"" + name + "\" has no effect"})
	}
}

func (s *Session) show(st *ast.Show, p *portal, w *pgwire.Writer) error {
	if st.Name == "all" {
		var rows [][]string
		for _, def := range s.runner.Engine.Settings.All() {
			if settings.IsRole(def.Name) {
				continue // as PostgreSQL's GUC_NO_SHOW_ALL
			}
			v, _ := s.runner.Identity.Setting(def.Name)
			rows = append(rows, []string{def.Name, v, def.Description})
		}
		return s.sendText(p, w, rows, "SHOW")
	}
	v, ok := s.runner.Identity.Setting(strings.ToLower(st.Name))
	if !ok {
		return settings.Unknown(st.Name)
	}
	return s.sendText(p, w, [][]string{{v}}, "SHOW")
}

// sendText sends rows of text columns and completes with tag.
func (s *Session) sendText(p *portal, w *pgwire.Writer, rows [][]string, tag string) error {
	if s.runner.Routines.InCall() {
		s.textRows, p.tag = rows, tag
		return nil
	}
	columns, err := s.columns(p.statement)
	if err != nil {
		return err
	}
	enc, err := s.encoder(columns, p.results)
	if err != nil {
		return err
	}
	w.Columns(columns, p.results)
	for _, row := range rows {
		b := &vector.Batch{Len: 1}
		for _, text := range row {
			b.Cols = append(b.Cols, vector.ConstOf(vector.Bytes, vector.StringDatum(text), 1))
		}
		if err := w.Batch(enc, b, 0, 1); err != nil {
			return err
		}
	}
	p.tag = tag
	s.complete(w, tag)
	return nil
}

func (s *Session) discard(ctx context.Context, st *ast.Discard) (string, error) {
	what := strings.ToUpper(st.What)
	if what == "ALL" || what == "SEQUENCES" {
		s.runner.Sequences.Discard()
	}
	if what == "ALL" {
		if s.runner.Tx.InBlock() {
			return "", sqlerr.New(sqlerr.ActiveSQLTransaction, "DISCARD ALL cannot run inside a transaction block")
		}
		s.closeAllPortals()
		s.runner.Prepared.RemoveAll()
		if err := errors.Join(s.runner.Advisory.UnlockAll(), s.runner.Notifications.Unlisten("")); err != nil {
			return "", err
		}
		s.runner.Vars.ResetRoles()
		s.runner.Identity.ResetAll()
	}
	if what == "ALL" || what == "TEMP" || what == "TEMPORARY" {
		if err := s.runner.Temporary.Discard(ctx); err != nil {
			return "", err
		}
	}
	return "DISCARD " + what, nil
}

// prepareStatement is PREPARE.
func (s *Session) prepareStatement(ctx context.Context, p *portal, st *ast.Prepare) error {
	if err := s.runner.Tx.SyncCatalog(ctx); err != nil {
		return err
	}
	if s.runner.Prepared.Lookup(st.Name) != nil {
		return sqlerr.New(sqlerr.DuplicatePreparedStatement, "prepared statement %q already exists", st.Name)
	}
	inner := &statement.Statement{
		Text: p.statement.Text, Start: p.statement.Start, AST: st.Stmt, Described: p.statement.Described,
		IsSQL: true, Body: st.Text, IsLasting: true,
	}
	inner.Described.Kind = kindOf(st.Stmt)
	for _, name := range st.Types {
		t, err := planner.Type(name, s.runner.Plans.Options(s.runner.Tx.View(), nil, nil))
		if err != nil {
			return err
		}
		inner.ParamTypes = append(inner.ParamTypes, t)
	}
	if _, err := s.runner.Plans.Plan(inner); err != nil {
		return err
	}
	return s.runner.Prepared.Add(st.Name, inner)
}

// executeStatement is EXECUTE: arguments are constant expressions, computed by
// planning them as a row of VALUES with the parameters' types.
func (s *Session) executeStatement(ctx context.Context, p *portal, st *ast.Execute, last bool, w *pgwire.Writer) error {
	inner, err := s.statement(st.Name)
	if err != nil {
		return err
	}
	run := &portal{name: p.name, statement: inner, results: p.results}
	if run.params, _, err = s.executeParams(ctx, inner, st); err != nil {
		return err
	}
	defer func() { p.tag = run.tag }()
	return s.dispatch(ctx, run, 0, last, w)
}

// executeParams computes the arguments of EXECUTE for a prepared statement, and
// returns their types.
func (s *Session) executeParams(ctx context.Context, inner *statement.Statement, st *ast.Execute) ([]vector.Datum, []types.Type, error) {
	plan, err := s.runner.Plans.Plan(inner)
	if plan == nil || err != nil {
		return nil, nil, err
	}
	if len(st.Args) != len(plan.Params) {
		return nil, nil, sqlerr.New(sqlerr.SyntaxError, "wrong number of parameters for prepared statement %q", st.Name).
			WithDetail("Expected %d parameters but got %d.", len(plan.Params), len(st.Args))
	}
	for i, name := range plan.Periods {
		if err := bind.CheckPeriod(name, st.Args[i]); err != nil {
			return nil, nil, err
		}
	}
	params, err := s.arguments(ctx, st.Args, plan.Params)
	return params, plan.Params, err
}

// arguments computes expressions without columns, cast to the given types: the
// row of a SELECT.
func (s *Session) arguments(ctx context.Context, args []ast.Expr, to []types.Type) ([]vector.Datum, error) {
	if len(args) == 0 {
		return nil, nil
	}
	values := s.runner.ValueFormat()
	row := &ast.Select{}
	for i, arg := range args {
		name := ast.TypeName{Pos: arg.Offset(), Name: ast.Name{Parts: []string{to[i].Udt()}}}
		if d := to[i].Def; d != nil {
			name.Name.Parts = []string{d.Namespace, to[i].Udt()}
		}
		row.Targets = append(row.Targets, ast.Target{
			Pos: arg.Offset(), Expr: &ast.Cast{Node: ast.Node{Pos: arg.Offset()}, X: arg, Type: name},
		})
	}
	prepared, err := planner.Plan(row, s.runner.Plans.Options(s.runner.Tx.View(), nil, values))
	if err != nil {
		return nil, err
	}
	// Running the plan would begin the transaction, and the statement could then take no shortcut of autocommit.
	if constants, ok := constantRow(prepared); ok {
		return constants, nil
	}
	return s.runner.FirstRow(ctx, &statement.Plan{Prepared: prepared})
}

// constantRow returns the result of a plan that is only one row of constants.
func constantRow(p *planner.Prepared) (row []vector.Datum, ok bool) {
	project, ok := p.Plan.(*physical.Project)
	if !ok || len(p.Access)+len(p.Notices) > 0 {
		return nil, false
	}
	if input, ok := project.Input.(*physical.Values); !ok || len(input.Rows) != 1 {
		return nil, false
	}
	row = make([]vector.Datum, len(project.Exprs))
	for i, e := range project.Exprs {
		if row[i], ok = logical.PlainValue(e, nil); !ok {
			return nil, false
		}
	}
	return row, true
}

func (s *Session) deallocate(st *ast.Deallocate) (string, error) {
	if st.Name == "" {
		s.runner.Prepared.RemoveAll()
		return "DEALLOCATE ALL", nil
	}
	if _, err := s.statement(st.Name); err != nil {
		return "", err
	}
	s.runner.Prepared.Remove(st.Name)
	return "DEALLOCATE", nil
}
