package bind

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// recentCall binds the functions of PostgreSQL 16 and later that no signature can describe. It returns
// nil for other calls.
func (b *Binder) recentCall(name string, e *ast.FuncCall, sc *scope) (expr.Expr, error) {
	if bind := b.sqlJSON(name, e, sc); bind != nil {
		return bind()
	}
	switch {
	case e.JSON != nil:
		return nil, sqlerr.New(sqlerr.SyntaxError, "invalid use of SQL/JSON syntax in %s", name).At(e.Pos)
	case name == "merge_action" && len(e.Args) == 0:
		x, err := b.column(&ast.ColumnRef{Node: e.Node, Parts: []string{mergeActionColumn}}, sc)
		if err != nil {
			return nil, sqlerr.New(sqlerr.SyntaxError, "MERGE_ACTION() can only be used in the RETURNING list of a MERGE command").At(e.Pos)
		}
		return x, nil
	case name == "pg_input_is_valid" && len(e.Args) == 2:
		return b.inputIsValid(e, sc)
	}
	return nil, nil
}

// inputIsValid binds pg_input_is_valid. A constant type name is looked up once, and any other for each row.
func (b *Binder) inputIsValid(e *ast.FuncCall, sc *scope) (expr.Expr, error) {
	args, _, err := b.callArgs(e, sc)
	if err = cmp.Or(err, refuseAggregateSyntax("pg_input_is_valid", e)); err != nil {
		return nil, err
	}
	text, ok, err := b.Coerce(args[0], types.Of(types.Text), function.Implicit, e.Pos)
	if err != nil {
		return nil, err
	}
	if !ok || !args[1].Type().IsString() {
		return nil, function.NotFound("pg_input_is_valid", expr.Types(args)).At(e.Pos)
	}
	name, isConstant := args[1].(expr.Const)
	switch {
	case !isConstant:
		typeName, _, err := b.Coerce(args[1], types.Of(types.Text), function.Implicit, e.Pos)
		return callOf("fasti_is_input_of(text,text)", types.Bool, text, typeName), err
	case name.Value.Null:
		return expr.Const{Value: vector.NullDatum, T: expr.Bool}, nil
	}
	written, err := parse.Type(name.Value.S)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	t, err := b.LookupType(written, nil)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	if t.Domain != nil || t.IsPseudo() {
		return nil, sqlerr.NotSupported("pg_input_is_valid for a domain or a pseudo-type").At(e.Pos)
	}
	return callOf(function.InputIsValid, types.Bool, text, expr.Const{Value: vector.NullDatum, T: t}), nil
}

// citextOperator returns the operator that matches a pattern against a citext, which ignores case.
func citextOperator(name string, args []types.Type) string {
	if len(args) != 2 || !slices.Contains([]string{"~~", "!~~", "~", "!~"}, name) {
		return name
	}
	// An untyped literal takes the type of the pattern.
	if text := args[0].ID; text == types.Citext || text == types.Unknown && args[1].ID == types.Citext {
		return name + "*"
	}
	return name
}

// citextFlags makes the regexp_ functions of the extension citext ignore case, unless their flags say otherwise.
func (b *Binder) citextFlags(name string, e *ast.FuncCall, args []expr.Expr, names []string) (_ []expr.Expr, _ []string, err error) {
	if len(args) < 2 || !isOfType(args[:2], types.Citext) {
		return args, names, nil
	}
	flags := map[string]int{"regexp_match": 2, "regexp_matches": 2, "regexp_split_to_array": 2, "regexp_split_to_table": 2, "regexp_replace": 3}[name]
	isOther := func(x expr.Expr) bool { return x.Type().ID != types.Citext && x.Type().ID != types.Unknown }
	if flags == 0 || isOther(args[0]) {
		return args, names, nil
	}
	// With a pattern of type text, PostgreSQL chooses the function that respects case. Earlier releases
	// stored every pattern as a text, so stored SQL respects case only with a cast of the first argument.
	if isOther(args[1]) && b.Stored == nil {
		if b.literals != nil {
			e.Args[0].Expr = castTo(e.Args[0].Expr, "text")
		}
		return args, names, nil
	}
	for i, x := range args[:2] {
		if x.Type().ID != types.Unknown {
			continue
		}
		if args[i], err = b.known(x, types.Of(types.Citext), e.Pos); err != nil {
			return nil, nil, err
		}
	}
	switch {
	case flags == len(args):
		return append(args, textConst("i")), append(names, ""), nil
	case flags == len(args)-1 && args[flags].Type().IsString():
		args[flags], err = b.call("||", []expr.Expr{textConst("i"), args[flags]}, -1)
	}
	return args, names, err
}

// extensionOperator binds an operator of citext or pg_trgm, which dumps qualify with the schema of the
// extension. It returns nil for other operators.
func (b *Binder) extensionOperator(e *ast.Binary, sc *scope) (expr.Expr, error) {
	if !b.NamespaceExists(e.Schema) {
		return nil, nil
	}
	args, err := b.bindAll([]ast.Expr{e.L, e.R}, sc)
	if err != nil {
		return nil, err
	}
	if sig, _ := function.Resolve(e.Op, expr.Types(args)); !isOfType(args, types.Citext) && (sig == nil || !sig.Recent || sig.Args[0] != types.Text || e.Op == "@@") {
		return nil, nil
	}
	return b.call(e.Op, args, e.Pos)
}

func isOfType(args []expr.Expr, id types.ID) bool {
	return slices.ContainsFunc(args, func(a expr.Expr) bool { return a.Type().ID == id })
}

// byteaCast binds the casts between bytea and the integers, which PostgreSQL 18 has added. It returns
// nil for other types.
func (b *Binder) byteaCast(e expr.Expr, to types.Type, pos int) (expr.Expr, error) {
	isInteger := func(t types.Type) bool { return t.ID == types.Int2 || t.ID == types.Int4 || t.ID == types.Int8 }
	switch from := e.Type(); {
	case isInteger(from) && to.ID == types.Bytea && !to.IsDomain():
		return b.call(from.Udt()+"send", []expr.Expr{e}, pos)
	case from.ID == types.Bytea && isInteger(to) && !to.IsDomain():
		return callOf(function.ID("fasti_bytea_to_"+to.Udt()+"(bytea)"), to.ID, e), nil
	}
	return nil, nil
}
