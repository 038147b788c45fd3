package clients

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// options are Fasti's of a table, which PostgreSQL does not know.
const options = `
CREATE TABLE sliced (at timestamptz NOT NULL, host text NOT NULL, v int, PRIMARY KEY (at, host))
WITH (slice = '2 hours', partitions = 4, partition_by = 'host', retention = '90 days');
CREATE TABLE ordered (at int8 NOT NULL, host text) WITH (time_column = at, time_unit = s, order_by = 'host, at');
CREATE TABLE monthly (at timestamptz NOT NULL) WITH (retention = '1 year 1 month 2 days');
CREATE TABLE keyed (id int8 PRIMARY KEY, at timestamptz) WITH (partitions = 64);
INSERT INTO keyed VALUES (1, now());
`

// TestDump has pg_dump dump a node, and psql restore it in another one, in PostgreSQL, and
// what PostgreSQL then dumps again in Fasti.
func TestDump(t *testing.T) {
	gotest.Slow(t)
	start := func() string {
		dsn := fastitest.Start(t, "--in-memory").DSN()
		restore(t, dsn, "CREATE ROLE reader")
		return dsn
	}
	first := start()
	printed(t, "", "psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", "-f", "testdata/dump.sql", first)
	plain := dump(t, first)
	restore(t, first, options)
	whole := dump(t, first)

	second := start()
	restore(t, second, whole)
	require.Equal(t, lines(whole), lines(dump(t, second)))

	postgres := fastitest.StartPostgres(t)
	restore(t, postgres, "CREATE ROLE reader; CREATE ROLE fasti SUPERUSER;"+plain)
	third := start()
	restore(t, third, dumpPostgres(t, postgres))
	for _, query := range []string{
		"people ORDER BY id", "pets ORDER BY id", "app.metrics ORDER BY ts", "app.v2", "app.v4 ORDER BY one", "app.c",
		"app.z_hosts ORDER BY host", "app.a_total", "(SELECT matviewname, hasindexes, ispopulated FROM pg_matviews) m ORDER BY 1",
	} {
		require.Equal(t, printed(t, "", "psql", "-X", "-c", "SELECT * FROM "+query, first), printed(t, "", "psql", "-X", "-c", "SELECT * FROM "+query, third), query)
	}
}

// The script of pg_dump --clean restores over a queue, although it drops the indexes of the table's options.
func TestCleanDumpOfQueue(t *testing.T) {
	gotest.Slow(t)
	dsn := fastitest.Start(t, "--in-memory").DSN()
	restore(t, dsn, `CREATE TABLE jobs (id int PRIMARY KEY, bucket int, at timestamptz) WITH (due_column = 'at', due_by = 'bucket', ttl_column = 'at');
		CREATE INDEX ON jobs (bucket, at); INSERT INTO jobs VALUES (1, 1, 'infinity')`)
	before := printed(t, "", "pg_dump", "--clean", dsn)
	restore(t, dsn, "DELETE FROM jobs")
	restore(t, dsn, before)
	require.Equal(t, lines(before), lines(printed(t, "", "pg_dump", "--clean", dsn)))
}

// TestDumpRetention: a restore keeps the pause of a retention, and the unit in which it counts.
func TestDumpRetention(t *testing.T) {
	gotest.Slow(t)
	first, second := fastitest.Start(t, "--in-memory").DSN(), fastitest.Start(t, "--in-memory").DSN()
	restore(t, first, `
		CREATE TABLE paused (ts timestamptz) WITH (retention = '1 day');
		CREATE TABLE postponed (ts timestamptz) WITH (retention = '1 day');
		CREATE TABLE running (ts timestamptz) WITH (retention = '1 day');
		CREATE TABLE ticks (n int8);
		SELECT create_hypertable('ticks', 'n', chunk_time_interval => 100000);
		CREATE MATERIALIZED VIEW counted WITH (timescaledb.continuous) AS SELECT time_bucket(1000, n), count(*) FROM ticks GROUP BY 1;
		ALTER MATERIALIZED VIEW counted SET (time_unit = 's', retention = '1 year');
		SELECT alter_job(job_id, scheduled => false) FROM timescaledb_information.jobs
		WHERE hypertable_name IN ('paused', 'counted') AND proc_name = 'policy_retention';
		SELECT alter_job(job_id, next_start => 'infinity') FROM timescaledb_information.jobs WHERE hypertable_name = 'postponed';`)
	restore(t, second, dump(t, first))
	const jobs = "SELECT hypertable_name, scheduled FROM timescaledb_information.jobs WHERE proc_name = 'policy_retention' ORDER BY 1"
	require.Equal(t, "counted|f\npaused|f\npostponed|f\nrunning|t\n", printed(t, "", "psql", "-XAt", "-c", jobs, second))
	require.Equal(t, lines(printed(t, "", "pg_dump", first)), lines(printed(t, "", "pg_dump", second)))
}

// downsampled has continuous aggregates on two levels whose first days exist only in them.
const downsampled = `
SET timezone = UTC;
CREATE TYPE mood AS ENUM ('sad', 'happy');
CREATE TABLE raw (ts timestamptz NOT NULL, host text, v float8, m mood);
SELECT create_hypertable('raw', 'ts', chunk_time_interval => interval '1 day');
INSERT INTO raw SELECT '2026-01-01'::timestamptz + i * interval '20 minutes', (ARRAY['a "b"', E'c\t\\', NULL])[i % 3 + 1], i / 8.0, 'happy'
	FROM generate_series(0, 72 * 6) i;
CREATE MATERIALIZED VIEW "hour's" WITH (timescaledb.continuous, retention = '100 years') AS
	SELECT time_bucket('1 hour', ts) AS hour, host, m, count(*), avg(v) / 7 AS "Odd", array_agg(DISTINCT v > 9) FROM raw GROUP BY 1, 2, 3;
CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous, timescaledb.materialized_only) AS
	SELECT time_bucket('1 day', hour) AS day, sum(count) FROM "hour's" GROUP BY 1;
COMMENT ON MATERIALIZED VIEW daily IS 'by day';
GRANT SELECT ON daily TO PUBLIC;
`

// TestDumpRollups: a dump restores continuous aggregates, also their rows that have outlived the source.
func TestDumpRollups(t *testing.T) {
	gotest.Slow(t)
	ask := func(dsn, sql string) string {
		return printed(t, "", "psql", "-XAt", "-v", "ON_ERROR_STOP=1", "-c", sql, dsn)
	}
	first := fastitest.Start(t, "--in-memory").DSN()
	restore(t, first, downsampled)
	require.Equal(t, "raw|hour's|f\nhour's|daily|t\n",
		ask(first, "SELECT hypertable_name, view_name, materialized_only FROM timescaledb_information.continuous_aggregates ORDER BY 2 DESC"))
	for _, listing := range []string{
		"relname FROM pg_class WHERE relkind = 'r' AND oid >= 16384", "hypertable_name FROM timescaledb_information.hypertables",
		"DISTINCT hypertable_name FROM timescaledb_information.dimensions", "table_name FROM fasti.tables",
	} {
		require.Equal(t, "raw\n", ask(first, "SELECT "+listing), listing)
	}
	printed(t, "", "pg_dump", "--inserts", first)

	const rows = `SELECT * FROM "hour's" ORDER BY 1, 2; SELECT * FROM daily ORDER BY 1`
	want := ask(first, rows)
	ask(first, "SELECT drop_chunks('raw', older_than => '2026-01-04Z'::timestamptz)")
	require.Equal(t, "217\n", ask(first, "SELECT count(*) FROM raw"))
	whole := dump(t, first)
	require.Error(t, fastitest.Command(t, "pg_dump", "--inserts", first).Run(), "it cannot carry the frozen rows")

	second := fastitest.Start(t, "--in-memory").DSN()
	for _, script := range []string{whole, "BEGIN;" + whole + "COMMIT;"} {
		ask(second, "DROP SCHEMA public CASCADE; CREATE SCHEMA public")
		restore(t, second, script)
		require.Equal(t, want, ask(second, rows))
		ask(second, `CALL refresh_continuous_aggregate('daily', NULL, NULL)`)
		require.Equal(t, want, ask(second, rows))
		require.Equal(t, lines(printed(t, "", "pg_dump", "-t", "public.*", first)), lines(printed(t, "", "pg_dump", "-t", "public.*", second)))
	}

	// The frozen rows come and go with their view, however it is named.
	for _, options := range [][]string{
		{"-t", "raw", "-t", `"hour's"`}, {"-t", "public.raw", "-t", "public.hour*", "-t", "public.fasti_frozen_rows", "-T", "daily"}, {"-T", "daily"},
	} {
		third := fastitest.Start(t, "--in-memory").DSN()
		if options[0] == "-t" {
			ask(third, "CREATE TYPE mood AS ENUM ('happy')")
		}
		restore(t, third, printed(t, "", "pg_dump", append(options, first)...))
		const hours = `SELECT * FROM "hour's" ORDER BY 1, 2`
		require.Equal(t, ask(first, hours), ask(third, hours), options)
	}

	selected, archive := fastitest.Start(t, "--in-memory").DSN(), filepath.Join(t.TempDir(), "dump")
	ask(selected, "CREATE TYPE mood AS ENUM ('happy')")
	printed(t, "", "pg_dump", "-Fc", "-f", archive, first)
	printed(t, "", "pg_restore", "-d", selected, "-t", "raw", "-t", "hour's", archive)
	require.Equal(t, ask(first, `SELECT * FROM "hour's" ORDER BY 1, 2`), ask(selected, `SELECT * FROM "hour's" ORDER BY 1, 2`))

	// A COPY that is refused changes nothing.
	ask(second, "CREATE ROLE stranger")
	for _, c := range []struct{ role, row, message string }{
		{"NONE", "public\traw\t0\t86399999999\t\\N", "does not exist"},
		{"NONE", "public\tdaily\t0\t5\t\\N", "whole buckets"},
		{"NONE", "public\tdaily\t0\t86399999999\t{2000-01-01Z}", "has 2 columns"},
		{"NONE", "public\tdaily\t0\t86399999999\t{2001-01-01Z,1}", "outside its frozen range"},
		{"stranger", "public\tdaily\t0\t86399999999\t{2000-01-01Z,1}", "must be owner"},
	} {
		psql := fastitest.Command(t, "psql", "-X", "-c", "SET ROLE "+c.role, "-c", "COPY pg_catalog.fasti_frozen_rows FROM STDIN", second)
		psql.Stdin = strings.NewReader(c.row + "\n")
		out, err := psql.CombinedOutput()
		require.Error(t, err)
		require.Contains(t, string(out), c.message)
	}
	require.Equal(t, want, ask(second, rows))
}

// TestTablesNamedLikeFrozenRows uses and dumps tables that have the names under which pg_dump would read frozen rows.
func TestTablesNamedLikeFrozenRows(t *testing.T) {
	gotest.Slow(t)
	first, second := fastitest.Start(t, "--in-memory").DSN(), fastitest.Start(t, "--in-memory").DSN()
	restore(t, first, downsampled+`SELECT drop_chunks('raw', older_than => '2026-01-04Z'::timestamptz);
		CREATE TABLE fasti_frozen_rows_daily (n int);
		CREATE TABLE "fasti_frozen_rows_hour's" (n int);
		CREATE TABLE fasti_frozen_rows_mine (n int);
		CREATE VIEW total AS SELECT sum(n) FROM fasti_frozen_rows_mine;
		INSERT INTO fasti_frozen_rows_daily VALUES (1);
		COPY fasti_frozen_rows_mine FROM STDIN;
2
\.
`)
	restore(t, second, dump(t, first))
	for _, dsn := range []string{first, second} {
		require.Equal(t, "1|2|433\n2\n1\n", printed(t, `SELECT n, (TABLE total), (SELECT sum(count) FROM "hour's") FROM fasti_frozen_rows_daily;
			COPY fasti_frozen_rows_mine TO STDOUT;
			BEGIN; LOCK public.fasti_frozen_rows_daily;
			SELECT count(*) FROM pg_locks WHERE relation = 'fasti_frozen_rows_daily'::regclass AND mode = 'AccessExclusiveLock'`,
			"psql", "-XAtq", "-v", "ON_ERROR_STOP=1", dsn))
	}
}

func dump(t *testing.T, dsn string) string { return printed(t, "", "pg_dump", dsn) }

// dumpPostgres is dump for PostgreSQL, which the pg_dump on the PATH may be too old for.
func dumpPostgres(t *testing.T, dsn string) string {
	return printed(t, "", fastitest.PostgresProgram("pg_dump"), dsn)
}

func restore(t *testing.T, dsn, script string) {
	printed(t, script, "psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", dsn)
}

// printed returns what a program prints, which must end well.
func printed(t *testing.T, input, name string, args ...string) string {
	cmd := fastitest.Command(t, name, args...)
	var stdout, stderr strings.Builder
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &stdout, &stderr
	require.NoError(t, cmd.Run(), "%s: %s", name, &stderr)
	return stdout.String()
}

// lines returns those of a dump in a fixed order: rows have none. Newer versions of pg_dump
// put a random word around a dump.
func lines(dump string) []string {
	all := strings.Split(regexp.MustCompile(`(?m)^\\(un)?restrict .*$`).ReplaceAllString(dump, ""), "\n")
	slices.Sort(all)
	return all
}

// TestDumpRollupWithoutHistory: a restored continuous aggregate does not inherit a gc_ttl or a time_zone that its
// source got later.
func TestDumpRollupWithoutHistory(t *testing.T) {
	gotest.Slow(t)
	first, second := fastitest.Start(t, "--in-memory").DSN(), fastitest.Start(t, "--in-memory").DSN()
	restore(t, first, `
		CREATE TABLE ticks (ts timestamptz);
		CREATE MATERIALIZED VIEW counted WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts), count(*) FROM ticks GROUP BY 1;
		ALTER TABLE ticks SET (gc_ttl = '1 hour', time_zone = 'Asia/Tokyo');`)
	restore(t, second, dump(t, first))
	require.Equal(t, lines(dump(t, first)), lines(dump(t, second)))
}

// TestDumpRollupOfAnotherOwner: a dump restores a continuous aggregate over one whose owner reads the
// source by a privilege, although the dump grants that privilege later.
func TestDumpRollupOfAnotherOwner(t *testing.T) {
	gotest.Slow(t)
	first, second := fastitest.Start(t, "--in-memory").DSN(), fastitest.Start(t, "--in-memory").DSN()
	restore(t, first, `
		CREATE ROLE analyst;
		CREATE TABLE ticks (ts timestamptz);
		GRANT SELECT ON ticks TO analyst;
		CREATE MATERIALIZED VIEW hourly WITH (timescaledb.continuous) AS SELECT time_bucket('1 hour', ts) AS ts, count(*) FROM ticks GROUP BY 1;
		CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts), sum(count) FROM hourly GROUP BY 1;
		ALTER MATERIALIZED VIEW hourly OWNER TO analyst;`)
	restore(t, second, "CREATE ROLE analyst;"+dump(t, first))
	require.Equal(t, lines(dump(t, first)), lines(dump(t, second)))
}

// A restored dump loses no old rows to its retention or to created_after, and its jobs wait for the session that loads it.
func TestDumpKeepsOldRows(t *testing.T) {
	gotest.Slow(t)
	first, second := fastitest.Start(t, "--in-memory", "--hold-work", "all").DSN(), fastitest.Start(t, "--in-memory").DSN()
	restore(t, first, `
		CREATE TABLE old (ts timestamptz) WITH (retention = '1 day'); INSERT INTO old VALUES (now() - interval '3 days'), (now());
		CREATE TABLE fresh (ts timestamptz) WITH (retention = '1 day', tsdb.hypertable, tsdb.partition_column = 'ts'); INSERT INTO fresh VALUES (now());
		CREATE PROCEDURE work(int, jsonb) LANGUAGE sql AS 'SELECT 1'; SELECT add_job('work', '1 s');`)
	script, err := pgx.Connect(t.Context(), second)
	require.NoError(t, err)
	text := dump(t, first)
	restore(t, second, text)
	query := func(sql string) string { return printed(t, "", "psql", "-XAtq", "-c", "VACUUM", "-c", sql, second) }
	require.Equal(t, "fresh|f\nold|t\n", query("SELECT table_name, retention_paused FROM fasti.tables ORDER BY 1"))
	require.Equal(t, "2|0\n", query("SELECT count(*), (SELECT count(*) FROM show_chunks('fresh', created_after => interval '1 hour')) FROM old"))

	for _, option := range []string{"--inserts", "--rows-per-insert=5"} {
		for _, around := range [][2]string{{}, {"BEGIN;", "COMMIT;"}} {
			third := fastitest.StartSuite(t, "--in-memory").DSN()
			restore(t, third, around[0]+printed(t, "", "pg_dump", option, "--on-conflict-do-nothing", "-t", "old", "-t", "fresh", first)+around[1])
			require.Equal(t, "2|0|old\n", printed(t, "", "psql", "-XAtq", "-c", "VACUUM", "-c", `SELECT count(*),
				(SELECT count(*) FROM show_chunks('fresh', created_after => interval '1 hour')),
				(SELECT table_name FROM fasti.tables WHERE retention_paused) FROM old`, third))
		}
	}

	// This session stands for a script that is still loading its other tables.
	query("SELECT delete_job(job_id) FROM timescaledb_information.jobs WHERE proc_name = 'work'")
	_, err = script.Exec(t.Context(), "SET check_function_bodies = false; SET search_path = ''")
	require.NoError(t, err)
	row := printed(t, "", "psql", "-XAtq", "-c", "COPY (TABLE pg_catalog.fasti_jobs) TO STDOUT", first)
	_, err = script.PgConn().CopyFrom(t.Context(), strings.NewReader(row), "COPY pg_catalog.fasti_jobs FROM STDIN")
	require.NoError(t, err)
	const stats = " FROM timescaledb_information.job_stats JOIN timescaledb_information.jobs USING (job_id) WHERE proc_name = 'work'"
	fastitest.AwaitValue(t, second, "SELECT (total_failures > 0 AND total_successes = 0)::text"+stats, "true")
	require.NoError(t, script.Close(t.Context()))
	fastitest.AwaitValue(t, second, "SELECT (total_successes > 0)::text"+stats, "true")
}
