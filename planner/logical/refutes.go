package logical

import (
	"slices"

	"github.com/dejaq/fasti/sql/expr"
)

// Refutes reports whether constraint is FALSE for every row for which cond is TRUE. A CHECK constraint
// also accepts NULL, so only this proves that its table has no such row. Like Implies, Refutes may fail
// to find a proof. Both conditions must be immutable.
func Refutes(cond, constraint expr.Expr) bool {
	left := impliesMax * impliesMax
	return claimOf(cond, true).forces(claimOf(constraint, false), &left)
}

// claim says that a condition is TRUE, or that it is FALSE. Neither holds if the condition is NULL.
type claim struct {
	cond   expr.Expr
	isTrue bool
}

func claimOf(cond expr.Expr, isTrue bool) claim {
	if not, ok := cond.(expr.Not); ok {
		return claimOf(not.X, !isTrue)
	}
	return claim{cond, isTrue}
}

// parts splits a claim about AND or OR into claims that must all hold, or of which one must hold.
func (c claim) parts() (all, oneOf []claim) {
	and, isAnd := c.cond.(expr.And)
	or, _ := c.cond.(expr.Or)
	for _, arg := range slices.Concat(and.Args, or.Args) {
		all = append(all, claimOf(arg, c.isTrue))
	}
	if isAnd == c.isTrue {
		return all, nil
	}
	return nil, all
}

// forces reports whether goal holds whenever c does. left counts down the steps that are allowed.
func (c claim) forces(goal claim, left *int) bool {
	if *left--; *left < 0 {
		return false
	}
	facts, cases := c.parts()
	needs, ways := goal.parts()
	switch {
	case cases != nil:
		return !slices.ContainsFunc(cases, func(part claim) bool { return !part.forces(goal, left) })
	case needs != nil:
		return !slices.ContainsFunc(needs, func(part claim) bool { return !c.forces(part, left) })
	case facts != nil || ways != nil:
		return slices.ContainsFunc(facts, func(part claim) bool { return part.forces(goal, left) }) ||
			slices.ContainsFunc(ways, func(part claim) bool { return c.forces(part, left) })
	}
	switch e := c.cond.(type) {
	case expr.Const: // a claim that never holds forces anything
		return e.Value.Null || (e.Value.I != 0) != c.isTrue
	case expr.IsNull:
		other, ok := goal.cond.(expr.IsNull)
		return ok && isSameValue(e.X, other.X) && (e.Not == c.isTrue) == (other.Not == goal.isTrue)
	}
	return restricts(c.restriction(), goal.restriction())
}

// restriction returns the claim as a comparison with constants, or nil.
func (c claim) restriction() *restriction {
	if call, ok := c.cond.(expr.Call); ok {
		c.cond = ColumnLeft(call)
	}
	r := restrictions(c.cond)
	if r == nil || c.isTrue {
		return r
	}
	opposite := map[string]string{"=": "<>", "<>": "=", "<": ">=", "<=": ">", ">": "<=", ">=": "<"}[r.op]
	if _, isFalseForNull := c.cond.(expr.IsTruth); isFalseForNull || opposite == "" {
		return nil
	}
	r.op, r.isAll = opposite, !r.isAll
	return r
}
