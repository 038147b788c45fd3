package session

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/pgwire"
	"github.com/dejaq/fasti/server/settings"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/lex"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// utility runs a statement that is not planned. ok is false for one that is. A
// tag of "" has been sent already.
func (s *Session) utility(ctx context.Context, p *portal, last bool, w *pgwire.Writer) (tag string, ok bool, err error) {
	if readsCatalogEarly(p.statement.ast) {
		if err := s.catchUp(ctx); err != nil {
			return "", true, err
		}
	}
	switch st := p.statement.ast.(type) {
	case *ast.Begin, *ast.Commit, *ast.Rollback, *ast.Savepoint, *ast.Release, *ast.SetTransaction:
		tag, err = s.control(ctx, st)
	case *ast.Do:
		tag, err = "DO", s.doStatement(ctx, p, st, last)
	case *ast.SetVar:
		tag, err = s.set(p, st)
	case *ast.Show:
		tag, err = "", s.show(st, p, w)
	case *ast.Discard:
		tag, err = s.discard(ctx, st)
	case *ast.Extension:
		tag, err = s.extension(st)
	case *ast.SetConstraints:
		s.wantBlock("SET CONSTRAINTS")
		tag, err = "SET CONSTRAINTS", s.setConstraints(ctx, st)
	case *ast.LockTable:
		tag, err = "LOCK TABLE", s.lock(ctx, st)
	case *ast.Prepare:
		tag, err = "PREPARE", s.prepareStatement(p, st)
	case *ast.CreateTable:
		if st.Execute == nil {
			return "", false, nil
		}
		tag, err = "", s.createTableExecute(ctx, p, st, last, w)
	case *ast.Execute:
		tag, err = "", s.executeStatement(ctx, p, st, last, w)
	case *ast.Deallocate:
		tag, err = s.deallocate(st)
	case *ast.Explain:
		tag, err = "", s.explain(ctx, p, st, last, w)
	case *ast.Copy:
		if run := func() error { return s.copy(ctx, p, st, last, w) }; st.From {
			err = run() // the client sends its rows once
		} else {
			s.tx.alone = false // its commit comes behind its rows
			err = s.retryPortal(ctx, p, run)
		}
	case *ast.Declare:
		s.tx.alone = false // its commit is not part of it
		tag, err = "DECLARE CURSOR", s.retryPortal(ctx, p, func() error { return s.declare(ctx, p, st, false) })
	case *ast.Fetch:
		tag, err = "", s.fetchStatement(ctx, p, st, w)
	case *ast.Close:
		tag, err = s.closeStatement(p, st)
	case *ast.Vacuum:
		tag, err = s.vacuum(ctx, st)
	case *ast.Listen:
		tag, err = "LISTEN", s.notifications.Listen(st.Channel)
	case *ast.Unlisten:
		tag, err = "UNLISTEN", s.notifications.Unlisten(st.Channel)
	case *ast.Notify:
		tag, err = "NOTIFY", s.notifications.Notify(st.Channel, st.Payload)
	case *ast.NoOp:
		tag = st.Tag
	case *ast.Unsupported:
		err = sqlerr.NotSupported("%s", st.What).At(st.Pos)
	default:
		return "", false, nil
	}
	return tag, true, err
}

func (s *Session) set(p *portal, st *ast.SetVar) (string, error) {
	scope := settings.Session
	if st.Local {
		s.wantBlock("SET LOCAL")
		scope = settings.Local
	}
	switch {
	case st.Default && st.Name == "":
		s.vars.ResetAll()
		return "RESET", nil
	case st.Default:
		tag := "SET"
		if text := p.statement.text[st.Pos:]; len(text) >= 5 && strings.EqualFold(text[:5], "RESET") {
			tag = "RESET" // RESET x is SET x TO DEFAULT but for its tag
		}
		return tag, s.unassign(scope, st.Name)
	}
	text, err := s.settingText(st)
	if err != nil {
		return "", err
	}
	err = s.assign(scope, st.Name, text)
	if name := strings.ToLower(st.Name); err == nil && s.engine.Settings.HasNoEffect(name) {
		s.notice(&sqlerr.Error{Severity: "NOTICE", Code: sqlerr.SuccessfulCompletion, Message: "parameter \"" + name + "\" has no effect"})
	}
	return "SET", err
}

// settingText joins the values of SET; a list is stored as SHOW prints it.
func (s *Session) settingText(st *ast.SetVar) (string, error) {
	path := strings.EqualFold(st.Name, "search_path")
	list := path || strings.EqualFold(st.Name, "datestyle")
	if len(st.Values) > 1 && !list {
		return "", sqlerr.New(sqlerr.InvalidParameterValue, "SET %s takes only one argument", st.Name)
	}
	var words []string
	for _, v := range st.Values {
		switch e := v.(type) {
		case *ast.Const:
			word := e.Raw
			switch e.Kind {
			case ast.True:
				word = "true"
			case ast.False:
				word = "false"
			case ast.String:
				if path {
					word = lex.QuoteIdent(word)
				}
			}
			words = append(words, word)
		case *ast.ColumnRef:
			word := strings.Join(e.Parts, ".")
			if path {
				word = lex.QuoteIdent(word)
			}
			words = append(words, word)
		case *ast.Cast:
			word, err := s.zoneInterval(e)
			if err != nil {
				return "", err
			}
			words = append(words, word)
		default:
			return "", sqlerr.NotSupported("this form of SET %s", st.Name)
		}
	}
	return strings.Join(words, ", "), nil
}

// zoneInterval is SET TIME ZONE INTERVAL '…': the seconds east of Greenwich, as the
// hours that the setting takes.
func (s *Session) zoneInterval(e *ast.Cast) (string, error) {
	c, ok := e.X.(*ast.Const)
	if !ok {
		return "", sqlerr.NotSupported("this form of SET TIME ZONE").At(e.Pos)
	}
	t, err := planner.Type(e.Type, planner.Options{})
	if err != nil {
		return "", err
	}
	values := s.valueFormat()
	d, err := value.Parse(t, c.Raw, values)
	if err != nil {
		return "", err
	}
	v := vector.IntervalOf(d.W)
	if t.ID != types.Interval || v.Months != 0 || v.Days != 0 {
		return "", settings.Invalid("TimeZone", c.Raw).WithDetail("Cannot specify months or days in time zone interval.")
	}
	return strconv.FormatFloat(float64(v.Micros)/3.6e9, 'g', -1, 64), nil
}

func (s *Session) show(st *ast.Show, p *portal, w *pgwire.Writer) error {
	if st.Name == "all" {
		var rows [][]string
		for _, def := range s.engine.Settings.All() {
			if settings.IsRole(def.Name) {
				continue // as PostgreSQL's GUC_NO_SHOW_ALL
			}
			v, _ := s.setting(def.Name)
			rows = append(rows, []string{def.Name, v, def.Description})
		}
		return s.sendText(p, w, rows, "SHOW")
	}
	v, ok := s.setting(strings.ToLower(st.Name))
	if !ok {
		return settings.Unknown(st.Name)
	}
	return s.sendText(p, w, [][]string{{v}}, "SHOW")
}

// sendText sends rows of text columns and completes with tag.
func (s *Session) sendText(p *portal, w *pgwire.Writer, rows [][]string, tag string) error {
	if s.routines.InCall() {
		s.nest.textRows, p.tag = rows, tag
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
		s.sequences.Discard()
	}
	if what == "ALL" {
		if s.tx.status == txBlock || s.several {
			return "", sqlerr.New(sqlerr.ActiveSQLTransaction, "DISCARD ALL cannot run inside a transaction block")
		}
		s.closeAllPortals()
		s.statements.removeAll()
		if err := errors.Join(s.advisory.UnlockAll(), s.notifications.Unlisten("")); err != nil {
			return "", err
		}
		s.vars.ResetAll()
		s.vars.ResetRoles()
	}
	if what == "ALL" || what == "TEMP" || what == "TEMPORARY" {
		if s.tx.status == txBlock && s.temporary.made {
			return "", sqlerr.NotSupported("DISCARD TEMP inside a transaction block")
		}
		if err := s.discardTemporary(ctx); err != nil {
			return "", err
		}
	}
	return "DISCARD " + what, nil
}

// prepareStatement is PREPARE.
func (s *Session) prepareStatement(p *portal, st *ast.Prepare) error {
	if _, taken := s.statements.byName[st.Name]; taken {
		return sqlerr.New(sqlerr.DuplicatePreparedStatement, "prepared statement %q already exists", st.Name)
	}
	inner := &statement{text: p.statement.text, ast: st.Stmt, sql: true, described: p.statement.described}
	inner.described.Kind = kindOf(st.Stmt)
	for _, name := range st.Types {
		t, err := planner.Type(name, s.planOptions(s.view(), nil, nil))
		if err != nil {
			return err
		}
		inner.given = append(inner.given, t)
	}
	if _, err := s.prepared(inner); err != nil {
		return err
	}
	return s.statements.add(st.Name, inner)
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
func (s *Session) executeParams(ctx context.Context, inner *statement, st *ast.Execute) ([]vector.Datum, []types.Type, error) {
	plan, err := s.prepared(inner)
	if plan == nil || err != nil {
		return nil, nil, err
	}
	if len(st.Args) != len(plan.Params) {
		return nil, nil, sqlerr.New(sqlerr.SyntaxError, "wrong number of parameters for prepared statement %q", st.Name).
			WithDetail("Expected %d parameters but got %d.", len(plan.Params), len(st.Args))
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
	values := s.valueFormat()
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
	prepared, err := planner.Plan(row, s.planOptions(s.view(), nil, values))
	if err != nil {
		return nil, err
	}
	return s.firstRow(ctx, &plan{Prepared: prepared})
}

func (s *Session) deallocate(st *ast.Deallocate) (string, error) {
	if st.Name == "" {
		s.statements.removeAll()
		return "DEALLOCATE ALL", nil
	}
	if _, err := s.statement(st.Name); err != nil {
		return "", err
	}
	s.statements.remove(st.Name)
	return "DEALLOCATE", nil
}
