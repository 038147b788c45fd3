package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/protocol/rowenc"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/service/stats"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
	"github.com/dejaq/fasti/sql/value"
)

// portal is a statement bound to values.
type portal struct {
	name      string
	statement *statement.Statement
	params    []vector.Datum
	results   []int16
	cursor    *cursor   // while it runs or is suspended
	storage   cursor    // of cursor, which saves an allocation
	declared  *declared // of DECLARE, else nil
	at        time.Time // when it was made
	done      bool
	tag       string // of a portal that is done and gives rows, else ""
	// measured is what its runs have taken so far. isUnrecorded says that the statistics lack it.
	measured     stats.Execution
	isUnrecorded bool
	// settings are those with which its last run began. isAudited says that they ask for a line in the
	// audit trail, and isLogged that it has been written.
	settings            *settings.Values
	isAudited, isLogged bool
	charged             int64 // its part of the session's memory
	// direct, unless nil, runs the statement for a Direct.
	direct func(context.Context, *portal) error
}

// columns describes the result of a statement; nil when it gives no rows.
func (s *Session) columns(st *statement.Statement) ([]pgwire.Column, error) {
	text := func(name string) []pgwire.Column {
		return []pgwire.Column{{Name: name, Type: types.Of(types.Text)}}
	}
	switch a := st.AST.(type) {
	case *ast.Explain:
		return text("QUERY PLAN"), nil
	case *ast.Show:
		if a.Name == "all" {
			return []pgwire.Column{
				{Name: "name", Type: types.Of(types.Text)},
				{Name: "setting", Type: types.Of(types.Text)},
				{Name: "description", Type: types.Of(types.Text)},
			}, nil
		}
		name := a.Name
		if def := s.runner.Engine.Settings.Lookup(name); def != nil {
			name = def.Name
		}
		return text(name), nil
	case *ast.Execute:
		if inner, err := s.statement(a.Name); err == nil {
			return s.columns(inner)
		}
		return nil, nil
	case *ast.Declare:
		return nil, nil
	case *ast.Fetch:
		if p := s.portals[a.Name]; p != nil && p.cursor != nil && !a.Move {
			return p.cursor.columns, nil
		}
		return nil, nil
	}
	p, err := s.runner.Plans.Plan(st)
	if p == nil || err != nil {
		return nil, err
	}
	return p.Columns(), nil
}

// Parse makes a prepared statement.
func (s *Session) Parse(ctx context.Context, name, text string, oids []uint32, mayRepeat bool) error {
	s.runner.Vars.Refresh()
	s.runner.Description.Forget()
	if s.runner.Prepared.Lookup(name) != nil && name != "" {
		return s.runner.Fail(sqlerr.New(sqlerr.DuplicatePreparedStatement, "prepared statement %q already exists", name), "")
	}
	if name != "" { // withdrawing the reply would not take the statement back
		if err := s.runner.Confirmation.Settle(nil); err != nil {
			return s.runner.Fail(err, "")
		}
	}
	s.runner.Prepared.Remove("")
	ctx, scope := s.runner.WithStatementTimeout(ctx)
	defer scope.End()
	st, err := s.parseOne(name, text)
	if err != nil {
		return s.failParse(err, text)
	}
	if st.ParamTypes, err = s.typesOf(oids); err != nil {
		return s.runner.Fail(err, text)
	}
	if st.AST != nil {
		if err := s.runner.CheckAllowed(st.AST); err != nil {
			return s.failBeforeRun(st, err, text)
		}
		s.runner.Tx.BeginImplicit() // literals may be now, the start of the transaction
		// The client is told the result columns, which must not be those of an outdated table.
		if statement.IsPlanned(st.Subject().AST) {
			if err := s.runner.Description.SyncCatalogForParse(ctx, mayRepeat && isForwardable(st.AST)); err != nil {
				return s.runner.Fail(err, text)
			}
			if err := s.runner.AdmitPlanning(ctx, st); err != nil {
				return s.runner.Fail(err, text)
			}
		}
		if err := s.runner.Plans.ResolveParameters(st); err != nil {
			return s.failBeforeRun(st, err, text)
		}
	} else {
		st.ParamTypes = nil
	}
	if err := s.runner.Prepared.Add(name, st); err != nil {
		return s.runner.Fail(err, text)
	}
	return nil
}

// typesOf returns the types of parameters. The zero type leaves one open.
func (s *Session) typesOf(oids []uint32) (list []types.Type, _ error) {
	for _, oid := range oids {
		t, ok := types.ByOID(oid)
		if !ok {
			t, ok = s.runner.Tx.View().TypeByOID(oid)
		}
		if !ok && oid != 0 {
			return nil, sqlerr.NotSupported("parameter type with OID %d", oid)
		}
		if t.ID == types.Unknown {
			t = types.Type{}
		}
		list = append(list, t)
	}
	return list, nil
}

// parseOne returns the statement of a Parse message. Its tree is nil if the text has none.
func (s *Session) parseOne(name, text string) (*statement.Statement, error) {
	if name == "" {
		if st := s.runner.Plans.RecallText(text); st != nil {
			return st, nil
		}
	}
	list, err := parse.Parse(text, s.runner.ParseOptions())
	if err != nil {
		return nil, err
	}
	if len(list) > 1 {
		return nil, sqlerr.New(sqlerr.SyntaxError, "cannot insert multiple commands into a prepared statement")
	}
	st := &statement.Statement{Text: text, IsWholeText: true, IsLasting: name != ""}
	if len(list) == 1 {
		st.AST, st.Described = list[0].AST, describeForStats(&list[0])
		st.Start, st.End = list[0].Pos, list[0].Pos+len(list[0].Source)
		if name == "" && len(list[0].Notices) == 0 {
			s.runner.Plans.NoteText(st)
		}
	}
	return st, nil
}

// statement finds a prepared statement.
func (s *Session) statement(name string) (*statement.Statement, error) {
	switch st := s.runner.Prepared.Lookup(name); {
	case st != nil:
		return st, nil
	case name == "":
		return nil, sqlerr.New(sqlerr.InvalidSQLStatementName, "unnamed prepared statement does not exist")
	}
	return nil, sqlerr.New(sqlerr.InvalidSQLStatementName, "prepared statement %q does not exist", name)
}

// Bind makes a portal.
func (s *Session) Bind(ctx context.Context, b pgwire.Bind) error {
	s.runner.Vars.Refresh()
	st, err := s.statement(b.Statement)
	if err != nil {
		return s.runner.Fail(err, "")
	}
	_, scope := s.runner.WithStatementTimeout(ctx)
	defer scope.End()
	if err := s.runner.CheckAllowed(st.AST); err != nil || (st.AST == nil && s.runner.Tx.Status() == statement.Failed) {
		return s.failBeforeRun(st, statement.ErrAborted(), "")
	}
	s.runner.Tx.BeginImplicit() // parameters may be now, the start of the transaction
	p := &portal{name: b.Portal, statement: st, at: s.runner.Engine.Clock()}
	if err := s.bind(p, b); err != nil {
		if s.runner.Description.IsOutdated(ctx) { // for example, a parameter is a new label of an enum
			return pgwire.ErrRepeat
		}
		return s.failBeforeRun(st, err, st.Text)
	}
	if old, taken := s.portals[b.Portal]; taken {
		if b.Portal != "" {
			return s.runner.Fail(sqlerr.New(sqlerr.DuplicateCursor, "cursor %q already exists", b.Portal), "")
		}
		old.Close()
		s.recordSuspended(old)
	}
	if len(s.portals) >= portalsMax {
		return s.runner.Fail(sqlerr.New(sqlerr.ConfigurationLimitExceeded, "a session holds at most %d portals", portalsMax), "")
	}
	if err := s.runner.ChargePortal(&p.charged, p.name, st, st.LastPlan, p.params); err != nil {
		return s.runner.Fail(err, "")
	}
	s.portals[b.Portal] = p
	return nil
}

func (s *Session) bind(p *portal, b pgwire.Bind) error {
	st := p.statement
	plan, err := s.runner.Plans.Plan(st)
	if err != nil {
		return err
	}
	params := st.ParamTypes
	if n := len(b.Formats); n > 1 && n != len(b.Values) {
		return sqlerr.New(sqlerr.ProtocolViolation, "bind message has %d parameter formats but %d parameters", n, len(b.Values))
	}
	if len(b.Values) != len(params) {
		return sqlerr.New(sqlerr.ProtocolViolation,
			"bind message supplies %d parameters, but prepared statement %q requires %d", len(b.Values), b.Statement, len(params))
	}
	values := s.runner.ValuesNow()
	p.params = make([]vector.Datum, len(params))
	for i, raw := range b.Values {
		if raw == nil {
			p.params[i] = vector.NullDatum
			continue
		}
		if client := s.Encoding(); client != nil {
			// The result must not be nil, which would mean NULL.
			if raw, err = rowenc.Conversion(client.Decode).Input([]byte{}, params[i], format(b.Formats, i), raw); err != nil {
				return badParam(err, b, i)
			}
		}
		if p.params[i], err = decodeParam(s.runner.Engine.Memory, params[i], format(b.Formats, i), raw, values); err != nil {
			return badParam(err, b, i)
		}
		// A binary interval has its units. Text is the same in both formats.
		if plan != nil && plan.Periods[i] != "" && (format(b.Formats, i) == 0 || params[i].ID != types.Interval) {
			if err := policy.CheckUnit(plan.Periods[i], string(raw)); err != nil {
				return badParam(err, b, i)
			}
		}
	}
	columns, err := s.columns(st)
	if err != nil {
		return err
	}
	if n := len(b.Results); n > 1 && n != len(columns) {
		return sqlerr.New(sqlerr.ProtocolViolation, "bind message has %d result formats but query has %d columns", n, len(columns))
	}
	p.results = make([]int16, len(columns))
	for i := range columns {
		p.results[i] = format(b.Results, i)
		if p.results[i] != 0 && p.results[i] != 1 {
			return sqlerr.New(sqlerr.InvalidParameterValue, "unsupported format code: %d", p.results[i])
		}
	}
	return nil
}

// smallParam is the size up to which the work of decoding a parameter is not counted.
const smallParam = 64 << 10

// decodeParam is rowenc.DecodeParam within the statements' memory. Reading the text of an array or of
// JSON can take twenty times its size.
func decodeParam(memory *op.Account, t types.Type, format int16, raw []byte, values *value.Settings) (vector.Datum, error) {
	if len(raw) <= smallParam {
		return rowenc.DecodeParam(t, format, raw, values)
	}
	account, counted := memory.Child("parameter"), *values
	defer account.Close()
	counted.Progress = func(held int) error { return cmp.Or(values.Progress(held), account.Set(int64(held))) }
	return rowenc.DecodeParam(t, format, raw, &counted)
}

// badParam adds to an error which parameter was wrong, in PostgreSQL's words: the
// value itself is not repeated.
func badParam(err error, b pgwire.Bind, i int) error {
	var e *sqlerr.Error
	if !errors.As(err, &e) || e.Context != "" {
		return err
	}
	c := *e
	c.Context = fmt.Sprintf("unnamed portal parameter $%d", i+1)
	if b.Portal != "" {
		c.Context = fmt.Sprintf("portal %q parameter $%d", b.Portal, i+1)
	}
	switch {
	case c.Code == sqlerr.InvalidBinaryRepresentation:
		c.Message += fmt.Sprintf(" in bind parameter %d", i+1)
	case format(b.Formats, i) != rowenc.Text, c.Code == sqlerr.CharacterNotInRepertoire, c.Code == sqlerr.UntranslatableCharacter:
	case len(b.Values[i]) == 0:
		c.Context += " = ''"
	default:
		c.Context += " = '...'"
	}
	return &c
}

// format returns the i-th of a list of formats that may be empty or hold one for
// all.
func format(formats []int16, i int) int16 {
	switch len(formats) {
	case 0:
		return 0
	case 1:
		return formats[0]
	}
	return formats[i]
}

// DescribeStatement returns the parameters and the result columns.
func (s *Session) DescribeStatement(ctx context.Context, name string) ([]uint32, []pgwire.Column, error) {
	st, err := s.statement(name)
	if err != nil {
		return nil, nil, s.runner.Fail(err, "")
	}
	_, scope := s.runner.WithStatementTimeout(ctx)
	defer scope.End()
	columns, err := s.described(ctx, st)
	var params []uint32
	for _, t := range st.ParamTypes {
		params = append(params, t.OID())
	}
	return params, columns, err
}

// described returns the result columns for Describe.
func (s *Session) described(ctx context.Context, st *statement.Statement) (columns []pgwire.Column, err error) {
	if _, err = s.runner.Plans.Plan(st); err == nil {
		columns, err = s.columns(st)
	}
	if err != nil && s.runner.Description.IsOutdated(ctx) {
		return nil, pgwire.ErrRepeat
	}
	if err == nil && columns != nil && s.runner.Tx.Status() == statement.Failed {
		err = statement.ErrAborted()
	}
	if err != nil {
		return nil, s.runner.Fail(err, st.Text)
	}
	return columns, nil
}

// DescribePortal returns the result columns and their formats.
func (s *Session) DescribePortal(ctx context.Context, name string) ([]pgwire.Column, []int16, error) {
	p, ok := s.portals[name]
	if !ok {
		return nil, nil, s.runner.Fail(sqlerr.New(sqlerr.InvalidCursorName, "portal %q does not exist", name), "")
	}
	_, scope := s.runner.WithStatementTimeout(ctx)
	defer scope.End()
	if p.declared != nil && p.cursor != nil {
		// The portal's statement is the DECLARE, which has no columns. The client asks for those
		// of the cursor.
		if s.runner.Tx.Status() == statement.Failed {
			return nil, nil, s.runner.Fail(statement.ErrAborted(), "")
		}
		return p.cursor.columns, nil, nil
	}
	columns, err := s.described(ctx, p.statement)
	return columns, p.results, err
}

// CloseStatement and ClosePortal forget a name.
func (s *Session) CloseStatement(name string) { s.runner.Prepared.Remove(name) }

// ClosePortal closes a portal and its cursor.
func (s *Session) ClosePortal(name string) {
	// A function must not close the portal whose plan has called it.
	if p, ok := s.portals[name]; ok && (!s.runner.Routines.InCall() || p.cursor == nil || !p.cursor.Running() && p != s.current) {
		p.Close()
		s.recordSuspended(p)
		s.runner.ReleasePortal(&p.charged)
		delete(s.portals, name)
	}
}

func (s *Session) closeAllPortals() {
	for name := range s.portals {
		s.ClosePortal(name)
	}
}

// attach makes an execution the portal's cursor.
func (p *portal) attach(e *statement.Execution) *cursor {
	p.storage = cursor{Execution: e, tag: e.Plan.Tag}
	p.cursor = &p.storage
	return p.cursor
}

// Close closes the portal's cursor, if it has one.
func (p *portal) Close() {
	if p.cursor != nil {
		p.cursor.Close()
		p.cursor, p.storage = nil, cursor{}
	}
}
