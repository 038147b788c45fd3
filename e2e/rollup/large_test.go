package rollup

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// The results of one slice may exceed --max-txn-bytes, in a refresh and before a drop. Those of one bucket may not.
func TestSliceAboveTransactionLimit(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	conn := fastitest.Start(t, "--in-memory", "--max-txn-bytes", "1MiB").Connect(t)
	view := func(name, width string) string {
		return "CREATE MATERIALIZED VIEW " + name + " WITH (timescaledb.continuous) AS SELECT time_bucket('" + width +
			"', ts), n, max(repeat(md5(n::text), 30)) FROM r GROUP BY 1, 2 WITH NO DATA"
	}
	const drop = "SELECT drop_chunks('r', timestamp '2024-06-01')"
	execAll(t, conn, "CREATE TABLE r (ts timestamp NOT NULL, n int) WITH (tsdb.hypertable)",
		"INSERT INTO r SELECT timestamp '2024-01-05' + n * interval '10 s', n FROM generate_series(1, 4000) n",
		view("refreshed", "1 min"), "CALL refresh_continuous_aggregate('refreshed', NULL, NULL)", view("daily", "1 day"))
	_, err := conn.Exec(t.Context(), drop)
	require.Equal(t, "54000", sqlState(err), err)

	execAll(t, conn, "DROP MATERIALIZED VIEW daily", view("stale", "1 hour"), drop)
	var counts []int
	require.NoError(t, conn.QueryRow(t.Context(),
		"SELECT ARRAY[(SELECT count(*) FROM r), (SELECT count(*) FROM refreshed), (SELECT count(*) FROM stale)]").Scan(&counts))
	require.Equal(t, []int{0, 4000, 4000}, counts)
}
