package clients

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestJoinsDoNotCompareAllPairs runs joins of 100,000 rows with themselves. If one of them compared
// all 10^10 pairs, it would reach the statement timeout on any machine.
func TestJoinsDoNotCompareAllPairs(t *testing.T) {
	gotest.Slow(t)
	c := fastitest.Start(t, "--in-memory").Connect(t)
	_, err := c.Exec(t.Context(), `CREATE TABLE n (i int, a int, b int);
		INSERT INTO n SELECT i, i / 300, i % 300 FROM generate_series(0, 99999) i;
		SET statement_timeout = '30s'`)
	require.NoError(t, err)
	for sql, want := range map[string]int{
		`n x JOIN n y ON y.i >= x.i AND y.i < x.i + 2`:                                             199999,
		`n x JOIN n y ON x.i >= y.i AND x.i < y.i + CASE y.i WHEN 0 THEN 1e6::int ELSE 1 END`:      199999,
		`n x WHERE EXISTS (SELECT FROM n y WHERE y.i > x.i)`:                                       99999,
		`n x WHERE EXISTS (SELECT FROM n y WHERE y.i > x.i AND y.b % 5 = x.b % 5 + 0 * y.a * x.a)`: 99995,
		`n x WHERE NOT EXISTS (SELECT FROM n y WHERE y.i BETWEEN x.i + 10 AND x.i + 20)`:           10,
		`n WHERE (a, b) NOT IN (SELECT a, b FROM n WHERE i >= 7)`:                                  7,
		`n WHERE (nullif(a, a), i) NOT IN (SELECT i, i FROM n WHERE i >= 7)`:                       7,
	} {
		var got int
		require.NoError(t, c.QueryRow(t.Context(), "SELECT count(*) FROM "+sql).Scan(&got), sql)
		require.Equal(t, want, got, sql)
	}
}

// TestStatistics follows the statistics from a sample to the estimates of EXPLAIN and to pg_class.
func TestStatistics(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t) // it mostly waits for the background job
	c := fastitest.Start(t, "--in-memory").Connect(t)
	exec := func(sql string) {
		_, err := c.Exec(t.Context(), sql)
		require.NoError(t, err, sql)
	}
	reltuples := func(table string) (n float64) {
		require.NoError(t, c.QueryRow(t.Context(), "SELECT reltuples FROM pg_class WHERE relname = $1", table).Scan(&n))
		return n
	}
	exec(`CREATE TABLE unasked AS SELECT generate_series(1, 1000) AS a;
		CREATE TABLE hosts (id int PRIMARY KEY, site text);
		CREATE TABLE cpu (ts timestamptz NOT NULL, host int, v float8, doc jsonb)`)
	require.InDelta(t, -1, reltuples("cpu"), 0)
	exec(`INSERT INTO hosts SELECT i, 's' || i % 4 FROM generate_series(0, 99) i;
		INSERT INTO cpu SELECT timestamptz '2024-01-01Z' + i * interval '10 s', i % 100, CASE WHEN i % 5 > 0 THEN i END
		FROM generate_series(0, 19999) i`)
	exec(`ANALYZE hosts, cpu`)
	require.InDelta(t, 20000, reltuples("cpu"), 0)

	for from, want := range map[string]float64{
		`cpu`:                              20000,
		`cpu WHERE host = 7`:               200,
		`cpu WHERE host IN (1, 2, 3)`:      600,
		`cpu WHERE host = 7 GROUP BY host`: 1,
		`cpu WHERE v IS NULL`:              4000,
		`cpu WHERE ts >= '2024-01-02Z' AND ts < '2024-01-02 01:00Z'`: 360,
		`cpu GROUP BY host`:                             100,
		`cpu JOIN hosts ON id = host WHERE site = 's1'`: 5000,
	} {
		var doc []struct {
			Plan struct {
				Rows float64 `json:"Plan Rows"`
				Cost float64 `json:"Total Cost"`
			}
		}
		var text []byte
		require.NoError(t, c.QueryRow(t.Context(), "EXPLAIN (FORMAT JSON) SELECT host FROM "+from).Scan(&text), from)
		require.NoError(t, json.Unmarshal(text, &doc))
		require.InEpsilon(t, want, doc[0].Plan.Rows, 0.02, from)
		require.Positive(t, doc[0].Plan.Cost, from)
	}
	var line string
	require.NoError(t, c.QueryRow(t.Context(), "EXPLAIN SELECT * FROM hosts WHERE id = 1").Scan(&line))
	require.Equal(t, "Key Scan on hosts  (cost=0.00..0.01 rows=1 width=36)", line)
	require.NoError(t, c.QueryRow(t.Context(), "EXPLAIN (COSTS OFF) SELECT * FROM hosts WHERE id = 1").Scan(&line))
	require.Equal(t, "Key Scan on hosts", line)

	exec(`TRUNCATE cpu`)
	require.InDelta(t, -1, reltuples("cpu"), 0)

	// No ANALYZE has named this table, but the one above has had its row count reported.
	for end := time.Now().Add(2 * time.Minute); reltuples("unasked") != 1000; time.Sleep(100 * time.Millisecond) {
		require.True(t, time.Now().Before(end), "the table was not sampled in the background")
	}
}
