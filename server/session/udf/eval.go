package udf

import (
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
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
	// whole has the numbers of the parameters whose values are needed. A long array in any other
	// parameter is only lent, so that a loop over its elements does not copy it each time.
	whole []int
	// idle is their program. It is nil while it runs, so a recursive call compiles another one.
	idle []*compute.Program
	// key is set for a cast, which has no plan to hold it.
	key castKey
}

func newExpressions(list []expr.Expr) *expressions {
	x := &expressions{list: list}
	for _, e := range list {
		x.noteWhole(e)
	}
	return x
}

// noteWhole adds the parameters whose values e needs to x.whole.
func (x *expressions) noteWhole(e expr.Expr) {
	if param, ok := e.(expr.Param); ok {
		x.whole = append(x.whole, param.N)
	}
	for i, operand := range expr.Children(e) {
		if _, isParam := operand.(expr.Param); !isParam || i > 0 || !acceptsLoan(e) {
			x.noteWhole(operand)
		}
	}
}

// acceptsLoan reports whether the first operand of e may stand for an array in nested.Loans.
func acceptsLoan(e expr.Expr) bool {
	if _, ok := e.(expr.IsNull); ok {
		return true
	}
	call, _ := e.(expr.Call)
	switch call.Func {
	case "fasti_element(any,int4...)", "cardinality(anyarray)", "array_ndims(anyarray)",
		"array_length(anyarray,int4)", "array_lower(anyarray,int4)", "array_upper(anyarray,int4)":
		return true
	default:
		return false
	}
}

// maxIdlePrograms bounds the programs that a recursion leaves behind for one expression.
const maxIdlePrograms = 32

// EvalRow computes the only row of a simple plan.
func (f *Frame) EvalRow(p *Plan, vars []routine.Value) ([]vector.Datum, error) {
	return f.evaluate(p.simple, p, vars, nil)
}

// evaluate computes the simple expressions of a plan, and appends their values to dst.
func (f *Frame) evaluate(x *expressions, p *Plan, vars []routine.Value, dst []vector.Datum) (_ []vector.Datum, err error) {
	if len(p.prepared.Access) > 0 { // it calls nextval or a similar function
		if err := f.r.session.Authorize(f.ctx, p.prepared); err != nil {
			return nil, err
		}
	}
	f.loans = f.loans[:0]
	if f.args, err = p.binding.LendArgs(f.args[:0], vars, &f.loans, x.whole); err != nil {
		return nil, err
	}
	return f.compute(x, dst)
}

// compute runs expressions with f.args as their parameters.
func (f *Frame) compute(x *expressions, dst []vector.Datum) (_ []vector.Datum, err error) {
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
	q, params, loans := f.q, f.q.Params, f.q.Loans
	q.Params, q.Loans, f.evaluating = f.args, f.loans, true
	cols, err := program.Run(q, &vector.Batch{Len: 1})
	q.Params, q.Loans, f.evaluating = params, loans, false
	if err == nil {
		for _, v := range cols {
			dst = append(dst, vector.At(v, 0))
		}
	}
	if program.Text() <= maxIdleText && len(x.idle) < maxIdlePrograms {
		x.idle = append(x.idle, program)
	} else {
		program.Release()
	}
	return dst, q.Explain(err)
}

// renewContext makes sure that f.q has the current settings, transaction and catalog.
func (f *Frame) renewContext() error {
	r := f.r
	if f.q != nil && f.q.Values == r.session.Values() && f.view == r.session.View() && r.session.Status().HasTransaction {
		return nil
	}
	q, err := r.session.NewContext(f.ctx)
	if err != nil {
		return err
	}
	if f.ownsContext {
		f.q.Close()
	}
	q.Workers, q.CallsRoutines = 1, true
	f.q, f.view, f.ownsContext = q, r.session.View(), true
	return nil
}

// Eval implements routine.Runtime.
func (f *Frame) Eval(st *routine.Statement, vars []routine.Value, to types.Type) (routine.Value, error) {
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
func (f *Frame) planExpression(st *routine.Statement, vars []routine.Value) (*Plan, error) {
	list, err := f.parse(st, expressionPrefix)
	if err == nil && len(list) != 1 {
		err = sqlerr.New(sqlerr.SyntaxError, "syntax error at or near \";\"")
	}
	var p *Plan
	if err == nil {
		p, err = list[0].Plan(Variables{st.Scope, vars, f.relations})
	}
	if err == nil && (p == nil || len(p.prepared.Fields) != 1) {
		columns := 0
		if p != nil {
			columns = len(p.prepared.Fields)
		}
		err = sqlerr.New(sqlerr.SyntaxError, "query returned %d columns", columns)
	}
	if err != nil {
		return nil, f.statementError(err, st, expressionPrefix)
	}
	return p, nil
}

func (f *Frame) eval(st *routine.Statement, vars []routine.Value) (routine.Value, error) {
	p, err := f.planExpression(st, vars)
	if err != nil {
		return routine.Value{}, err
	}
	if p.IsSimple() {
		var one [1]vector.Datum
		row, err := f.evaluate(p.simple, p, vars, one[:0])
		if err != nil {
			return routine.Value{}, f.r.session.DetachError(f.ctx, err)
		}
		return routine.Value{Datum: row[0], Type: p.prepared.Fields[0].Type}, nil
	}
	return f.evalQuery(st, vars)
}

// evalQuery computes an expression that is not simple.
func (f *Frame) evalQuery(st *routine.Statement, vars []routine.Value) (routine.Value, error) {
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
