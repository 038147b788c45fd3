package bind

import (
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// isSubscriptAssignment reports whether a call is routine.AssignSubscript.
func isSubscriptAssignment(call *ast.FuncCall) bool {
	if len(call.Name.Parts) != 1 || call.Name.Parts[0] != routine.AssignSubscript || len(call.Args) != 2 {
		return false
	}
	_, ok := call.Args[0].Expr.(*ast.Subscript)
	return ok
}

// assignSubscript binds routine.AssignSubscript by the rules of UPDATE's "SET column[i] = value".
func (b *Binder) assignSubscript(call *ast.FuncCall, sc *scope) (expr.Expr, error) {
	target, _ := call.Args[0].Expr.(*ast.Subscript)
	before, err := b.bindClean(bracketsOf(target).x, sc)
	if err != nil {
		return nil, err
	}
	variable := &schema.Table{Columns: []schema.Column{{Name: "variable", Type: before.Type()}}}
	return b.setElement(ast.Assignment{Pos: target.Pos, Target: target, Value: call.Args[1].Expr}, variable, 0, before, sc)
}
