package bind

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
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
	r, err := b.inList(x, list, sc, e.Not, e.Pos, func(i int) int { return loc(e.List[i]) })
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
func (b *Binder) inList(x expr.Expr, list []expr.Expr, sc *scope, not bool, pos int, posOf func(i int) int) (expr.Expr, error) {
	op := "="
	if not {
		op = "<>"
	}
	fixed := slices.DeleteFunc(slices.Clone(list), sc.readsRow)
	t, hasType := listType(append([]expr.Expr{x}, fixed...))
	alike := len(fixed) == len(list) || sameTypes(append([]expr.Expr{x}, list...))
	if hasType && !alike && len(fixed) > 1 {
		return b.inParts(x, list, sc, not, pos, posOf)
	}
	if hasType && alike && len(list) > 1 {
		converted, err := b.convert(x, t, "IN", pos)
		if err != nil {
			return nil, err
		}
		list = slices.Clone(list)
		for i, v := range list {
			if list[i], err = b.convert(v, t, "IN", posOf(i)); err != nil {
				return nil, err
			}
		}
		if comparesAs(x.Type(), t) {
			eq, err := b.call("=", []expr.Expr{converted, list[0]}, pos)
			call, _ := eq.(expr.Call)
			return expr.In{X: converted, List: list, Eq: call.Func, Not: not}, err
		}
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
func (b *Binder) inParts(x expr.Expr, list []expr.Expr, sc *scope, not bool, pos int, posOf func(i int) int) (expr.Expr, error) {
	var parts [2][]expr.Expr
	for _, v := range list {
		i := 0
		if sc.readsRow(v) {
			i = 1
		}
		parts[i] = append(parts[i], v)
	}
	operand := []expr.Expr{x}
	let := b.shareLarge(operand)
	first, err := b.inList(operand[0], parts[0], sc, not, pos, posOf)
	if err != nil {
		return nil, err
	}
	all := []expr.Expr{first}
	for _, v := range parts[1] {
		c, err := b.inList(operand[0], []expr.Expr{v}, sc, not, pos, posOf)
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

// listType returns the type to which all values of an IN list can be cast implicitly, if there is one.
func listType(list []expr.Expr) (_ types.Type, ok bool) {
	all := expr.Types(list)
	t, err := common(all, "IN", func(int) int { return -1 })
	return t.Plain(), err == nil && !slices.ContainsFunc(all, func(from types.Type) bool {
		return from.ID != types.Unknown && from.ID != t.ID && !function.CanCast(from.ID, t.ID, function.Implicit)
	})
}

// comparesAs reports whether a value of type x may be cast to the type of a list before it is compared.
// A numeric may not be cast to real, because the operator compares the two as double precision.
func comparesAs(x, list types.Type) bool {
	if x.ID == list.ID || x.ID == types.Unknown {
		return true
	}
	sig, err := function.Resolve("=", []types.Type{x, list})
	return err == nil && (sig.Args[0] == x.ID || sig.Args[0] == list.ID)
}

// readsRow reports whether e depends on the current row of this query. The columns of an enclosing query
// and the values of uncorrelated subqueries do not.
func (sc *scope) readsRow(e expr.Expr) bool {
	return expr.Any(e, func(x expr.Expr) bool {
		c, isColumn := x.(expr.Column)
		if !isColumn {
			return false
		}
		id, _, _ := untag(c.Index)
		for outer := sc.parent; outer != nil; outer = outer.parent {
			if outer.level < sc.level && outer.has(id) {
				return false
			}
		}
		return sc.scalars == nil || !slices.ContainsFunc(*sc.scalars, func(a attachment) bool { return logical.Columns(a.node).Has(id) && a.of(nil, sc) })
	})
}

func sameTypes(list []expr.Expr) bool {
	return !slices.ContainsFunc(list, func(e expr.Expr) bool { return e.Type().ID != list[0].Type().ID })
}
