package session

import (
	"strings"

	"github.com/dejaq/fasti/executor/compute"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/parse"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file evaluates the expressions and casts of a function. A simple expression is one that
// reads no table. It needs neither a snapshot nor operators, only a compiled program.

// maxIdleText is the most text that a program may hold between two evaluations.
const maxIdleText = 64 << 10

// expressions is a list of expressions without columns.
type expressions struct {
	list []expr.Expr
	// idle is their program. It is nil while it runs, so a recursive call compiles another one.
	idle []*compute.Program
	// key is set for a cast, which has no plan to hold it.
	key lookupKey
}

// maxIdlePrograms bounds the programs that a recursion leaves behind for one expression.
const maxIdlePrograms = 32

// simple returns the expressions of a plan that only computes one row, and nil for other plans.
func (f *frame) simple(p *plan) *expressions {
	if !p.examined {
		p.examined = true
		if list, ok := simpleExpressions(p); ok {
			p.simple = &expressions{list: list}
			if len(list) == 1 {
				p.appending = asAppending(list[0])
			}
		}
	}
	return p.simple
}

func simpleExpressions(p *plan) (list []expr.Expr, ok bool) {
	if p.Writes || p.Procedure != nil || p.Fields == nil || p.AsOf != nil {
		return nil, false
	}
	switch n := p.Plan.(type) {
	case *physical.Values:
		if ok = len(n.Rows) == 1; ok {
			list = n.Rows[0]
		}
	case *physical.Project:
		input, isValues := n.Input.(*physical.Values)
		list, ok = n.Exprs, isValues && len(input.Rows) == 1 && len(input.Rows[0]) == 0
	}
	for _, e := range list {
		expr.Walk(e, func(e expr.Expr) bool {
			if call, isCall := e.(expr.Call); isCall && (readsCatalog(call.Func) || readsSnapshot(call.Func)) {
				ok = false
			}
			return ok
		})
	}
	return list, ok && len(list) == len(p.Fields)
}

// readsCatalog reports whether a function may look at the catalog. Such a call runs as a statement,
// whose snapshot brings this node's copy of the catalog up to date.
func readsCatalog(id function.ID) bool {
	name := string(id)
	return !id.IsRoutine() && (strings.HasPrefix(name, "to_reg") || strings.HasPrefix(name, "has_") ||
		strings.HasPrefix(name, "pg_get_") || strings.Contains(name, ",reg"))
}

// readsSnapshot reports whether a function describes or exports the snapshot of its statement. A
// simple expression takes none, so the function would get an earlier statement's.
func readsSnapshot(id function.ID) bool {
	name, _, _ := strings.Cut(string(id), "(")
	return name == "pg_current_snapshot" || name == "txid_current_snapshot" || name == "pg_export_snapshot"
}

// evaluate computes the simple expressions of a plan, and appends their values to dst.
func (f *frame) evaluate(x *expressions, p *plan, vars []routine.Value, dst []vector.Datum) (_ []vector.Datum, err error) {
	if len(p.Access) > 0 { // it calls nextval or a similar function
		if err := f.s.permitted(p.Prepared); err != nil {
			return nil, err
		}
		if err := f.s.openDrafts(f.ctx); err != nil {
			return nil, err
		}
	}
	if f.args, err = p.binding.AppendArgs(f.args[:0], vars); err != nil {
		return nil, err
	}
	return f.compute(x, dst)
}

// compute runs expressions with f.args as their parameters.
func (f *frame) compute(x *expressions, dst []vector.Datum) (_ []vector.Datum, err error) {
	if len(x.list) == 1 {
		switch e := x.list[0].(type) {
		case expr.Const:
			return append(dst, e.Value), nil
		case expr.Param:
			return append(dst, f.args[e.N-1]), nil
		}
	}
	if err := f.renewContext(); err != nil {
		return nil, err
	}
	var program *compute.Program
	if n := len(x.idle); n > 0 {
		program, x.idle = x.idle[n-1], x.idle[:n-1]
	} else if program, err = compute.Compile(x.list, nil); err != nil {
		return nil, err
	}
	q, params := f.q, f.q.Params
	q.Params, f.evaluating = f.args, true
	cols, err := program.Run(q, &vector.Batch{Len: 1})
	q.Params, f.evaluating = params, false
	if err == nil {
		dst = appendRow(dst, cols, 0)
	}
	if program.Text() <= maxIdleText && len(x.idle) < maxIdlePrograms {
		x.idle = append(x.idle, program)
	} else {
		program.Release()
	}
	return dst, q.Explain(err)
}

// renewContext makes sure that f.q has the current settings, transaction and catalog.
func (f *frame) renewContext() error {
	s := f.s
	if f.q != nil && f.q.Values == s.valuesNow() && f.view == s.view() && s.tx.txn != nil {
		return nil
	}
	if _, err := f.transaction(); err != nil { // advisory locks may belong to it
		return err
	}
	q, err := s.opContext(f.ctx, nil)
	if err != nil {
		return err
	}
	if f.ownsContext {
		f.q.Close()
	}
	q.Workers, q.CallsRoutines = 1, true
	f.q, f.view, f.ownsContext = q, s.view(), true
	return nil
}

// Eval implements routine.Runtime.
func (f *frame) Eval(st *routine.Statement, vars []routine.Value, to types.Type) (routine.Value, error) {
	v, err := f.eval(st, vars)
	if err != nil || to.ID == types.Invalid {
		return v, err
	}
	if to.ID == types.Record && to.Def == nil && v.Type.ID == types.Record {
		return v, nil // a record variable takes the type of its value
	}
	d, err := f.Cast(v, to)
	return routine.Value{Datum: d, Type: to}, err
}

// expressionPrefix turns an expression into a statement.
const expressionPrefix = "SELECT "

// planExpression returns the plan of an expression, which has one column.
func (f *frame) planExpression(st *routine.Statement, vars []routine.Value) (*plan, error) {
	list, err := f.parse(st, expressionPrefix)
	if err == nil && len(list) != 1 {
		err = sqlerr.New(sqlerr.SyntaxError, "syntax error at or near \";\"")
	}
	var p *plan
	if err == nil {
		list[0].use(variables{st.Scope, vars, f.relations})
		p, err = f.s.prepared(list[0])
	}
	if err == nil && (p == nil || len(p.Fields) != 1) {
		columns := 0
		if p != nil {
			columns = len(p.Fields)
		}
		err = sqlerr.New(sqlerr.SyntaxError, "query returned %d columns", columns)
	}
	if err != nil {
		return nil, f.statementError(err, st, expressionPrefix)
	}
	return p, nil
}

func (f *frame) eval(st *routine.Statement, vars []routine.Value) (routine.Value, error) {
	p, err := f.planExpression(st, vars)
	if err != nil {
		return routine.Value{}, err
	}
	if simple := f.simple(p); simple != nil {
		var one [1]vector.Datum
		row, err := f.evaluate(simple, p, vars, one[:0])
		if err != nil {
			return routine.Value{}, f.detach(err)
		}
		return routine.Value{Datum: row[0], Type: p.Fields[0].Type}, nil
	}
	return f.evalQuery(st, vars)
}

// evalQuery computes an expression that is not simple.
func (f *frame) evalQuery(st *routine.Statement, vars []routine.Value) (routine.Value, error) {
	d := vector.NullDatum
	result, err := f.run(st, expressionPrefix, vars, 2, func(_ []types.Field, row []vector.Datum) (bool, error) {
		d = row[0]
		return false, nil
	})
	switch {
	case err != nil:
		return routine.Value{}, err
	case result.Count > 1:
		return routine.Value{}, sqlerr.New(sqlerr.CardinalityViolation, "query returned more than one row")
	}
	return routine.Value{Datum: d, Type: result.Columns[0].Type}, nil
}

// Cast implements routine.Runtime.
func (f *frame) Cast(v routine.Value, to types.Type) (vector.Datum, error) {
	from := v.Type
	if from.ID == types.Unknown {
		from = types.Of(types.Text)
	}
	// SameType compares only the fields of rows, so it cannot tell a domain from its base row type.
	if from == to || to.Domain == nil &&
		(v.Datum.Null || from.ID == to.ID && to.Def == nil && (to.Mod < 0 || to.Mod == from.Mod) || routine.SameType(from, to)) {
		return v.Datum, nil
	}
	if to.ID == types.Void {
		return vector.StringDatum(""), nil
	}
	if from.ID == types.Record && to.ID == types.Record && to.Def != nil {
		d, err := f.castRow(v, to.Def.Fields)
		if err != nil || to.Domain == nil {
			return d, err
		}
		v.Datum, from = d, to.Base()
	}
	s, key := f.s, [2]types.Type{from, to}
	cache := s.routines()
	x := cache.casts[key]
	if current := lookupKeyOf(s, cache.view); x == nil || x.key != current {
		e, err := planner.AssignmentCast(from.Base(), to, s.planOptions(s.view(), nil, s.valuesNow()))
		if err != nil {
			return vector.Datum{}, withoutPosition(err)
		}
		if cache.casts == nil || len(cache.casts) >= maxCached {
			cache.casts = map[[2]types.Type]*expressions{}
		}
		x = &expressions{list: []expr.Expr{e}, key: current}
		cache.casts[key] = x
	}
	f.args = append(f.args[:0], v.Datum)
	var one [1]vector.Datum
	row, err := f.compute(x, one[:0])
	if err != nil {
		return vector.Datum{}, f.detach(err)
	}
	return row[0], nil
}

// castRow converts a row field by field. As in PL/pgSQL, surplus fields are dropped and missing
// ones are NULL.
func (f *frame) castRow(v routine.Value, to []types.Field) (vector.Datum, error) {
	if v.Datum.Null {
		return v.Datum, nil
	}
	from, fields, err := routine.Fields(v)
	if err != nil {
		return vector.Datum{}, err
	}
	row := make([]vector.Datum, len(to))
	for i := range to {
		field := routine.Null(to[i].Type.Base())
		if i < len(from) {
			field = routine.Value{Datum: fields[i], Type: from[i].Type}
		}
		if row[i], err = f.Cast(field, to[i].Type); err != nil {
			return vector.Datum{}, err
		}
	}
	return routine.Row(to, row), nil
}

// Type implements routine.Runtime.
func (f *frame) Type(name string) (types.Type, error) {
	list, err := parse.Parse("SELECT CAST(NULL AS "+name+"\n)", f.s.parseOptions())
	if err != nil {
		return types.Type{}, withoutPosition(err)
	}
	if query, ok := list[0].AST.(*ast.Select); ok && len(list) == 1 && len(query.Targets) == 1 {
		if cast, ok := query.Targets[0].Expr.(*ast.Cast); ok {
			return f.lookupType(cast.Type)
		}
	}
	return types.Type{}, sqlerr.New(sqlerr.SyntaxError, "invalid type name \"%s\"", name)
}

func (f *frame) lookupType(name ast.TypeName) (types.Type, error) {
	s := f.s
	t, err := planner.Type(name, s.planOptions(s.view(), nil, nil))
	return t, withoutPosition(err)
}

// RowType implements routine.Runtime.
func (f *frame) RowType(name []string) (types.Type, error) {
	t, err := f.lookupType(ast.TypeName{Name: ast.Name{Parts: name}})
	if err == nil && t.ID == types.Record && t.Def != nil {
		return t, nil
	}
	// A system table has no type of its own, and a missing table gets its usual error this way.
	s := f.s
	all := &ast.Select{Targets: []ast.Target{{Expr: &ast.Star{}}}, From: []ast.TableExpr{&ast.TableRef{Name: ast.Name{Parts: name}}}}
	p, err := planner.Plan(all, s.planOptions(s.view(), nil, s.valuesNow()))
	if err != nil {
		return types.Type{}, withoutPosition(err)
	}
	return routine.RecordType((&plan{Prepared: p}).resultFields()), nil
}
