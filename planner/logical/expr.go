package logical

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Rewrite replaces sub-expressions top down: where f returns true its result
// stands for the node, elsewhere the operands are rewritten. It shares what does
// not change.
func Rewrite(e expr.Expr, f func(expr.Expr) (expr.Expr, bool)) expr.Expr {
	if r, ok := f(e); ok {
		return r
	}
	old := expr.Children(e)
	var c []expr.Expr
	for i, x := range old {
		r := Rewrite(x, f)
		if c == nil && !Same(r, x) {
			c = append(make([]expr.Expr, 0, len(old)), old[:i]...)
		}
		if c != nil {
			c = append(c, r)
		}
	}
	if c == nil {
		return e
	}
	return expr.WithChildren(e, c)
}

// Same is a cheap test that Rewrite left x alone: leaves are compared, inner
// nodes by the identity of their operands. False negatives only cost a copy.
func Same(a, b expr.Expr) bool {
	switch a := a.(type) {
	case expr.Column:
		b, ok := b.(expr.Column)
		return ok && a == b
	case expr.Const:
		b, ok := b.(expr.Const)
		return ok && a == b
	case expr.Param:
		b, ok := b.(expr.Param)
		return ok && a == b
	case expr.Call:
		b, ok := b.(expr.Call)
		return ok && a.Func == b.Func && a.T == b.T && sameSlice(a.Args, b.Args)
	}
	return false
}

func sameSlice(a, b []expr.Expr) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0])
}

// Uncast leaves out casts from varchar to text where a text is taken, which change no byte. PostgreSQL
// writes them of every such column in views, indexes and dumps, and others do in statements:
// upper((email)::text) is upper(email).
func Uncast(e expr.Expr) expr.Expr {
	cast := func(e expr.Expr) bool {
		c, ok := e.(expr.Call)
		return ok && c.Func == "cast(varchar,text)"
	}
	inside := func(list []expr.Expr) []expr.Expr {
		list = slices.Clone(list)
		for i, a := range list {
			if c, ok := a.(expr.Call); ok && (cast(a) || c.Func == "cast(text,varchar)" && c.T.Mod < 0) {
				list[i] = c.Args[0]
			}
			if c, ok := list[i].(expr.Column); ok && c.T.ID == types.Varchar {
				c.T = types.Of(types.Text)
				list[i] = c
			}
		}
		return list
	}
	// one reports whether e gives one of several texts: whether its type is text or varchar says only how they were written.
	one := func(e expr.Expr) bool {
		switch e.(type) {
		case expr.Coalesce, expr.Case, expr.Extreme:
			return e.Type().ID == types.Text || e.Type().ID == types.Varchar
		}
		return false
	}
	if !expr.Any(e, func(e expr.Expr) bool { return cast(e) || one(e) }) {
		return e
	}
	return expr.Rewrite(e, func(e expr.Expr) expr.Expr {
		if one(e) {
			switch x := e.(type) {
			case expr.Coalesce:
				return expr.Coalesce{Args: inside(x.Args), T: types.Of(types.Text)}
			case expr.Extreme:
				x.Args, x.T = inside(x.Args), types.Of(types.Text)
				return x
			case expr.Case:
				x.Whens = slices.Clone(x.Whens)
				for i := range x.Whens {
					x.Whens[i].Then = inside([]expr.Expr{x.Whens[i].Then})[0]
				}
				x.Else, x.T = inside([]expr.Expr{x.Else})[0], types.Of(types.Text)
				return x
			}
		}
		switch x := e.(type) {
		case expr.In:
			if cast(x.X) {
				x.X = x.X.(expr.Call).Args[0]
			}
			return x
		case expr.Call:
			sig := function.ByID(x.Func)
			if sig == nil || sig.Kind == function.Cast {
				break
			}
			for i, a := range x.Args {
				if cast(a) && (sig.Arg(i) == types.Text || sig.Name == "fasti_any" || sig.Name == "fasti_all") {
					x.Args = slices.Clone(x.Args)
					x.Args[i] = a.(expr.Call).Args[0]
				}
			}
			return x
		}
		return e
	})
}

// Conjuncts appends the operands of nested ANDs to dst.
func Conjuncts(dst []expr.Expr, e expr.Expr) []expr.Expr {
	if a, ok := e.(expr.And); ok {
		for _, x := range a.Args {
			dst = Conjuncts(dst, x)
		}
		return dst
	}
	return append(dst, e)
}

// Conjunction returns the AND of conds, TRUE for none.
func Conjunction(conds []expr.Expr) expr.Expr {
	switch len(conds) {
	case 0:
		return True()
	case 1:
		return conds[0]
	}
	return expr.And{Args: conds}
}

// Refs returns a reference to each column.
func Refs(cols []Col) []expr.Expr {
	refs := make([]expr.Expr, len(cols))
	for i, c := range cols {
		refs[i] = c.Ref()
	}
	return refs
}

// IDs returns the ID of each column.
func IDs(cols []Col) []int {
	ids := make([]int, len(cols))
	for i, c := range cols {
		ids[i] = c.ID
	}
	return ids
}
