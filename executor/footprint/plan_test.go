package footprint

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

var bigint = types.Of(types.Int8)

func keyedTable(id schema.TableID) *schema.Table {
	return &schema.Table{
		ID: id, Version: 1, Namespace: "public", Name: "t", Time: -1, Partitions: 1, Replicas: 1, Key: []int{0}, KeyName: "t_pkey",
		Columns: []schema.Column{{ID: 1, Name: "k", Type: bigint, NotNull: true}},
	}
}

func lookup(t *schema.Table) *physical.Scan {
	key := physical.KeyCond{Values: []expr.Expr{expr.Param{N: 1, T: bigint}}}
	return &physical.Scan{Table: t, Columns: []int{0}, Path: physical.Path{KeySpans: []physical.Span{{key}}}, Out: []physical.Field{{Type: bigint}}}
}

// A plan qualifies only if it is short, and nothing in it needs the session.
func TestAnalyze(t *testing.T) {
	t1, t2 := keyedTable(1), keyedTable(2)
	calling := func(f function.ID) physical.Node {
		return &physical.Insert{Table: t1, Input: &physical.Values{Rows: [][]expr.Expr{{expr.IsNull{X: expr.Call{Func: f, T: bigint}}}}}}
	}
	insert := Analyze(calling("gen_random_uuid()"))
	require.False(t, insert.Footprint.Reads)
	require.Equal(t, []*schema.Table{t1}, insert.Footprint.Written)

	copied := Analyze(&physical.Insert{Table: t2, Input: lookup(t1)})
	require.True(t, copied.Footprint.Reads)
	require.ElementsMatch(t, []schema.TableID{1, 2}, copied.Footprint.Storages)
	require.NotNil(t, Analyze(&physical.Insert{Table: t1, Input: &physical.Input{}}))

	// Rows that refer to others may be leased and deleted, because that leaves no key to check.
	referring := keyedTable(5)
	referring.ForeignKeys = []schema.ForeignKey{{Columns: []schema.ColumnID{1}, Table: 1}}
	locked := &physical.Lock{Input: lookup(referring), Rows: []physical.RowLock{{Table: referring}}}
	require.NotNil(t, Analyze(&physical.Update{Table: referring, Input: locked, KeepsReferences: true}))
	require.NotNil(t, Analyze(&physical.Delete{Table: referring, Input: lookup(referring)}))
	// A new reference is checked by the commit.
	for _, n := range []physical.Node{&physical.Update{Table: referring, Input: locked}, &physical.Insert{Table: referring, Input: lookup(t1)}} {
		require.Equal(t, []*schema.Table{referring}, Analyze(n).Referring)
	}

	// A consumer may claim all free rows of a table, but not wait for all of them.
	claim := func(wait physical.LockWait) physical.Node {
		all := &physical.Lock{Input: &physical.Scan{Table: t2}, Rows: []physical.RowLock{{Table: t2, Wait: wait}}}
		return &physical.Delete{Table: t1, Input: &physical.Join{Kind: physical.Semi, Left: lookup(t1), Right: all}}
	}
	require.NotNil(t, Analyze(claim(physical.SkipLocked)))
	require.Nil(t, Analyze(claim(physical.WaitForLock)))

	referenced, temporary := keyedTable(3), keyedTable(4)
	referenced.PartitionOf, temporary.Temporary = &schema.PartitionBound{}, 1
	for name, n := range map[string]physical.Node{
		"no table":          &physical.Values{},
		"a whole table":     &physical.Scan{Table: t1},
		"a system table":    &physical.Insert{Table: t1, Input: &physical.VirtualScan{}},
		"a temporary table": lookup(temporary),
		"a foreign key":     &physical.Delete{Table: referenced, Input: lookup(referenced)},
		"copied references": &physical.Insert{Table: referring, Input: &physical.Input{}},
		"a trigger":         &physical.Delete{Table: t1, Input: lookup(t1), Triggers: &physical.Triggers{}},
		"the session":       calling("current_database()"),
		"a side effect":     calling("pg_sleep(float8)"),
	} {
		require.Nil(t, Analyze(n), name)
	}
}

// A query for one series qualifies if its times have a start but no end, or if it wants the latest few rows.
func TestRecentRows(t *testing.T) {
	series := keyedTable(1)
	series.Time, series.Key = 0, nil
	scan := func(desc bool, bounds ...physical.KeyOp) *physical.Scan {
		n := &physical.Scan{Table: series, Path: physical.Path{Lead: &physical.KeyCond{Op: physical.KeyEqual}}}
		n.Order = physical.ScanOrder{By: physical.SliceOrder, Desc: desc}
		for _, o := range bounds {
			n.Bounds = append(n.Bounds, physical.KeyCond{Op: o})
		}
		return n
	}
	first := func(in physical.Node) physical.Node {
		return &physical.Limit{Input: in, Count: expr.Const{Value: vector.IntDatum(1), T: bigint}}
	}
	require.True(t, Analyze(scan(false, physical.KeyGreater)).Footprint.ReadsRecent)
	require.True(t, Analyze(first(scan(true))).Footprint.ReadsRecent)
	require.False(t, Analyze(&physical.Insert{Table: series, Input: first(scan(true))}).Footprint.ReadsRecent)
	require.Nil(t, Analyze(scan(true)))
	require.Nil(t, Analyze(first(scan(false))))
	require.Nil(t, Analyze(scan(false, physical.KeyGreater, physical.KeyLess)))
}

// Values of a sequence are taken ahead only if every run needs them all.
func TestValuesTakenAhead(t *testing.T) {
	next := func(id int64) expr.Expr {
		return expr.Call{Func: nextval, Args: []expr.Expr{expr.Const{Value: vector.IntDatum(id), T: types.Of(types.OID)}}, T: bigint}
	}
	twoRows := &physical.Values{Rows: [][]expr.Expr{{next(7)}, {next(7)}}}
	over := func(in physical.Node, e expr.Expr) physical.Node {
		return &physical.Project{Input: in, Exprs: []expr.Expr{e}}
	}
	for name, c := range map[string]struct {
		rows   physical.Node
		values int
	}{
		"VALUES":        {twoRows, 2},
		"and a default": {over(twoRows, next(7)), 4},
		"two sequences": {over(twoRows, next(8)), 0},
		"a condition":   {over(twoRows, expr.Coalesce{Args: []expr.Expr{expr.Param{N: 1, T: bigint}, next(7)}, T: bigint}), 0},
		"lastval":       {over(twoRows, expr.Call{Func: "fasti_lastval()", T: bigint}), 0},
		"stored rows":   {over(lookup(keyedTable(2)), next(7)), 0},
	} {
		p := Analyze(&physical.Insert{Table: keyedTable(1), Input: c.rows})
		require.Equal(t, c.values, p.ahead.values, name)
	}
}
