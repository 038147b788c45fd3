package joingraph

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Graph describes the joins of a query. It is immutable.
type Graph struct {
	Relations []*Relation
	outputs   origins
}

// Relation is one scan of a table.
type Relation struct {
	Table *schema.Table
	// Columns are the ordinals that the query reads.
	Columns []int
	links   []*Link
}

// Link equates the columns From of one relation, pair by pair, with the columns To of Target.
type Link struct {
	Target   *Relation
	From, To []int
}

// Origin is the column of a table whose values a column of the query repeats.
type Origin struct {
	Relation *Relation
	Ordinal  int
	// IsOptional says that an outer join may put NULL in its place.
	IsOptional bool
	// isRanked says that an ASOF join may put another row's value in its place.
	isRanked bool
}

// origins maps the IDs of columns, or the numbers of parameters, to their origins.
type origins map[int]Origin

// Of returns the graph of a query. Its lateral joins must have parameters, its conditions must have
// been pushed down, and its unused columns pruned.
func Of(query logical.Node) *Graph {
	g := &Graph{}
	g.outputs = g.visit(query, origins{})
	return g
}

// OriginOf returns the origin of a result column. If the links lead from a change to some rows of that
// relation, only result rows with their values are affected, and those with NULL if it is optional.
func (g *Graph) OriginOf(id int) (Origin, bool) {
	o, ok := g.outputs[id]
	return o, ok && !o.isRanked
}

// PathTo returns the shortest chain of links to a target, which is empty for r itself.
func (r *Relation) PathTo(target *Relation) (path []*Link, ok bool) {
	paths := map[*Relation][]*Link{r: nil}
	for queue := []*Relation{r}; len(queue) > 0; queue = queue[1:] {
		for _, l := range queue[0].links {
			if _, seen := paths[l.Target]; !seen {
				paths[l.Target], queue = append(slices.Clip(paths[queue[0]]), l), append(queue, l.Target)
			}
		}
	}
	path, ok = paths[target]
	return path, ok
}

// visit adds the relations below n, and returns the origins of its columns.
func (g *Graph) visit(n logical.Node, params origins) origins {
	switch n := n.(type) {
	case *logical.Scan:
		r, out := &Relation{Table: n.Table, Columns: n.Ordinals}, origins{}
		g.Relations = append(g.Relations, r)
		for i, c := range n.Out {
			if n.Ordinals[i] >= 0 {
				out[c.ID] = Origin{Relation: r, Ordinal: n.Ordinals[i]}
			}
		}
		link(n.Filter, out.ofColumn, params.ofParam)
		return out
	case *logical.Filter, *logical.ProjectSet:
		return g.visit(n.Inputs()[0], params)
	case *logical.Project:
		return g.visit(n.Input, params).renamed(n.Exprs, n.Out)
	case *logical.Aggregate:
		return g.visit(n.Input, params).renamed(n.Keys, n.KeyCols)
	case *logical.Join:
		return g.visitJoin(n, params)
	case *logical.Sort:
		if n.Limit < 0 && n.Count == nil {
			return g.visit(n.Input, params)
		}
	}
	// Under a LIMIT, for example, one row can displace any other.
	for _, in := range n.Inputs() {
		g.visit(in, params)
	}
	return origins{}
}

func (g *Graph) visitJoin(n *logical.Join, params origins) origins {
	left := g.visit(n.Left, params)
	for _, b := range n.Binds {
		if o, ok := left[b.Col.ID]; ok {
			params[b.N] = o
		}
	}
	right := g.visit(n.Right, params)
	switch {
	case n.Lateral, n.Kind == physical.AntiNull:
		return left
	case n.Kind == physical.Right:
		left, right = right, left
	case n.Kind == physical.Inner && !n.Asof:
		link(n.On, left.ofColumn, right.ofColumn)
	case !slices.Contains([]physical.JoinKind{physical.Inner, physical.Left, physical.Semi, physical.Anti}, n.Kind):
		return origins{}
	}
	link(n.On, right.ofColumn, left.ofColumn)
	for id, o := range right {
		o.IsOptional, o.isRanked = o.IsOptional || n.Kind != physical.Inner, o.isRanked || n.Asof
		left[id] = o
	}
	return left
}

func (m origins) renamed(exprs []expr.Expr, cols []logical.Col) origins {
	out := origins{}
	for i, e := range exprs {
		if o, ok := m.ofColumn(e); ok {
			out[cols[i].ID] = o
		}
	}
	return out
}

func (m origins) ofColumn(e expr.Expr) (Origin, bool) {
	c, isColumn := withoutCast(e).(expr.Column)
	o, ok := m[c.Index]
	return o, isColumn && ok
}

func (m origins) ofParam(e expr.Expr) (Origin, bool) {
	p, isParam := withoutCast(e).(expr.Param)
	o, ok := m[p.N]
	return o, isParam && ok
}

// withoutCast leaves out a cast that changes no value.
func withoutCast(e expr.Expr) expr.Expr {
	c, ok := e.(expr.Call)
	if ok && slices.Contains([]function.ID{"cast(int2,int4)", "cast(int2,int8)", "cast(int4,int8)", "cast(varchar,text)"}, c.Func) {
		return c.Args[0]
	}
	return e
}

// link adds a link for each equality between an operand that from knows and one that to knows.
func link(conds []expr.Expr, from, to func(expr.Expr) (Origin, bool)) {
	for _, cond := range conds {
		call, _ := cond.(expr.Call)
		if sig := function.ByID(call.Func); sig == nil || sig.Name != "=" {
			continue
		}
		for i := range 2 {
			a, hasFrom := from(call.Args[i])
			b, hasTo := to(call.Args[1-i])
			if hasFrom && hasTo && !a.IsOptional && !a.isRanked && a.family() != types.Invalid && a.family() == b.family() {
				a.linkTo(b)
			}
		}
	}
}

func (o Origin) linkTo(to Origin) {
	r := o.Relation
	i := slices.IndexFunc(r.links, func(l *Link) bool { return l.Target == to.Relation })
	if i < 0 {
		i, r.links = len(r.links), append(r.links, &Link{Target: to.Relation})
	}
	l := r.links[i]
	l.From, l.To = append(l.From, o.Ordinal), append(l.To, to.Ordinal)
}

// family returns one type for all columns whose values can be looked up in each other, or types.Invalid.
func (o Origin) family() types.ID {
	switch t := o.Relation.Table.Columns[o.Ordinal].Type.ID; {
	case t == types.Int2, t == types.Int4:
		return types.Int8
	case t == types.Varchar:
		return types.Text
	case t == types.Numeric, t == types.Bpchar, bind.EqualsBytewise(t):
		return t
	}
	return types.Invalid
}
