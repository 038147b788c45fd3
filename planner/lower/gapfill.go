package lower

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// lowerGapFill sorts the groups by key and time.
func lowerGapFill(n *logical.GapFill, need logical.Set) rel {
	need = plus(need)
	logical.Exprs(n, need.AddExpr)
	r := lower(n.Input, need)
	r = narrow(gather(r, need), need)
	c := columns{r: r}
	bucket := n.Bucket.(expr.Call) //nolint:errcheck // the binder stores a call, and rewrites leave it alone
	bucket.Args = slices.Clone(bucket.Args)
	bucket.Args[0] = n.Step
	if n.Zone != nil {
		bucket.Args[2] = n.Zone
	}
	g := &physical.GapFill{
		Time: r.pos[n.Time.ID], Bucket: bucket, Step: n.Step, Start: n.Start, Finish: n.Finish, Out: fields(n.Out),
	}
	if n.Present != nil {
		g.Present = c.column(n.Present)
	}
	s := &physical.Sort{Limit: -1}
	for _, k := range n.Keys {
		g.Keys = append(g.Keys, c.column(k.Ref()))
		s.Keys = append(s.Keys, physical.SortKey{Expr: g.Keys[len(g.Keys)-1]})
	}
	s.Keys = append(s.Keys, physical.SortKey{Expr: expr.Column{Index: g.Time, T: n.Time.T}})
	for _, f := range n.Fills {
		f.Value = c.column(f.Value)
		for _, e := range f.Outside() {
			if *e != nil {
				*e = c.column(*e)
			}
		}
		g.Fills = append(g.Fills, f)
	}
	s.Input = c.node()
	g.Input = s
	out := rel{node: g, pos: make(map[int]int, len(r.pos)+len(n.Out))}
	for id, p := range r.pos {
		out.pos[id] = p
	}
	width := len(s.Fields())
	for i, col := range n.Out {
		out.pos[col.ID] = width + i
	}
	return out
}
