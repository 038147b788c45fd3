package bench

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// BenchmarkPlannerCosts measures the constants of planner/path/cost.go on one core. Each is the time by which
// a query takes longer than one that lacks only that step, divided by the number of steps. A row has
// three integers and a short string, and all data is cached.
func BenchmarkPlannerCosts(b *testing.B) {
	const rows, loops = 200_000, 1000
	b.Setenv("GOMAXPROCS", "1")
	c := fastitest.Start(b, "--data", b.TempDir()).Connect(b)
	run := func(sql string) time.Duration {
		began := time.Now()
		_, err := c.Exec(b.Context(), sql)
		require.NoError(b, err, sql)
		return time.Since(began)
	}
	create := func(name string, partitions, size int) {
		run(fmt.Sprintf(`CREATE TABLE %[1]s (id int8 PRIMARY KEY, k int8, v int8, s text) WITH (partitions = %[2]d); CREATE INDEX ON %[1]s (k);
			INSERT INTO %[1]s SELECT g, g * 7919 %% %[3]d, g * 2654435761 %% 4294967291, md5(g::text) FROM generate_series(1::int8, %[3]d) g; ANALYZE %[1]s`, name, partitions, size))
	}
	create("packed", 8, rows)
	run("VACUUM FULL packed")
	create("fresh", 8, rows)
	create("one", 1, rows/10)
	create("nine", 9, rows/10)
	loop := func(inner string) string {
		return fmt.Sprintf("SELECT count(x) FROM generate_series(1, %d) g, LATERAL (%s LIMIT 5) s(x)", loops, inner)
	}
	const nothing, scan = "SELECT 1", "SELECT max(v) FROM packed"
	const probe = "SELECT count(w) FROM packed LEFT JOIN (SELECT g * 1000003 FROM generate_series(1::int8, 1000) g) s(w) ON w = v"
	for _, cost := range []struct {
		name, with, without string
		steps               float64
	}{
		{"loopCost", loop("SELECT g + 1"), nothing, loops},
		{"openCost", loop("SELECT k FROM one WHERE k = g"), loop("SELECT g + 1"), loops},
		{"seekCost", loop("SELECT k FROM nine WHERE k = g"), loop("SELECT k FROM one WHERE k = g"), 8 * loops},
		{
			"chunkCost", loop("SELECT count(*) FROM one WHERE k >= g GROUP BY k ORDER BY k"),
			loop("SELECT k FROM one WHERE k >= g ORDER BY k"), loops,
		},
		{"packedRowCost", "SELECT max(k), max(v) FROM packed WHERE s > '1'", nothing, rows},
		{"versionRowCost", "DELETE FROM fresh WHERE v < 0", nothing, rows},
		{"entryCost", "SELECT sum(k) FROM fresh WHERE k BETWEEN 1 AND 5000", nothing, 5000},
		{"fetchCost", "SELECT sum(v) FROM (SELECT v FROM packed ORDER BY k LIMIT 500) s", "SELECT sum(k) FROM (SELECT k FROM packed ORDER BY k LIMIT 500) s", 500},
		{"sortRowCost", "SELECT id, k FROM packed ORDER BY v OFFSET 1000000", scan, rows},
		{"topRowCost", "SELECT v FROM packed ORDER BY v # 1 LIMIT 100", scan, rows},
		{"hashRowCost", "SELECT count(*) FROM (SELECT DISTINCT v FROM one) s", "SELECT max(v) FROM one", rows / 10},
		{"probeRowCost", probe, scan, rows},
	} {
		b.Run(cost.name, func(b *testing.B) {
			var extra []time.Duration
			for b.Loop() {
				extra = append(extra, run(cost.with)-run(cost.without))
			}
			slices.Sort(extra)
			b.ReportMetric(float64(extra[len(extra)/2])/cost.steps, "ns/op")
		})
	}
}
