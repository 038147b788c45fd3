package fragment

import (
	"slices"

	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Split is a way to divide a plan between the sites and the coordinator.
type Split struct {
	// Top is the node that Find was asked about. The combined result of the sites stands for At,
	// which is Top or a node below it. The coordinator runs the nodes above At as usual, so a LIMIT
	// or DISTINCT ON that the sites have applied to their own rows is applied again to all rows.
	Top, At physical.Node
	Scan    *physical.Scan
	// Joins are the joins that the sites run, the lowest first.
	Joins []*physical.Join

	plan  physical.Node      // what a site runs
	merge []physical.SortKey // the order of each site's rows, which must be kept; nil for none
	limit *physical.Limit    // the sites apply it on top of plan; nil for none
	local []int              // positions in Scan.Filter of the conditions that the coordinator applies
	// distinct computes At from the distinct rows that the sites send; nil if they send others.
	distinct *physical.Aggregate
}

// Find returns the split with the highest fragment that ends at n, or nil if there is none or it
// would save nothing. The nodes in stays must run at the coordinator.
func Find(n physical.Node, stays map[physical.Node]bool) *Split {
	s := finder{stays}.find(n)
	if s == nil {
		return nil
	}
	s.Top = n
	for _, below := range slices.Backward(spine(s.plan)) {
		if j, ok := below.(*physical.Join); ok {
			s.Joins = append(s.Joins, j)
		}
	}
	return s
}

type finder struct{ stays map[physical.Node]bool }

func (f finder) find(n physical.Node) *Split {
	switch n := n.(type) {
	case *physical.Scan:
		return f.scan(n)
	case *physical.Gather:
		if p := physical.PiecesOf(n); p != nil {
			return f.pieces(n, p)
		}
		if s, ok := n.Input.(*physical.Scan); ok && len(localConditions(s)) > 0 {
			return f.partlyFiltered(n, s)
		}
		if s := f.reduced(n); s != nil {
			return &Split{At: n, plan: n, Scan: s}
		}
	case *physical.Aggregate:
		return f.aggregate(n)
	case *physical.Sort:
		// A sort of all rows would leave the coordinator a merge that costs as much.
		bounded, incremental := n.Limit >= 0 || n.Count != nil, n.Slices || n.Presorted > 0
		if bounded || incremental {
			if s := f.sorted(n); s != nil && (bounded || saves(n.Input)) {
				return &Split{At: n, plan: n, Scan: s, merge: n.Keys}
			}
		}
		return nil
	case *physical.DistinctOn:
		return f.distinct(n)
	case *physical.Limit:
		return f.limit(n)
	}
	if s := f.unordered(n); s != nil && saves(n) {
		return &Split{At: n, plan: n, Scan: s}
	}
	return nil
}

// pieces splits at the Gather above p, if sites can run everything below it.
func (f finder) pieces(g *physical.Gather, p *physical.Pieces) *Split {
	window, _, scan := p.Parts()
	if !f.readable(scan) || !portableWindow(window) || slices.ContainsFunc(spine(g), func(n physical.Node) bool { return !f.moves(n) }) {
		return nil
	}
	return &Split{At: g, plan: g, Scan: scan}
}

func portableWindow(w *physical.Window) bool {
	return !slices.ContainsFunc(w.Calls, func(c physical.WindowCall) bool { return !portableCall(c.Func, c.Args, c.T) })
}

// moves reports whether a site may run n itself, whatever its inputs are.
func (f finder) moves(n physical.Node) bool {
	if a, ok := n.(*physical.Aggregate); ok && !splittable(a) {
		return false
	}
	return !f.stays[n] && allExprs(n, func(e expr.Expr, _ []physical.Field) bool { return movable(e) })
}

// splittable reports whether the sites can compute partial states of all calls of a.
func splittable(a *physical.Aggregate) bool {
	return !slices.ContainsFunc(a.Aggs, func(g physical.Agg) bool {
		// Only the planner splits a call that collects values or runs, because it knows the cluster's level.
		if g.NeedsAllRows() && (a.Mode != physical.Partial || !g.CollectsValues() && !g.ByRuns()) {
			return true
		}
		// Percentiles with equal arguments share a state, and folding could make them equal at the sites only.
		if g.Selects() && (!portable(g.Args[0]) || g.Filter != nil && !portable(g.Filter)) {
			return true
		}
		return !portableCall(g.Func, g.Args, g.T)
	})
}

// readable reports whether sites may run a scan. A lookup of one row is cheaper without a plan. A
// scan that returns only the first row of each group would return one from each site.
func (f finder) readable(s *physical.Scan) bool {
	return !f.stays[s] && !s.ReadsOneKey() && s.Order.Groups == 0
}

// rowwise returns the scan below n if n computes its result from each row of that scan separately,
// and sites can run it. Otherwise it returns nil.
func (f finder) rowwise(n physical.Node) *physical.Scan {
	var s *physical.Scan
	switch n := n.(type) {
	case *physical.Scan:
		if f.readable(n) {
			s = n
		}
	case *physical.Filter, *physical.Project, *physical.Gather, *physical.PartitionTop:
		s = f.rowwise(n.Inputs()[0])
	case *physical.Join:
		if joinsRowwise(n) {
			s = f.rowwise(n.Left)
		}
	}
	if s == nil || !f.moves(n) {
		return nil
	}
	return s
}

// joinsRowwise reports whether j needs no knowledge of other left rows. A right or full join must
// know whether any of them matched.
func joinsRowwise(j *physical.Join) bool {
	return j.Merge == physical.NotMerged && j.Kind != physical.Right && j.Kind != physical.Full
}

// unordered is rowwise for a plan whose rows may come in any order. A scan with a BucketLimit is
// ordered only so that it can stop early, which each site may do by itself.
func (f finder) unordered(n physical.Node) *physical.Scan {
	if s := f.rowwise(n); s != nil && (s.Order.By == physical.NoOrder || s.BucketLimit != nil || s.FirstCount > 0) {
		return s
	}
	return nil
}

// reduced returns the scan below a Gather whose workers each compute a partial aggregate or a
// top-n. The operator above such a Gather combines any number of these, so they may come from sites.
func (f finder) reduced(n physical.Node) *physical.Scan {
	g, ok := n.(*physical.Gather)
	if !ok || !reduces(g.Input) {
		return nil
	}
	if s := f.unordered(g.Input.Inputs()[0]); s != nil && f.moves(g.Input) {
		return s
	}
	return nil
}

func reduces(n physical.Node) bool {
	switch n := n.(type) {
	case *physical.Aggregate:
		return n.Mode == physical.Partial
	case *physical.Sort:
		return n.Limit >= 0
	}
	return false
}

// sorted returns the scan below a sort that sites can run.
func (f finder) sorted(n *physical.Sort) *physical.Scan {
	s := f.rowwise(n.Input)
	if s == nil {
		s = f.reduced(n.Input)
	}
	if s == nil || !f.moves(n) {
		return nil
	}
	return s
}

// saves reports whether it is better to run a rowwise plan at the sites than to fetch raw columns.
func saves(n physical.Node) bool {
	switch n := n.(type) {
	case *physical.Scan:
		return len(n.Filter) > 0 || n.Sample != nil || n.FirstCount > 0
	case *physical.Gather:
		return saves(n.Input)
	case *physical.Project:
		if j, ok := n.Input.(*physical.Join); ok {
			return saves(j)
		}
		computes := slices.ContainsFunc(n.Exprs, func(e expr.Expr) bool { return len(expr.Children(e)) > 0 })
		return computes || saves(n.Input)
	case *physical.Join:
		// A cross join only multiplies the rows that must travel.
		return len(n.LeftKeys) > 0 || len(n.Residual) > 0 || n.Kind >= physical.Semi
	}
	return true
}

// aggregate splits an aggregate that the planner left whole, because its scan uses an index or a
// call has DISTINCT.
func (f finder) aggregate(n *physical.Aggregate) *Split {
	if n.Mode != physical.Single {
		return nil
	}
	if s := f.unordered(n.Input); s != nil && f.moves(n) {
		return &Split{At: n, plan: n, Scan: s}
	}
	return f.deduplicated(n)
}

// deduplicated splits an aggregate like count(DISTINCT x), whose calls all ignore repeated values.
// It has no partial state, but each site can send every combination of keys and arguments once.
func (f finder) deduplicated(n *physical.Aggregate) *Split {
	g, ok := n.Input.(*physical.Gather)
	if !ok || f.stays[n] || len(n.Aggs) == 0 || slices.ContainsFunc(n.Aggs, countsRepeats) {
		return nil
	}
	groups := &physical.Aggregate{Input: g.Input, Mode: physical.Partial}
	columns := func(exprs []expr.Expr) []expr.Expr {
		return editedAll(exprs, func(e *expr.Expr) {
			column := expr.Column{Index: len(groups.Keys), T: (*e).Type()}
			groups.Keys, groups.Out = append(groups.Keys, *e), append(groups.Out, physical.Field{Type: column.T})
			*e = column
		})
	}
	s := &Split{At: n, plan: &physical.Gather{Input: groups}}
	s.distinct = edited(n, func(a *physical.Aggregate) {
		a.Keys = columns(a.Keys)
		a.Aggs = editedAll(a.Aggs, func(call *physical.Agg) { call.Args = columns(call.Args) })
	})
	if s.Scan = f.reduced(s.plan); s.Scan == nil {
		return nil
	}
	return s
}

// countsRepeats reports whether a call needs more than the set of its arguments' values.
func countsRepeats(g physical.Agg) bool {
	if g.Filter != nil || len(g.Order) > 0 {
		return true
	}
	name := function.ByID(g.Func).Name
	return !g.Distinct && name != "min" && name != "max"
}

// distinct pushes DISTINCT ON down. The first row of a key is also the first on its own site.
func (f finder) distinct(n *physical.DistinctOn) *Split {
	s := &Split{At: n.Input, plan: n}
	if in, ok := n.Input.(*physical.Sort); !ok {
		s.Scan = f.unordered(n.Input)
	} else if in.Limit < 0 && in.Count == nil {
		s.Scan, s.merge = f.sorted(in), in.Keys
	}
	if s.Scan == nil || !f.moves(n) {
		return nil
	}
	return s
}

// limit has each site stop after as many rows as the LIMIT skips and returns.
func (f finder) limit(n *physical.Limit) *Split {
	if n.Count == nil || len(n.Ties) > 0 || !f.moves(n) {
		return nil
	}
	// A projection keeps the number of rows, so the limit also holds below one that must stay.
	for at := n.Input; ; {
		if s := f.unordered(at); s != nil {
			return &Split{At: at, plan: at, Scan: s, limit: n}
		}
		switch below := at.(type) {
		case *physical.Project:
			at = below.Input
		case *physical.Scan:
			s := f.merged(below)
			if s != nil {
				s.limit = n
			}
			return s
		default:
			return nil
		}
	}
}

func (f finder) scan(n *physical.Scan) *Split {
	switch {
	case !saves(n) || !f.readable(n):
		return nil
	case n.Order.By != physical.NoOrder:
		return f.merged(n)
	}
	return f.partlyFiltered(n, n)
}

// merged splits a scan in the order of a key or an index directly above the scan, where the columns
// that give the order are still there.
func (f finder) merged(n *physical.Scan) *Split {
	order := physical.Ordering(n)
	if len(order) == 0 || f.rowwise(n) == nil {
		return nil
	}
	if n.Order.By == physical.IndexOrder {
		for _, k := range n.Table.Index(n.Index).Keys[n.Order.Skip:] {
			if k.Column < 0 { // an expression, whose value the rows do not have
				return nil
			}
		}
	}
	return &Split{At: n, plan: n, Scan: n, merge: order}
}

// partlyFiltered splits at a scan, or at the Gather directly above it, and leaves the conditions
// that need the session to the coordinator.
func (f finder) partlyFiltered(at physical.Node, s *physical.Scan) *Split {
	local := localConditions(s)
	if rest := withoutConditions(s, local); !f.readable(s) || !saves(rest) || !f.moves(rest) {
		return nil
	}
	return &Split{At: at, plan: at, Scan: s, local: local}
}

// localConditions returns the positions of the scan's conditions that sites cannot apply. That
// includes those that may fail, if they come after one that stays and might guard them.
func localConditions(s *physical.Scan) (local []int) {
	for i, e := range s.Filter {
		if !movable(e) || len(local) > 0 && !expr.IsTotal(e) {
			local = append(local, i)
		}
	}
	return local
}

// withoutConditions returns a scan that lacks the conditions at some positions, and returns all
// columns exactly so that they can be applied later.
func withoutConditions(s *physical.Scan, positions []int) *physical.Scan {
	if len(positions) == 0 {
		return s
	}
	return edited(s, func(c *physical.Scan) {
		c.Path = s.Clone()
		c.Filter, c.Implied, c.Unread, c.Coarse = nil, nil, nil, nil
		c.Conds(func(k *physical.KeyCond) { k.Cond = -1 }) // the positions change
		c.BucketLimit, c.SeriesLimit = nil, nil            // they would count rows that are dropped later
		for i, e := range s.Filter {
			if slices.Contains(positions, i) {
				continue
			}
			if slices.Contains(s.Implied, i) {
				c.Implied = append(c.Implied, len(c.Filter))
			}
			c.Filter = append(c.Filter, e)
		}
	})
}

// PlainForms returns a scan whose columns can be copied and encoded. A scan directly below a partial
// aggregate may otherwise return forms that only the aggregate understands.
func PlainForms(s *physical.Scan) *physical.Scan {
	return edited(s, func(c *physical.Scan) { c.Decimals, c.Runs = nil, nil })
}

// Branches rewrites a partial aggregate or top-n over UNION ALL as one Gather for each branch, since
// a fragment has only one scan. It calls copied for each new node and the node that it stands for.
// It returns nil if g has another shape.
func Branches(g *physical.Gather, copied func(rewritten, original physical.Node)) []physical.Node {
	if !reduces(g.Input) {
		return nil
	}
	nodes := spine(g)
	depth := 2 + slices.IndexFunc(nodes[2:], func(n physical.Node) bool { return !n.Traits().Has(physical.Rowwise) })
	union, ok := nodes[depth].(*physical.Append)
	if !ok || union.Order != nil {
		return nil
	}
	columns := make([]expr.Expr, len(union.Out))
	var branches []physical.Node
	for _, branch := range union.All {
		columns = slices.Clone(columns)
		for i, f := range branch.Fields() {
			columns[i] = expr.Column{Index: i, T: f.Type}
		}
		// A projection that changes nothing takes the union's place, and counts its rows.
		var n physical.Node = &physical.Project{Input: branch, Exprs: columns, Out: union.Out}
		copied(n, union)
		for _, above := range slices.Backward(nodes[:depth]) {
			n = withInput(above, n)
			copied(n, above)
		}
		branches = append(branches, n)
	}
	return branches
}
