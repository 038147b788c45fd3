package executor

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/join"
	"github.com/dejaq/fasti/executor/operator/values"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// An Apply runs its right side for each left row. Over a small table in memory, building the operators
// costs more than running them, so the builder keeps them from one row to the next.

// subqueryTest is NOT IN, or another test without a key to look up, in the body of a Chunked. Its subquery is
// the same for all chunks, so they share one hash table. It implements chunk.Test.
type subqueryTest struct {
	node  *physical.Join
	build *join.Build // nil before the first chunk
}

// subqueryTestOf returns the test of a body, or nil.
func subqueryTestOf(body physical.Node) *subqueryTest {
	switch n := body.(type) {
	case *physical.Sort, *physical.Project:
		return subqueryTestOf(n.Inputs()[0])
	case *physical.Join:
		isTest := n.Kind == physical.AntiNull || n.Kind >= physical.Semi && len(n.LeftKeys) == 0
		if isTest && n.Feed == nil && n.Only == physical.AllRows && !readsChunk(n.Right) {
			return &subqueryTest{node: n}
		}
	}
	return nil
}

func readsChunk(n physical.Node) bool {
	_, isChunk := n.(*physical.Chunk)
	return isChunk || slices.ContainsFunc(n.Inputs(), readsChunk)
}

func (t *subqueryTest) isRead() bool { return t.build != nil && t.build.IsInMemory() }

func (t *subqueryTest) ExcludesAll() bool { return t.isRead() && t.build.ExcludesAll() }

func (t *subqueryTest) Close() error {
	if !t.isRead() {
		return nil
	}
	return t.build.Close()
}

// keep remembers the operator of n if the next run of an Apply's right side may use it again.
func (b *builder) keep(n physical.Node, o op.Operator) {
	if b.kept != nil && readsWithQuery(n) {
		b.kept[n] = o
	}
}

// filterInput builds the input of n. On the right side of an Apply, a WITH query is searched by an equality of n.
func (b *builder) filterInput(n *physical.Filter) (op.Operator, error) {
	rows, ok := n.Input.(*physical.CTEScan)
	if !ok || b.kept == nil || physical.OwnEffect(n) >= expr.Raises {
		return b.build(n.Input)
	}
	for _, cond := range n.Conds {
		call, ok := cond.(expr.Call)
		if !ok || len(call.Args) != 2 || function.ByID(call.Func).Name != "=" || expr.VolatilityOf(cond) == function.Volatile {
			continue
		}
		key, value, ok := logical.SameType(call.Args[0], call.Args[1])
		if ok && expr.IsConstant(key) {
			key, value = value, key
		}
		if ok && expr.IsConstant(value) && !expr.IsConstant(key) && expr.IsTotal(key) && expr.VolatilityOf(key) == function.Immutable && !hasParams(key) {
			return b.wrap(rows, values.NewSearch(b.ctes[rows.ID], rows, key, value)), nil
		}
	}
	return b.build(n.Input)
}

func hasParams(e expr.Expr) bool {
	return expr.Any(e, func(x expr.Expr) bool { _, is := x.(expr.Param); return is })
}

// readsWithQuery reports whether one scan of a WITH query is the only source of n's rows.
func readsWithQuery(n physical.Node) bool {
	if in := n.Inputs(); len(in) == 1 {
		return readsWithQuery(in[0])
	}
	_, ok := n.(*physical.CTEScan)
	return ok
}

// onlyCounts reports whether n is a plain count(*).
func onlyCounts(n *physical.Aggregate) bool {
	return n.Mode == physical.Single && len(n.Keys) == 0 && len(n.Aggs) == 1 && len(n.Aggs[0].Args) == 0 &&
		n.Aggs[0].Filter == nil && function.ByID(n.Aggs[0].Func).Name == "count"
}
