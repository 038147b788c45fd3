package bind

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// expand binds *, t.* or (x).* in a list of expressions (manual 8.16.5).
func (b *Binder) expand(e *ast.Star, sc *scope) ([]target, error) {
	if row, ok, err := b.rowVariable(e, sc); err != nil {
		return nil, err
	} else if ok {
		return b.expandVariable(e, row)
	}
	var out []target
	if e.Of == nil {
		cols, owner, err := b.star(e, sc)
		for _, c := range cols {
			out = append(out, target{e: b.reference(owner, c, e.Pos), name: c.name, pos: e.Pos})
		}
		return out, err
	}
	if cols, ok, err := b.rowsOf(e.Of, sc); ok || err != nil {
		for _, c := range cols {
			out = append(out, target{e: c.Ref(), name: c.Name, pos: e.Pos})
		}
		return out, err
	}
	x, err := b.bind(e.Of, sc)
	if err != nil {
		return nil, err
	}
	t := x.Type()
	if t.ID != types.Record {
		return nil, sqlerr.New(sqlerr.WrongObjectType, "type %s is not composite", t.Plain())
	}
	if t.Def == nil {
		return nil, sqlerr.New(sqlerr.DatatypeMismatch, "record type has not been registered")
	}
	if c, ok := x.(expr.Call); !ok || c.Func != rowConstructor { // each field repeats x
		b.countCopies(x, len(t.Def.Fields)-1)
	}
	for _, f := range b.visibleFields(t.Def) {
		out = append(out, target{e: fieldOf(x, f.index), name: f.name, pos: e.Pos})
	}
	return out, b.checkCopies()
}

// bindExpanded binds a list of expressions in which t.* and (x).* stand for their columns.
func (b *Binder) bindExpanded(list []ast.Expr, sc *scope) ([]expr.Expr, error) {
	out := make([]expr.Expr, 0, len(list))
	for _, e := range list {
		star, ok := e.(*ast.Star)
		if !ok {
			x, err := b.bind(e, sc)
			if err != nil {
				return nil, err
			}
			out = append(out, x)
			continue
		}
		columns, err := b.expand(star, sc)
		if err != nil {
			return nil, err
		}
		for _, c := range columns {
			out = append(out, c.e)
		}
	}
	return out, nil
}

// hasStar reports whether a row of VALUES has t.* or (x).*.
func hasStar(row []ast.Expr) bool {
	return slices.ContainsFunc(row, func(e ast.Expr) bool { _, ok := e.(*ast.Star); return ok })
}

// wholeRowOf binds t.* where one value is wanted: the row as a record.
func (b *Binder) wholeRowOf(e *ast.Star, sc *scope) (expr.Expr, error) {
	if e.Of != nil || len(e.Qualifier) == 0 {
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "row expansion via \"*\" is not supported here").At(e.Pos)
	}
	if row, ok, err := b.rowVariable(e, sc); err != nil {
		return nil, err
	} else if ok {
		return b.variable(row), nil
	}
	it, s, err := b.starItem(e, sc)
	if err != nil {
		return nil, err
	}
	return b.wholeRow(s, it, e.Pos), nil
}

// fieldOf is field i of x, which is of a record type with a Def.
func fieldOf(x expr.Expr, i int) expr.Expr {
	if c, ok := x.(expr.Call); ok && c.Func == rowConstructor {
		return c.Args[i]
	}
	n := expr.Const{Value: vector.IntDatum(int64(i)), T: types.Of(types.Int4)}
	return expr.Call{Func: "fasti_field(any,int4)", Args: []expr.Expr{x, n}, T: x.Type().Def.Fields[i].Type}
}
