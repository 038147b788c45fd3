package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/pgwire"
	"github.com/dejaq/fasti/server/quota"
	"github.com/dejaq/fasti/server/rowenc"
	"github.com/dejaq/fasti/server/stats"
	"github.com/dejaq/fasti/server/udf"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/parse"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// statement is one parsed statement, prepared by name or part of a query string.
type statement struct {
	text string   // the whole query string: positions of errors speak of it
	ast  ast.Stmt // nil for an empty one
	// text[start:end] is the source of ast if the client has sent it as a statement. Otherwise end is 0.
	start, end int
	// given are the parameter types the client has said, Invalid leaves one open; and
	// from the first plan on, all of them.
	given     []types.Type
	plan      *plan           // of a statement that is planned, else nil
	at        time.Time       // when it was prepared, zero for a part of a query string
	sql       bool            // by PREPARE
	literals  *value.Settings // settings of the first plan; see reading
	call      *ddl.Call       // instead of ast: a function call that runs as a statement
	inner     bool            // the server's own: it needs no privileges, and names everything in full
	described stats.Statement
	// variables are those of the function that runs the statement, if hasVariables is set.
	variables    udf.Variables
	hasVariables bool
	// kind says how its plans are charged. charged is its part of the session's stateMemory.
	kind      quota.Kind
	charged   int64
	treeBytes int64 // see treeSize
}

// plan is what the planner made of a statement, and when.
type plan struct {
	*planner.Prepared
	key         planKey
	definitions int64 // the DefinitionsRev of the catalog that it was planned over
	ran         bool  // once at least, to its end
	bytes       int64 // see size
	isCharged   bool  // it is in the session's quota.Cache
	// The rest serves statements inside functions.
	binding  *routine.Binding // supplies the parameters
	examined *udf.Plan        // see examine
	columns  []types.Field    // see resultFields
}

// portal is a statement bound to values.
type portal struct {
	name      string
	statement *statement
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
	charged      int64 // its part of the session's stateMemory
	// direct, unless nil, runs the statement for a Direct.
	direct func(context.Context, *portal) error
}

// planStatement plans st unless the plan it has still holds. Statements that are not
// planned get none.
func (s *Session) planStatement(st *statement) (*plan, error) {
	if st.call != nil {
		return s.planCall(st.call)
	}
	if !planned(st.ast) {
		return nil, nil
	}
	if err := s.needTemporary(st.ast); err != nil {
		return nil, err
	}
	view := s.view()
	key := planKeyOf(s, view)
	if p := st.plan; p != nil && p.key == key {
		return p, nil
	}
	values := s.valuesNow()
	stmt := st.ast
	if d, ok := stmt.(*ast.Declare); ok {
		stmt = d.Query
	}
	o := s.planOptions(view, st.given, st.reading(values))
	if st.inner {
		o.User, o.SessionUser, o.SearchPath = "", "", []string{"pg_catalog"}
	}
	if v := st.variables; st.hasVariables {
		o.Params, o.Variables = nil, routine.NewBinding(stmt, v.Scope, v.Values, v.Relations)
		defer o.Variables.Done()
	}
	prepared, bytes, err := s.templates.plan(s, st, stmt, key, o)
	if err != nil {
		return nil, err
	}
	if _, ok := st.ast.(*ast.Declare); ok && prepared.DDL {
		return nil, sqlerr.New(sqlerr.SyntaxError, "SELECT ... INTO is not allowed here")
	}
	if _, ok := st.ast.(*ast.Declare); ok && prepared.Calls {
		return nil, sqlerr.NotSupported("a function that changes tables in DECLARE CURSOR")
	}
	if told := st.plan != nil && !st.at.IsZero() && prepared.Copy == nil; told && !slices.EqualFunc(prepared.Fields, st.plan.Fields, sameField) {
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "cached plan must not change result type")
	}
	st.given = prepared.Params
	p := &plan{Prepared: prepared, binding: o.Variables, key: key, definitions: view.DefinitionsRev(), bytes: bytes}
	st.plan = p
	st.chargePlan(s)
	return p, nil
}

// sameField reports whether a client is told the same of two fields. Definitions of types are made anew.
func sameField(a, b physical.Field) bool {
	return a.Name == b.Name && a.Type.OID() == b.Type.OID() && a.Type.Mod == b.Type.Mod
}

// reading returns the settings by which the literals of a prepared statement are read: they mean what they did when it was
// first planned, but for those of DDL.
func (st *statement) reading(now *value.Settings) *value.Settings {
	if st.plan == nil || st.at.IsZero() || st.plan.DDL {
		st.literals = now
		return now
	}
	v, first := *now, st.literals
	v.Zone, v.DateOrder, v.IntervalStyle, v.Now = first.Zone, first.DateOrder, first.IntervalStyle, first.Now
	return &v
}

func (s *Session) planOptions(view *catalog.View, given []types.Type, values *value.Settings) planner.Options {
	return planner.Options{
		Catalog: tables{s.engine, view, s.snapshot()}, SearchPath: s.path(), Database: s.database,
		Params: given, Values: values, Rows: s.engine.rows, Statistics: s.engine.Statistics.Of, View: view,
		User: s.userName(), SessionUser: s.vars.Values().SessionUser, Accounts: accounts{s},
		Temporary:   s.temporaryOptions(),
		Check:       s.check,
		Setting:     s.setting,
		Upgrading:   s.engine.upgrading,
		Evaluate:    s.engine.evaluateConstant,
		EvaluateNow: func(x expr.Expr) (vector.Datum, error) { return evaluateStable(s, x) },
		Level:       s.engine.Cluster.View().Level(),
	}
}

func (e *Engine) upgrading() bool { return e.Cluster.View().Level() < cluster.LevelDeadlines }

// snapshot returns the timestamp that indexes must not be newer than, 0 for any.
func (s *Session) snapshot() schema.Timestamp {
	if !s.tx.behind {
		return 0
	}
	return s.tx.txn.Snapshot()
}

// rows estimates the rows of a table from the last report of the leaders.
func (e *Engine) rows(t *schema.Table) (int64, bool) {
	n, _, ok := e.Cluster.View().TableRows(t.Storage())
	return n, ok
}

// tables is what the planner sees of the catalog.
type tables struct {
	engine *Engine
	view   *catalog.View
	at     schema.Timestamp // indexes that are newer are not ready; 0: all are
}

// Table resolves a name; virtual tables are the server's own.
func (t tables) Table(namespace, name string) (table *schema.Table, virtual bool) {
	if table := t.engine.System.Table(namespace, name); table != nil {
		return table, true
	}
	if namespace == schema.RollupNamespace {
		return nil, false // only server/rollup writes these tables
	}
	table = t.view.Table(namespace, name)
	newer := func(x schema.Index) bool { return x.State == schema.IndexReady && x.Since > t.at }
	if t.at == 0 || table == nil || !slices.ContainsFunc(table.Indexes, newer) {
		return table, false
	}
	table = table.Clone()
	for i := range table.Indexes {
		if newer(table.Indexes[i]) {
			table.Indexes[i].State = schema.IndexBuilding
		}
	}
	return table, false
}

// planned reports whether a statement goes to the planner.
func planned(stmt ast.Stmt) bool {
	switch stmt := stmt.(type) {
	case *ast.CreateTable:
		return stmt.Execute == nil
	case ast.Query, *ast.Declare, *ast.Insert, *ast.Update, *ast.Delete, *ast.Merge, *ast.DropTable, *ast.Truncate, *ast.Copy,
		*ast.CreateIndex, *ast.DropIndex, *ast.RenameIndex, *ast.AttachIndex, *ast.Reindex, *ast.Statistics,
		*ast.CreateDatabase, *ast.CreateRole, *ast.Grant, *ast.DefaultPrivileges, *ast.Owned, *ast.RowPolicy,
		*ast.CreateTrigger, *ast.AlterTrigger,
		*ast.CreateMaterializedView, *ast.Refresh, *ast.Call,
		*ast.CreateFunction, *ast.DropFunction, *ast.AlterFunction, *ast.CommentFunction,
		*ast.CreateSchema, *ast.CreateView, *ast.CreateSequence, *ast.CreateType, *ast.Alter, *ast.Drop, *ast.Comment:
		return true
	}
	return false
}

// columns describes the result of a statement; nil when it gives no rows.
func (s *Session) columns(st *statement) ([]pgwire.Column, error) {
	text := func(name string) []pgwire.Column {
		return []pgwire.Column{{Name: name, Type: types.Of(types.Text)}}
	}
	switch a := st.ast.(type) {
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
		if def := s.engine.Settings.Lookup(name); def != nil {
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
	p, err := s.prepared(st)
	if p == nil || err != nil {
		return nil, err
	}
	return columnsOf(p), nil
}

func columnsOf(p *plan) []pgwire.Column {
	if p.Fields == nil || p.Copy != nil {
		return nil
	}
	columns := make([]pgwire.Column, len(p.Fields))
	for i, f := range p.Fields {
		columns[i] = pgwire.Column{Name: f.Name, Type: f.Type}
	}
	for i, source := range p.Sources {
		columns[i].Table, columns[i].Number = source.Relation, source.Column
	}
	return columns
}

// Parse makes a prepared statement.
func (s *Session) Parse(ctx context.Context, name, text string, oids []uint32) error {
	if _, taken := s.statements.byName[name]; taken && name != "" {
		return s.fail(sqlerr.New(sqlerr.DuplicatePreparedStatement, "prepared statement %q already exists", name), "")
	}
	s.statements.remove("")
	_, scope := s.withStatementTimeout(ctx)
	defer scope.end()
	list, err := parse.Parse(text, s.parseOptions())
	if err != nil {
		return s.fail(err, text)
	}
	if len(list) > 1 {
		return s.fail(sqlerr.New(sqlerr.SyntaxError, "cannot insert multiple commands into a prepared statement"), text)
	}
	st := &statement{text: text}
	for _, oid := range oids {
		t, ok := types.ByOID(oid)
		if !ok {
			t, ok = s.view().TypeByOID(oid)
		}
		if !ok && oid != 0 {
			return s.fail(sqlerr.NotSupported("parameter type with OID %d", oid), text)
		}
		if t.ID == types.Unknown {
			t = types.Type{}
		}
		st.given = append(st.given, t)
	}
	if len(list) == 1 {
		st.ast, st.described = list[0].AST, describeForStats(&list[0])
		st.start, st.end = list[0].Pos, list[0].Pos+len(list[0].Source)
		if err := s.allowed(st.ast); err != nil {
			return s.fail(err, text)
		}
		s.enter() // literals may be now, the start of the transaction
		// The client is told the result columns, which must not be those of an outdated table.
		if planned(st.ast) {
			if err := s.catchUp(s.running); err != nil {
				return s.fail(err, text)
			}
		}
		if _, err := s.prepared(st); err != nil {
			return s.fail(err, text)
		}
	}
	if err := s.statements.add(name, st); err != nil {
		return s.fail(err, text)
	}
	return nil
}

// statement finds a prepared statement.
func (s *Session) statement(name string) (*statement, error) {
	st, ok := s.statements.byName[name]
	switch {
	case ok:
		return st, nil
	case name == "":
		return nil, sqlerr.New(sqlerr.InvalidSQLStatementName, "unnamed prepared statement does not exist")
	}
	return nil, sqlerr.New(sqlerr.InvalidSQLStatementName, "prepared statement %q does not exist", name)
}

// Bind makes a portal.
func (s *Session) Bind(ctx context.Context, b pgwire.Bind) error {
	st, err := s.statement(b.Statement)
	if err != nil {
		return s.fail(err, "")
	}
	_, scope := s.withStatementTimeout(ctx)
	defer scope.end()
	if err := s.allowed(st.ast); err != nil || (st.ast == nil && s.tx.status == txFailed) {
		return s.fail(errAborted(), "")
	}
	s.enter() // parameters may be now, the start of the transaction
	p := &portal{name: b.Portal, statement: st, at: s.engine.Clock()}
	if err := s.bind(p, b); err != nil {
		return s.fail(err, st.text)
	}
	if old, taken := s.portals[b.Portal]; taken {
		if b.Portal != "" {
			return s.fail(sqlerr.New(sqlerr.DuplicateCursor, "cursor %q already exists", b.Portal), "")
		}
		old.close()
		s.recordSuspended(old)
	}
	if len(s.portals) >= portalsMax {
		return s.fail(sqlerr.New(sqlerr.ConfigurationLimitExceeded, "a session holds at most %d portals", portalsMax), "")
	}
	if err := s.memory.chargePortal(p, st.plan, p.params); err != nil {
		return s.fail(err, "")
	}
	s.portals[b.Portal] = p
	return nil
}

func (s *Session) bind(p *portal, b pgwire.Bind) error {
	st := p.statement
	plan, err := s.prepared(st)
	if err != nil {
		return err
	}
	var params []types.Type
	if plan != nil {
		params = plan.Params
	}
	if n := len(b.Formats); n > 1 && n != len(b.Values) {
		return sqlerr.New(sqlerr.ProtocolViolation, "bind message has %d parameter formats but %d parameters", n, len(b.Values))
	}
	if len(b.Values) != len(params) {
		return sqlerr.New(sqlerr.ProtocolViolation,
			"bind message supplies %d parameters, but prepared statement %q requires %d", len(b.Values), b.Statement, len(params))
	}
	values := s.valuesNow()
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
		if p.params[i], err = rowenc.DecodeParam(params[i], format(b.Formats, i), raw, values); err != nil {
			return badParam(err, b, i)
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
		return nil, nil, s.fail(err, "")
	}
	_, scope := s.withStatementTimeout(ctx)
	defer scope.end()
	plan, err := s.prepared(st)
	if err != nil {
		return nil, nil, s.fail(err, st.text)
	}
	var params []uint32
	if plan != nil {
		for _, t := range plan.Params {
			params = append(params, t.OID())
		}
	}
	columns, err := s.described(st)
	return params, columns, err
}

// described returns the result columns for Describe.
func (s *Session) described(st *statement) ([]pgwire.Column, error) {
	columns, err := s.columns(st)
	if err == nil && columns != nil && s.tx.status == txFailed {
		err = errAborted()
	}
	if err != nil {
		return nil, s.fail(err, st.text)
	}
	return columns, nil
}

// DescribePortal returns the result columns and their formats.
func (s *Session) DescribePortal(ctx context.Context, name string) ([]pgwire.Column, []int16, error) {
	p, ok := s.portals[name]
	if !ok {
		return nil, nil, s.fail(sqlerr.New(sqlerr.InvalidCursorName, "portal %q does not exist", name), "")
	}
	_, scope := s.withStatementTimeout(ctx)
	defer scope.end()
	if p.declared != nil && p.cursor != nil {
		// The portal's statement is the DECLARE, which has no columns. The client asks for those
		// of the cursor.
		if s.tx.status == txFailed {
			return nil, nil, s.fail(errAborted(), "")
		}
		return p.cursor.columns, nil, nil
	}
	columns, err := s.described(p.statement)
	return columns, p.results, err
}

// CloseStatement and ClosePortal forget a name.
func (s *Session) CloseStatement(name string) { s.statements.remove(name) }

// ClosePortal closes a portal and its cursor.
func (s *Session) ClosePortal(name string) {
	// A function must not close the portal whose plan has called it.
	if p, ok := s.portals[name]; ok && (!s.routines.InCall() || p.cursor == nil || !p.cursor.isRunning && p != s.nest.portal) {
		p.close()
		s.recordSuspended(p)
		s.memory.revert(&p.charged, 0)
		delete(s.portals, name)
	}
}

// closePortals closes the portals that end with the transaction.
func (s *Session) closePortals() { s.closePortalsSince(0) }

// closePortalsSince leaves those too that were running before a statement of the transaction.
func (s *Session) closePortalsSince(statement int) {
	for name, p := range s.portals {
		older := p.cursor != nil && p.cursor.openedBy < statement
		if !older && !p.isPinned() && (p.declared == nil || !p.declared.survives) {
			s.ClosePortal(name)
		}
	}
}

func (s *Session) closeAllPortals() {
	for name := range s.portals {
		s.ClosePortal(name)
	}
}

// attach makes an execution the portal's cursor.
func (p *portal) attach(e *execution) *cursor {
	p.storage = cursor{execution: e, tag: e.plan.Tag}
	p.cursor = &p.storage
	return p.cursor
}

func (p *portal) close() {
	if p.cursor != nil {
		p.cursor.close()
		p.cursor, p.storage = nil, cursor{}
	}
}

// openExecutions returns the executions of the session's portals.
func (s *Session) openExecutions() (list []*execution) {
	for _, p := range s.portals {
		if p.cursor != nil {
			list = append(list, p.cursor.execution)
		}
	}
	return list
}

// allowed refuses everything but the end of a block that has failed.
func (s *Session) allowed(stmt ast.Stmt) error {
	if s.tx.status != txFailed {
		return nil
	}
	switch stmt.(type) {
	case nil, *ast.Commit, *ast.Rollback:
		return nil
	}
	return errAborted()
}

func errAborted() *sqlerr.Error {
	return sqlerr.New(sqlerr.InFailedSQLTransaction,
		"current transaction is aborted, commands ignored until end of transaction block")
}
