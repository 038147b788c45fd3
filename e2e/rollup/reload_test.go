package rollup

import (
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// A late row replaces downsampled history only if a window names its time, and never silently.
func TestReplacingHistoryWarns(t *testing.T) {
	fastitest.Parallel(t)
	config, err := pgconn.ParseConfig(fastitest.Start(t, "--in-memory").DSN())
	require.NoError(t, err)
	var warnings []string
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if n.Severity == "WARNING" {
			warnings = append(warnings, n.Message)
		}
	}
	conn, err := pgconn.ConnectConfig(t.Context(), config)
	require.NoError(t, err)
	defer func() { _ = conn.Close(t.Context()) }()
	exec := func(sql string) [][][]byte {
		results, err := conn.Exec(t.Context(), sql).ReadAll()
		require.NoError(t, err, sql)
		return results[0].Rows
	}
	exec("CREATE TABLE y (ts timestamp NOT NULL) WITH (tsdb.hypertable, slice = '1 day')")
	exec("INSERT INTO y SELECT generate_series(timestamp '2024-01-01', '2024-01-05 23:00', '1 hour')")
	exec("CREATE MATERIALIZED VIEW yd WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts), count(*) AS n FROM y GROUP BY 1")
	exec("SELECT drop_chunks('y', timestamp '2024-01-04')")
	exec("INSERT INTO y VALUES ('2024-01-02 00:30')")

	exec("CALL refresh_continuous_aggregate('yd', '2020-01-01', NULL)")
	require.Equal(t, "120", string(exec("SELECT sum(n) FROM yd")[0][0]))
	require.Empty(t, warnings)

	exec("CALL refresh_continuous_aggregate('yd', '2024-01-01', '2024-01-04')")
	require.Equal(t, "97", string(exec("SELECT sum(n) FROM yd")[0][0]))
	require.Equal(t, []string{`replaced frozen buckets of continuous aggregate "yd"`}, warnings)
}
