package sqlfunc

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// program is a compiled function. It is also the scope of its statements, in which the slot of a
// parameter is its position among all parameters.
type program struct {
	function   *routine.Function
	statements []routine.Statement
}

// Compile returns the program of a function whose body consists of the given statements.
func Compile(f *routine.Function, body []ast.Stmt) routine.Program {
	p := &program{function: f, statements: make([]routine.Statement, len(body))}
	for i, tree := range body {
		p.statements[i] = routine.Statement{Text: f.Body, Tree: tree, Number: i, Scope: p}
	}
	return p
}

// Variable implements routine.Scope. Only input parameters have values.
func (p *program) Variable(qualifier, name string) (int, bool) {
	if qualifier != "" && qualifier != p.function.Name {
		return 0, false
	}
	for slot, param := range p.function.Params {
		if param.In && param.Name == name {
			return slot, true
		}
	}
	return 0, false
}

// Positional implements routine.Scope. $n counts only input parameters.
func (p *program) Positional(n int) (int, bool) {
	for slot, param := range p.function.Params {
		if param.In {
			if n--; n == 0 {
				return slot, true
			}
		}
	}
	return 0, false
}

// Conflict implements routine.Scope: a column hides a parameter of the same name.
func (*program) Conflict() routine.Conflict { return routine.UseColumn }

// FunctionOID tells the planner whose body it binds; see routine.Binding.SQLFunction.
func (p *program) FunctionOID() uint32 { return p.function.OID }

// ResultOf tells the planner what the last statement must return; see routine.Binding.SQLResult.
func (p *program) ResultOf(stmt ast.Stmt) (types.Type, bool) {
	return p.function.Result, p.statements[len(p.statements)-1].Tree == stmt
}

// Call implements routine.Program.
func (p *program) Call(rt routine.Runtime, c *routine.Call) (vector.Datum, error) {
	f := p.function
	vars := make([]routine.Value, len(f.Params))
	for i, param := range f.Params {
		vars[i] = routine.Value{Datum: c.Args[i], Type: param.Type}
	}
	result, returnsRows := vector.NullDatum, false
	for i := range p.statements {
		var each routine.RowFunc
		var limit int64
		if i == len(p.statements)-1 && f.Result.ID != types.Void {
			if !f.ReturnsSet {
				limit = 1
			}
			each = func(columns []types.Field, row []vector.Datum) (more bool, err error) {
				if result, err = p.convert(rt, columns, row); err == nil && f.ReturnsSet {
					return true, c.Emit(result)
				}
				return false, err
			}
		}
		r, err := rt.Run(&p.statements[i], vars, limit, each)
		if err != nil {
			return result, routine.AddContext(err, "SQL function \"%s\" statement %d", f.Name, i+1)
		}
		returnsRows = r.Columns != nil
	}
	if !returnsRows && f.Result.ID != types.Void {
		return result, p.errMismatch().WithDetail("Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING.")
	}
	return result, nil
}

// convert makes a result from a row of the last statement. The columns of that row are the fields
// of a composite result, unless the only column is itself such a row.
func (p *program) convert(rt routine.Runtime, columns []types.Field, row []vector.Datum) (vector.Datum, error) {
	to := p.function.Result
	if to.ID != types.Record {
		if len(columns) != 1 {
			return vector.NullDatum, p.errMismatch().WithDetail("Final statement must return exactly one column.")
		}
		return rt.Cast(routine.Value{Datum: row[0], Type: columns[0].Type}, to)
	}
	if len(columns) == 1 && !p.function.IsProcedure && columns[0].Type.ID == types.Record &&
		(to.Def == nil || len(to.Def.Fields) != 1 || !routine.SameType(to.Def.Fields[0].Type, columns[0].Type)) {
		return rt.Cast(routine.Value{Datum: row[0], Type: columns[0].Type}, to)
	}
	if to.Def == nil {
		return routine.Row(columns, row), nil
	}
	fields := to.Def.Fields
	switch {
	case len(columns) == 1 && len(fields) > 1 && row[0].Null:
		return vector.NullDatum, nil
	case len(columns) < len(fields):
		return vector.NullDatum, p.errMismatch().WithDetail("Final statement returns too few columns.")
	case len(columns) > len(fields):
		return vector.NullDatum, p.errMismatch().WithDetail("Final statement returns too many columns.")
	}
	values := make([]vector.Datum, len(fields))
	for i, f := range fields {
		var err error
		if values[i], err = rt.Cast(routine.Value{Datum: row[i], Type: columns[i].Type}, f.Type); err != nil {
			return vector.NullDatum, err
		}
	}
	return routine.Row(fields, values), nil
}

func (p *program) errMismatch() *sqlerr.Error {
	const invalidFunctionDefinition = "42P13"
	return sqlerr.New(invalidFunctionDefinition, "return type mismatch in function declared to return %s", p.function.Result)
}
