package session

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/executor/values"
	"github.com/dejaq/fasti/executor/write"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/server/settings"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/parse"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// frame is one call of a function. It is the routine.Runtime that the function's interpreter gets.
type frame struct {
	s     *Session
	ctx   context.Context
	depth int
	// readOnly is set for a function that is not volatile. fresh says that each statement takes a
	// new snapshot.
	readOnly, fresh bool
	// keepsRole is set inside a security-definer function, which must not change the role.
	keepsRole bool
	// restricted is set inside REFRESH MATERIALIZED VIEW; see isRestricted.
	restricted bool
	// mayCommit says that only CALL and DO lead to the frame, outside any transaction block.
	mayCommit       bool
	subtransactions int
	kind            cacheKind // of its statements
	isSQL           bool
	relations       []routine.Relation

	// q evaluates simple expressions. It is the caller's context until the settings or the
	// catalog (view) change, and then the frame's own (ownsContext).
	q           *op.Context
	view        *catalog.View
	ownsContext bool
	// evaluating is set while the frame evaluates a simple expression, whose parameters are in args.
	evaluating bool
	args       []vector.Datum
	memory     *op.Account // nil before Grow
}

var _ routine.Runtime = (*frame)(nil)

func (f *frame) close() {
	if f.ownsContext {
		f.q.Close()
	}
	f.memory.Close()
}

// transaction returns the storage transaction, which does not exist yet after COMMIT.
func (f *frame) transaction() (*txn.Txn, error) {
	f.s.tx.alone = false
	f.s.tx.ran++
	return f.s.transaction()
}

// variables are the names that a statement inside a function can use.
type variables struct {
	scope     routine.Scope
	values    []routine.Value
	relations []routine.Relation
}

// dynamicKey identifies the text of an EXECUTE, whose plans a session keeps as well.
type dynamicKey struct {
	text   string
	params routine.Positional
}

// maxDynamicText is the longest text of an EXECUTE whose plans are kept.
const maxDynamicText = 8 << 10

// parse returns the statements of st. prefix is put before the text.
func (f *frame) parse(st *routine.Statement, prefix string) ([]*statement, error) {
	if list, ok := st.Cache.([]*statement); ok {
		return list, nil
	}
	text := prefix + st.Text
	params, positional := st.Scope.(routine.Positional)
	key, cache := dynamicKey{text, params}, f.s.routines()
	shared := (positional || st.Scope == nil) && st.Tree == nil && f.relations == nil && len(text) <= maxDynamicText
	if list := cache.dynamic[key]; shared && list != nil {
		st.Cache = list
		return list, nil
	}
	parsed := []parse.Statement{{AST: st.Tree}}
	if st.Tree == nil {
		var err error
		if parsed, err = parse.Parse(text, f.s.parseOptions()); err != nil {
			return nil, err
		}
	}
	kind := f.kind
	if shared {
		kind = cachedDynamic
	} else if positional || st.Scope == nil {
		kind = notCached // st does not outlast this run
	}
	list, bytes := make([]*statement, len(parsed)), int64(0)
	for i, p := range parsed {
		list[i] = &statement{text: text, ast: p.AST, kind: kind}
		bytes += list[i].treeSize()
	}
	if st.Cache = list; shared {
		if cache.dynamic == nil || len(cache.dynamic) >= maxCached {
			f.s.plans.removeAll(cachedDynamic)
			cache.dynamic = map[dynamicKey][]*statement{}
		}
		cache.dynamic[key] = list
		f.s.plans.add(kind, key, bytes+int64(len(text)), func() { delete(cache.dynamic, key) })
	} else if kind != notCached && st.Tree == nil { // a given tree is charged with its program
		f.s.plans.add(kind, st, bytes+int64(len(text)), func() { st.Cache = nil })
	}
	return list, nil
}

// use makes vars the variables with which st is planned next, and drops a plan for other types.
func (st *statement) use(vars variables) {
	switch tree := st.ast.(type) {
	case ast.Query, *ast.Insert, *ast.Update, *ast.Delete, *ast.Merge, *ast.Call, *ast.Declare:
	case *ast.CreateTable:
		if tree.As == nil {
			return
		}
	default:
		return // as in PostgreSQL, other statements see no variables
	}
	st.variables, st.hasVariables = vars, true
	if st.plan != nil && !st.plan.binding.Fits(vars.values) {
		st.plan = nil
	}
}

// argsOf returns the values of a plan's parameters.
func (v variables) argsOf(p *plan) ([]vector.Datum, error) {
	if p.binding == nil {
		return nil, nil
	}
	return p.binding.AppendArgs(nil, v.values)
}

// takeVariables gives a portal the parameters of st's plan, if a function runs st.
func (p *portal) takeVariables(st *statement, plan *plan) (err error) {
	if st.hasVariables {
		p.params, err = st.variables.argsOf(plan)
	}
	return err
}

// Run implements routine.Runtime.
func (f *frame) Run(st *routine.Statement, vars []routine.Value, limit int64, each routine.RowFunc) (routine.Result, error) {
	return f.run(st, "", vars, limit, each)
}

func (f *frame) run(st *routine.Statement, prefix string, vars []routine.Value, limit int64, each routine.RowFunc) (result routine.Result, err error) {
	// The errors of each belong to the interpreter's own statements, and get no context here.
	var callerErr error
	var deliver routine.RowFunc
	if each != nil {
		deliver = func(columns []types.Field, row []vector.Datum) (more bool, err error) {
			more, callerErr = each(columns, row)
			return more, callerErr
		}
	}
	outer, err := f.s.nest.stack.enter(f.s)
	if err != nil {
		return result, err
	}
	defer f.s.nest.stack.leave(outer)
	list, err := f.parse(st, prefix)
	f.s.nest.stack.holdStatements(st, list, vars)
	for i := 0; err == nil && i < len(list); i++ {
		v := variables{st.Scope, vars, f.relations}
		if i < len(list)-1 {
			result, err = f.runOne(list[i], v, 0, nil)
		} else {
			result, err = f.runOne(list[i], v, limit, deliver)
		}
	}
	switch {
	case callerErr != nil:
		return result, callerErr
	case err != nil:
		return result, f.statementError(err, st, prefix)
	}
	return result, nil
}

// statementError gives the error of a statement the form in which the function sees it.
func (f *frame) statementError(err error, st *routine.Statement, prefix string) error {
	err = f.detach(err)
	switch {
	case f.isSQL:
		return err
	case prefix != "":
		return routine.AddContext(err, "SQL expression \"%s\"", st.Text)
	}
	return routine.AddContext(err, "SQL statement \"%s\"", st.Text)
}

// detach removes from an error what would be misread outside its statement: the position in the
// text, and the failing row. It also removes values that the current role may not read, because
// an exception handler can read the detail.
func (f *frame) detach(err error) error {
	s := f.s
	var e *sqlerr.Error
	if err = s.translate(s.because(f.ctx, err)); !errors.As(err, &e) {
		return err
	}
	c := *e
	c.Pos = 0
	if t, columns := write.Shown(e); t != nil {
		if c.Cause = nil; !s.mayRead(t, columns) {
			c.Detail = ""
		}
	}
	return &c
}

func withoutPosition(err error) error {
	var e *sqlerr.Error
	if !errors.As(err, &e) {
		return err
	}
	c := *e
	c.Pos = 0
	return &c
}

// runOne runs one statement of any kind.
func (f *frame) runOne(st *statement, vars variables, limit int64, each routine.RowFunc) (routine.Result, error) {
	if err := f.Check(); err != nil {
		return routine.Result{}, err
	}
	switch st.ast.(type) {
	case *ast.Copy, *ast.Declare:
		return f.runUtility(st, vars, each)
	}
	if !planned(st.ast) {
		return f.runUtility(st, vars, each)
	}
	if err := cmp.Or(checkNestable(st.ast), f.s.alone(st.ast)); err != nil {
		return routine.Result{}, err
	}
	st.use(vars)
	p, err := f.s.prepared(st)
	if err != nil {
		return routine.Result{}, err
	}
	if simple := f.simple(p); simple != nil {
		row, err := f.evaluate(simple, p, vars.values, nil)
		if err == nil && each != nil {
			_, err = each(p.resultFields(), row)
		}
		return routine.Result{Tag: p.Tag, Count: 1, Columns: p.resultFields()}, err
	}
	return f.runPlanned(&nestedRun{statement: st, prepare: func() { st.use(vars) }, args: vars.argsOf, limit: limit}, p, each)
}

// runPlanned runs a statement whose latest plan is p through the executor.
func (f *frame) runPlanned(r *nestedRun, p *plan, each routine.RowFunc) (routine.Result, error) {
	if f.readOnly && (p.Writes || p.Locks != "" || p.Procedure != nil) {
		if p.Writes || p.Locks == "" {
			return routine.Result{}, errNotVolatile(p.Tag)
		}
		return routine.Result{}, errNotVolatile(p.Locks)
	}
	r.fresh, r.keep, r.memory = f.fresh, each != nil || p.Procedure != nil, f.s.nest.memory.Child("result of a statement in a function")
	defer r.memory.Close()
	var row []vector.Datum
	// The body of a loop may commit, which an open plan would not survive.
	if each != nil && r.limit <= 0 && (!f.mayCommit || f.subtransactions > 0) {
		r.stream = func(p *plan, b *vector.Batch) (more bool, err error) {
			for _, i := range b.Rows().Selection() {
				row = appendRow(row[:0], b.Cols, int(i))
				if more, err = each(p.resultFields(), row); !more || err != nil {
					return false, err
				}
			}
			return true, nil
		}
	}
	if err := f.s.runNested(f.ctx, r); err != nil {
		return routine.Result{}, err
	}
	result := routine.Result{Tag: r.plan.Tag, Count: r.count, Columns: r.plan.resultFields()}
	if procedure := r.plan.Procedure; procedure != nil {
		result.Outputs = procedure.Slots
		row, err := f.s.callProcedure(f.ctx, r.plan, appendRow(nil, r.rows.Columns(), 0), f.mayCommit && f.subtransactions == 0)
		if err == nil && each != nil && row != nil {
			_, err = each(result.Columns, row)
		}
		return result, err
	}
	for i := 0; r.rows != nil && result.Columns != nil && i < r.rows.Len(); i++ {
		row = appendRow(row[:0], r.rows.Columns(), i)
		if more, err := each(result.Columns, row); !more || err != nil {
			return result, err
		}
	}
	return result, nil
}

func errNotVolatile(command string) error {
	return sqlerr.New(sqlerr.FeatureNotSupported, "%s is not allowed in a non-volatile function", command)
}

// runUtility runs a statement that does not go through the planner, or that returns its rows in
// another way than a plan does.
func (f *frame) runUtility(st *statement, vars variables, each routine.RowFunc) (result routine.Result, err error) {
	s := f.s
	if f.restricted {
		if err := checkRestrictedUtility(st); err != nil {
			return result, err
		}
	}
	switch tree := st.ast.(type) {
	case *ast.Begin, *ast.Commit, *ast.Rollback, *ast.Savepoint, *ast.Release:
		if f.isSQL {
			return result, sqlerr.New(sqlerr.FeatureNotSupported, "%s is not allowed in an SQL function", commandOf(st))
		}
		return result, sqlerr.New(sqlerr.FeatureNotSupported, "EXECUTE of transaction commands is not implemented")
	case *ast.Copy:
		return result, sqlerr.New(sqlerr.FeatureNotSupported, "cannot COPY to/from client in a function")
	case *ast.Fetch:
		return f.fetch(tree, each)
	case *ast.Close, *ast.Show:
	default:
		if f.readOnly {
			return result, errNotVolatile(commandOf(st))
		}
	}
	p := &portal{statement: st}
	switch tree := st.ast.(type) {
	case *ast.Do:
		return routine.Result{Tag: "DO"}, s.runBlock(f.ctx, tree, f.mayCommit && f.subtransactions == 0)
	case *ast.SetTransaction: // must not begin the transaction, which it may follow COMMIT to set up
		return routine.Result{Tag: "SET"}, s.setTransaction(f.ctx, tree)
	case *ast.Declare:
		return routine.Result{Tag: "DECLARE CURSOR"}, f.declare(st, tree, vars)
	case *ast.Execute:
		return f.executePrepared(tree, each)
	case *ast.CreateTable:
		return result, sqlerr.NotSupported("CREATE TABLE AS EXECUTE inside a function")
	case *ast.Explain:
		st.variables, st.hasVariables = vars, true
	}
	s.nest.textRows = nil
	err = s.nested(func() (err error) {
		var ok bool
		if result.Tag, ok, err = s.utility(f.ctx, p, false, nil); !ok {
			return sqlerr.NotSupported("%s inside a function", commandOf(st))
		}
		return err
	})
	if err != nil || p.tag == "" {
		return result, err
	}
	return f.deliverText(p, each)
}

// commandOf returns the first word of a utility statement.
func commandOf(st *statement) string {
	switch st.ast.(type) {
	case *ast.SetVar, *ast.SetTransaction:
		return "SET"
	case *ast.Begin:
		return "BEGIN"
	case *ast.Commit:
		return "COMMIT"
	case *ast.Rollback:
		return "ROLLBACK"
	case *ast.LockTable:
		return "LOCK TABLE"
	}
	word, _, _ := strings.Cut(strings.TrimSpace(st.text), " ")
	return strings.ToUpper(word)
}

// deliverText passes on the rows that SHOW or EXPLAIN has left in nesting.textRows.
func (f *frame) deliverText(p *portal, each routine.RowFunc) (routine.Result, error) {
	rows := f.s.nest.textRows
	f.s.nest.textRows = nil
	result := routine.Result{Tag: p.tag, Count: int64(len(rows))}
	columns, err := f.s.columns(p.statement)
	if err != nil {
		return result, err
	}
	for _, c := range columns {
		result.Columns = append(result.Columns, types.Field{Name: c.Name, Type: c.Type})
	}
	for i := 0; each != nil && i < len(rows); i++ {
		row := make([]vector.Datum, len(rows[i]))
		for k, text := range rows[i] {
			row[k] = vector.StringDatum(text)
		}
		if more, err := each(result.Columns, row); !more || err != nil {
			return result, err
		}
	}
	return result, nil
}

// executePrepared is SQL's EXECUTE of a prepared statement.
func (f *frame) executePrepared(tree *ast.Execute, each routine.RowFunc) (routine.Result, error) {
	s := f.s
	st, err := s.statement(tree.Name)
	if err != nil {
		return routine.Result{}, err
	}
	if _, isCopy := st.ast.(*ast.Copy); isCopy || !planned(st.ast) {
		return routine.Result{}, sqlerr.NotSupported("EXECUTE of this kind of statement inside a function")
	}
	var params []vector.Datum
	err = s.nested(func() (err error) {
		params, _, err = s.executeParams(f.ctx, st, tree)
		return err
	})
	if err != nil {
		return routine.Result{}, err
	}
	p, err := s.prepared(st)
	if err != nil {
		return routine.Result{}, err
	}
	args := func(*plan) ([]vector.Datum, error) { return params, nil }
	return f.runPlanned(&nestedRun{statement: st, prepare: func() {}, args: args}, p, each)
}

// OpenCursor implements routine.Runtime.
func (f *frame) OpenCursor(name string, scroll bool, st *routine.Statement, vars []routine.Value) (string, error) {
	outer, err := f.s.nest.stack.enter(f.s)
	if err != nil {
		return "", err
	}
	defer f.s.nest.stack.leave(outer)
	list, err := f.parse(st, "")
	f.s.nest.stack.holdStatements(st, list, vars)
	if err != nil {
		return "", f.statementError(err, st, "")
	}
	if len(list) != 1 {
		return "", sqlerr.New(sqlerr.InvalidCursorDefinition, "cannot open multi-query plan as cursor")
	}
	if !planned(list[0].ast) {
		return "", sqlerr.New(sqlerr.InvalidCursorDefinition, "cannot open %s query as cursor", commandOf(list[0]))
	}
	for n := f.s.nest.unnamed + 1; name == ""; n++ {
		if free := "<unnamed portal " + strconv.Itoa(n) + ">"; f.s.portals[free] == nil {
			name, f.s.nest.unnamed = free, n
		}
	}
	if err := f.declare(list[0], &ast.Declare{Name: name, Scroll: scroll}, variables{st.Scope, vars, f.relations}); err != nil {
		return "", f.statementError(err, st, "")
	}
	return name, nil
}

// declare opens st as a cursor with the name and options of d.
func (f *frame) declare(st *statement, d *ast.Declare, vars variables) error {
	s := f.s
	return s.nested(func() error {
		return s.retryNested(f.ctx, f.fresh, func() (bool, error) {
			st.use(vars)
			plan, err := s.prepared(st)
			if err != nil {
				return false, err
			}
			if f.readOnly && plan.Locks != "" {
				return false, errNotVolatile(plan.Locks)
			}
			if plan.Fields == nil || plan.Procedure != nil || plan.Copy != nil {
				return false, sqlerr.New(sqlerr.InvalidCursorDefinition, "cannot open %s query as cursor", plan.Tag)
			}
			s.tx.taken = !f.fresh && s.tx.txn.ReadTS() != 0
			return false, s.declare(f.ctx, &portal{statement: st}, d)
		})
	})
}

// fetch is FETCH and MOVE.
func (f *frame) fetch(st *ast.Fetch, each routine.RowFunc) (routine.Result, error) {
	p := f.s.portals[st.Name]
	switch {
	case p == nil:
		return routine.Result{}, noCursor(st.Name)
	case p.cursor == nil || p.declared == nil || p.cursor.running:
		return routine.Result{}, sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "portal \"%s\" cannot be run", st.Name)
	}
	c := p.cursor
	result := routine.Result{Tag: "MOVE"}
	step := fetching{cursor: c, scroll: p.declared.scroll}
	// The rows are collected first, because each may move or close the cursor.
	var rows [][]vector.Datum
	memory := f.s.nest.memory.Child("result of FETCH")
	defer memory.Close()
	if !st.Move {
		result.Tag, result.Columns = "FETCH", make([]types.Field, len(c.columns))
		for i, column := range c.columns {
			result.Columns[i] = types.Field{Name: column.Name, Type: column.Type}
		}
		step.send = func(from, to int) error {
			const datumBytes = 64
			size := 0
			for _, i := range c.batch.Rows().Selection()[from:to] {
				row := appendRow(nil, c.batch.Cols, int(i))
				for _, d := range row {
					size += datumBytes + len(d.S)
				}
				rows = append(rows, row)
			}
			return memory.Set(memory.Used() + int64(size))
		}
	}
	unlink := c.link(f.ctx)
	count, err := step.run(st)
	unlink()
	result.Count = count
	for more := each != nil; err == nil && more && len(rows) > 0; rows = rows[1:] {
		more, err = each(result.Columns, rows[0])
	}
	return result, err
}

// virtualTables returns the provider of system tables and, inside a trigger, of transition tables.
func (s *Session) virtualTables() values.Provider {
	system := s.system().Scan
	f := s.nest.frame
	if f == nil || f.relations == nil {
		return system
	}
	return func(q *op.Context, namespace, name string, ordinals []int) ([]*vector.Vector, int, error) {
		i := slices.IndexFunc(f.relations, func(r routine.Relation) bool { return r.Name == name })
		if namespace != bind.TransitionNamespace || i < 0 {
			return system(q, namespace, name, ordinals)
		}
		return columnsOfRelation(&f.relations[i], ordinals)
	}
}

// columnsOfRelation joins the batches of a transition table for the wanted columns.
func columnsOfRelation(r *routine.Relation, ordinals []int) ([]*vector.Vector, int, error) {
	kinds := make([]vector.Kind, len(ordinals))
	for i, o := range ordinals {
		kinds[i] = vector.KindOf(r.Columns[o].Type)
	}
	all, rows := vector.NewBuilder(kinds...), 0
	for _, b := range r.Batches {
		part := &vector.Batch{Len: b.Len, Sel: b.Sel, Cols: make([]*vector.Vector, len(ordinals))}
		for i, o := range ordinals {
			part.Cols[i] = b.Cols[o]
		}
		if err := all.Append(part); err != nil {
			return nil, 0, err
		}
		rows += b.Count()
	}
	return all.Columns(), rows, nil
}

// Values implements routine.Runtime.
func (f *frame) Values() *value.Settings { return f.s.valuesNow() }

// Setting implements routine.Runtime.
func (f *frame) Setting(name string) (string, bool) { return f.s.setting(name) }

// Check implements routine.Runtime.
func (f *frame) Check() error {
	f.s.backend.Task.Pace(f.ctx)
	if f.ctx.Err() == nil {
		return nil
	}
	return (&op.Context{Go: f.ctx}).Cause()
}

// Grow implements routine.Runtime.
func (f *frame) Grow(bytes int64) error {
	if f.memory == nil {
		f.memory = f.s.nest.memory.Child("function")
	}
	return f.memory.Set(max(0, f.memory.Used()+bytes))
}

// noticeDelay is how long the messages of a function may be held back. A restart drops the messages
// that have not been sent, so a short statement never repeats one.
const noticeDelay = time.Second

// Notice implements routine.Runtime.
func (f *frame) Notice(n *sqlerr.Error) {
	s := f.s
	if !s.wants(n) || s.nest.writer == nil && len(s.notices) >= noticesMax {
		return
	}
	s.notices = append(s.notices, n)
	now := s.engine.Clock()
	if len(s.notices) >= noticesMax || len(n.Message) > maxDynamicText || now.Sub(s.nest.clock) > noticeDelay && now.Sub(s.nest.flushed) > noticeDelay {
		s.flushNotices()
	}
}

// flushNotices sends the waiting notices in the middle of a statement.
func (s *Session) flushNotices() {
	if w := s.nest.writer; w != nil && len(s.notices) > 0 {
		s.sendNotices(w)
		w.Flush()
		s.nest.flushed = s.engine.Clock()
	}
}

// wantsQuiet applies client_min_messages to LOG and DEBUG, which only functions send.
func (s *Session) wantsQuiet(severity string) bool {
	if s.vars.Values().ClientMinMessages != settings.Notice {
		return false
	}
	least, _ := s.vars.Get("client_min_messages")
	return strings.HasPrefix(least, "debug") || least == "log" && severity == "LOG"
}
