package bind

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// setElement binds col[i]… = value of a SET clause (manual 8.15.4, 8.14.5): the column's
// new value, made from before, which is what it had or another item of the clause gave.
func (b *Binder) setElement(a ast.Assignment, t *schema.Table, i int, before expr.Expr, sc *scope) (expr.Expr, error) {
	r := bracketsOf(a.Target.(*ast.Subscript))
	typ := t.Columns[i].Type.Base() // the caller checks the domain of the result
	if typ.ID != types.JSONB && !typ.ID.IsArray() {
		return nil, sqlerr.New(sqlerr.DatatypeMismatch, "cannot subscript type %s because it does not support subscripting", typ.Plain()).At(a.Pos)
	}
	if _, ok := a.Value.(*ast.Default); ok {
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "cannot set an array element to DEFAULT").At(a.Pos)
	}
	if err := updatable(t.Columns[i]); err != nil {
		return nil, err
	}
	value, err := b.bindClean(a.Value, sc)
	if err != nil {
		return nil, err
	}
	fit := func(want types.Type) (err error) {
		value, err = b.fitPart(value, want, t.Columns[i].Name, loc(a.Value), a.Pos)
		return err
	}
	if typ.ID == types.JSONB {
		path, numbered, err := b.jsonbPath(r, sc)
		if err != nil {
			return nil, err
		}
		if err := fit(typ); err != nil {
			return nil, err
		}
		array := expr.Const{Value: vector.BoolDatum(numbered), T: expr.Bool}
		return expr.Call{Func: "fasti_set_member(jsonb,jsonb,_text,bool)", Args: []expr.Expr{before, value, clean(path, sc.level), array}, T: typ}, nil
	}
	bounds, pattern, err := b.bounds(r, sc)
	if err != nil {
		return nil, err
	}
	for k := range bounds {
		bounds[k] = clean(bounds[k], sc.level)
	}
	if r.slice {
		if err := fit(typ); err != nil {
			return nil, err
		}
		p := expr.Const{Value: vector.StringDatum(pattern), T: types.Of(types.Text)}
		return expr.Call{Func: "fasti_set_slice(any,any,text,int4...)", Args: slices.Concat([]expr.Expr{before, value, p}, bounds), T: typ}, nil
	}
	if err := fit(typ.Elem()); err != nil {
		return nil, err
	}
	return expr.Call{Func: "fasti_set_element(any,any,int4...)", Args: slices.Concat([]expr.Expr{before, value}, bounds), T: typ}, nil
}

// fitPart gives a value the type of the part of a column that it is assigned to.
func (b *Binder) fitPart(value expr.Expr, want types.Type, column string, valuePos, pos int) (expr.Expr, error) {
	v, ok, err := b.Coerce(value, want, function.Assignment, valuePos)
	if err == nil && !ok {
		err = sqlerr.New(sqlerr.DatatypeMismatch, "subscripted assignment to \"%s\" requires type %s but expression is of type %s",
			column, want.Plain(), value.Type().Plain()).WithHint("You will need to rewrite or cast the expression.").At(pos)
	}
	return v, err
}

// isSetElement reports whether a value is one of setElement, to which a further one
// may be added.
func isSetElement(e expr.Expr) bool {
	c, ok := e.(expr.Call)
	return ok && slices.Contains([]function.ID{"fasti_set_member(jsonb,jsonb,_text,bool)", "fasti_set_slice(any,any,text,int4...)", "fasti_set_element(any,any,int4...)"}, c.Func)
}

func multipleAssignments(t *schema.Table, i int) error {
	return sqlerr.New(sqlerr.SyntaxError, "multiple assignments to same column \"%s\"", t.Columns[i].Name)
}
