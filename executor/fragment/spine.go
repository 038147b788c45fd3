package fragment

import (
	"slices"

	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// spine returns n and the first input of each node below it, top first. A fragment is its spine,
// because the right sides of its joins are computed elsewhere.
func spine(n physical.Node) []physical.Node {
	all := []physical.Node{n}
	for in := n.Inputs(); len(in) > 0; in = in[0].Inputs() {
		all = append(all, in[0])
	}
	return all
}

// withInput returns a copy of n over another first input. n must be a kind of node that fragments
// have, other than a Scan.
func withInput(n, input physical.Node) physical.Node {
	switch n := n.(type) {
	case *physical.Filter:
		return edited(n, func(c *physical.Filter) { c.Input = input })
	case *physical.Project:
		return edited(n, func(c *physical.Project) { c.Input = input })
	case *physical.Join:
		return edited(n, func(c *physical.Join) { c.Left = input })
	case *physical.Aggregate:
		return edited(n, func(c *physical.Aggregate) { c.Input = input })
	case *physical.Sort:
		return edited(n, func(c *physical.Sort) { c.Input = input })
	case *physical.Limit:
		return edited(n, func(c *physical.Limit) { c.Input = input })
	case *physical.DistinctOn:
		return edited(n, func(c *physical.DistinctOn) { c.Input = input })
	case *physical.PartitionTop:
		return edited(n, func(c *physical.PartitionTop) { c.Input = input })
	case *physical.Window:
		return edited(n, func(c *physical.Window) { c.Input = input })
	case *physical.Pieces:
		return edited(n, func(c *physical.Pieces) { c.Input = input })
	case *physical.Gather:
		return &physical.Gather{Input: input}
	}
	panic("fragment: a node that no fragment has")
}

// edited returns a changed copy of v. Plans are shared between executions and must not change.
func edited[T any](v *T, edit func(*T)) *T {
	c := *v
	edit(&c)
	return &c
}

// editedAll is edited for each element of a list.
func editedAll[T any](list []T, edit func(*T)) []T {
	list = slices.Clone(list)
	for i := range list {
		edit(&list[i])
	}
	return list
}

// exprMap returns the replacement of an expression whose columns are in.
type exprMap func(e expr.Expr, in []physical.Field) expr.Expr

func (f exprMap) one(e *expr.Expr, in []physical.Field) {
	if *e != nil {
		*e = f(*e, in)
	}
}

func (f exprMap) list(list *[]expr.Expr, in []physical.Field) {
	*list = editedAll(*list, func(e *expr.Expr) { f.one(e, in) })
}

func (f exprMap) keys(keys *[]physical.SortKey, in []physical.Field) {
	*keys = editedAll(*keys, func(k *physical.SortKey) { f.one(&k.Expr, in) })
}

// mapExprs returns a copy of n with f applied to each of its own expressions. It returns nil for a
// kind of node that fragments do not have.
func mapExprs(n physical.Node, f exprMap) physical.Node {
	switch n := n.(type) {
	case *physical.Scan:
		return edited(n, f.scan)
	case *physical.Filter:
		return edited(n, func(c *physical.Filter) { f.list(&c.Conds, c.Input.Fields()) })
	case *physical.Project:
		return edited(n, func(c *physical.Project) { f.list(&c.Exprs, c.Input.Fields()) })
	case *physical.Join:
		return edited(n, f.join)
	case *physical.Aggregate:
		return edited(n, f.aggregate)
	case *physical.Sort:
		return edited(n, func(c *physical.Sort) {
			f.keys(&c.Keys, c.Input.Fields())
			f.one(&c.Count, nil)
			f.one(&c.Offset, nil)
		})
	case *physical.Limit:
		return edited(n, func(c *physical.Limit) {
			f.one(&c.Count, nil)
			f.one(&c.Offset, nil)
			f.list(&c.Ties, c.Input.Fields())
		})
	case *physical.DistinctOn:
		return edited(n, func(c *physical.DistinctOn) { f.list(&c.Keys, c.Input.Fields()) })
	case *physical.PartitionTop:
		return edited(n, func(c *physical.PartitionTop) {
			f.list(&c.Partition, c.Input.Fields())
			f.one(&c.Order.Expr, c.Input.Fields())
			f.one(&c.Count, nil)
		})
	case *physical.Window:
		return edited(n, f.window)
	case *physical.Pieces:
		return new(*n)
	case *physical.Gather:
		return &physical.Gather{Input: n.Input}
	}
	return nil
}

func (f exprMap) scan(s *physical.Scan) {
	s.Path = s.Clone()
	s.Conds(func(c *physical.KeyCond) { f.list(&c.Values, nil) })
	f.list(&s.Guards, nil)
	f.list(&s.Filter, s.Out)
	f.list(&s.Coarse, s.Out)
	if s.BucketLimit != nil {
		s.BucketLimit = edited(s.BucketLimit, func(l *physical.BucketLimit) { f.one(&l.Bucket, s.Out) })
	}
	if s.SeriesLimit != nil {
		s.SeriesLimit = edited(s.SeriesLimit, func(l *physical.SeriesLimit) {
			f.one(&l.Count, nil)
			f.one(&l.Offset, nil)
		})
	}
	if s.Sample != nil {
		s.Sample = edited(s.Sample, func(c *physical.Sample) {
			f.one(&c.Percent, nil)
			f.one(&c.Seed, nil)
		})
	}
}

func (f exprMap) join(j *physical.Join) {
	left, right := j.Left.Fields(), j.Right.Fields()
	f.list(&j.LeftKeys, left)
	f.list(&j.RightKeys, right)
	j.Inequalities = editedAll(j.Inequalities, func(x *physical.Inequality) {
		f.one(&x.Left, left)
		f.one(&x.Right, right)
	})
	f.one(&j.LeftTime, left)
	f.one(&j.RightTime, right)
	if j.Feed != nil {
		j.Feed = edited(j.Feed, func(feed *physical.Feed) {
			feed.Values = editedAll(feed.Values, func(v *physical.FedValue) { f.one(&v.Value, right) })
		})
	}
	f.list(&j.Residual, slices.Concat(left, right))
}

func (f exprMap) aggregate(a *physical.Aggregate) {
	in := a.Input.Fields()
	f.list(&a.Keys, in)
	a.Aggs = editedAll(a.Aggs, func(g *physical.Agg) {
		f.list(&g.Args, in)
		f.list(&g.Direct, in)
		f.one(&g.Filter, in)
		f.keys(&g.Order, in)
		if g.Fold != nil {
			stateAndArgs := []physical.Field{{Type: g.Fold.Step.Type()}}
			for _, arg := range g.Args {
				stateAndArgs = append(stateAndArgs, physical.Field{Type: arg.Type()})
			}
			g.Fold = edited(g.Fold, func(c *physical.Fold) { f.one(&c.Step, stateAndArgs) })
		}
	})
}

func (f exprMap) window(w *physical.Window) {
	in := w.Input.Fields()
	f.list(&w.Partition, in)
	f.keys(&w.Order, in)
	w.Calls = editedAll(w.Calls, func(c *physical.WindowCall) {
		f.list(&c.Args, in)
		f.one(&c.Filter, in)
		f.one(&c.Frame.Start.Offset, nil)
		f.one(&c.Frame.End.Offset, nil)
	})
}

// allExprs reports whether n is a kind of node that fragments have, and ok holds for each of its
// own expressions.
func allExprs(n physical.Node, ok func(e expr.Expr, in []physical.Field) bool) bool {
	all := true
	known := mapExprs(n, func(e expr.Expr, in []physical.Field) expr.Expr {
		all = all && ok(e, in)
		return e
	}) != nil
	return known && all
}
