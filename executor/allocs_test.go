package executor_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/executor/operator/scan/scantest"
	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/vector/vectortest"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// Once a statement has seen its groups, patterns and longest texts, a batch more costs
// no allocation: statements over 4 and over 28 times the same two batches allocate
// alike. What keeps all rows may grow its memory by doubling, and what allocates more
// stands here with the reason.
func TestStatementsAllocateNothingPerBatch(t *testing.T) {
	if invariants.Enabled {
		t.Skip("test builds allocate in their checks")
	}
	const few, many = 4, 28
	d := &database{Mem: scantest.New(), tables: map[string]*schema.Table{}}
	store := &scantest.Columns{Mem: d.Mem, Tables: map[schema.TableID][]*vector.Batch{}}
	fill := func(create, name string, rows []optest.Row, batches int) {
		_, _, _, err := d.run(t, create)
		require.NoError(t, err)
		table := d.tables["public."+name]
		var kinds []vector.Kind
		for _, c := range table.Columns {
			kinds = append(kinds, vector.KindOf(c.Type))
		}
		for ; batches > 0; batches-- {
			b := vectortest.Batch(kinds, rows)
			for i, c := range table.Columns {
				if c.Type.ID == types.Numeric { // as a segment gives it
					b.Cols[i] = new(vector.Scratch).Scale(b.Cols[i], b.Rows())
				}
			}
			store.Tables[table.ID] = append(store.Tables[table.ID], b)
		}
	}
	rows := make([]optest.Row, vector.MaxRows)
	for i := range rows {
		rows[i] = optest.Row{vector.IntDatum(int64(i)), vector.IntDatum(int64(i % 50)), vector.StringDatum(fmt.Sprintf("host_%d", i%100)), vector.FloatDatum(float64(i) / 8), vector.StringDatum(string(decimal.EncodeInt64(nil, int64(i%1000), 2)))}
	}
	fill(`CREATE TABLE t (i int8, g int4, s text, f float8, n numeric(10,2))`, "t", rows, 2)
	var names []optest.Row
	for i := range 60 {
		names = append(names, optest.Row{vector.IntDatum(int64(i)), vector.StringDatum(fmt.Sprint("name ", i))})
	}
	fill(`CREATE TABLE names (g int4, name text)`, "names", names, 1)

	for _, c := range []struct {
		sql      string
		perBatch float64 // allocations that are known
		why      string
	}{
		{sql: `SELECT * FROM t`},
		{sql: `SELECT i FROM t WHERE f > 100 AND g < 25`},
		{sql: `SELECT s FROM t WHERE s LIKE '%77%'`},
		{sql: `SELECT s FROM t WHERE s ~ '7$'`},
		{`SELECT regexp_replace(s, 'o(.)t', '\1') FROM t`, vector.MaxRows, "package regexp gives the bounds of every match in new memory"},
		{sql: `SELECT i * 2 + g, upper(s), s || s, CASE WHEN g < 10 THEN f ELSE 0 END FROM t`},
		{sql: `SELECT count(*), sum(i), avg(f), min(s) FROM t`},
		{sql: `SELECT g, count(*), sum(i), avg(f), max(f) FROM t GROUP BY g`},
		{sql: `SELECT s, g, count(*) FROM t GROUP BY s, g`},
		{sql: `SELECT g, count(DISTINCT s) FROM t GROUP BY g`},
		{sql: `SELECT DISTINCT s, g FROM t`},
		{sql: `SELECT DISTINCT ON (s) s, i FROM t`},
		{sql: `SELECT t.i, n.name FROM t JOIN names n ON t.g = n.g`},
		{sql: `SELECT t.i, n.name FROM t LEFT JOIN names n ON t.g = n.g + 20`},
		{sql: `SELECT i FROM t WHERE EXISTS (SELECT 1 FROM names n WHERE n.g = t.g)`},
		{sql: `SELECT i FROM t WHERE g NOT IN (SELECT g FROM names WHERE g > 10)`},
		{sql: `SELECT i FROM t OFFSET 5000 LIMIT 1000000`},
		{sql: `SELECT i, s FROM t ORDER BY f DESC LIMIT 10`},
		{sql: `SELECT n * 2 + n, round(n, 1), n::text FROM t WHERE n > 5.5`},
		{sql: `SELECT g, sum(n), avg(n * 1.1) FROM t GROUP BY g`},
		{sql: `SELECT n, count(*) FROM t GROUP BY n`},
		{sql: `SELECT i, s FROM t ORDER BY n DESC LIMIT 4`}, // as many as have the greatest: no more come
		{`SELECT i FROM t ORDER BY n`, 0.2, "rewritten keys are kept beside the rows, and grow by doubling too"},
		{sql: `SELECT i FROM t UNION ALL SELECT g FROM t`},
		{sql: `SELECT i, s FROM t ORDER BY f DESC, s`},
		{sql: `SELECT i, row_number() OVER (PARTITION BY g ORDER BY i), lag(f) OVER (PARTITION BY g ORDER BY i) FROM t`},
		{sql: `SELECT sum(f) OVER (PARTITION BY g ORDER BY i ROWS 6 PRECEDING), avg(f) OVER (PARTITION BY g) FROM t`},
		{sql: `SELECT rank() OVER w, lead(s, 2, 'none') OVER w, max(f) OVER w, first_value(i) OVER w FROM t WINDOW w AS (PARTITION BY g ORDER BY i)`},
		{sql: `SELECT sum(i) OVER w, last_value(s) OVER w, ntile(4) OVER w FROM t WINDOW w AS (PARTITION BY g ORDER BY i RANGE 100 PRECEDING)`},
		{sql: `SELECT i, generate_series(1, 2) FROM t`},
	} {
		t.Run(c.sql, func(t *testing.T) {
			st, err := parse.Parse(c.sql, parse.Options{})
			require.NoError(t, err)
			p, err := planner.Plan(st[0].AST, planner.Options{Catalog: d})
			require.NoError(t, err)
			run := func(times int) float64 {
				return testing.AllocsPerRun(1, func() {
					store.Times = times
					q := op.NewContext(context.Background(), op.Options{Workers: 1})
					root, err := executor.Build(p.Plan, &executor.Env{Txn: store, Catalog: d, DB: d.Mem})
					require.NoError(t, err)
					require.NoError(t, executor.Run(q, root, func(*vector.Batch) error { return nil }))
					q.Close()
				})
			}
			batches := float64(2 * (many - few))
			more := (run(many) - run(few)) / batches
			t.Logf("%.2f allocations per batch", more)
			require.LessOrEqual(t, more, c.perBatch+0.4, c.why)
		})
	}
}
