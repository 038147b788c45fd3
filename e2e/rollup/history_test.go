package rollup

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// script runs statements, one on each line. A comment at its end gives the first row or the SQLSTATE.
func script(t *testing.T, conn *pgx.Conn, lines string) {
	t.Helper()
	for line := range strings.Lines(lines) {
		sql, want, isChecked := strings.Cut(strings.TrimSpace(line), " -- ")
		results, err := conn.PgConn().Exec(t.Context(), sql).ReadAll()
		got := sqlState(err)
		if !isChecked {
			require.NoError(t, err, sql)
			continue
		}
		if err == nil && len(results[len(results)-1].Rows) > 0 {
			got = string(bytes.Join(results[len(results)-1].Rows[0], []byte(" ")))
		}
		require.Equal(t, want, got, "%s: %v", sql, err)
	}
}

// telemetry has a row for each hour of January 2024, of which the raw table keeps those from the 21st on.
const telemetry = `SET TIME ZONE 'UTC'
	CREATE TABLE m (ts timestamptz NOT NULL, sensor int, v int) WITH (tsdb.hypertable, slice = '1 day')
	INSERT INTO m SELECT generate_series(timestamptz '2024-01-01', '2024-01-31 23:00', '1 hour'), 1, 1
	CREATE MATERIALIZED VIEW hourly WITH (timescaledb.continuous) AS SELECT time_bucket('1 hour', ts) AS hour, sensor, count(*) AS n FROM m GROUP BY 1, 2
	CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', hour) AS day, sum(n) AS n FROM hourly GROUP BY 1
	SELECT count(*) FROM drop_chunks('m', timestamptz '2024-01-21') -- 20`

const totals = "SELECT (SELECT sum(n) FROM hourly), (SELECT sum(n) FROM daily)"

// Every way to put a row into a frozen bucket fails, through each node, and no refresh but a thaw changes such a bucket.
func TestFrozenBucketsRefuseRows(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	suite := fastitest.StartSuite(t, "--in-memory")
	conn := suite.Connect(t)
	script(t, conn, telemetry)
	for range suite.Nodes() {
		other := suite.Connect(t)
		script(t, other, `INSERT INTO m VALUES ('2024-01-25Z', 2, 1), ('2024-01-05Z', 2, 1) -- 23514
			INSERT INTO m VALUES ('2024-01-05Z', 2, 1) -- 23514
			UPDATE m SET ts = ts - interval '20 days' -- 23514
			MERGE INTO m USING (SELECT) s ON false WHEN NOT MATCHED THEN INSERT VALUES ('2024-01-20 23:59Z', 2, 1) -- 23514`)
		_, err := other.PgConn().CopyFrom(t.Context(), strings.NewReader("2024-01-05Z\t2\t1\n"), "COPY m FROM STDIN")
		require.Equal(t, "23514", sqlState(err))
	}
	script(t, conn, `INSERT INTO m VALUES ('2024-01-21', 2, 1), ('2023-06-01', 2, 1)
		SET fasti.late_rows = 'discard'
		INSERT INTO m VALUES ('2024-01-05', 2, 1)
		RESET fasti.late_rows
		CALL refresh_continuous_aggregate('hourly', '2024-01-05', '2024-01-06')
		CALL refresh_continuous_aggregate('hourly', '2024-01-01', '2025-01-01', force => true)
		CALL refresh_continuous_aggregate('hourly', NULL, NULL, force => true)
		`+totals+` -- 746 746
		CALL refresh_continuous_aggregate('hourly', '2024-01-05', '2024-01-06', thaw => true)
		INSERT INTO m VALUES ('2024-01-05 01:00', 2, 1)
		`+totals+` -- 724 724`)
}

// A run of the retention job leaves slices alone while they are being loaded.
func TestRetentionSparesLoad(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	suite := fastitest.StartSuite(t, "--in-memory")
	conn := suite.Connect(t)
	script(t, conn, telemetry+`
		SELECT add_retention_policy('m', interval '30 days', initial_start => now())`)
	fastitest.AwaitValue(t, suite.DSN(), "SELECT sum(total_successes)::text FROM timescaledb_information.job_stats WHERE hypertable_name = 'm'", "1")
	script(t, conn, `INSERT INTO m VALUES ('2024-01-31 23:30', 1, 1)
		VACUUM m
		SELECT count(*) FROM m -- 0
		`+totals+` -- 745 745`)
}

// With a refresh policy, the buckets before its start_offset outlive any DELETE, unless the session means to erase history.
func TestDeleteKeepsHistory(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	script(t, fastitest.StartSuite(t, "--in-memory").Connect(t), telemetry+`
		DELETE FROM m WHERE ts = '2024-01-31'
		SELECT add_continuous_aggregate_policy('daily', interval '3 days', NULL, interval '1 hour')
		INSERT INTO m VALUES (now(), 1, 1), (now(), 2, 1)
		DELETE FROM m WHERE sensor = 2
		TRUNCATE m -- 23001
		TRUNCATE m RESTART IDENTITY -- 23001
		`+totals+` -- 744 744
		BEGIN; SET LOCAL fasti.erase_history = on; DELETE FROM m WHERE ts = '2024-01-24'; COMMIT
		BEGIN; SAVEPOINT s; DELETE FROM m WHERE ts = '2024-01-26'; ROLLBACK TO s; COMMIT
		INSERT INTO m VALUES ('2024-01-26', 1, 1)
		MERGE INTO m USING (SELECT) s ON ts = '2024-01-28 12:00' WHEN MATCHED THEN DELETE
		`+totals+` -- 743 744
		CREATE TABLE sensors (id int PRIMARY KEY); INSERT INTO sensors VALUES (1)
		ALTER TABLE m ADD FOREIGN KEY (sensor) REFERENCES sensors ON DELETE CASCADE
		DELETE FROM sensors
		SELECT count(*) FROM m -- 0
		`+totals+` -- 480 743`)
}

// Without a refresh policy, a DELETE of the oldest rows keeps their buckets in any spelling. Corrections change them.
func TestPurgeKeepsHistory(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	suite := fastitest.StartSuite(t, "--in-memory")
	script(t, suite.Connect(t), telemetry+`
		INSERT INTO m VALUES ('1970-01-01', 1, 1)
		DELETE FROM m WHERE ts = '1970-01-01'`)
	for i, purge := range []string{
		"DELETE FROM m WHERE ts BETWEEN '2000-01-01' AND CUT",
		"DELETE FROM m WHERE sensor = 1 AND ts <= CUT",
		"DELETE FROM m WHERE NOT ts > CUT",
		"DELETE FROM m WHERE extract(epoch FROM ts) - extract(epoch FROM CUT) <= 0",
		"MERGE INTO m USING (SELECT CUT AS cut) c ON ts <= cut WHEN MATCHED THEN DELETE",
		"WITH old AS (SELECT ts FROM m ORDER BY ts LIMIT 24) DELETE FROM m WHERE ts IN (TABLE old)",
		"BEGIN ISOLATION LEVEL REPEATABLE READ; DELETE FROM m WHERE ts = CUT; DELETE FROM m WHERE CUT - ts > '0'; COMMIT",
		"DO $$ DECLARE r record; BEGIN FOR r IN SELECT ts FROM m WHERE ts <= CUT LOOP DELETE FROM m WHERE ts = r.ts; END LOOP; END $$",
	} {
		cut := fmt.Sprintf("timestamptz '2024-01-%d 23:00+00'", 21+i)
		script(t, suite.Connect(t), strings.ReplaceAll(purge, "CUT", cut))
		script(t, suite.Connect(t), fmt.Sprintf("SELECT count(*) FROM m -- %d\n%s -- 744 744\nINSERT INTO m VALUES (%s, 1, 1) -- 23514", 240-24*i, totals, cut))
	}
	script(t, suite.Connect(t), `SET TIME ZONE 'UTC'; DELETE FROM m WHERE ts >= '2024-01-30' AND ts < '2024-01-31'
		DELETE FROM m WHERE ts > '2024-01-31 22:00'
		DELETE FROM m a WHERE EXISTS (SELECT FROM m b WHERE b.ts < a.ts AND a.v <> b.v)
		BEGIN; DELETE FROM m WHERE ts < '2024-01-30'; ROLLBACK
		`+totals+` -- 719 719
		DELETE FROM m WHERE extract(hour FROM ts) = 0
		BEGIN; SET LOCAL fasti.erase_history = on; DELETE FROM m WHERE ts < '2024-01-29 02:00'; COMMIT
		`+totals+` -- 716 716
		DELETE FROM m
		INSERT INTO m VALUES ('2024-01-29 05:00', 1, 1)
		`+totals+` -- 673 673`)
}

// Retention drops the slices around those that it must spare: one that a sender with an unset clock keeps writing,
// and one whose bucket cannot be computed.
func TestRetentionSparesOnlySomeSlices(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	suite := fastitest.StartSuite(t, "--in-memory")
	conn := suite.Connect(t)
	script(t, conn, `CREATE TABLE m (ts timestamptz NOT NULL, v int) WITH (slice = '1 day', origin = '2020-01-01 00:00+00')
		INSERT INTO m SELECT timestamptz '2024-01-01 00:00+00' + i * interval '1 day', 1 FROM generate_series(0, 9) i
		CREATE MATERIALIZED VIEW days WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts), sum(1 / v) FROM m GROUP BY 1
		UPDATE m SET v = 0 WHERE ts = '2024-01-05 00:00+00'
		ALTER TABLE m SET (retention = '30 days')
		VACUUM m -- 22012
		SELECT count(*), sum(v) FROM m -- 1 0
		UPDATE m SET v = 1
		SELECT count(*) FROM alter_job((SELECT job_id FROM timescaledb_information.jobs WHERE proc_name = 'policy_retention'), interval '0.1 seconds', next_start => now()) -- 1`)
	require.Eventually(t, func() bool {
		left := -1
		// If this machine has stalled for a second, the bucket has frozen and the row is refused.
		_, _ = conn.Exec(t.Context(), "INSERT INTO m VALUES ('1970-01-01', 1)")
		return conn.QueryRow(t.Context(), "SELECT count(*) FROM m WHERE ts > '2000-01-01'").Scan(&left) == nil && left == 0
	}, fastitest.AwaitLimit, 50*time.Millisecond)
	script(t, conn, "SELECT sum(sum) FROM days WHERE time_bucket > '2000-01-01' -- 10")
}

// A transaction fails only if it needs the slices that were dropped after its snapshot. keep_table copies the others.
func TestReadsBesideDroppedSlices(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	suite := fastitest.StartSuite(t, "--in-memory")
	conn, reader := suite.Connect(t), suite.Connect(t)
	script(t, conn, `CREATE TABLE m (ts timestamptz NOT NULL, n int) WITH (gc_ttl = '1 hour')
		INSERT INTO m VALUES ('2020-01-01', 1), ('2021-01-01', 2), ('2022-01-01', 3)`)
	var moment string
	require.NoError(t, conn.QueryRow(t.Context(), "SELECT (clock_timestamp() + interval '5 ms')::text FROM pg_sleep(0)").Scan(&moment))
	script(t, reader, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_sleep(0.01); SAVEPOINT s")
	script(t, conn, "SELECT count(*) FROM drop_chunks('m', timestamptz '2021-06-01', timestamptz '2020-06-01') -- 1")
	script(t, reader, `SELECT n FROM m ORDER BY ts DESC LIMIT 1 -- 3
		SELECT EXISTS (SELECT FROM m WHERE n = 3)::int -- 1
		SELECT sum(n) FROM (SELECT n FROM m ORDER BY ts DESC LIMIT 2) newest -- 40001
		ROLLBACK TO s
		SELECT count(*) FROM m -- 40001
		ROLLBACK TO s
		SELECT n FROM m ORDER BY ts LIMIT 1 OFFSET 1 -- 40001
		ROLLBACK`)
	var kept string
	require.NoError(t, conn.QueryRow(t.Context(), "SELECT fasti.keep_table('m', '"+moment+"')::text").Scan(&kept))
	script(t, conn, "SELECT sum(n) FROM "+kept+" -- 4")
}

// A dump's frozen range may end inside a bucket, as when an earlier release froze the hour between two midnights.
// The rest of that day must neither be lost nor be stored among the frozen rows.
func TestFrozenPartOfBucket(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	conn := fastitest.StartSuite(t, "--in-memory").Connect(t)
	script(t, conn, `SET TIME ZONE 'UTC'
		CREATE TABLE m (ts timestamptz NOT NULL)
		INSERT INTO m SELECT generate_series(timestamptz '2024-11-03 05:00', '2024-11-05 04:00', '1 hour')
		CREATE MATERIALIZED VIEW d WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts, 'America/Havana') b, count(*) n FROM m GROUP BY 1`)
	from := time.Date(2024, 11, 3, 4, 0, 0, 0, time.UTC).Sub(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC))
	row := fmt.Sprintf("public\td\t%d\t%d\t{2024-11-03 04:00Z,1}\n", from.Microseconds(), (from+time.Hour).Microseconds()-1)
	_, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader(row), "COPY pg_catalog.fasti_frozen_rows FROM STDIN")
	require.NoError(t, err)
	const days = "\nSELECT string_agg(to_char(b, 'DD/HH24=') || n, ' ' ORDER BY b) FROM d"
	const force = "\nCALL refresh_continuous_aggregate('d', NULL, NULL, force => true)"
	script(t, conn, days[1:]+" -- 03/04=1 03/05=24 04/05=24"+force+force+days+" -- 03/04=1 03/05=24 04/05=24"+`
		INSERT INTO m VALUES ('2024-11-03 12:00')
		UPDATE d SET n = 2 WHERE b = '2024-11-03 04:00'`+
		days+" WHERE b = '2024-11-03 05:00' -- 03/05=25"+days+" WHERE b < '2024-11-03 05:00' -- 03/04=2"+`
		CALL refresh_continuous_aggregate('d', NULL, NULL, thaw => true)`+days+" -- 03/04=25 04/05=24")
}

// Buckets must nest, a day with two midnights is one bucket, and a new query may call another function.
func TestBucketDefinitions(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	const create = "CREATE OR REPLACE MATERIALIZED VIEW %s WITH (timescaledb.continuous) AS SELECT time_bucket(%s) AS ts, sum(%s) AS v FROM %s GROUP BY 1"
	rollup := func(name, bucket, value, source string) string {
		return "\n" + fmt.Sprintf(create, name, bucket, value, source)
	}
	script(t, fastitest.StartSuite(t, "--in-memory").Connect(t), `CREATE TABLE m (ts timestamptz NOT NULL, v float8)
		INSERT INTO m SELECT generate_series(timestamptz '2024-10-27 00:00+00', '2024-10-28 00:00+00', '1 hour'), 1
		CREATE FUNCTION twice(x float8) RETURNS float8 LANGUAGE sql IMMUTABLE AS 'SELECT x * 2'
		CREATE FUNCTION thrice(x float8) RETURNS float8 LANGUAGE sql IMMUTABLE AS 'SELECT x * 3'`+
		rollup("hours", "'1 hour', ts", "twice(v)", "m")+rollup("hours", "'1 hour', ts", "thrice(v)", "m")+
		rollup("days", "'1 day', ts, 'Atlantic/Azores'", "v", "hours")+
		rollup("weeks", "'1 week', ts", "v", "hours")+
		rollup("months", "'1 month', ts, 'Atlantic/Azores'", "v", "days")+
		rollup("wrong", "'1 month', ts", "v", "weeks")+" -- 0A000"+
		rollup("wrong", "'1 month', ts", "v", "days")+" -- 0A000"+
		rollup("wrong", "'90 minutes', ts", "v", "hours")+" -- 0A000"+
		rollup("wrong", "'1 day', ts, 'Asia/Kolkata'", "v", "hours")+` -- 0A000
		SELECT count(*), sum(v) FROM days -- 1 75
		SELECT count(DISTINCT time_bucket('1 month', ts, 'America/Havana')), extract(hour FROM min(time_bucket('1 month', ts, 'America/Havana')) AT TIME ZONE 'UTC')::int FROM generate_series(timestamptz '2020-11-01 04:00+00', '2020-11-20', '30 minutes') ts -- 1 4`)
}

// A frozen bucket may still have some raw rows. They refuse a change that it would miss, and take any other.
func TestFrozenBucketRefusesUpdate(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	suite := fastitest.StartSuite(t, "--in-memory")
	for _, key := range []string{"", ", PRIMARY KEY (id, ts)"} {
		script(t, suite.Connect(t), `SET TIME ZONE 'UTC'
			CREATE TABLE m (ts timestamptz NOT NULL, id int, v float8, note text`+key+`) WITH (tsdb.hypertable, slice = '1 day')
			INSERT INTO m SELECT timestamptz '2024-01-01' + i * interval '1 hour', i, 1 FROM generate_series(0, 95) i
			CREATE MATERIALIZED VIEW days WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts, interval '12 hours'), sum(v) FROM m GROUP BY 1
			SELECT count(*) FROM drop_chunks('m', timestamptz '2024-01-02 12:00') -- 1
			UPDATE m SET v = 2 WHERE id = 30 -- 23514
			UPDATE m SET ts = ts + interval '1 day' WHERE id = 30 -- 23514
			MERGE INTO m USING (SELECT) s ON id = 30 WHEN MATCHED THEN UPDATE SET ts = ts + interval '1 day' -- 23514
			UPDATE m SET ts = ts - interval '6 hours' WHERE id = 40 -- 23514
			UPDATE m SET note = 'seen', v = 1
			UPDATE m SET v = 2 WHERE id = 40
			SET fasti.late_rows = 'discard'; UPDATE m SET v = 2 WHERE id = 30
			SELECT sum(sum) FROM days -- 97
			UPDATE m SET v = 'NaN' WHERE id = 30; RESET fasti.late_rows
			UPDATE m SET note = 'again'
			UPDATE m SET v = 1 WHERE id = 30 -- 23514
			DROP TABLE m CASCADE`)
	}
}

// A dropped continuous aggregate returns with its frozen buckets, and with those whose source went meanwhile.
func TestUndrop(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	script(t, fastitest.StartSuite(t, "--in-memory").Connect(t), telemetry+`
		CREATE ROLE reader; GRANT SELECT ON hourly TO reader
		DROP MATERIALIZED VIEW hourly CASCADE
		SELECT string_agg(former_name, ' ' ORDER BY former_name) FROM fasti.kept_tables -- daily hourly
		SELECT fasti.undrop('daily') -- 42704
		SELECT drop_chunks('m', timestamptz '2024-01-25')
		DELETE FROM m WHERE ts = '2024-01-30'
		ALTER TABLE m ENABLE ROW LEVEL SECURITY
		SELECT fasti.undrop('hourly') -- 0A000
		ALTER TABLE m DISABLE ROW LEVEL SECURITY; ALTER TABLE m RENAME TO raw
		BEGIN; SELECT fasti.undrop('hourly'); ROLLBACK
		SELECT fasti.undrop('hourly') -- public.hourly
		SELECT fasti.undrop('daily') -- public.daily
		INSERT INTO raw VALUES ('2024-01-23', 2, 1) -- 23514
		INSERT INTO raw VALUES ('2024-01-26', 2, 1), ('2024-01-26', 3, 1)
		`+totals+` -- 745 745
		SELECT has_table_privilege('reader', 'hourly', 'SELECT'), count(*) FROM fasti.kept_tables -- t 0
		CALL refresh_continuous_aggregate('hourly', NULL, NULL)
		DROP TABLE raw CASCADE
		SELECT fasti.undrop('raw')
		SELECT fasti.undrop('hourly', 'hours') -- public.hours
		SELECT sum(n) FROM hours -- 745`)
}

// A continuous aggregate is restored alone, and restored rows are not deleted before their owner says so.
func TestRestoreKeepsHistory(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	server, place := fastitest.Start(t, "--in-memory"), t.TempDir()
	run := func(s *fastitest.Server, args ...string) string {
		out, err := fastitest.Run(t, append(args, "--dsn", s.DSN())...)
		require.NoError(t, err, out)
		return out
	}
	conn := server.Connect(t)
	script(t, conn, telemetry+`
		CREATE TABLE old (ts timestamptz NOT NULL) WITH (retention = '30 days'); CREATE TABLE fresh (ts timestamptz NOT NULL) WITH (retention = '30 days')
		SELECT alter_job(job_id, next_start => now() + interval '1 day') FROM timescaledb_information.jobs WHERE hypertable_name = 'old'
		CREATE TABLE logins (until timestamptz) WITH (ttl_column = 'until')
		INSERT INTO old VALUES ('2024-01-01'); INSERT INTO fresh VALUES (now()); INSERT INTO logins VALUES ('2200-01-01')`)
	run(server, "backup", "--to", place)
	script(t, conn, "DROP MATERIALIZED VIEW hourly CASCADE")
	for _, table := range []string{"hourly", "daily"} {
		run(server, "restore", "--from", place, "--table", table)
	}
	for _, table := range []string{"hourly", "fresh", "logins"} {
		run(server, "restore", "--from", place, "--table", table, "--as", table+"_copy")
	}
	const paused = "SELECT string_agg(hypertable_name, ' ') FROM timescaledb_information.jobs WHERE NOT scheduled"
	script(t, conn, `INSERT INTO m VALUES (now(), 1, 1)
		`+totals+`, sum(n) FROM hourly_copy -- 745 745 745
		INSERT INTO logins_copy VALUES ('2020-01-01'); SELECT count(*) FROM logins_copy -- 2
		`+paused+` -- fresh_copy
		DROP TABLE m CASCADE`)
	require.Contains(t, run(server, "restore", "--from", place, "--table", "hourly"), "as a table")
	script(t, conn, "SELECT sum(n) FROM hourly -- 480")

	other := fastitest.Start(t, "--in-memory")
	run(other, "restore", "--from", place)
	script(t, other.Connect(t), `VACUUM
		SELECT count(*) FROM old -- 1
		`+paused+` -- old
		INSERT INTO m VALUES ('2024-01-05', 2, 1) -- 23514`)
}

// A dump of one schema has the frozen buckets of that schema, and restores although raw rows lie in one of them.
func TestDumpOfSchema(t *testing.T) {
	gotest.Slow(t)
	fastitest.Need(t, "pg_dump", "psql")
	fastitest.Parallel(t)
	from, to := fastitest.Start(t, "--in-memory"), fastitest.Start(t, "--in-memory")
	script(t, from.Connect(t), telemetry+"\nCREATE SCHEMA plant; SET search_path = plant\n"+telemetry+`
		SET fasti.late_rows = 'discard'; INSERT INTO m VALUES ('2024-01-05', 2, 1)`)
	dump, err := fastitest.Command(t, "pg_dump", "--schema=plant", from.DSN()).Output()
	require.NoError(t, err)
	load := fastitest.Command(t, "psql", "-X", "-v", "ON_ERROR_STOP=1", to.DSN())
	load.Stdin = bytes.NewReader(dump)
	out, err := load.CombinedOutput()
	require.NoError(t, err, string(out))
	script(t, to.Connect(t), "SET search_path = plant; "+totals+` -- 744 744
		INSERT INTO m VALUES ('2024-01-06', 2, 1) -- 23514`)
}

// Only the load of a dump pauses a retention, and the node then reports that.
func TestPausedRetentionIsReported(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	server := fastitest.Start(t, "--in-memory")
	conn := server.Connect(t)
	load := func(settings, isPaused string) {
		script(t, conn, settings)
		_, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader("2020-01-01\n"), "COPY public.m FROM STDIN")
		require.NoError(t, err)
		script(t, conn, "SELECT retention_paused FROM fasti.tables -- "+isPaused)
	}
	script(t, conn, "CREATE TABLE m (ts timestamptz NOT NULL) WITH (retention = '30 days')")
	load("SET check_function_bodies = off", "f")
	load("SET search_path = ''", "t")
	server.AwaitMetrics(t, map[string]float64{"fasti_retentions_paused": 1})
	_, health := server.Get(t, "/healthz")
	require.Contains(t, health, "retention is paused")
}
