package planner

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

func (x *explainer) indexScan(n *physical.Scan, index *schema.Index, on string) *block {
	kind := "Index Scan"
	if n.IndexOnly() {
		kind = "Index Only Scan"
	}
	if n.Order.Desc {
		kind += " Backward"
	}
	b := &block{label: kind + " using " + quote(index.Name) + " on " + on, kind: kind}
	if n.Order.By == physical.IndexOrder {
		var keys []string
		for i := n.Order.Skip; i < len(index.Keys); i++ {
			keys = append(keys, x.indexKey(n, index, i))
		}
		b.add("Index Order", "%s", strings.Join(keys, ", "))
		if n.Order.Groups > 0 {
			b.add("First Rows Of", "%s", strings.Join(keys[:n.Order.Groups], ", "))
		}
	}
	key := func(key int) string { return x.indexKey(n, index, key) }
	if n.IndexSpans != nil {
		b.add("Index Cond", "%s", x.spans(n, n.IndexSpans, key))
	}
	if index.Inverted {
		b.add("Recheck Cond", "%s", x.spans(n, n.IndexSpans, key))
	}
	return b
}

// spans prints what a scan looks up in a key, whose columns have some names.
func (x *explainer) spans(n *physical.Scan, spans []physical.Span, name func(key int) string) string {
	const maxPrinted = 32
	var arms []string
	for _, s := range spans[:min(len(spans), maxPrinted)] {
		var conds []string
		for i, c := range s {
			if !c.Op.IsPattern() {
				conds = append(conds, x.keyCond(n, &s[i], name(c.Key)))
			} else if p, isKnown := c.Values[0].(expr.Const); isKnown {
				conds = append(conds, prefixConds(name(c.Key), c.Op.Prefix(p.Value.S), func(e expr.Expr) string { return x.d.text(e) })...)
			} else {
				conds = append(conds, x.keyCond(n, &s[i], name(c.Key)))
			}
		}
		arms = append(arms, all(conds))
	}
	if len(spans) > maxPrinted {
		arms = append(arms, "…")
	}
	if len(arms) == 1 {
		return arms[0]
	}
	return "(" + strings.Join(arms, " OR ") + ")"
}

// keyCond prints what a scan looks up in one column of a key: the conjunct that says it, if there is one.
// The value of a fed condition is an array, with an element for each row of the other side of the join.
func (x *explainer) keyCond(n *physical.Scan, c *physical.KeyCond, key string) string {
	switch {
	case c.Cond >= 0:
		return paren(x.d.text(n.Filter[c.Cond], n))
	case c.Op == physical.KeyAny, c.Op == physical.KeyIn && c.IsFed:
		return "(" + key + " = ANY (" + x.d.list(c.Values) + "))"
	case c.Op == physical.KeyIn:
		return "(" + key + " IN (" + x.d.list(c.Values) + "))"
	case c.IsFed:
		return "(" + key + " " + c.Op.String() + " ANY (" + x.d.list(c.Values) + "))"
	}
	return "(" + strings.TrimSpace(key+" "+c.Op.String()+" "+x.d.list(c.Values)) + ")"
}

// prefixConds prints the range of the texts with a prefix.
func prefixConds(key, prefix string, text func(expr.Expr) string) []string {
	literal := func(s string) string {
		return text(expr.Const{Value: vector.StringDatum(s), T: types.Of(types.Text)})
	}
	conds := []string{"(" + key + " >= " + literal(prefix) + ")"}
	if next, ok := physical.AfterPrefix(prefix); ok {
		conds = append(conds, "("+key+" < "+literal(next)+")")
	}
	return conds
}

// indexKey prints a key of an index.
func (x *explainer) indexKey(n *physical.Scan, index *schema.Index, key int) string {
	if c := index.Keys[key].Column; c >= 0 {
		return x.d.name(n.Alias, n.Table.Columns[c].Name)
	}
	return index.Keys[key].Expr
}

// unindexed returns the conditions of a scan that its index, or its list of keys, does not decide.
func unindexed(n *physical.Scan) []expr.Expr {
	spans := n.IndexSpans
	if n.Index == 0 {
		spans = n.KeySpans
	}
	var rest []expr.Expr
	for i, f := range n.Filter {
		decides := func(c physical.KeyCond) bool {
			return c.Cond == i && (n.Index != 0 || c.Op == physical.KeyIn || c.Op == physical.KeyAny)
		}
		if spans == nil || !slices.ContainsFunc(spans[0], decides) {
			rest = append(rest, f)
		}
	}
	return rest
}
