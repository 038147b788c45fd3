package session

import (
	"strconv"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/server/session/udf"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// routineStatement is a statement of a function.
type routineStatement struct {
	s         *Session
	statement *statement.Statement
}

var _ udf.Statement = (*routineStatement)(nil)

func (r *routineStatement) TreeSize() int64 { return r.statement.TreeSize() }

func (r *routineStatement) Plan(vars udf.Variables) (*udf.Plan, error) {
	r.statement.Use(vars)
	p, err := r.s.runner.Plans.Plan(r.statement)
	if err != nil || p == nil {
		return nil, err
	}
	return p.Examine(), nil
}

func (r *routineStatement) Run(f *udf.Frame, vars udf.Variables, limit int64, each routine.RowFunc) (routine.Result, error) {
	return frameRunner{f, r.s}.runOne(r.statement, vars, limit, each)
}

func (r *routineStatement) CheckCursor() error {
	if !statement.IsPlanned(r.statement.AST) {
		return sqlerr.New(sqlerr.InvalidCursorDefinition, "cannot open %s query as cursor", commandOf(r.statement))
	}
	return nil
}

func (r *routineStatement) OpenCursor(f *udf.Frame, vars udf.Variables, name string, scroll bool) (string, error) {
	for n := r.s.unnamed + 1; name == ""; n++ {
		if free := "<unnamed portal " + strconv.Itoa(n) + ">"; r.s.portals[free] == nil {
			name, r.s.unnamed = free, n
		}
	}
	return name, frameRunner{f, r.s}.declare(r.statement, &ast.Declare{Name: name, Scroll: scroll, NoScroll: !scroll}, vars)
}

// takeVariables gives a portal the parameters of st's plan, if a function runs st.
func (p *portal) takeVariables(st *statement.Statement, plan *statement.Plan) (err error) {
	if st.HasVariables {
		p.params, err = plan.Args(st.Variables)
	}
	return err
}

// frameRunner runs statements in a session under the rules of one call.
type frameRunner struct {
	*udf.Frame
	s *Session
}

// runOne runs one statement of any kind.
func (f frameRunner) runOne(st *statement.Statement, vars udf.Variables, limit int64, each routine.RowFunc) (routine.Result, error) {
	if err := f.Check(); err != nil {
		return routine.Result{}, err
	}
	switch st.AST.(type) {
	case *ast.Copy, *ast.Declare:
		return f.runUtility(st, vars, each)
	}
	if !statement.IsPlanned(st.AST) {
		return f.runUtility(st, vars, each)
	}
	if err := f.s.runner.CheckNestable(st.AST); err != nil {
		return routine.Result{}, err
	}
	st.Use(vars)
	p, err := f.s.runner.Plans.Plan(st)
	if err != nil {
		return routine.Result{}, err
	}
	if examined := p.Examine(); examined.IsSimple() {
		row, err := f.EvalRow(examined, vars.Values)
		if err == nil && each != nil {
			_, err = each(p.ResultFields(), row)
		}
		return routine.Result{Tag: p.Tag, Count: 1, Columns: p.ResultFields()}, err
	}
	args := func(p *statement.Plan) ([]vector.Datum, error) { return p.Args(vars) }
	return f.runPlanned(&nestedRun{statement: st, prepare: func() { st.Use(vars) }, args: args, limit: limit}, p, each)
}

// runPlanned runs a statement whose latest plan is p through the executor.
func (f frameRunner) runPlanned(r *nestedRun, p *statement.Plan, each routine.RowFunc) (routine.Result, error) {
	if f.Rules().ReadOnly && (p.Writes || p.Locks != "" || p.Procedure != nil) {
		if p.Writes || p.Locks == "" {
			return routine.Result{}, errNotVolatile(p.Tag)
		}
		return routine.Result{}, errNotVolatile(p.Locks)
	}
	r.keep, r.memory = each != nil || p.Procedure != nil, f.s.runner.Routines.Memory().Child("result of a statement in a function")
	defer r.memory.Close()
	// The body of a loop may commit, which an open plan would not survive.
	if each != nil && r.limit <= 0 && !f.MayCommit() {
		var row []vector.Datum
		r.stream = func(p *statement.Plan, b *vector.Batch) (more bool, err error) {
			for _, i := range b.Rows().Selection() {
				row = statement.AppendRow(row[:0], b.Cols, int(i))
				if more, err = each(p.ResultFields(), row); !more || err != nil {
					return false, err
				}
			}
			return true, nil
		}
	}
	if err := f.runNested(r); err != nil {
		return routine.Result{}, err
	}
	result := routine.Result{Tag: r.plan.Tag, Count: r.count, Columns: r.plan.ResultFields()}
	if procedure := r.plan.Procedure; procedure != nil {
		if r.count != 1 {
			return result, statement.ErrSetForValue()
		}
		result.Outputs = procedure.Slots
		row, err := callProcedure(f.Context(), f.s, r.plan.Prepared, r.first, f.MayCommit())
		if err == nil && each != nil && row != nil {
			_, err = each(result.Columns, row)
		}
		return result, err
	}
	if result.Columns == nil {
		return result, nil
	}
	return result, r.eachRow(each)
}

func errNotVolatile(command string) error {
	return sqlerr.New(sqlerr.FeatureNotSupported, "%s is not allowed in a non-volatile function", command)
}

// runUtility runs a statement that does not go through the planner, or that returns its rows in
// another way than a plan does.
func (f frameRunner) runUtility(st *statement.Statement, vars udf.Variables, each routine.RowFunc) (result routine.Result, err error) {
	s := f.s
	switch tree := st.AST.(type) {
	case *ast.Begin, *ast.Commit, *ast.Rollback, *ast.Savepoint, *ast.Release:
		if f.Rules().IsSQL {
			return result, sqlerr.New(sqlerr.FeatureNotSupported, "%s is not allowed in an SQL function", commandOf(st))
		}
		return result, sqlerr.New(sqlerr.FeatureNotSupported, "EXECUTE of transaction commands is not implemented")
	case *ast.Copy:
		return result, sqlerr.New(sqlerr.FeatureNotSupported, "cannot COPY to/from client in a function")
	case *ast.Fetch:
		return f.fetch(tree, each)
	case *ast.Close, *ast.Show:
	default:
		if f.Rules().ReadOnly {
			return result, errNotVolatile(commandOf(st))
		}
	}
	if needsOrigin(st.AST) {
		if err := s.runner.Worker.NeedOrigin(); err != nil {
			return result, err
		}
	}
	p := &portal{statement: st}
	switch tree := st.AST.(type) {
	case *ast.Do:
		return routine.Result{Tag: "DO"}, s.runner.Routines.RunBlock(f.Context(), tree, f.MayCommit())
	case *ast.SetTransaction: // must not begin the transaction, which it may follow COMMIT to set up
		return routine.Result{Tag: "SET"}, s.runner.Tx.SetTransaction(f.Context(), tree)
	case *ast.Declare:
		if tree.Hold && f.Rules().Restricted {
			return result, statement.ErrRestrictedOperation("create a cursor WITH HOLD")
		}
		return routine.Result{Tag: "DECLARE CURSOR"}, f.declare(st, tree, vars)
	case *ast.Execute:
		return f.executePrepared(tree, each)
	case *ast.CreateTable:
		return result, sqlerr.NotSupported("CREATE TABLE AS EXECUTE inside a function")
	case *ast.Explain:
		st.Variables, st.HasVariables = vars, true
	}
	s.textRows = nil
	err = s.runner.Nested(func() (err error) {
		var ok bool
		if result.Tag, ok, err = s.utility(f.Context(), p, false, nil); !ok {
			return sqlerr.NotSupported("%s inside a function", commandOf(st))
		}
		return err
	})
	if err != nil || p.tag == "" {
		return result, err
	}
	return f.deliverText(p, each)
}

// needsOrigin reports whether a utility statement may use or leave state that a worker does not have.
func needsOrigin(st ast.Stmt) bool {
	switch st := st.(type) {
	case *ast.Do, *ast.Notify, *ast.SetVar, *ast.Show, *ast.LockTable, *ast.SetConstraints, *ast.Close:
		return false
	case *ast.Declare:
		return st.Hold
	}
	return true
}

// commandOf returns the first word of a utility statement.
func commandOf(st *statement.Statement) string {
	switch st.AST.(type) {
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
	word, _, _ := strings.Cut(strings.TrimSpace(st.Text), " ")
	return strings.ToUpper(word)
}

// deliverText passes on the rows that SHOW or EXPLAIN has left in Session.textRows.
func (f frameRunner) deliverText(p *portal, each routine.RowFunc) (routine.Result, error) {
	rows := f.s.textRows
	f.s.textRows = nil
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
func (f frameRunner) executePrepared(tree *ast.Execute, each routine.RowFunc) (routine.Result, error) {
	s := f.s
	st, err := s.statement(tree.Name)
	if err != nil {
		return routine.Result{}, err
	}
	if _, isCopy := st.AST.(*ast.Copy); isCopy || !statement.IsPlanned(st.AST) {
		return routine.Result{}, sqlerr.NotSupported("EXECUTE of this kind of statement inside a function")
	}
	var params []vector.Datum
	err = s.runner.Nested(func() (err error) {
		params, _, err = s.executeParams(f.Context(), st, tree)
		return err
	})
	if err != nil {
		return routine.Result{}, err
	}
	p, err := s.runner.Plans.Plan(st)
	if err != nil {
		return routine.Result{}, err
	}
	args := func(*statement.Plan) ([]vector.Datum, error) { return params, nil }
	return f.runPlanned(&nestedRun{statement: st, prepare: func() {}, args: args}, p, each)
}

// declare opens st as a cursor with the name and options of d.
func (f frameRunner) declare(st *statement.Statement, d *ast.Declare, vars udf.Variables) error {
	s := f.s
	return f.retryNested(func() error {
		st.Use(vars)
		plan, err := s.runner.Plans.Plan(st)
		if err != nil {
			return err
		}
		if f.Rules().ReadOnly && plan.Locks != "" {
			return errNotVolatile(plan.Locks)
		}
		if plan.Fields == nil || plan.Procedure != nil || plan.Copy != nil {
			return sqlerr.New(sqlerr.InvalidCursorDefinition, "cannot open %s query as cursor", plan.Tag)
		}
		return s.declare(f.Context(), &portal{statement: st}, d, !f.Rules().Fresh)
	})
}

// fetch is FETCH and MOVE.
func (f frameRunner) fetch(st *ast.Fetch, each routine.RowFunc) (routine.Result, error) {
	p := f.s.portals[st.Name]
	switch {
	case p == nil:
		return routine.Result{}, noCursor(st.Name)
	case p.cursor == nil || p.declared == nil || p.cursor.Running():
		return routine.Result{}, sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "portal \"%s\" cannot be run", st.Name)
	}
	c := p.cursor
	result := routine.Result{Tag: "MOVE"}
	step := fetching{cursor: c, scroll: p.declared.scroll}
	// The rows are collected first, because each may move or close the cursor.
	var rows [][]vector.Datum
	memory := f.s.runner.Routines.Memory().Child("result of FETCH")
	defer memory.Close()
	if !st.Move {
		result.Tag, result.Columns = "FETCH", make([]types.Field, len(c.columns))
		for i, column := range c.columns {
			result.Columns[i] = types.Field{Name: column.Name, Type: column.Type}
		}
		step.send = func(from, to int) error {
			size := int64(0)
			for _, i := range c.batch.Rows().Selection()[from:to] {
				row := statement.AppendRow(nil, c.batch.Cols, int(i))
				rows, size = append(rows, row), size+sizeOfRow(row)
			}
			return memory.Set(memory.Used() + size)
		}
	}
	unlink := c.Link(f.Context())
	count, err := step.run(st)
	unlink()
	result.Count = count
	for more := each != nil; err == nil && more && len(rows) > 0; rows = rows[1:] {
		more, err = each(result.Columns, rows[0])
	}
	return result, err
}
