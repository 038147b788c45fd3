package plpgsql

import (
	"slices"
	"strconv"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
	"github.com/dejaq/fasti/sql/syntax/plsyntax"
)

// prepare returns the statement of a query and the variables that it sees.
func (c *call) prepare(q plsyntax.Query) (*routine.Statement, []routine.Value, error) {
	if q.Static != nil {
		return c.statement(q.Static), c.vars, nil
	}
	text, err := c.evalText(q.Command)
	if err != nil {
		return nil, nil, err
	}
	if text.Null {
		return nil, nil, sqlerr.New(sqlerr.NullValueNotAllowed, "query string argument of EXECUTE is null")
	}
	args := make([]routine.Value, len(q.Using))
	for i, e := range q.Using {
		if args[i], err = c.eval(e, types.Type{}); err != nil {
			return nil, nil, err
		}
	}
	return &routine.Statement{Text: text.S, Scope: routine.Positional(len(args))}, args, nil
}

func (c *call) run(q plsyntax.Query, limit int64, each routine.RowFunc) (routine.Result, error) {
	st, vars, err := c.prepare(q)
	if err != nil {
		return routine.Result{}, err
	}
	return c.rt.Run(st, vars, limit, each)
}

// keepRow returns a function that copies the first row into dst.
func keepRow(dst *[]vector.Datum) routine.RowFunc {
	return func(_ []types.Field, row []vector.Datum) (bool, error) {
		*dst = slices.Clone(row)
		return false, nil
	}
}

// exec runs an SQL statement or EXECUTE.
func (c *call) exec(s *plsyntax.Exec) error {
	static := s.Query.Static != nil
	var row []vector.Datum
	var each routine.RowFunc
	var limit int64
	if s.Into != nil {
		each, limit = keepRow(&row), 1
		if s.Into.Strict {
			limit = 2
		}
	}
	result, err := c.run(s.Query, limit, each)
	if err != nil {
		return err
	}
	c.rowCount = result.Count
	writes := result.Tag == "INSERT" || result.Tag == "UPDATE" || result.Tag == "DELETE" || result.Tag == "MERGE"
	if static && (writes || result.Columns != nil) {
		c.setFound(result.Count > 0)
	}
	switch {
	case s.Into == nil && static && result.Columns != nil:
		err := sqlerr.New(sqlerr.SyntaxError, "query has no destination for result data")
		if !writes {
			err.Hint = "If you want to discard the results of a SELECT, use PERFORM instead."
		}
		return err
	case s.Into == nil:
		return nil
	case result.Columns == nil:
		return sqlerr.New(sqlerr.SyntaxError, "INTO used with a command that cannot return data")
	case result.Count == 0 && s.Into.Strict:
		return sqlerr.New(noDataFound, "query returned no rows")
	case result.Count > 1 && static && (s.Into.Strict || writes):
		return sqlerr.New(tooManyRows, "query returned more than one row").WithHint("Make sure the query returns a single row, or use LIMIT 1.")
	case result.Count > 1 && s.Into.Strict:
		return sqlerr.New(tooManyRows, "query returned more than one row")
	}
	return c.assignRow(s.Into.Targets, result.Columns, row)
}

func (c *call) perform(s *plsyntax.Perform) error {
	result, err := c.rt.Run(c.statement(s.Query), c.vars, 0, nil)
	if err == nil {
		c.rowCount = result.Count
		c.setFound(result.Count > 0)
	}
	return err
}

// callProcedure runs CALL or DO, and stores a procedure's output in the variables that it was given.
func (c *call) callProcedure(s *plsyntax.Call) error {
	var row []vector.Datum
	result, err := c.rt.Run(c.statement(s.Query), c.vars, 0, keepRow(&row))
	if err != nil {
		return err
	}
	for i, d := range row {
		if i >= len(result.Outputs) || result.Outputs[i] < 0 {
			return sqlerr.New(sqlerr.SyntaxError, "procedure parameter \"%s\" is an output parameter but corresponding argument is not writable", result.Columns[i].Name)
		}
		v := c.Vars[result.Outputs[i]]
		if v.Constant {
			return sqlerr.New(errorInAssignment, "variable \"%s\" is declared CONSTANT", v.Name)
		}
		if err := c.set(v, routine.Value{Datum: d, Type: result.Columns[i].Type}); err != nil {
			return err
		}
	}
	return nil
}

func (c *call) forQuery(s *plsyntax.ForQuery) (j jump, err error) {
	found := false
	result, err := c.run(s.Query, 0, func(columns []types.Field, row []vector.Datum) (more bool, err error) {
		found = true
		if err := c.assignRow(s.Targets, columns, row); err != nil {
			return false, err
		}
		more, j, err = c.round(s, s.Body)
		return more, err
	})
	switch {
	case err != nil:
		return jump{}, err
	case result.Columns == nil:
		return j, errNotQuery(result)
	case !found:
		err = c.assignRow(s.Targets, result.Columns, nil)
	}
	c.setFound(found)
	return j, err
}

func errNotQuery(r routine.Result) error {
	return sqlerr.New(sqlerr.InvalidCursorDefinition, "cannot open %s query as cursor", r.Tag)
}

// returnNext emits the OUT parameters or, if there are none, c.result.
func (c *call) returnNext() error {
	if len(c.Outputs) > 0 {
		return c.emit(c.outputs())
	}
	d, err := c.convertResult(c.result)
	if err != nil {
		return err
	}
	return c.emit(d)
}

func (c *call) returnQuery(s *plsyntax.ReturnQuery) error {
	const mismatch = "structure of query does not match function result type"
	to := c.function.Result
	check := func(columns []types.Field) error {
		switch {
		case isRecord(to):
			return nil
		case to.ID == types.Record:
			return checkColumns(columns, to.Def.Fields, mismatch)
		}
		return checkColumns(columns, []types.Field{{Type: to}}, mismatch)
	}
	var count int64
	result, err := c.run(s.Query, 0, func(columns []types.Field, row []vector.Datum) (bool, error) {
		if count++; count == 1 {
			if err := check(columns); err != nil {
				return false, err
			}
		}
		if to.ID == types.Record {
			return true, c.emit(routine.Row(columns, row))
		}
		return true, c.emit(row[0])
	})
	switch {
	case err != nil:
		return err
	case result.Columns == nil:
		return errNotQuery(result)
	}
	c.rowCount = count
	c.setFound(count > 0)
	return check(result.Columns)
}

// cursorName returns the value of a cursor variable.
func (c *call) cursorName(v *plsyntax.Var) (vector.Datum, error) {
	if c.declared[v.Index].ID != types.Refcursor {
		return vector.Datum{}, sqlerr.New(sqlerr.DatatypeMismatch, "variable \"%s\" must be of type cursor or refcursor", v.Name)
	}
	return c.vars[v.Index].Datum, nil
}

func (c *call) open(s *plsyntax.Open) error {
	name, err := c.cursorName(s.Cursor)
	if err != nil {
		return err
	}
	query, scroll := s.Query, s.Scroll
	if bound := s.Cursor.Cursor; bound != nil {
		query, scroll = plsyntax.Query{Static: bound.Query}, bound.Scroll
		for i, arg := range bound.Args {
			if err := c.declare(arg); err != nil {
				return err
			}
			if err := c.assignExpression(plsyntax.Target{Var: arg}, s.Args[i]); err != nil {
				return err
			}
		}
	}
	st, vars, err := c.prepare(query)
	if err != nil {
		return err
	}
	opened, err := c.rt.OpenCursor(name.S, scroll != plsyntax.ScrollNo, st, vars)
	if err != nil {
		return err
	}
	return c.set(s.Cursor, textValue(opened))
}

// runOnCursor runs a command that the name of a cursor completes, such as "FETCH NEXT FROM".
func (c *call) runOnCursor(command string, v *plsyntax.Var, each routine.RowFunc) (routine.Result, error) {
	name, err := c.cursorName(v)
	if err != nil {
		return routine.Result{}, err
	}
	if name.Null {
		return routine.Result{}, sqlerr.New(sqlerr.NullValueNotAllowed, "cursor variable \"%s\" is null", v.Name)
	}
	return c.rt.Run(&routine.Statement{Text: command + " " + lex.QuoteIdent(name.S)}, nil, 0, each)
}

// fetch runs FETCH or MOVE.
func (c *call) fetch(s *plsyntax.Fetch) error {
	command := s.Kind + " " + s.Direction
	if s.Count != nil {
		n, err := c.eval(s.Count, types.Of(types.Int4))
		if err != nil {
			return err
		}
		if n.Datum.Null {
			return sqlerr.New(sqlerr.NullValueNotAllowed, "relative or absolute cursor position is null")
		}
		command += " " + strconv.FormatInt(n.Datum.I, 10)
	}
	var row []vector.Datum
	result, err := c.runOnCursor(command+" FROM", s.Cursor, keepRow(&row))
	if err != nil {
		return err
	}
	c.rowCount = result.Count
	c.setFound(result.Count > 0)
	return c.assignRow(s.Targets, result.Columns, row)
}

func (c *call) forCursor(s *plsyntax.ForCursor) (j jump, err error) {
	name := c.vars[s.Cursor.Index]
	if err := c.open(&plsyntax.Open{Cursor: s.Cursor, Args: s.Args}); err != nil {
		return j, err
	}
	unpin := c.rt.PinCursor(c.vars[s.Cursor.Index].Datum.S)
	defer unpin()
	c.define(s.Row, types.Of(types.Record), vector.NullDatum)
	found := false
	for more := true; more; {
		var row []vector.Datum
		result, err := c.runOnCursor("FETCH NEXT FROM", s.Cursor, keepRow(&row))
		if err != nil {
			return j, err
		}
		if result.Count == 0 {
			break
		}
		found = true
		if err := c.assignRow([]plsyntax.Target{{Var: s.Row}}, result.Columns, row); err != nil {
			return j, err
		}
		if more, j, err = c.round(s, s.Body); err != nil {
			return j, err
		}
	}
	unpin()
	if _, err := c.runOnCursor("CLOSE", s.Cursor, nil); err != nil {
		return j, err
	}
	c.setFound(found)
	return j, c.set(s.Cursor, name) // a variable that was NULL does not keep the generated name
}
