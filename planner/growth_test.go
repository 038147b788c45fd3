package planner

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// nesting describes a statement with a construct that contains itself: step is applied to seed
// again and again, and outer takes the result. In both, @ stands for the inner text.
type nesting struct{ outer, step, seed string }

func (n nesting) text(depth int) string {
	inner := n.seed
	for range depth {
		inner = strings.Replace(n.step, "@", inner, 1)
	}
	return strings.Replace(n.outer, "@", inner, 1)
}

// TestNestingGrowsSlowly plans constructs that read an operand twice, nested 40 deep. Copying the
// operand at each level would give a plan of 2^40 nodes, so the test would not end.
func TestNestingGrowsSlowly(t *testing.T) {
	const (
		number = "select @ from cpu"
		cond   = "select 1 from cpu where @"
		seed   = "select usage as a from cpu"
		double = "select a + a as a from (@) s"
	)
	var bounds []string
	for i := range 70 {
		bounds = append(bounds, "a.usage > "+strconv.Itoa(i))
	}
	manyConds := strings.Join(bounds, " and ")
	cases := map[string]nesting{
		"nullif":               {number, "nullif(@, 1)", "usage"},
		"nullif, grouped":      {"select @, count(*) from cpu group by 1 order by 1", "nullif(@, 1)", "usage"},
		"case":                 {number, "case @ when 1 then 2 when 2 then 3 end", "usage::int"},
		"case with subquery":   {number, "case @ when 1 then (select 1 / count(*) from u) when 2 then 3 end", "usage::int"},
		"between":              {cond, "(@) between false and true", "usage > 0"},
		"symmetric operand":    {cond, "(@) not between symmetric true and false", "usage > 0"},
		"symmetric bound":      {cond, "(usage > 1) between symmetric (@) and false", "usage > 0"},
		"in with columns":      {cond, "(@) in (usage > 1, usage > 2)", "usage > 0"},
		"in with mixed types":  {cond, "(@)::int in (usage, 1::int8)", "usage > 0"},
		"in with parts":        {cond, "(@)::int not in (usage, 1, 2)", "usage > 0"},
		"row in":               {cond, "(@, 1) in ((true, 1), (false, 2))", "usage > 0"},
		"row less":             {cond, "(@, 1) < (true, 2)", "usage > 0"},
		"row greater":          {cond, "(true, 1) >= (@, 2)", "usage > 0"},
		"in query, operand":    {number, "(@) in (select usage > 0 from cpu)", "usage > 0"},
		"in query, query":      {number, "(usage > 1) in (select @ from cpu)", "usage > 0"},
		"filter":               {"select * from (@) s where a > 0", double, seed},
		"filter of groups":     {"select * from (@) s where a > 0", "select a + a as a from (@) s group by 1", seed},
		"filter of two":        {"select * from (@) s where a > 0", "select a + b as a, a - b as b from (@) s", "select usage a, usage b from cpu"},
		"filter of conditions": {"select * from (@) s where a", "select (a or b) and (a or not b) as a, a and b as b from (@) s", "select usage > 0 a, usage > 1 b from cpu"},
		"order":                {"select * from (@) s order by a limit 1", double, seed},
		"scalar subquery":      {"select (@) from cpu", double, "select usage as a"},
		"correlated in":        {"select 1 from cpu where usage in (@)", double, "select usage as a from u"},
		"with":                 {"select * from (@) s where a > 0", "with w as (@) select a + a as a from w", seed},
		"with, read twice":     {"select * from (@) s", "with w as (@) select w.a from w, w v", seed},
		"semi joins":           {"select 1 from (@) a where " + manyConds, "select * from (@) a where exists (select from cpu c where c.usage = a.usage)", "select usage from cpu"},
		"bounds of a join key": {"select 1 from (@) s join cpu c on c.usage = s.a", "select a from (@ offset 0) s where a > 1 and a < 99", seed},
		"equal columns":        {"select 1 from (@) a where usage = b and " + manyConds, "select a.* from (@) a, u", "select usage, random() b from cpu"},
	}
	o := Options{Catalog: newCatalog(t), Rows: rowCounts}
	for name, n := range cases {
		t.Run(name, func(t *testing.T) {
			p, err := planText(n.text(40), o)
			require.NoError(t, err)
			require.Less(t, len(physical.Encode(p.Plan)), 1<<20)
			_, err = Explain(p.Plan, ExplainOptions{Verbose: true})
			require.NoError(t, err)
		})
	}
}

// TestNestingIsLimited covers the constructs whose copies cannot be shared.
func TestNestingIsLimited(t *testing.T) {
	o := Options{Catalog: newCatalog(t)}
	for name, n := range map[string]nesting{
		"row expansion":    {"select @", "coalesce(row((@).*))", "row(1, 2)"},
		"record types":     {"select * from (@) s group by a", "select row(a, a) as a from (@) s", "select 1 as a"},
		"whole rows":       {"select * from (@) s group by a, b", "select s as a, s as b from (@) s", "select 1 as a"},
		"fields of sets":   {"select @", "(unnest(array[row(@)])).f1", "1"},
		"not materialized": {"select * from (@) s", "with w as not materialized (@) select w.a from w, w v", "select 1 as a"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := planText(n.text(40), o)
			require.Equal(t, sqlerr.StatementTooComplex, sqlerr.Code(err), "%v", err)
		})
	}
}

// Planning a DROP TABLE does not examine the other tables or their objects, as its allocations show.
func TestDropLeavesOtherTablesAlone(t *testing.T) {
	const tables = 1000
	o := Options{Catalog: &testCatalog{tables: map[string]*schema.Table{}}}
	p, err := planText("create table t0 (id int primary key, at timestamptz default now(), check (id > 0))", o)
	require.NoError(t, err)
	create, ok := p.Plan.(*physical.CreateTable)
	require.True(t, ok)
	var change schema.Change
	for i := range tables {
		x := create.Table.Clone()
		x.ID, x.Name, x.Version = catalog.FirstTableID+schema.TableID(i), "t"+strconv.Itoa(i), 1
		change.Tables = append(change.Tables, x)
		id := schema.ObjectID(x.ID)
		change.Objects = append(change.Objects,
			&schema.Object{ID: id + tables, Kind: schema.SequenceObject, Namespace: "public", Name: x.Name + "_seq", Sequence: &schema.Sequence{OwnerTable: id}},
			&schema.Object{ID: id + 2*tables, Kind: schema.ViewObject, Namespace: "public", Name: x.Name + "_view", View: &schema.View{Text: "SELECT 1"}})
	}
	o.View, err = new(catalog.View).With(&change)
	require.NoError(t, err)
	o.Catalog = &testCatalog{tables: map[string]*schema.Table{"public.t0": o.View.Table("public", "t0")}}
	require.Less(t, testing.AllocsPerRun(3, func() {
		_, err := planText("drop table t0", o)
		require.NoError(t, err)
	}), float64(tables))
}
