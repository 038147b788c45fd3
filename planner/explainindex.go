package planner

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/vector"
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
	if len(n.IndexConds) > 0 {
		b.add("Index Cond", "%s", x.indexCond(n, index))
	}
	if index.Inverted {
		b.add("Recheck Cond", "%s", x.indexCond(n, index))
	}
	return b
}

// indexCond prints what a scan looks up in its index.
func (x *explainer) indexCond(n *physical.Scan, index *schema.Index) string {
	var conds []string
	for i, c := range n.IndexConds {
		key := x.indexKey(n, index, c.Key)
		if p, ok := likePattern(&c); ok {
			conds = append(conds, prefixConds(key, p, func(e expr.Expr) string { return x.d.text(e) })...)
			continue
		}
		conds = append(conds, x.keyCond(n, &n.IndexConds[i], key))
	}
	return all(conds)
}

// likePattern returns the pattern of a condition that no conjunct says just so.
func likePattern(c *physical.KeyCond) (pattern string, ok bool) {
	if c.Op != physical.KeyLike || c.Cond >= 0 {
		return "", false
	}
	p, ok := c.Values[0].(expr.Const)
	return p.Value.S, ok
}

// keyCond prints what a scan looks up in a key: the condition that says it, if there is
// one.
func (x *explainer) keyCond(n *physical.Scan, c *physical.KeyCond, key string) string {
	if c.Cond >= 0 {
		return paren(x.d.text(n.Filter[c.Cond], n))
	}
	if c.Op == physical.KeyAny {
		return "(" + key + " = ANY (" + x.d.list(c.Values) + "))"
	}
	return "(" + key + " " + c.Op.String() + " " + x.d.list(c.Values) + ")"
}

// prefixConds prints the range of a pattern of LIKE.
func prefixConds(key, pattern string, text func(expr.Expr) string) []string {
	literal := func(s string) string {
		return text(expr.Const{Value: vector.StringDatum(s), T: types.Of(types.Text)})
	}
	prefix := physical.LikePrefix(pattern)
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

// unindexed returns the conditions of a scan that its index, or KeyIn, does not decide.
func unindexed(n *physical.Scan) []expr.Expr {
	if n.Index == 0 && n.KeyIn == nil {
		return n.Filter
	}
	var rest []expr.Expr
	for i, f := range n.Filter {
		decides := func(c physical.KeyCond) bool { return c.Cond == i }
		if !slices.ContainsFunc(n.IndexConds, decides) && (n.KeyIn == nil || !decides(*n.KeyIn)) {
			rest = append(rest, f)
		}
	}
	return rest
}
