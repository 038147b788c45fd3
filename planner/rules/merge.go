package rules

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// wantMerged asks both sides of a join for the order of its keys when the rows are wanted
// in that order: merged, they come so, and a LIMIT ends the reading. Otherwise j stays as
// it is, also where the reading may go on for long: one side has few rows, or conditions
// or the join keep few.
func (s estimator) wantMerged(j *logical.Join, keys []physical.SortKey, rows float64) logical.Node {
	c := *j
	switch {
	case j.Lateral, j.Asof, j.Kind == physical.Full, j.Kind >= physical.Anti:
		return j
	case j.Kind == physical.Right: // OrderJoins may have turned it
		c.Kind, c.Left, c.Right = physical.Left, j.Right, j.Left
		c.Param = 0 // all left rows count now
	}
	left, right := logical.Columns(c.Left), logical.Columns(c.Right)
	rest := slices.Clone(c.On)
	add := func(at int, l, r expr.Expr, k physical.SortKey) {
		rest = slices.Delete(rest, at, at+1)
		c.LeftOrder = append(c.LeftOrder, physical.SortKey{Expr: l, Desc: k.Desc, NullsFirst: k.NullsFirst})
		c.RightOrder = append(c.RightOrder, physical.SortKey{Expr: r, Desc: k.Desc, NullsFirst: k.NullsFirst})
	}
	for _, k := range keys {
		at := slices.IndexFunc(rest, func(o expr.Expr) bool {
			l, r, ok := columns(o, left, right)
			return ok && (expr.Equal(l, k.Expr) || expr.Equal(r, k.Expr) && c.Kind == physical.Inner)
		})
		if at < 0 || k.Desc != keys[0].Desc {
			break
		}
		l, r, _ := columns(rest[at], left, right)
		add(at, l, r, k)
		c.Ordered++
	}
	if c.Ordered == 0 {
		return j
	}
	// The other equalities order what is equal so far: few pairs are looked at in vain.
	for i := 0; i < len(rest); {
		if l, r, ok := columns(rest[i], left, right); ok {
			add(i, l, r, keys[c.Ordered-1])
			continue
		}
		if equality(rest[i]) {
			return j
		}
		i++
	}
	if c.Kind == physical.Left && len(rest) > 0 {
		return j // rows that find no partner for such a reason come late
	}
	l, r := s.of(c.Left), s.of(c.Right)
	few, many := min(l, r), max(l, r)
	switch {
	case passing(&c) <= equalShare:
		return j
	case many > unknownRows && rows*many/few > few/mergeGain:
		return j
	}
	c.Left, c.Right = s.want(c.Left, c.LeftOrder, rows*max(1, l/r), 0), s.want(c.Right, c.RightOrder, rows*max(1, r/l), 0)
	return &c
}

// mergeGain is how many times more it costs to read a row in the order of its key. A guess.
const mergeGain = 10

// passing guesses which part of what n reads its conditions keep: where it is small, rows
// that find a partner may be anywhere.
func passing(n logical.Node) float64 {
	part := 1.0
	switch n := n.(type) {
	case *logical.Scan:
		part = share(n.Filter)
	case *logical.Filter:
		part = share(n.Conds)
	}
	for _, in := range n.Inputs() {
		part *= passing(in)
	}
	return part
}

// columns returns the columns of one type, a left and a right one, that e finds equal.
func columns(e expr.Expr, left, right logical.Set) (l, r expr.Expr, ok bool) {
	if !equality(e) {
		return nil, nil, false
	}
	args := e.(expr.Call).Args
	a, aok := args[0].(expr.Column)
	b, bok := args[1].(expr.Column)
	if !aok || !bok || a.T.ID != b.T.ID {
		return nil, nil, false
	}
	if !left.Covers(a) {
		a, b = b, a
	}
	return a, b, left.Covers(a) && right.Covers(b)
}

func equality(e expr.Expr) bool {
	call, ok := e.(expr.Call)
	if !ok || len(call.Args) != 2 {
		return false
	}
	sig := function.ByID(call.Func)
	return sig != nil && sig.Name == "="
}
