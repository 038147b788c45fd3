package bind

import (
	"strings"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// errNoSample is what TABLESAMPLE of a view, a WITH query or the like gives.
func errNoSample(t *ast.TableRef) error {
	return sqlerr.New(sqlerr.FeatureNotSupported, "TABLESAMPLE clause can only be applied to tables and materialized views").At(t.Pos)
}

// sample binds TABLESAMPLE method (percent) [REPEATABLE (seed)].
func (b *Binder) sample(t *ast.TableRef) (*physical.Sample, error) {
	call := t.Sample
	parts := call.Name.Parts
	if len(parts) == 2 && parts[0] == "pg_catalog" {
		parts = parts[1:]
	}
	name := strings.Join(parts, ".")
	if name != "bernoulli" && name != "system" {
		return nil, sqlerr.New(sqlerr.UndefinedObject, "tablesample method %s does not exist", resolve.JoinName(call.Name.Parts)).At(call.Pos)
	}
	if len(call.Args) != 1 {
		return nil, sqlerr.New(sqlerr.InvalidTablesampleArgument, "tablesample method %s requires 1 argument, not %d", resolve.JoinName(call.Name.Parts), len(call.Args)).At(call.Pos)
	}
	s := &physical.Sample{System: name == "system"}
	var err error
	if s.Percent, err = b.sampleArg(call.Args[0].Expr, types.Of(types.Float4), "TABLESAMPLE"); err == nil && t.Repeatable != nil {
		s.Seed, err = b.sampleArg(t.Repeatable, types.Of(types.Float8), "REPEATABLE")
	}
	return s, err
}

// sampleArg binds an argument, which is evaluated once and sees no columns.
func (b *Binder) sampleArg(a ast.Expr, to types.Type, what string) (expr.Expr, error) {
	e, err := b.bind(a, &scope{clause: inFrom})
	if err != nil {
		return nil, err
	}
	from := e.Type()
	e, ok, err := b.Coerce(e, to, function.Assignment, loc(a))
	if err == nil && !ok {
		err = sqlerr.New(sqlerr.DatatypeMismatch, "argument of %s must be type %s, not type %s", what, to.Plain(), from.Plain()).At(loc(a))
	}
	return e, err
}
