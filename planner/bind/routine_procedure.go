package bind

import (
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// CallStatement binds the CALL of a user-defined procedure as a query for its input arguments.
// The session then runs the procedure. The result is nil if the call means something built in.
func (b *Binder) CallStatement(s *ast.Call) (*bound.Statement, error) {
	o, inputs, result, written, err := b.Procedure(s.Func)
	if o == nil {
		return nil, err
	}
	p := &bound.Procedure{ID: o.ID, Args: expr.Types(inputs)}
	for i, param := range o.Function.Params {
		if !param.Mode.IsOutput() {
			continue
		}
		field, slot := result.Def.Fields[len(p.Outputs)], -1
		if written[i] >= 0 {
			slot = b.outputArgument(s.Func.Args[written[i]].Expr)
		}
		p.Outputs, p.Slots = append(p.Outputs, physical.Field{Name: field.Name, Type: field.Type}), append(p.Slots, slot)
	}
	row := &logical.Values{Rows: [][]expr.Expr{inputs}}
	for _, x := range inputs {
		row.Out = append(row.Out, b.col("argument", x.Type()))
	}
	return &bound.Statement{Root: row, Out: row.Out, Tag: "CALL", Procedure: p}, nil
}

// outputArgument returns the slot of the variable that is the argument of an output parameter, or
// -1 if the argument is anything else.
func (b *Binder) outputArgument(e ast.Expr) int {
	vars := b.Options.Variables
	if !vars.Owns(e) {
		return -1
	}
	switch e := e.(type) {
	case *ast.ColumnRef:
		if ref, ok, _ := vars.Lookup(e.Parts); ok && ref.Field < 0 {
			return ref.Slot
		}
	case *ast.Param:
		if ref, ok := vars.Positional(e.N); ok {
			return ref.Slot
		}
	}
	return -1
}

// OnlyArguments turns st, the query for the CALL of a built-in procedure, into one that only
// computes the arguments. No plan is open then while the procedure runs, so it can end the transaction.
func (b *Binder) OnlyArguments(st *bound.Statement) {
	p, ok := st.Root.(*logical.Project)
	if !ok || len(p.Exprs) != 1 {
		return
	}
	call, ok := p.Exprs[0].(expr.Call)
	if !ok {
		return
	}
	st.Procedure = &bound.Procedure{Builtin: call.Func}
	p.Exprs, p.Out = call.Args, nil
	for _, x := range call.Args {
		p.Out, st.Procedure.Args = append(p.Out, b.col("argument", x.Type())), append(st.Procedure.Args, x.Type())
	}
	st.Out = p.Out
}
