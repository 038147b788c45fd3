package logical

import (
	"slices"

	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// MapInputs returns n over the results of f for its inputs, left first. If f returns every input
// unchanged, the result is n itself, so a rule that does not apply to a plan allocates nothing.
func MapInputs(n Node, f func(Node) Node) Node {
	var changed []Node
	var buf [2]Node
	inputs := inputsIn(&buf, n)
	for i, in := range inputs {
		if out := f(in); out != in {
			if changed == nil {
				changed = slices.Clone(inputs)
			}
			changed[i] = out
		}
	}
	if changed == nil {
		return n
	}
	return n.With(changed)
}

// inputsIn is n.Inputs, but uses buf for the commonest nodes instead of allocating a slice.
func inputsIn(buf *[2]Node, n Node) []Node {
	switch n := n.(type) {
	case *Project:
		buf[0] = n.Input
	case *Filter:
		buf[0] = n.Input
	case *Aggregate:
		buf[0] = n.Input
	case *Sort:
		buf[0] = n.Input
	case *Limit:
		buf[0] = n.Input
	case *Lock:
		buf[0] = n.Input
	case *SingleRow:
		buf[0] = n.Input
	case *Join:
		buf[0], buf[1] = n.Left, n.Right
		return buf[:]
	default:
		return n.Inputs()
	}
	return buf[:1]
}

// MapExprs returns the tree of n with f applied to every expression in it. The
// first error of f ends it and is returned.
func MapExprs(n Node, f func(expr.Expr) (expr.Expr, error)) (Node, error) {
	in := n.Inputs()
	if len(in) > 0 {
		out := make([]Node, len(in))
		for i, c := range in {
			var err error
			if out[i], err = MapExprs(c, f); err != nil {
				return nil, err
			}
		}
		n = n.With(out)
	}
	m := mapper{f: f}
	switch n := n.(type) {
	case *Scan:
		c := *n
		c.Filter = m.list(n.Filter)
		return &c, m.err
	case *Values:
		c := *n
		c.Rows = make([][]expr.Expr, len(n.Rows))
		for i, r := range n.Rows {
			c.Rows[i] = m.list(r)
		}
		return &c, m.err
	case *ProjectSet:
		c := *n
		c.Calls = make([]SetCall, len(n.Calls))
		for i, s := range n.Calls {
			s.Args = m.list(s.Args)
			c.Calls[i] = s
		}
		return &c, m.err
	case *Filter:
		c := *n
		c.Conds = m.list(n.Conds)
		return &c, m.err
	case *Project:
		c := *n
		c.Exprs = m.list(n.Exprs)
		return &c, m.err
	case *Aggregate:
		c := *n
		c.Keys = m.list(n.Keys)
		c.Aggs = make([]Agg, len(n.Aggs))
		for i, a := range n.Aggs {
			a.Args, a.Filter, a.Order, a.Direct = m.list(a.Args), m.one(a.Filter), m.keys(a.Order), m.list(a.Direct)
			c.Aggs[i] = a
		}
		return &c, m.err
	case *Window:
		c := *n
		c.Partition, c.Order = m.list(n.Partition), m.keys(n.Order)
		c.Calls = make([]WindowCall, len(n.Calls))
		for i, w := range n.Calls {
			w.Args, w.Filter = m.list(w.Args), m.one(w.Filter)
			w.Frame.Start.Offset, w.Frame.End.Offset = m.one(w.Frame.Start.Offset), m.one(w.Frame.End.Offset)
			c.Calls[i] = w
		}
		return &c, m.err
	case *GapFill:
		c := *n
		c.Step, c.Start, c.Finish = m.one(n.Step), m.one(n.Start), m.one(n.Finish)
		c.Zone, c.Present = m.one(n.Zone), m.one(n.Present)
		c.Fills = slices.Clone(n.Fills)
		for i := range c.Fills {
			x := &c.Fills[i]
			x.Value = m.one(x.Value)
			for _, e := range x.Outside() {
				*e = m.one(*e)
			}
		}
		return &c, m.err
	case *Join:
		c := *n
		c.On = m.list(n.On)
		return &c, m.err
	case *Sort:
		c := *n
		c.Keys, c.Count, c.Offset = m.keys(n.Keys), m.one(n.Count), m.one(n.Offset)
		return &c, m.err
	case *Limit:
		c := *n
		c.Count, c.Offset, c.Ties = m.one(n.Count), m.one(n.Offset), m.list(n.Ties)
		return &c, m.err
	case *Lock:
		c := *n
		c.Rows = make([]RowLock, len(n.Rows))
		for i, r := range n.Rows {
			r.Locator = m.one(r.Locator)
			c.Rows[i] = r
		}
		return &c, m.err
	case *DistinctOn:
		c := *n
		c.Keys = m.list(n.Keys)
		return &c, m.err
	case *Insert:
		c := *n
		c.Returning = m.list(n.Returning)
		return &c, m.err
	case *Upsert:
		c := *n
		c.Returning = m.list(n.Returning)
		return &c, m.err
	case *Update:
		c := *n
		c.Returning = m.list(n.Returning)
		return &c, m.err
	case *Delete:
		c := *n
		c.Returning = m.list(n.Returning)
		return &c, m.err
	}
	return n, nil
}

// mapper applies f until it fails.
type mapper struct {
	f   func(expr.Expr) (expr.Expr, error)
	err error
}

// one maps an expression that may be nil.
func (m *mapper) one(e expr.Expr) expr.Expr {
	if e == nil || m.err != nil {
		return e
	}
	var r expr.Expr
	if r, m.err = m.f(e); m.err != nil {
		return e
	}
	return r
}

func (m *mapper) list(es []expr.Expr) []expr.Expr {
	if es == nil {
		return nil
	}
	out := make([]expr.Expr, len(es))
	for i, e := range es {
		out[i] = m.one(e)
	}
	return out
}

func (m *mapper) keys(keys []physical.SortKey) []physical.SortKey {
	if keys == nil {
		return nil
	}
	out := make([]physical.SortKey, len(keys))
	for i, k := range keys {
		k.Expr = m.one(k.Expr)
		out[i] = k
	}
	return out
}

// Matter is what matters of the rows of a node.
type Matter uint8

// From most to least: the rows and their order; the rows; whether there is one.
const (
	OrderMatters Matter = iota
	RowsMatter
	AnyMatters
)

// Pull takes the conditions that use columns of outer out of n's filters, as far
// as they may be applied above n as well. Sorts and limits above 0 go where they do not matter.
func Pull(n Node, outer Set, m Matter) (Node, []expr.Expr) {
	looked := min(m, RowsMatter) // of rows that n looks at
	switch n := n.(type) {
	case *Filter:
		in, on := Pull(n.Input, outer, looked)
		var keep []expr.Expr
		for _, c := range factored(n.Conds) {
			used := Set{}
			used.AddExpr(c)
			if used.Meets(outer) {
				on = append(on, c)
			} else {
				keep = append(keep, c)
			}
		}
		if len(keep) == 0 {
			return in, on
		}
		return &Filter{Input: in, Conds: keep}, on
	case *Project:
		in, on := Pull(n.Input, outer, m)
		p := &Project{Input: in, Exprs: n.Exprs, Out: n.Out}
		used := Set{}
		for _, c := range on {
			used.AddExpr(c)
		}
		have := Columns(p)
		for _, c := range in.Cols() {
			if used.Has(c.ID) && !have.Has(c.ID) {
				p.Exprs = append(p.Exprs[:len(p.Exprs):len(p.Exprs)], c.Ref())
				p.Out = append(p.Out[:len(p.Out):len(p.Out)], c)
			}
		}
		return p, on
	case *Sort:
		if m != OrderMatters {
			return Pull(n.Input, outer, m)
		}
	case *Limit:
		c, ok := n.Count.(expr.Const)
		if m == AnyMatters && n.Offset == nil && ok && c.Value.I > 0 {
			return Pull(n.Input, outer, m)
		}
	case *Join:
		c := *n
		if n.Asof && n.Kind == physical.Inner { // which right row is nearest depends on the others
			var on []expr.Expr
			c.Left, on = Pull(n.Left, outer, looked)
			return &c, on
		}
		switch n.Kind {
		case physical.Inner:
			var on, more []expr.Expr
			c.Left, on = Pull(n.Left, outer, looked)
			c.Right, more = Pull(n.Right, outer, looked)
			return &c, append(on, more...)
		case physical.Semi, physical.Anti, physical.AntiNull:
			var on []expr.Expr
			c.Left, on = Pull(n.Left, outer, looked)
			return &c, on
		}
	}
	return n, nil
}
