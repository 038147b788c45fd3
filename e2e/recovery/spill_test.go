package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// What does not fit into memory goes to files, whichever limit it meets, and gives the same answer.
func TestSpills(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.Start(t, "--in-memory").Connect(t)
	_, err := c.Exec(t.Context(), `CREATE SEQUENCE s`)
	require.NoError(t, err)
	for _, q := range []struct {
		name, limit, sql string
		want             int64
	}{
		{"a volatile key makes each group once", "work_mem = '64kB'", `SELECT count(*) - count(DISTINCT k) FROM (
			SELECT (random() * 20000)::int AS k, count(DISTINCT i) FROM generate_series(1, 100000) i GROUP BY 1) s`, 0},
		{"a volatile argument is computed once", "work_mem = '64kB'", `SELECT max(n) FROM (
			SELECT max(nextval('s')) AS n, count(DISTINCT i) AS d FROM generate_series(1, 30000) i GROUP BY i % 20000) s WHERE d > 0`, 30000},
		{"a volatile key of a join finds its row", "work_mem = '64kB'", `SELECT count(b.i) FROM generate_series(1, 50000) a(i)
			LEFT JOIN generate_series(1, 50000) b(i) ON b.i = 1 + (a.i + floor(random() * 50000)::int) % 50000`, 50000},
		{"distinct values of one group among many", "max_query_memory = '256MB'", `SELECT max(c) FROM (
			SELECT count(DISTINCT CASE WHEN i <= 110000 THEN 0 ELSE i END) c FROM generate_series(1, 200000) i GROUP BY CASE WHEN i <= 100000 THEN i ELSE 1 END) s`, 90001},
		{"sort", "max_query_memory = '8MB'", `SELECT i FROM generate_series(1, 1000000) i ORDER BY -i OFFSET 999999`, 1},
		{"window", "max_query_memory = '8MB'", `SELECT max(s) FROM (SELECT count(i) OVER () s FROM generate_series(1, 3000000) i) x`, 3000000},
	} {
		t.Run(q.name, func(t *testing.T) {
			_, err := c.Exec(t.Context(), "RESET ALL; SET "+q.limit)
			require.NoError(t, err)
			var got int64
			require.NoError(t, c.QueryRow(t.Context(), q.sql).Scan(&got))
			require.Equal(t, q.want, got)
		})
	}
}
