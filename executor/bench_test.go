package executor_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/executor/operator/scan/scantest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/vector/vectortest"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// cpuTime is what the process has used, in ns: on a shared machine the only figure
// that means something.
func cpuTime(b *testing.B) int64 {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return u.Utime.Nano() + u.Stime.Nano()
}

// BenchmarkText measures statements over texts, planned and executed by one worker
// over columns in memory, per row.
func BenchmarkText(b *testing.B) {
	const batches, times = 16, 8
	r := rand.New(rand.NewPCG(3, 4))
	d := &database{Mem: scantest.New(), tables: map[string]*schema.Table{}}
	store := &scantest.Columns{Mem: d.Mem, Tables: map[schema.TableID][]*vector.Batch{}, Times: times}
	for _, t := range []struct {
		name    string
		columns int
		text    func() string
	}{
		{"narrow", 2, func() string { return fmt.Sprintf("host_%d", r.IntN(1000)) }},
		{"wide", 10, func() string { return strings.Repeat("text ", 4+r.IntN(12)) }},
	} {
		columns := make([]string, t.columns)
		for i := range columns {
			columns[i] = string(rune('a'+i)) + " text"
		}
		_, _, _, err := d.run(b, "CREATE TABLE "+t.name+" ("+strings.Join(columns, ", ")+")")
		require.NoError(b, err)
		table := d.tables["public."+t.name]
		ts := make([]types.Type, t.columns)
		for i := range ts {
			ts[i] = types.Of(types.Text)
		}
		for range batches {
			rows := make([]optest.Row, vector.MaxRows)
			for i := range rows {
				for range ts {
					rows[i] = append(rows[i], vector.StringDatum(t.text()))
				}
			}
			store.Tables[table.ID] = append(store.Tables[table.ID], vectortest.Batch(vector.KindsOf(ts), rows))
		}
	}
	for _, c := range []struct{ name, sql string }{
		{"upper", `SELECT upper(a) FROM narrow`},
		{"concat", `SELECT a || b FROM narrow`},
		{"filter", `SELECT a FROM narrow WHERE a LIKE '%77%'`},
		{"equal", `SELECT a FROM narrow WHERE a = 'host_77'`},
		{"group", `SELECT a, count(*) FROM narrow GROUP BY a`},
		{"groupupper", `SELECT upper(a), count(*) FROM narrow GROUP BY 1`},
		{"length", `SELECT length(a) FROM narrow`},
		{"wide", `SELECT * FROM wide`},
	} {
		b.Run(c.name, func(b *testing.B) {
			st, err := parse.Parse(c.sql, parse.Options{})
			require.NoError(b, err)
			p, err := planner.Plan(st[0].AST, planner.Options{Catalog: d})
			require.NoError(b, err)
			b.ReportAllocs()
			from := cpuTime(b)
			for b.Loop() {
				q := op.NewContext(context.Background(), op.Options{Workers: 1})
				root, err := executor.Build(p.Plan, &executor.Env{Txn: store, Catalog: d, DB: d.Mem})
				require.NoError(b, err)
				require.NoError(b, executor.Run(q, root, func(*vector.Batch) error { return nil }))
				q.Close()
			}
			b.ReportMetric(float64(cpuTime(b)-from)/float64(b.N)/float64(batches*times*vector.MaxRows), "cpu-ns/row")
		})
	}
}
