package path

import (
	"slices"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file takes the conditions of a join down to the scans of one of its sides.

// atScan returns a scan with conditions that speak of its columns alone.
type atScan func(n *logical.Scan, conds []expr.Expr) logical.Node

// restrict passes conditions on the columns of n to the scans from which those columns come. If a scan
// leaves out rows that fail them, n lacks only rows that fail them, and has no new rows that pass. It
// returns n itself if no scan has changed.
func restrict(n logical.Node, conds []expr.Expr, role logical.Role, apply atScan) logical.Node {
	conds = slices.DeleteFunc(slices.Clone(conds), func(c expr.Expr) bool { return !logical.MayMoveBelow(n, c, role) })
	if len(conds) == 0 {
		return n
	}
	input := func(conds []expr.Expr) logical.Node {
		acts := false
		logical.Exprs(n, func(e expr.Expr) { acts = acts || expr.EffectOf(e) == expr.Acts })
		if acts { // a call such as nextval must see all its rows
			return n
		}
		return logical.MapInputs(n, func(in logical.Node) logical.Node { return restrict(in, conds, role, apply) })
	}
	switch x := n.(type) {
	case *logical.Scan:
		if conds = covered(conds, logical.Columns(n)); len(conds) > 0 && !x.Virtual && x.Sample == nil {
			return apply(x, conds)
		}
	case *logical.Filter, *logical.ProjectSet, *logical.Sort, *logical.Limit, *logical.DistinctOn, *logical.Window:
		return input(conds)
	case *logical.Precompute:
		if in := restrict(x.Input, conds, role, apply); in != x.Input {
			return x.With([]logical.Node{in, x.Otherwise})
		}
	case *logical.Choose:
		return logical.MapInputs(n, func(in logical.Node) logical.Node { return restrict(in, conds, role, apply) })
	case *logical.Project:
		return input(inline(conds, x.Out, x.Exprs))
	case *logical.Aggregate:
		return input(inline(conds, x.KeyCols, x.Keys))
	case *logical.Append:
		branch := -1
		return logical.MapInputs(n, func(in logical.Node) logical.Node {
			branch++
			return restrict(in, inline(conds, x.Out, branchColumns(x, branch)), role, apply)
		})
	case *logical.Join:
		left, right := restrict(x.Left, covered(conds, logical.Columns(x.Left)), role, apply), x.Right
		if (!x.Lateral || x.PerRange) && !x.Filters() {
			right = restrict(right, covered(conds, logical.Columns(right)), role, apply)
		}
		if left != x.Left || right != x.Right {
			return x.With([]logical.Node{left, right})
		}
	}
	return n
}

// covered returns the conditions that read some of the columns and no others.
func covered(conds []expr.Expr, columns logical.Set) (some []expr.Expr) {
	for _, c := range conds {
		if columns.Covers(c) && !logical.Constant(c) {
			some = append(some, c)
		}
	}
	return some
}

// inline returns those conditions that can be written over the definitions of some columns.
func inline(conds []expr.Expr, cols []logical.Col, defs []expr.Expr) (below []expr.Expr) {
	inliner := logical.NewInliner(cols, defs)
	for _, c := range conds {
		if e, ok := inliner.InlineAll(c); ok {
			below = append(below, logical.Uncast(e))
		}
	}
	return below
}

// withFilter adds conditions to the filters of the scans below n, as far as that cannot raise an error or
// reveal a row that a policy hides. The caller must still apply them, or be indifferent to rows that fail.
func withFilter(n logical.Node, conds []expr.Expr) logical.Node {
	return restrict(n, conds, logical.AsCondition, func(s *logical.Scan, conds []expr.Expr) logical.Node {
		c := *s
		c.Filter = slices.Clip(c.Filter)
		for _, cond := range conds {
			if logical.SuitsAllRows(s, cond) || isIndexed(s, cond) {
				c.Filter = append(c.Filter, cond)
			}
		}
		if len(c.Filter) == len(s.Filter) {
			return s
		}
		return &c
	})
}

// isIndexed reports whether a condition only compares the expression of a complete index with a value.
// That expression has been computed for every row already, so it cannot fail.
func isIndexed(s *logical.Scan, cond expr.Expr) bool {
	conds := span.Conditions{Filter: []expr.Expr{cond}}
	for i := range s.Table.Indexes {
		x := &s.Table.Indexes[i]
		if x.State != schema.IndexReady || x.Predicate != "" {
			continue
		}
		for _, column := range indexColumns(s, x) {
			if x.Inverted && len(conds.Terms(column, 0)) > 0 || slices.ContainsFunc(conds.On(column, 0), func(c physical.KeyCond) bool { return c.Cond == 0 }) {
				return true
			}
		}
	}
	return false
}

// feed is what one side of a join can tell the scans of the other.
type feed struct {
	probe  logical.Probe
	values []expr.Expr // of the probe's parameters, over the columns of the feeding side
}

// feedUse says that a scan uses a parameter of a feed, if that has at most so many rows.
type feedUse struct{ param, most int }

// probe returns the side inner of a join with the probes that its conditions give, for so many rows of
// the side outer. It returns inner itself if no scan has a use for them.
func (c *chooser) probe(on []expr.Expr, outer, inner logical.Node, rows float64) (logical.Node, *feed) {
	f := &feed{probe: logical.Probe{First: c.Params + 1, Rows: rows, IsSingle: logical.IsAtMostOneRow(outer)}}
	if c.ChangesSettings && logical.MaySetSettings(inner) && logical.EffectOf(outer) != expr.Acts {
		return inner, f // a Feed would read the outer side before the setting has changed
	}
	if !c.Off.Allows(optimization.JoinFeeds) {
		return inner, f
	}
	outerColumns, innerColumns := logical.Columns(outer), logical.Columns(inner)
	var conds []expr.Expr
	for _, cond := range on {
		if expr.VolatilityOf(cond) != function.Volatile && !f.hasRowEffect(cond, outerColumns) && !innerColumns.Covers(cond) && !outerColumns.Covers(cond) {
			conds = append(conds, f.withParams(cond, outerColumns))
			for _, bound := range span.NetworkBounds(cond) { // the scan cannot compute them from a fed network
				conds = append(conds, f.withParams(bound, outerColumns))
			}
		}
	}
	f.probe.Params = len(f.values)
	probed := restrict(inner, conds, logical.AsSearch, func(s *logical.Scan, conds []expr.Expr) logical.Node {
		p := f.probe
		if p.Conds = conds; !namesKey(s, conds) {
			return s
		}
		with := *s
		with.Probes = slices.Clip(s.Probes)
		// The values of several scalar subqueries are all known at once, so they can bound a range together.
		if last := len(s.Probes) - 1; last >= 0 && p.IsSingle && s.Probes[last].IsSingle && s.Probes[last].First+s.Probes[last].Params == p.First {
			other := s.Probes[last]
			p.First, p.Params, p.Conds = other.First, other.Params+p.Params, slices.Concat(other.Conds, conds)
			with.Probes = s.Probes[:last:last]
		}
		with.Probes = append(with.Probes, p)
		return &with
	})
	if probed != inner {
		c.Params += f.probe.Params
	}
	return probed, f
}

// hasRowEffect is expr.HasRowEffect, but allows a stable function of the only row of the outer side, as in
// id = f((SELECT …)). That call has one value for all inner rows.
func (f *feed) hasRowEffect(cond expr.Expr, outer logical.Set) bool {
	if f.probe.IsSingle {
		cond = withoutValues(cond, outer)
	}
	return expr.HasRowEffect(cond)
}

// withoutValues puts constants in the place of the parts of e that read only some columns.
func withoutValues(e expr.Expr, columns logical.Set) expr.Expr {
	return logical.Rewrite(e, func(part expr.Expr) (expr.Expr, bool) { return expr.Const{T: part.Type()}, columns.Covers(part) })
}

// withParams replaces the largest parts of a condition that read only outer columns by parameters.
func (f *feed) withParams(cond expr.Expr, outer logical.Set) expr.Expr {
	isOuter := func(e expr.Expr) bool { return outer.Covers(e) && !logical.Constant(e) }
	// An equality is a key of the hash table. Its value is fed in the key's type, so the join need not keep
	// the rows for it.
	if call, ok := cond.(expr.Call); ok && len(call.Args) == 2 && function.ByID(call.Func).Name == "=" {
		if a, b, ok := logical.SameType(call.Args[0], call.Args[1]); ok {
			if call.Args = slices.Clone(call.Args); isOuter(a) {
				call.Args[0] = a
			} else if isOuter(b) {
				call.Args[1] = b
			}
			cond = call
		}
	}
	return logical.Rewrite(cond, func(e expr.Expr) (expr.Expr, bool) {
		if !isOuter(e) {
			return nil, false
		}
		i := slices.IndexFunc(f.values, func(v expr.Expr) bool { return expr.Equal(v, e) })
		if i < 0 {
			i, f.values = len(f.values), append(f.values, e)
		}
		return expr.Param{N: f.probe.First + i, T: e.Type()}, true
	})
}

// take returns the Feed for those parameters of f that a plan uses, or nil, and removes them from the plan.
func (f *feed) take(p *plan) *physical.Feed {
	var taken physical.Feed
	var others []feedUse
	for _, use := range p.feeds {
		i := use.param - f.probe.First
		if i < 0 || i >= len(f.values) {
			others = append(others, use)
			continue
		}
		if taken.Most = max(taken.Most, use.most); !slices.ContainsFunc(taken.Values, func(v physical.FedValue) bool { return v.Param == use.param }) {
			taken.Values = append(taken.Values, physical.FedValue{Param: use.param, Value: f.values[i]})
		}
	}
	if p.feeds = others; taken.Values == nil {
		return nil
	}
	optimization.JoinFeeds.Count()
	return &taken
}
