package bind

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// trueType binds _pg_truetypid and _pg_truetypmod of information_schema, which take a row of pg_attribute and one
// of pg_type. The result is the attribute's field, or for a domain the type's. They have no signatures, because
// the rows of catalogs have no types of their own.
func (b *Binder) trueType(e *ast.FuncCall, attributeField, domainField string, sc *scope) (expr.Expr, error) {
	args, _, err := b.callArgs(e, sc)
	if err != nil {
		return nil, err
	}
	field := func(arg int, name string) expr.Expr {
		if len(args) != 2 || args[arg].Type().ID != types.Record || args[arg].Type().Def == nil {
			return nil
		}
		if i := b.fieldIndex(args[arg].Type().Def, name); i >= 0 {
			return fieldOf(args[arg], i)
		}
		return nil
	}
	own, inherited, base := field(0, attributeField), field(1, domainField), field(1, "typbasetype")
	if own == nil || inherited == nil || base == nil || own.Type() != inherited.Type() || base.Type().ID != types.OID {
		return nil, function.NotFound(resolve.JoinName(e.Name.Parts), expr.Types(args)).At(e.Pos)
	}
	isDomain, err := b.call("<>", []expr.Expr{base, expr.Const{Value: vector.IntDatum(0), T: base.Type()}}, e.Pos)
	return expr.Case{Whens: []expr.When{{Cond: isDomain, Then: inherited}}, Else: own, T: own.Type()}, err
}
