package lower

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
)

// lowerChoose gives all branches the same columns. Workers can share a choice if they can share each branch.
func lowerChoose(n *logical.Choose, need logical.Set) rel {
	need = plus(need)
	for _, k := range n.Order {
		need.AddExpr(k.Expr)
	}
	cols, need := commonColumns(n, need)
	c := &physical.Choose{Most: n.Most, Otherwise: n.Otherwise, GivesWay: n.GivesWay}
	r := newRel(c, cols)
	c.Order = r.sortKeys(n.Order)
	r.chain = n.Feed == nil && !slices.ContainsFunc(n.Branches, func(branch logical.Node) bool {
		s, ok := branch.(*logical.Scan)
		return !ok || !s.IsParallel
	})
	for _, branch := range n.Branches {
		in := lower(branch, need)
		if !r.chain {
			in = gather(in, need)
		}
		c.Branches = append(c.Branches, exact(in, cols))
	}
	fed := logical.Set{}
	if n.Feed != nil {
		for _, v := range n.Feed.Values {
			fed.AddExpr(v.Value)
		}
	}
	for _, probe := range n.Probes {
		in := narrow(lower(probe, fed), fed)
		c.Probes, c.Feed = append(c.Probes, in.node), in.feed(n.Feed)
	}
	return r
}

// commonColumns returns the columns that each alternative below n must return, also as a set.
func commonColumns(n logical.Node, need logical.Set) ([]logical.Col, logical.Set) {
	cols := slices.DeleteFunc(slices.Clone(n.Cols()), func(c logical.Col) bool { return !need.Has(c.ID) })
	if len(cols) == 0 && len(n.Cols()) > 0 { // a projection needs a column
		return n.Cols()[:1], plus(nil, n.Cols()[0].Ref())
	}
	return cols, need
}

func lowerPrecompute(n *logical.Precompute, need logical.Set) rel {
	cols, _ := commonColumns(n, need)
	return newRel(&physical.Precompute{Input: Plan(n.Input, cols), Otherwise: Plan(n.Otherwise, cols), First: n.First, Values: n.Values}, cols)
}

// intoBranches moves an aggregation or a top-n into the branches of a choice directly below it. Next to a scan,
// it can work on encoded columns and run on the nodes that have the rows.
func intoBranches(n logical.Node) logical.Node {
	_, isAggregate := n.(*logical.Aggregate)
	if s, ok := n.(*logical.Sort); !isAggregate && (!ok || s.Limit < 0 || s.Presorted > 0) {
		return n
	}
	below, ok := intoBranches(n.Inputs()[0]).(*logical.Choose)
	if !ok || below.Order != nil {
		return n
	}
	in := below.Inputs()
	for i, branch := range below.Branches {
		in[i] = n.With([]logical.Node{branch})
	}
	return below.With(in)
}
