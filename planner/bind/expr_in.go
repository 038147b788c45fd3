package bind

import (
	"slices"

	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// in binds x [NOT] IN (list); a subquery outside of a WHERE's conjunction is not
// there yet.
func (b *Binder) in(e *ast.In, sc *scope) (expr.Expr, error) {
	if e.Query != nil {
		return b.inValue(e, sc)
	}
	if row, ok := e.X.(*ast.Row); ok {
		return b.rowIn(row, e, sc)
	}
	x, err := b.bind(e.X, sc)
	if err != nil {
		return nil, err
	}
	list, err := b.bindAll(e.List, sc)
	if err != nil {
		return nil, err
	}
	r, err := b.inList(x, list, e.Not, e.Pos, func(i int) int { return loc(e.List[i]) })
	switch r := r.(type) {
	case expr.In:
		for i, v := range list {
			b.showCast(&e.List[i], v.Type(), r.List[0].Type())
		}
		b.showCasts("=", []expr.Expr{x, r.List[0]}, &e.X)
	case expr.Call:
		if len(list) == 1 {
			b.showCasts("=", []expr.Expr{x, list[0]}, &e.X, &e.List[0])
		}
	}
	return r, err
}

// rowIn binds (a, b) [NOT] IN ((1, 2), …) as one row comparison for each element of the list.
func (b *Binder) rowIn(row *ast.Row, e *ast.In, sc *scope) (expr.Expr, error) {
	left, err := b.bindAll(row.Elems, sc)
	if err != nil {
		return nil, err
	}
	let := b.shareLarge(left)
	var alternatives []expr.Expr
	for _, x := range e.List {
		r, ok := x.(*ast.Row)
		if !ok {
			return nil, sqlerr.NotSupported("ROW value").At(loc(x))
		}
		if err := checkRowLengths(len(left), len(r.Elems), e.Pos); err != nil {
			return nil, err
		}
		right, err := b.bindAll(r.Elems, sc)
		if err != nil {
			return nil, err
		}
		eq, err := b.rowsCompared("=", left, right, e.Pos)
		if err != nil {
			return nil, err
		}
		alternatives = append(alternatives, eq)
		// The next comparison must see the type that this one has given to a parameter.
		for i, elem := range row.Elems {
			if p, ok := elem.(*ast.Param); ok {
				if left[i], err = b.param(p); err != nil {
					return nil, err
				}
			}
		}
	}
	found := alternatives[0]
	if len(alternatives) > 1 {
		found = expr.Or{Args: alternatives}
	}
	if e.Not {
		found = expr.Not{X: found}
	}
	return let(found), nil
}

// inList is transformAExprIn: one type for all that has no columns, where there is one, and an equality for
// each of the others.
func (b *Binder) inList(x expr.Expr, list []expr.Expr, not bool, pos int, posOf func(i int) int) (expr.Expr, error) {
	op := "="
	if not {
		op = "<>"
	}
	fixed := slices.DeleteFunc(slices.Clone(list), hasColumn)
	t, err := common(typesOf(append([]expr.Expr{x}, fixed...)), "IN", func(int) int { return pos })
	if alike := len(fixed) == len(list) || sameTypes(append([]expr.Expr{x}, list...)); !alike && len(fixed) > 1 && err == nil {
		return b.inParts(x, list, not, pos, posOf)
	} else if err == nil && alike && len(list) > 1 {
		if x, err = b.convert(x, t.Plain(), "IN", pos); err != nil {
			return nil, err
		}
		items := make([]expr.Expr, len(list))
		for i, v := range list {
			if items[i], err = b.convert(v, t.Plain(), "IN", posOf(i)); err != nil {
				return nil, err
			}
		}
		eq, err := b.call("=", []expr.Expr{x, items[0]}, pos)
		if err != nil {
			return nil, err
		}
		return expr.In{X: x, List: items, Eq: eq.(expr.Call).Func, Not: not}, nil
	}
	if len(list) == 1 {
		return b.call(op, []expr.Expr{x, list[0]}, pos)
	}
	operand := []expr.Expr{x}
	let := b.shareLarge(operand)
	var each []expr.Expr
	for _, v := range list {
		c, err := b.call(op, []expr.Expr{operand[0], v}, pos)
		if err != nil {
			return nil, err
		}
		each = append(each, c)
	}
	if not {
		return let(expr.And{Args: each}), nil
	}
	return let(expr.Or{Args: each}), nil
}

// inParts is inList for a list with columns of other types: they do not decide how the others are compared.
func (b *Binder) inParts(x expr.Expr, list []expr.Expr, not bool, pos int, posOf func(i int) int) (expr.Expr, error) {
	var parts [2][]expr.Expr
	for _, v := range list {
		i := 0
		if hasColumn(v) {
			i = 1
		}
		parts[i] = append(parts[i], v)
	}
	operand := []expr.Expr{x}
	let := b.shareLarge(operand)
	first, err := b.inList(operand[0], parts[0], not, pos, posOf)
	if err != nil {
		return nil, err
	}
	all := []expr.Expr{first}
	for _, v := range parts[1] {
		c, err := b.inList(operand[0], []expr.Expr{v}, not, pos, posOf)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	if not {
		return let(expr.And{Args: all}), nil
	}
	return let(expr.Or{Args: all}), nil
}

func hasColumn(e expr.Expr) bool {
	return expr.Any(e, func(e expr.Expr) bool { _, ok := e.(expr.Column); return ok })
}

func sameTypes(list []expr.Expr) bool {
	return !slices.ContainsFunc(list, func(e expr.Expr) bool { return e.Type().ID != list[0].Type().ID })
}
