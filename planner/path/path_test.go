package path_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/path"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// The columns of the table, and the IDs of the indexes on the last two.
const (
	id, owner, state = 0, 1, 2
	byOwner, byState = 11, 12
	rows             = 1_000_000
)

var (
	int8Type = types.Of(types.Int8)
	table    = &schema.Table{
		ID: 10, Time: -1, Partitions: 8, Key: []int{id},
		Columns: []schema.Column{{ID: id, Type: int8Type, NotNull: true}, {ID: owner, Type: int8Type}, {ID: state, Type: int8Type}},
		Indexes: []schema.Index{
			{ID: byOwner, State: schema.IndexReady, Keys: []schema.IndexKey{{Column: owner}}},
			{ID: byState, State: schema.IndexReady, Keys: []schema.IndexKey{{Column: state}}},
		},
	}
)

// choose plans n for a table in which nearly all rows have the state 1.
func choose(n logical.Node) logical.Node {
	one := estimate.Value{Datum: vector.IntDatum(1), Key: string(keys.Append(nil, int8Type, vector.IntDatum(1)))}
	stats := &estimate.Statistics{Rows: rows, Columns: map[schema.ColumnID]estimate.Values{
		id: {Distinct: rows}, owner: {Distinct: rows / 10}, state: {Distinct: 3, Common: []estimate.Frequency{{Value: one, Share: 0.9999}}},
	}}
	return path.Choose(n, path.Options{NextID: 100, Params: 2, Tables: estimate.Source{Statistics: func(*schema.Table) *estimate.Statistics { return stats }}})
}

// scan returns a scan of all columns, whose IDs begin at first.
func scan(first int, filter ...expr.Expr) *logical.Scan {
	s := &logical.Scan{Table: table, Ordinals: []int{id, owner, state}, Filter: filter}
	for _, ordinal := range s.Ordinals {
		s.Out = append(s.Out, logical.Col{ID: first + ordinal, T: int8Type})
	}
	return s
}

func column(id int) expr.Expr { return expr.Column{Index: id, T: int8Type} }

func number(v int64) expr.Expr { return expr.Const{Value: vector.IntDatum(v), T: int8Type} }

func equal(a, b expr.Expr) expr.Expr {
	return expr.Call{Func: "=(int8,int8)", Args: []expr.Expr{a, b}, T: expr.Bool}
}

func firstTen(n logical.Node, by expr.Expr) logical.Node {
	return &logical.Limit{Input: &logical.Sort{Input: n, Keys: []physical.SortKey{{Expr: by}}, Limit: 10}, Count: number(10)}
}

// all returns the nodes of one type in a tree.
func all[N logical.Node](n logical.Node) (found []N) {
	if own, ok := n.(N); ok {
		found = append(found, own)
	}
	for _, in := range n.Inputs() {
		found = slices.Concat(found, all[N](in))
	}
	return found
}

func pathOf(n logical.Node) physical.Path { return all[*logical.Scan](choose(n))[0].Path }

func TestIndexDependsOnTheValue(t *testing.T) {
	require.Zero(t, pathOf(scan(1, equal(column(1+state), number(1)))).Index)
	require.EqualValues(t, byState, pathOf(scan(1, equal(column(1+state), number(2)))).Index)
	require.EqualValues(t, byState, pathOf(scan(1, equal(column(1+state), expr.Param{N: 1, T: int8Type}))).Index, "the scan counts the entries")
}

func TestOrderAgainstSelectiveIndex(t *testing.T) {
	common := choose(firstTen(scan(1, equal(column(1+state), number(1))), column(1+owner)))
	walk := all[*logical.Choose](common)[0]
	require.True(t, walk.GivesWay)
	require.Empty(t, all[*logical.Sort](walk.Branches[0]))
	require.Len(t, all[*logical.Sort](walk.Branches[1]), 1)
	require.EqualValues(t, byOwner, all[*logical.Scan](common)[0].Path.Index)

	rare := choose(firstTen(scan(1, equal(column(1+state), number(2))), column(1+owner)))
	require.Len(t, all[*logical.Sort](rare), 1)
	require.EqualValues(t, byState, all[*logical.Scan](rare)[0].Path.Index)
}

// A branch that takes over would test some rows a second time, so a volatile condition needs the choice first.
func TestVolatileFilterStartsNoBranchEarly(t *testing.T) {
	float := types.Of(types.Float8)
	byChance := expr.Call{Func: "<(float8,float8)", Args: []expr.Expr{expr.Call{Func: "random()", T: float}, expr.Param{N: 2, T: float}}, T: expr.Bool}
	choice := func(filter ...expr.Expr) *logical.Choose {
		filter = append(filter, equal(column(1+state), expr.Param{N: 1, T: int8Type}))
		return all[*logical.Choose](choose(firstTen(scan(1, filter...), column(1+owner))))[0]
	}
	require.NotEmpty(t, choice().Order)
	require.Empty(t, choice(byChance).Order)
}

func TestOrOfTwoKeys(t *testing.T) {
	byKey := equal(column(1+id), number(5))
	scans := all[*logical.Scan](choose(scan(1, expr.Or{Args: []expr.Expr{byKey, equal(column(1+owner), number(6))}})))
	require.Len(t, scans, 2)
	require.Len(t, scans[0].Path.KeySpans, 1)
	require.EqualValues(t, byOwner, scans[1].Path.Index)
	require.Contains(t, scans[1].Filter, expr.IsTruth{X: byKey, Want: true, Not: true}, "a row must not come twice")
}

func TestJoinMethods(t *testing.T) {
	join := &logical.Join{Kind: physical.Left, Left: scan(1), Right: scan(11), On: []expr.Expr{equal(column(1+owner), column(11+id))}}
	require.Empty(t, all[*logical.Chunked](choose(join)), "a hash join is better for all rows")

	page := choose(firstTen(join, column(1+id)))
	require.Len(t, all[*logical.Chunked](page), 1)
	scans := all[*logical.Scan](page)
	require.Equal(t, physical.KeyOrder, scans[0].Path.Order.By)
	require.True(t, scans[1].Path.KeySpans[0].IsFed())
}

// The rows of a left join matter without a partner, so the other side must not restrict them.
func TestOuterSideIsNotProbed(t *testing.T) {
	join := &logical.Join{Left: scan(1), Right: scan(11, equal(column(11+id), number(5))), On: []expr.Expr{equal(column(1+id), column(11+owner))}}
	join.Kind = physical.Inner
	require.NotEmpty(t, pathOf(join).KeySpans)
	join.Kind = physical.Left
	require.Empty(t, pathOf(join).KeySpans)
}

func above(a expr.Expr, param int) expr.Expr {
	return expr.Call{Func: ">(int8,int8)", Args: []expr.Expr{a, expr.Param{N: param, T: int8Type}}, T: expr.Bool}
}

// indexesOf returns the index of each scan below some nodes, and 0 for a scan without one.
func indexesOf(nodes []logical.Node) (indexes []schema.TableID) {
	for _, n := range nodes {
		for _, s := range all[*logical.Scan](n) {
			indexes = append(indexes, s.Path.Index)
		}
	}
	return indexes
}

// onlyChoice plans n, and returns its one Choose. The plan must have just the joins of n.
func onlyChoice(t *testing.T, n logical.Node) *logical.Choose {
	t.Helper()
	plan := choose(n)
	require.Len(t, all[*logical.Join](plan), len(all[*logical.Join](n)))
	choices := all[*logical.Choose](plan)
	require.Len(t, choices, 1)
	return choices[0]
}

// Two ranges with unknown ends are both counted, and each probe belongs to the branch at its position.
func TestRivalIndexes(t *testing.T) {
	c := onlyChoice(t, scan(1, above(column(1+owner), 1), above(column(1+state), 2)))
	require.ElementsMatch(t, []schema.TableID{byOwner, byState}, indexesOf(c.Probes))
	require.Equal(t, indexesOf(c.Probes), indexesOf(c.Branches))
	for i, branch := range c.Branches {
		s, probe := all[*logical.Scan](branch)[0], all[*logical.Scan](c.Probes[i])[0]
		require.Len(t, s.Filter, 2)
		require.False(t, s.Path.IsProbe, "a serializable transaction must record what the branch reads")
		require.True(t, probe.Path.IsProbe)
		require.Empty(t, probe.Filter, "a filter would let the probe read without a bound")
	}
}

// A plan has no choice if the low and the high estimate favour the same path.
func TestNoChoiceWithoutDoubt(t *testing.T) {
	for name, n := range map[string]logical.Node{
		"every owner has few rows":    scan(1, equal(column(1+owner), expr.Param{N: 1, T: int8Type}), above(column(1+state), 2)),
		"an owner's rows are sorted":  firstTen(scan(1, equal(column(1+owner), expr.Param{N: 1, T: int8Type})), column(1+state)),
		"the value is known":          firstTen(scan(1, equal(column(1+state), number(2))), column(1+id)),
		"the index has the order too": firstTen(scan(1, above(column(1+owner), 1)), column(1+owner)),
		"there is only one key":       scan(1, above(column(1+owner), 1)),
	} {
		require.Empty(t, all[*logical.Choose](choose(n)), name)
	}
}

// The rows of a rare value are sorted, and those of a common one are read in order.
func TestOrderAgainstUnknownValue(t *testing.T) {
	c := onlyChoice(t, firstTen(scan(1, equal(column(1+state), expr.Param{N: 1, T: int8Type})), column(1+owner)))
	require.Equal(t, []schema.TableID{byState}, indexesOf(c.Probes))
	require.Equal(t, []schema.TableID{byState, byOwner}, indexesOf(c.Branches))
	require.IsType(t, &logical.Sort{}, c.Branches[0])
	require.IsType(t, &logical.Scan{}, c.Branches[c.Otherwise])
	require.Equal(t, []physical.SortKey{{Expr: column(1 + owner)}}, c.Order, "the ordered scan must not wait for the probe")
}

// The built side of a hash join searches for the rows of the streamed side, if those turn out to be few.
func TestPreview(t *testing.T) {
	outer := scan(1, above(column(1+state), 1))
	join := &logical.Join{Kind: physical.Left, Left: outer, Right: scan(11), On: []expr.Expr{equal(column(1+owner), column(11+id))}}
	c := onlyChoice(t, join)
	require.Equal(t, number(int64(c.Feed.Most+1)), all[*logical.Limit](c.Probes[0])[0].Count, "the Feed must notice that rows are missing")
	require.True(t, all[*logical.Scan](c.Branches[0])[0].Path.KeySpans[0].IsFed())
	require.Empty(t, all[*logical.Scan](c.Branches[c.Otherwise])[0].Path.KeySpans)

	for _, kind := range []physical.JoinKind{physical.Full, physical.AntiNull} {
		other := *join
		other.Kind = kind
		require.Empty(t, all[*logical.Choose](choose(&other)), "built rows without a partner matter")
	}

	outer.Path.SkipLocked = true
	require.Empty(t, all[*logical.Choose](choose(join)), "a second scan could return a row that the first has skipped")
}

// A key serves a descending order by being read backward.
func TestDescendingOrder(t *testing.T) {
	n := &logical.Sort{Input: scan(1), Keys: []physical.SortKey{{Expr: column(1 + id), Desc: true}}, Limit: 10}
	require.Equal(t, physical.ScanOrder{By: physical.KeyOrder, Desc: true, Wanted: 10}, pathOf(n).Order)
}

// Whole primary keys are looked up, although an index that begins with the key has all the columns.
func TestWholeKeysBeforeCoveringIndex(t *testing.T) {
	const byKey = 13
	covered := *table
	covered.Indexes = []schema.Index{{ID: byKey, State: schema.IndexReady, Keys: []schema.IndexKey{{Column: id}, {Column: owner}, {Column: state}}}}
	list := expr.In{X: column(1 + id), List: []expr.Expr{number(1), number(2)}, Eq: "=(int8,int8)"}
	n := scan(1, list)
	n.Table = &covered
	require.Zero(t, pathOf(n).Index)
	require.Len(t, pathOf(n).KeySpans, 1)
}
