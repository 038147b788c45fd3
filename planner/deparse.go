package planner

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// deparser prints expressions of a physical plan as PostgreSQL's EXPLAIN does.
type deparser struct {
	// qualify puts the table's name before columns: the plan has several tables.
	qualify bool
	depth   int
	// expanded counts the computed columns that the current expression has spelled out.
	expanded int
	// chunks has the node whose rows each Chunk returns.
	chunks map[*physical.Chunk]physical.Node
	// precomputed has the nodes of that kind that were met so far. Their parameters are printed as their definitions.
	precomputed []*physical.Precompute
}

// maxText bounds one printed expression; nesting beyond maxTextDepth is cut.
const (
	maxText      = 10000
	maxTextDepth = 200
	// maxExpanded bounds the work for one expression. A column is printed as its definition, so
	// the text doubles with each projection of a + a AS a.
	maxExpanded = 1000
)

// text prints e, an expression over the output of the nodes in, side by side.
func (d *deparser) text(e expr.Expr, in ...physical.Node) string {
	if d.depth == 0 {
		d.expanded = 0
	}
	if _, plain := e.(expr.Column); !plain {
		d.expanded++
	}
	if d.depth++; d.depth > maxTextDepth || d.expanded > maxExpanded {
		d.depth--
		return "…"
	}
	defer func() { d.depth-- }()
	s := expr.Format(d.asWritten(e), func(i int) string {
		for _, n := range in {
			if w := len(n.Fields()); i >= w {
				i -= w
				continue
			}
			return d.column(n, i)
		}
		return "?column?"
	})
	if len(s) > maxText {
		s = s[:maxText] + "…"
	}
	return s
}

// asWritten replaces the precomputed parameters in e by their definitions.
func (d *deparser) asWritten(e expr.Expr) expr.Expr {
	if d.precomputed == nil {
		return e
	}
	return logical.Rewrite(e, func(x expr.Expr) (expr.Expr, bool) {
		for _, n := range slices.Backward(d.precomputed) {
			if p, ok := x.(expr.Param); ok && p.N >= n.First && p.N < n.First+len(n.Values) {
				return n.Values[p.N-n.First], true
			}
		}
		return nil, false
	})
}

func (d *deparser) list(es []expr.Expr, in ...physical.Node) string {
	parts := make([]string, len(es))
	for i, e := range es {
		parts[i] = d.text(e, in...)
	}
	return strings.Join(parts, ", ")
}

// conjunction prints conditions that all must hold.
func (d *deparser) conjunction(es []expr.Expr, in ...physical.Node) string {
	if len(es) == 1 {
		return paren(d.text(es[0], in...))
	}
	return paren(d.text(expr.And{Args: es}, in...))
}

// paren puts parentheses around s unless one pair encloses all of it already.
func paren(s string) string {
	if strings.HasPrefix(s, "(") && strings.HasSuffix(s, ")") {
		depth, quoted := 0, false
		for i := 0; i < len(s); i++ {
			switch {
			case s[i] == '\'':
				quoted = !quoted
			case quoted:
			case s[i] == '(':
				depth++
			case s[i] == ')':
				if depth--; depth == 0 && i < len(s)-1 {
					return "(" + s + ")"
				}
			}
		}
		return s
	}
	return "(" + s + ")"
}

// column prints output column i of n by what it was computed from.
func (d *deparser) column(n physical.Node, i int) string {
	if d.depth == 0 {
		d.expanded = 0
	}
	if d.depth++; d.depth > maxTextDepth {
		d.depth--
		return "…"
	}
	defer func() { d.depth-- }()
	switch n := n.(type) {
	case *physical.Scan:
		if n.Columns[i] == physical.LocatorColumn {
			return "locator"
		}
		return d.name(n.Alias, n.Table.Columns[n.Columns[i]].Name)
	case *physical.ArchiveScan:
		return d.name(n.Alias, n.Out[i].Name)
	case *physical.VirtualScan:
		return d.name(n.Alias, n.Out[i].Name)
	case *physical.CTEScan:
		if n.Alias == "" {
			return d.name(n.Name, n.Out[i].Name)
		}
		return d.name(n.Alias, n.Out[i].Name)
	case *physical.Project:
		if _, ok := n.Exprs[i].(expr.Column); ok {
			return d.text(n.Exprs[i], n.Input)
		}
		return paren(d.text(n.Exprs[i], n.Input))
	case *physical.Aggregate:
		if n.Mode == physical.Final {
			if p := partial(n.Input); p != nil {
				return d.aggregate(p, n, i)
			}
		}
		return d.aggregate(n, n, i)
	case *physical.Join:
		if w := len(n.Left.Fields()); i >= w {
			return d.column(n.Right, i-w)
		}
		return d.column(n.Left, i)
	case *physical.GapFill:
		if w := len(n.Input.Fields()); i >= w {
			f := n.Fills[i-w]
			return map[bool]string{true: "interpolate", false: "locf"}[f.Interpolate] + "(" + d.text(f.Value, n.Input) + ")"
		}
		return d.column(n.Input, i)
	case *physical.Window:
		if w := len(n.Input.Fields()); i >= w {
			return d.windowCall(n, i-w)
		}
		return d.column(n.Input, i)
	case *physical.Pieces:
		if _, sort, _ := n.Parts(); i < len(sort.Fields()) {
			return d.column(sort, i)
		}
	case *physical.Chunked:
		return d.column(n.Body, i)
	case *physical.Chunk:
		if i < len(n.Out)-1 {
			return d.column(d.chunks[n], i)
		}
	case *physical.Fetch:
		if i >= len(n.Input.Fields()) {
			return d.name(n.Alias, n.Out[i].Name)
		}
		return d.column(n.Input, i)
	case *physical.ProjectSet:
		if i < len(n.Input.Fields()) {
			return d.column(n.Input, i)
		}
	case *physical.Append:
		if p := partial(n); p != nil && p.Mode == physical.Partial {
			return d.column(p, i)
		}
	case *physical.AsofSearch:
		return d.column(&n.Join, i)
	case *physical.Apply:
		if n.RightOnly {
			return d.column(n.Right, i)
		}
		if w := len(n.Left.Fields()); i >= w {
			return d.column(n.Right, i-w)
		}
		return d.column(n.Left, i)
	case *physical.Filter, *physical.Sort, *physical.Limit, *physical.Gather, *physical.DistinctOn, *physical.SingleRow, *physical.Lock, *physical.Choose,
		*physical.Attempt, *physical.Precompute, *physical.Repartition, *physical.PartitionTop, *physical.PieceResults:
		return d.column(n.Inputs()[0], i)
	}
	if f := n.Fields(); i < len(f) {
		return quote(f[i].Name)
	}
	return "?column?"
}

// partial finds the first half of an aggregation below its second half. Of several it returns the first.
func partial(n physical.Node) *physical.Aggregate {
	switch n := n.(type) {
	case *physical.Gather, *physical.Repartition, *physical.PieceResults:
		return partial(n.Inputs()[0])
	case *physical.Apply:
		return partial(n.Right)
	case *physical.Append:
		return partial(n.All[0])
	}
	p, _ := n.(*physical.Aggregate)
	return p
}

// aggregate prints output i of an aggregation: n holds keys and calls over its
// input, out the number of keys.
func (d *deparser) aggregate(n, out *physical.Aggregate, i int) string {
	if i < len(out.Keys) {
		k := n.Keys[i]
		if _, ok := k.(expr.Column); ok {
			return d.text(k, n.Input)
		}
		return paren(d.text(k, n.Input))
	}
	if i -= len(out.Keys); i >= len(n.Aggs) {
		return "?column?"
	}
	a := n.Aggs[i]
	name := string(a.Func)
	sig := function.ByID(a.Func)
	if sig != nil {
		name = sig.DisplayName()
	}
	args := d.list(a.Args, n.Input)
	if len(a.Args) == 0 {
		args = "*"
	}
	if a.Distinct {
		args = "DISTINCT " + args
	}
	order := ""
	if len(a.Order) > 0 {
		order = "ORDER BY " + strings.Join(d.sortKeys(a.Order, n.Input), ", ")
	}
	s := name + "(" + args
	switch {
	case sig != nil && sig.Kind == function.OrderedSet:
		s = name + "(" + d.list(a.Direct, n.Input) + ") WITHIN GROUP (" + order
	case order != "":
		s += " " + order
	}
	s += ")"
	if a.Filter != nil {
		s += " FILTER (WHERE " + d.text(a.Filter, n.Input) + ")"
	}
	return s
}

// sortKeys prints keys as ORDER BY has them.
func (d *deparser) sortKeys(keys []physical.SortKey, in physical.Node) []string {
	s := make([]string, len(keys))
	for i, k := range keys {
		s[i] = d.text(k.Expr, in)
		if k.Desc {
			s[i] += " DESC"
		}
		if k.NullsFirst != k.Desc {
			s[i] += map[bool]string{true: " NULLS FIRST", false: " NULLS LAST"}[k.NullsFirst]
		}
	}
	return s
}

// windowCall prints a call as PostgreSQL does, which leaves out the window.
func (d *deparser) windowCall(n *physical.Window, i int) string {
	c := n.Calls[i]
	name := string(c.Func)
	if sig := function.ByID(c.Func); sig != nil {
		name = sig.DisplayName()
	}
	s := name + "(" + d.list(c.Args, n.Input) + ")"
	if name == "count" && len(c.Args) == 0 {
		s = "count(*)"
	}
	if c.Filter != nil {
		s += " FILTER (WHERE " + d.text(c.Filter, n.Input) + ")"
	}
	return s + " OVER (?)"
}

func (d *deparser) name(table, col string) string {
	if d.qualify && table != "" {
		return quote(table) + "." + quote(col)
	}
	return quote(col)
}

// quote quotes an identifier if necessary. The placeholder name of an unnamed column stays bare.
func quote(s string) string {
	if s == "?column?" {
		return s
	}
	return lex.QuoteIdent(s)
}
