package bind

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// recursive binds a query of WITH RECURSIVE that refers to itself: the left side
// of its UNION, which says what the columns are, and then the right one, in which
// the name is the working table.
func (b *Binder) recursive(c *cteScope, outer *scope) (result, error) {
	s, ok := c.cte.Stmt.(*ast.SetOp)
	if !ok || s.Op != "UNION" {
		return result{}, sqlerr.New(sqlerr.InvalidRecursion, "recursive query \"%s\" does not have the form non-recursive-term UNION [ALL] recursive-term", c.cte.Name).At(c.cte.Pos)
	}
	refs := selfReferences{name: c.cte.Name}
	refs.look(s.Left, "its non-recursive term")
	refs.look(s.Right, "")
	if s.With != nil {
		refs.look(s.With.CTEs, inSubquery)
	}
	switch {
	case refs.err != nil:
		return result{}, refs.err
	case len(s.Tail.OrderBy) > 0:
		return result{}, sqlerr.New(sqlerr.FeatureNotSupported, "ORDER BY in a recursive query is not implemented").At(s.Tail.OrderBy[0].Pos)
	case s.Tail.Offset != nil:
		return result{}, sqlerr.New(sqlerr.FeatureNotSupported, "OFFSET in a recursive query is not implemented").At(loc(s.Tail.Offset))
	case s.Tail.Limit != nil:
		return result{}, sqlerr.New(sqlerr.FeatureNotSupported, "LIMIT in a recursive query is not implemented").At(loc(s.Tail.Limit))
	case len(s.Tail.Locks) > 0:
		return result{}, sqlerr.New(sqlerr.FeatureNotSupported, "FOR UPDATE/SHARE in a recursive query is not implemented")
	}
	inner := *outer
	ctes, err := b.with(s.With, &inner)
	if err != nil {
		return result{}, err
	}
	seed, err := b.subquery(s.Left, &inner)
	if err != nil {
		return seed, err
	}
	if err := c.name(&seed); err != nil {
		return seed, err
	}
	cols, right := seed.cols, s.Right
	traces, invalid := b.traversal(&c.cte, cols)
	if invalid == nil && len(traces) > 0 {
		if seed, err = b.trace(seed, cols, traces, false); err != nil {
			return seed, err
		}
		right, invalid = passing(&c.cte, right, traces)
	}
	if invalid != nil {
		// The recursive term's own errors come first, as in PostgreSQL.
		right, seed.cols = s.Right, append(slices.Clip(cols), b.added(&c.cte)...)
	}
	c.traces = len(seed.cols) - len(cols)
	n := &logical.Recursive{ID: b.id(), All: s.All, Seed: seed.node, Out: b.renewed(seed.cols)}
	inner.ctes = &cteScope{parent: inner.ctes, cte: c.cte, used: true, outer: c.outer, traces: c.traces, work: &logical.WorkTable{ID: n.ID, Out: n.Out}}
	step, err := b.query(right, &inner)
	if err = cmp.Or(err, invalid); err != nil {
		return step, err
	}
	if len(step.cols) != len(seed.cols) {
		return step, sqlerr.New(sqlerr.SyntaxError, "each %s query must have the same number of columns", s.Op).At(queryPos(s.Right))
	}
	ts := make([]types.Type, len(seed.cols))
	for i := range ts {
		pos := func(k int) int { return outputPos([]ast.Query{s.Left, s.Right}[k], i) }
		overall, err := common([]types.Type{seed.cols[i].T, step.cols[i].T}, s.Op, pos)
		if err != nil {
			return step, err
		}
		if ts[i] = seed.cols[i].T; overall != ts[i] {
			return step, sqlerr.New(sqlerr.DatatypeMismatch, "recursive query \"%s\" column %d has type %s in non-recursive term but type %s overall", c.cte.Name, i+1, ts[i], overall).
				WithHint("Cast the output of the non-recursive term to the correct type.").At(pos(0))
		}
	}
	if err := b.outputsAs(&step, ts, s.Op); err != nil {
		return step, err
	}
	if len(traces) > 0 {
		if step, err = b.trace(step, cols, traces, true); err != nil {
			return step, err
		}
	}
	n.Step, n.In = step.node, [2][]int{logical.IDs(seed.cols), logical.IDs(step.cols)}
	return result{n, n.Out}, b.unusedCTEs(ctes)
}
