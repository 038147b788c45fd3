package rollup

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

func execAll(t *testing.T, conn *pgx.Conn, statements ...string) {
	t.Helper()
	for _, sql := range statements {
		_, err := conn.Exec(t.Context(), sql)
		require.NoError(t, err, sql)
	}
}

// Slices are dropped after a reader has taken its snapshot. The reader gets the whole sum. It may get
// 40001 instead only if a dropped bucket was stale in its snapshot.
func TestReadsDuringDrop(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	suite := fastitest.StartSuite(t, "--in-memory")
	reader, writer := suite.Connect(t), suite.Connect(t)
	const repeatable = "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE m"
	for name, c := range map[string]struct {
		isStale     bool
		begin, read string
	}{
		"stored":       {false, repeatable, "SELECT v FROM daily"},
		"stored above": {false, repeatable, "SELECT v FROM weekly"},
		"stale":        {true, repeatable, "SELECT v FROM daily"},
		"stale above":  {true, repeatable, "SELECT v FROM weekly"},
		"open cursor":  {true, "BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT v FROM daily; FETCH 1 FROM c", "FETCH ALL FROM c"},
	} {
		t.Run(name, func(t *testing.T) {
			execAll(t, writer,
				"CREATE TABLE m (ts timestamptz NOT NULL, v int) WITH (tsdb.hypertable, slice = '1 day')",
				"INSERT INTO m VALUES ('2023-01-01Z', 0), ('2024-01-01Z', 100), ('2024-03-01Z', 1)",
				"CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts) AS day, sum(v) AS v FROM m GROUP BY 1",
				"CREATE MATERIALIZED VIEW weekly WITH (timescaledb.continuous) AS SELECT time_bucket('7 days', day), sum(v) AS v FROM daily GROUP BY 1")
			defer execAll(t, writer, "DROP TABLE m CASCADE")
			missing := 101
			if c.isStale {
				execAll(t, writer, "INSERT INTO m VALUES ('2024-01-01Z', 10)")
				missing += 10
			}
			execAll(t, reader, c.begin)
			defer execAll(t, reader, "ROLLBACK")
			execAll(t, writer, "SELECT drop_chunks('m', timestamptz '2024-02-01Z')")
			rows, _ := reader.Query(t.Context(), c.read, pgx.QueryExecModeSimpleProtocol) // ForEachRow returns the error
			var v int
			_, err := pgx.ForEachRow(rows, []any{&v}, func() error { missing -= v; return nil })
			if !c.isStale || sqlState(err) != "40001" {
				require.NoError(t, err)
				require.Zero(t, missing)
			}
		})
	}
}

// A table's retention is stuck in the endless query of a continuous aggregate. The run is listed and
// can be cancelled, other retentions go on, and the continuous aggregate can be dropped.
func TestEndlessJob(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	suite := fastitest.StartSuite(t, "--in-memory")
	conn := suite.Connect(t)
	execAll(t, conn, `CREATE TABLE m AS SELECT timestamptz '2024-01-01' AS ts, 10000000000000 AS n;
		CREATE MATERIALIZED VIEW endless WITH (timescaledb.continuous) AS
			SELECT time_bucket('1 day', ts), sum(g) FROM m, generate_series(1, n) g GROUP BY 1 WITH NO DATA;
		SELECT alter_job(add_retention_policy('m', interval '1 day', schedule_interval => interval '1 second'), job_name => 'stuck');
		CREATE TABLE logs AS SELECT timestamptz '2020-01-01' AS ts;
		SELECT add_retention_policy('logs', interval '1 day', schedule_interval => interval '1 second')`)
	fastitest.AwaitValue(t, suite.DSN(), "SELECT count(*)::text FROM logs", "0")

	const stuck = " FROM pg_stat_activity WHERE application_name = 'stuck' AND backend_type = 'background worker' AND datname = current_database() AND usename = user"
	fastitest.AwaitValue(t, suite.DSN(), "SELECT count(pg_cancel_backend(pid))::text"+stuck, "1")
	fastitest.AwaitValue(t, suite.DSN(), "SELECT count(*)::text FROM timescaledb_information.job_errors WHERE err_message LIKE '%user request'", "1")
	fastitest.AwaitValue(t, suite.DSN(), "SELECT count(*)::text"+stuck, "1")
	execAll(t, conn, "SET statement_timeout = '2min'", "DROP MATERIALIZED VIEW endless")
	fastitest.AwaitValue(t, suite.DSN(), "SELECT count(*)::text FROM m", "0")
}
