package executor_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/scan/scantest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// builtForEachRun lists the operators that are never reusable, by the reason. One of them in a plan makes a
// session build all the plan's operators again for each run.
var builtForEachRun = map[string][]string{
	"the planner chooses it only for many rows, beside which building it costs little": {
		"bucket.blockReader", "bucket.worker", "join.Merge", "join.resumed", "piece.Worker",
		"piece.finishedRows", "piece.input", "op.File",
	},
	"it is tied to the streams or the workers of one run": {
		"exchange.sharedReader", "fragment.reader", "fragment.sideReader", "fragment.union", "sort.resumed",
	},
	"it builds the operators below it while it runs, so keeping it would save little": {
		"executor.attempt", "join.PerRange", "join.Search", "values.Recursive", "values.Steps", "values.WorkScan",
	},

	"its provider shows the catalog or the transition tables of one run":   {"values.Virtual"},
	"it returns a row for each bucket of a time range, and those are many": {"gapfill.GapFill"},
	"a plan of DDL runs only once":                                         {"ddl.CreateAs", "ddl.statement", "trigger.truncate"},
	"EXPLAIN ANALYZE measures one run":                                     {"op.measured"},
	"its caller supplies the rows of one run":                              {"optest.Batches", "optest.Source"},
	"it is only a part of another operator, which answers for it":          {"write.writer", "write.writerPart", "executor.openProbe"},
}

// Every operator implements op.Reusable, unless builtForEachRun says why not. The test reads the source of the
// executor, and takes for an operator each struct that has Open and Next or that embeds op.Operator.
func TestOperatorsAreReusable(t *testing.T) {
	methods, embedded := map[string][]string{}, map[string][]string{}
	require.NoError(t, filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		nameOf := func(e ast.Expr) string {
			name := strings.TrimPrefix(types.ExprString(e), "*")
			if !strings.Contains(name, ".") {
				name = file.Name.Name + "." + name
			}
			return name
		}
		for n := range ast.Preorder(file) {
			switch n := n.(type) {
			case *ast.FuncDecl:
				params := n.Type.Params.List
				if n.Recv != nil && (n.Name.Name != "Open" || len(params) == 1 && nameOf(params[0].Type) == "op.Context") {
					receiver := nameOf(n.Recv.List[0].Type)
					methods[receiver] = append(methods[receiver], n.Name.Name)
				}
			case *ast.TypeSpec:
				if s, ok := n.Type.(*ast.StructType); ok {
					name := nameOf(n.Name)
					embedded[name] = nil
					for _, f := range s.Fields.List {
						if f.Names == nil {
							embedded[name] = append(embedded[name], nameOf(f.Type))
						}
					}
				}
			}
		}
		return nil
	}))
	methods["op.Operator"] = []string{"Open", "Next"}
	var has func(name, method string) bool
	has = func(name, method string) bool {
		return slices.Contains(methods[name], method) || slices.ContainsFunc(embedded[name], func(part string) bool { return has(part, method) })
	}
	var found []string
	for name := range embedded {
		if has(name, "Open") && has(name, "Next") && !has(name, "Reusable") {
			found = append(found, name)
		}
	}
	require.ElementsMatch(t, slices.Concat(slices.Collect(maps.Values(builtForEachRun))...), found)
}

// The operators of the usual short statements say after a run that they are reusable. TestSQL checks that
// such operators then give the same results again.
func TestShortStatementsAreReusable(t *testing.T) {
	d := &database{Mem: scantest.New(), tables: map[string]*schema.Table{}}
	for _, sql := range []string{
		"CREATE TABLE jobs (id int PRIMARY KEY, lane int, note text)", "INSERT INTO jobs VALUES (1, 1, 'a'), (2, 1, 'b')",
		"CREATE TABLE readings (ts timestamptz NOT NULL, device int, value float8)",
		"INSERT INTO readings SELECT timestamptz '2026-01-01' + g * interval '5 minutes', g % 2, g % 7 FROM generate_series(1, 40) g",
	} {
		_, _, _, err := d.run(t, sql)
		require.NoError(t, err)
	}
	for _, sql := range []string{
		"INSERT INTO jobs VALUES (1, 2, 'c'), (3, 2, 'd') ON CONFLICT DO NOTHING",
		"INSERT INTO jobs VALUES (1, 2, 'c'), (4, 2, 'd') ON CONFLICT (id) DO UPDATE SET lane = jobs.lane + excluded.lane RETURNING *",
		"MERGE INTO jobs USING (VALUES (2), (5)) v (id) ON jobs.id = v.id WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT (id) VALUES (v.id)",
		"WITH gone AS (DELETE FROM jobs WHERE id = 3 RETURNING *) INSERT INTO jobs SELECT id + 10, lane, note FROM gone ON CONFLICT DO NOTHING",
		"INSERT INTO jobs SELECT * FROM unnest('{20,21}'::int[], '{1,2}'::int[], '{x,y}'::text[])",
		"SELECT * FROM (SELECT id, row_number() OVER (PARTITION BY lane ORDER BY id) AS place FROM jobs) j WHERE place = 1",
		"SELECT id FROM jobs ORDER BY lane FETCH FIRST 1 ROW WITH TIES",
		"SELECT date_bin('15 minutes', ts, '2000-01-01'), avg(value) FROM readings WHERE device = 1 GROUP BY 1 ORDER BY 1",
		"SELECT date_trunc('hour', ts), max(value) FROM readings GROUP BY 1 ORDER BY 1 DESC LIMIT 2",
		"SELECT array_agg(value ORDER BY ts), string_agg(DISTINCT value::text, ',') FROM readings WHERE device = 1",
		"SELECT device, count(DISTINCT value), mode() WITHIN GROUP (ORDER BY value) FROM readings GROUP BY 1",
		"SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY value), percentile_disc(0.9) WITHIN GROUP (ORDER BY value) FROM readings",
	} {
		parsed, err := parse.Parse(sql, parse.Options{})
		require.NoError(t, err)
		p, err := planner.Plan(parsed[0].AST, planner.Options{Catalog: d})
		require.NoError(t, err)
		root, err := executor.Build(p.Plan, &executor.Env{Txn: d.Mem})
		require.NoError(t, err)
		q := op.NewContext(t.Context(), op.Options{Workers: 1})
		require.NoError(t, executor.Run(q, root, func(*vector.Batch) error { return nil }))
		q.Close()
		require.True(t, op.CanReuse(root), sql)
	}
}
