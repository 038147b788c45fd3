package rules_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/rules"
	"github.com/dejaq/fasti/sql/expr"
)

// Random trees of joins, filters, projections and limits must have the same rows after all rules as before.
func TestRulesKeepRows(t *testing.T) {
	const trees = 3000
	withRows := 0
	for seed := range uint64(trees) {
		m := &model{r: rand.New(rand.NewPCG(seed, 0)), tables: map[*schema.Table][]row{}}
		before := m.tree(4)
		cols, need := before.Cols()[m.r.IntN(len(before.Cols())):], logical.Set{}
		for _, c := range cols {
			need.Add(c.ID)
		}
		want := m.result(before, cols)
		size := func(t *schema.Table) (int64, bool) { return int64(len(m.tables[t])) * 1000, true }
		after, err := rules.Apply(before, need, rules.Options{NextID: m.lastID + 1, Rows: size})
		require.NoError(t, err)
		if got := m.result(after, cols); !slices.Equal(want, got) {
			require.Equal(t, want, got, "seed %d:\n%s\n%s", seed, logical.Format(before), logical.Format(after))
		}
		withRows += min(len(want), 1)
	}
	require.Greater(t, withRows, trees/3, "empty results show little")
}

// all returns the nodes of one type in a tree, parents first.
func all[N logical.Node](n logical.Node) (found []N) {
	if own, ok := n.(N); ok {
		found = append(found, own)
	}
	for _, in := range n.Inputs() {
		found = append(found, all[N](in)...)
	}
	return found
}

// A condition on the inner side of an outer join reaches the scan only if it rejects the rows of NULLs.
func TestPushDownThroughOuterJoin(t *testing.T) {
	join := &logical.Join{Kind: physical.Left, Left: scan(1), Right: scan(3), On: []expr.Expr{compare("=", column(1), column(3))}}
	strict := compare("<", column(4), number(2))
	pushed := rules.PushDown(&logical.Filter{Input: join, Conds: []expr.Expr{strict}})
	require.Equal(t, physical.Inner, all[*logical.Join](pushed)[0].Kind)
	require.Equal(t, []expr.Expr{strict}, all[*logical.Scan](pushed)[1].Filter)

	kept := rules.PushDown(&logical.Filter{Input: join, Conds: []expr.Expr{expr.IsNull{X: column(4)}}})
	require.Equal(t, physical.Left, all[*logical.Join](kept)[0].Kind)
	require.Empty(t, all[*logical.Scan](kept)[1].Filter)
}

// What all arms of an OR demand becomes a conjunct with its column on the left, which a key can then serve.
func TestNormalizeFactorsDisjunction(t *testing.T) {
	arm := func(v int64) expr.Expr {
		return expr.And{Args: []expr.Expr{compare("<", number(1), column(1)), compare("=", column(2), number(v))}}
	}
	n := rules.Normalize(&logical.Filter{Input: scan(1), Conds: []expr.Expr{expr.Or{Args: []expr.Expr{arm(5), arm(6)}}}})
	require.Contains(t, all[*logical.Filter](n)[0].Conds, compare(">", column(1), number(1)))
}

// Two tables that only a third one connects are not joined with each other first.
func TestOrderJoinsAvoidsCrossProduct(t *testing.T) {
	cross := &logical.Join{Kind: physical.Inner, Left: scan(1), Right: scan(3)}
	on := []expr.Expr{compare("=", column(1), column(5)), compare("=", column(3), column(6))}
	joins := all[*logical.Join](rules.OrderJoins(&logical.Join{Kind: physical.Inner, Left: cross, Right: scan(5), On: on}, estimate.Source{}))
	require.Len(t, joins, 2)
	for _, j := range joins {
		require.Len(t, j.On, 1)
	}
}

// The sort of a page keeps the rows that OFFSET skips too, and its scan reads only the columns in use.
func TestPage(t *testing.T) {
	sorted := &logical.Sort{Input: scan(1), Keys: []physical.SortKey{{Expr: column(2)}}, Limit: -1}
	n, err := rules.Apply(&logical.Limit{Input: sorted, Count: number(10), Offset: number(5)}, logical.Set{}, rules.Options{NextID: 3})
	require.NoError(t, err)
	require.EqualValues(t, 15, all[*logical.Sort](n)[0].Limit)
	require.Equal(t, []int{1}, all[*logical.Scan](n)[0].Ordinals)
}

// A condition on the outer side's key also restricts the rows that could be its partners.
func TestConditionCrossesOuterJoin(t *testing.T) {
	join := &logical.Join{Kind: physical.Left, Left: scan(1), Right: scan(3), On: []expr.Expr{compare("=", column(1), column(3))}}
	pushed := rules.PushDown(&logical.Filter{Input: join, Conds: []expr.Expr{compare("=", column(1), number(2))}})
	require.Equal(t, []expr.Expr{compare("=", column(3), number(2))}, all[*logical.Scan](pushed)[1].Filter)
}
