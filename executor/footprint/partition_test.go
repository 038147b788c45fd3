package footprint

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// partitionedTable has the key k, which is dealt out to three partitions in turn, and a column v.
func partitionedTable(id schema.TableID) *schema.Table {
	t := keyedTable(id)
	t.Columns = append(t.Columns, schema.Column{ID: 2, Name: "v", Type: bigint})
	t.Partitions, t.PartitionBy, t.PartitionStripe = 3, []int{0}, 1
	return t
}

func TestOnePartition(t *testing.T) {
	table, unique := partitionedTable(1), partitionedTable(2)
	unique.Indexes = []schema.Index{{ID: 9, Unique: true, Keys: []schema.IndexKey{{Column: 1}}}}
	params := []vector.Datum{vector.IntDatum(1), vector.IntDatum(4), vector.IntDatum(2)}
	first, same, other, unknown := expr.Param{N: 1, T: bigint}, expr.Param{N: 2, T: bigint}, expr.Param{N: 3, T: bigint}, expr.Param{N: 4, T: bigint}
	stored, twoFields := expr.Column{Index: 0, T: bigint}, []physical.Field{{Type: bigint}, {Type: bigint}}

	scan := func(t *schema.Table, c physical.KeyCond) *physical.Scan {
		return &physical.Scan{Table: t, Columns: []int{0, 1}, Path: physical.Path{KeySpans: []physical.Span{{c}}}, Out: twoFields}
	}
	in := func(values ...expr.Expr) physical.KeyCond {
		return physical.KeyCond{Op: physical.KeyIn, Values: values}
	}
	update := func(t *schema.Table, key expr.Expr) physical.Node {
		return &physical.Update{Table: t, Input: &physical.Project{Input: scan(t, in(first)), Exprs: []expr.Expr{stored, key, stored}}}
	}
	insert := func(keys ...expr.Expr) physical.Node {
		values := &physical.Values{Out: twoFields}
		for _, key := range keys {
			values.Rows = append(values.Rows, []expr.Expr{key, other})
		}
		return &physical.Insert{Table: table, Input: &physical.Conflict{Table: table, Input: values, Out: twoFields}}
	}
	join := func(right physical.Node) physical.Node {
		return &physical.Join{Left: scan(table, in(first)), Right: right}
	}
	byIndex := scan(unique, in(first))
	byIndex.Index, byIndex.IndexSpans = 9, []physical.Span{{in(first)}}

	for name, c := range map[string]struct {
		plan  physical.Node
		isOne bool
	}{
		"keys of one partition":            {scan(table, in(first, same)), true},
		"keys of two":                      {scan(table, in(first, other)), false},
		"a key that the plan computes":     {scan(table, in(first, unknown)), false},
		"a range":                          {scan(table, physical.KeyCond{Op: physical.KeyGreater, Values: []expr.Expr{first}}), false},
		"keys from a join":                 {scan(table, physical.KeyCond{Op: physical.KeyEqual, Values: []expr.Expr{first}, IsFed: true}), false},
		"an index on another column":       {byIndex, false},
		"an update in place":               {update(table, stored), true},
		"an update within the partition":   {update(table, same), true},
		"an update into another partition": {update(table, other), false},
		"a key from another column":        {update(table, expr.Column{Index: 1, T: bigint}), false},
		"a CASE within the partition":      {update(table, expr.Case{Whens: []expr.When{{Cond: other, Then: same}}, Else: stored}), true},
		"a CASE that may leave it":         {update(table, expr.Case{Whens: []expr.When{{Cond: same, Then: other}}, Else: stored}), false},
		"a read beside a unique index":     {scan(unique, in(first)), true},
		"a write beside a unique index":    {update(unique, stored), false},
		"new rows of one partition":        {insert(first, same), true},
		"new rows of two":                  {insert(first, other), false},
		"two scans of one partition":       {join(scan(table, in(same))), true},
		"two scans of two":                 {join(scan(table, in(other))), false},
		"a table without partitions":       {join(lookup(keyedTable(3))), true},
		"two tables with partitions":       {join(scan(unique, in(first))), false},
	} {
		p := Analyze(c.plan)
		want := &p.Footprint
		if c.isOne {
			want = p.Footprint.InPartition(p.tables[0].Storage(), 1)
		}
		require.Equal(t, want, p.FootprintOf(params), name)
	}
}
