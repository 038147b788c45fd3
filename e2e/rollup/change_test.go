package rollup

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

const refreshBoth = `CALL refresh_continuous_aggregate('hourly', NULL, NULL)
	CALL refresh_continuous_aggregate('daily', NULL, NULL)`

// A further column is computed wherever the source still has rows, also after renames and with a bucket that the view does not show.
func TestAddColumn(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	script(t, fastitest.StartSuite(t, "--in-memory").Connect(t), telemetry+`
		CREATE ROLE reader; GRANT SELECT ON hourly TO reader; COMMENT ON COLUMN hourly.n IS 'rows'
		ALTER MATERIALIZED VIEW hourly ADD COLUMN peak int -- 0A000
		ALTER MATERIALIZED VIEW hourly ADD COLUMN peak int GENERATED ALWAYS AS (v) STORED -- 42803
		ALTER MATERIALIZED VIEW hourly ADD COLUMN peak int GENERATED ALWAYS AS (max(ts)) STORED -- 42804
		ALTER MATERIALIZED VIEW hourly ADD COLUMN peak date GENERATED ALWAYS AS (max(ts)) STORED -- 0A000
		ALTER MATERIALIZED VIEW hourly ADD COLUMN peak int GENERATED ALWAYS AS (generate_series(1, 2)) STORED -- 0A000
		ALTER MATERIALIZED VIEW hourly ADD COLUMN n int GENERATED ALWAYS AS (max(v)) STORED -- 42701
		ALTER MATERIALIZED VIEW hourly ADD COLUMN IF NOT EXISTS n int GENERATED ALWAYS AS (max(v)) STORED
		BEGIN; ALTER MATERIALIZED VIEW hourly ADD COLUMN peak int GENERATED ALWAYS AS (7 * max(v)) STORED; SELECT sum(peak) FROM hourly -- 1848
		ROLLBACK
		SET ROLE reader; ALTER MATERIALIZED VIEW hourly ADD COLUMN peak int GENERATED ALWAYS AS (1) STORED -- 42501
		ALTER MATERIALIZED VIEW hourly ADD COLUMN peak float8 GENERATED ALWAYS AS (max(v)) STORED, ADD low int GENERATED ALWAYS AS (min(m.v)) STORED
		SELECT count(*), sum(peak), sum(low), pg_typeof(max(peak)) FROM hourly -- 744 264 264 double precision
		ALTER TABLE m DROP COLUMN v -- 2BP01
		ALTER MATERIALIZED VIEW daily ADD COLUMN peak float8 GENERATED ALWAYS AS (max(peak)) STORED
		`+refreshBoth+`
		SELECT sum(n), sum(peak), has_table_privilege('reader', 'hourly', 'SELECT'), col_description('hourly'::regclass, 3) FROM daily -- 744 11 t rows
		ALTER TABLE m RENAME TO raw; ALTER TABLE raw RENAME v TO old; ALTER TABLE raw ADD v int DEFAULT 5, ADD hour int DEFAULT 3
		ALTER MATERIALIZED VIEW hourly RENAME n TO samples
		ALTER MATERIALIZED VIEW hourly ADD COLUMN mixed bigint GENERATED ALWAYS AS (sum(100 * raw.v + 10 * hour + old)) STORED
		SELECT sum(samples), sum(peak), min(mixed), count(mixed) FROM hourly -- 744 264 531 264
		CREATE MATERIALIZED VIEW counts WITH (timescaledb.continuous) AS SELECT sensor, count(*) AS n FROM raw GROUP BY time_bucket('1 day', ts), 1
		SELECT drop_chunks('raw', timestamptz '2024-01-25')
		ALTER MATERIALIZED VIEW counts ADD COLUMN last timestamptz GENERATED ALWAYS AS (max(ts)) STORED
		SELECT sum(n), count(last), min(last) FROM counts -- 264 7 2024-01-25 23:00:00+00
		ALTER MATERIALIZED VIEW counts ADD COLUMN day timestamptz GENERATED ALWAYS AS (time_bucket('1 day', ts)) STORED
		CALL refresh_continuous_aggregate('counts', NULL, NULL)
		SELECT sum(n), count(last), min(day) FROM counts -- 264 7 2024-01-21 00:00:00+00`)
}

// A new query applies at once to the buckets that are not frozen, on all nodes and levels, and not before its commit.
func TestReplaceQuery(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	suite := fastitest.StartSuite(t, "--in-memory")
	conn, other := suite.Connect(t), suite.Connect(t)
	const replace = "CREATE OR REPLACE MATERIALIZED VIEW hourly WITH (timescaledb.continuous) AS SELECT time_bucket('1 hour', ts) AS hour, "
	script(t, conn, telemetry+`
		INSERT INTO m VALUES ('2024-01-25', 1, -999)
		`+refreshBoth+`
		ALTER MATERIALIZED VIEW hourly SET (retention = '500 years')
		`+replace+`sensor FROM m GROUP BY 1, 2 -- 42P16
		`+replace+`sensor, avg(v) AS n FROM m GROUP BY 1, 2 -- 42P16
		`+replace+`sensor, count(*) AS n FROM m WHERE ts < now() GROUP BY 1, 2 -- 0A000
		CREATE OR REPLACE VIEW hourly WITH (timescaledb.continuous) AS SELECT time_bucket('2 hours', ts) AS hour, sensor, count(*) AS n FROM m GROUP BY 1, 2 -- 0A000
		CREATE OR REPLACE VIEW hourly WITH (timescaledb.continuous) AS SELECT time_bucket('1 hour', day) AS hour, 1 AS sensor, count(*) AS n FROM daily GROUP BY 1 -- 0A000
		CREATE OR REPLACE VIEW hourly AS SELECT 1 -- 42809
		CREATE OR REPLACE MATERIALIZED VIEW plain AS SELECT 1 -- 0A000
		CREATE TABLE sensors (id int PRIMARY KEY, weight int); INSERT INTO sensors VALUES (1, 2); ALTER TABLE sensors ENABLE ROW LEVEL SECURITY
		`+replace+`sensor, sum(weight) AS n FROM m JOIN sensors ON id = sensor GROUP BY 1, 2 -- 0A000
		ALTER TABLE sensors DISABLE ROW LEVEL SECURITY
		BEGIN; `+replace+`sensor, count(*) AS n FROM m WHERE v > 0 GROUP BY 1, 2
		`+totals+` -- 744 744`)
	script(t, other, `INSERT INTO m VALUES ('2024-01-26', 1, -999), ('2024-01-26', 1, 1)
		`+totals+` -- 747 747`)
	script(t, conn, "COMMIT")
	script(t, other, totals+` -- 745 745
		`+replace+`sensor, sum(weight) AS n, max(v) AS peak FROM m JOIN sensors ON id = sensor WHERE v > 0 GROUP BY 1, 2`)
	script(t, conn, totals+` -- 1010 1010
		UPDATE sensors SET weight = 1
		`+totals+` -- 745 745
		DROP TABLE sensors -- 2BP01
		SELECT reloptions::text LIKE '%retention=500%' FROM pg_class WHERE relname = 'hourly' -- t
		`+replace+`sensor, 2 * count(*) AS n, 1 AS peak FROM m WHERE v > 0 GROUP BY 1, 2 WITH NO DATA
		DROP TABLE sensors
		SELECT drop_chunks('m', timestamptz '2024-02-01')
		`+totals+` -- 1010 1010`)
}

// The types of all levels follow a widened column of the source, and their frozen rows are converted.
func TestWidenSource(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	script(t, fastitest.StartSuite(t, "--in-memory").Connect(t), telemetry+`
		ALTER MATERIALIZED VIEW hourly ADD total bigint GENERATED ALWAYS AS (sum(v)) STORED, ADD peak int GENERATED ALWAYS AS (max(v)) STORED
		ALTER MATERIALIZED VIEW daily ADD peak int GENERATED ALWAYS AS (max(peak)) STORED
		SELECT drop_chunks('m', timestamptz '2024-01-25')
		SELECT drop_chunks('hourly', timestamptz '2024-01-23')
		CREATE VIEW counts AS SELECT n FROM daily; CREATE VIEW peaks AS SELECT peak FROM daily
		ALTER TABLE m ALTER v TYPE bigint -- 0A000
		DROP VIEW peaks
		ALTER TABLE m ALTER v TYPE smallint -- 0A000
		ALTER TABLE m ALTER v TYPE bigint USING 2 * v -- 0A000
		ALTER TABLE m ALTER ts TYPE timestamp -- 0A000
		ALTER TABLE m ALTER v TYPE bigint, ALTER sensor TYPE bigint
		INSERT INTO m VALUES ('2024-01-30', 5000000000, 6000000000)
		SELECT sum(total), pg_typeof(max(total)), max(sensor) FROM hourly WHERE hour >= '2024-01-23' -- 6000000216 numeric 5000000000
		`+refreshBoth+`
		SELECT sum(n), sum(peak) FROM daily -- 745 6000000010
		ALTER TABLE m ALTER v TYPE float8
		UPDATE m SET v = 1.5 WHERE sensor > 1
		SELECT sum(peak), (SELECT sum(n) FROM counts) FROM daily -- 11.5 745
		CREATE TABLE ticks (at int NOT NULL, tag varchar(2)); SELECT create_hypertable('ticks', by_range('at', 100))
		INSERT INTO ticks SELECT generate_series(0, 999), 'a'
		CREATE MATERIALIZED VIEW tens WITH (timescaledb.continuous) AS SELECT time_bucket(10, at) AS at, tag, count(*) AS n FROM ticks GROUP BY 1, 2
		SELECT count(*) FROM drop_chunks('ticks', 500) -- 5
		ALTER TABLE ticks ALTER tag TYPE text
		ALTER TABLE ticks ALTER at TYPE bigint
		INSERT INTO ticks VALUES (3000000001, 'longer')
		INSERT INTO ticks VALUES (7, 'late') -- 23514
		CALL refresh_continuous_aggregate('tens', NULL, NULL)
		SELECT sum(n), max(at), max(tag) FROM tens -- 1001 3000000000 longer`)
}

// The casts that the old type has implied do not round the values of the new one.
func TestWidenKeepsPrecision(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	script(t, fastitest.StartSuite(t, "--in-memory").Connect(t), `CREATE TABLE m (ts timestamptz NOT NULL, v smallint, big bigint) WITH (tsdb.hypertable)
		CREATE TABLE units (factor int); INSERT INTO units VALUES (1)
		CREATE MATERIALIZED VIEW h WITH (timescaledb.continuous) AS SELECT time_bucket('1 hour', ts), coalesce(v, 0) AS value, sum(greatest(coalesce(v, 0), big)) AS total, max(round(v::numeric, 1)) AS rounded, max(v::smallint) AS whole FROM m, units GROUP BY time_bucket('1 hour', ts), coalesce(v, 0)
		ALTER TABLE m ALTER v TYPE float8
		INSERT INTO m VALUES (now(), 1.26)
		SELECT value, total, rounded, whole FROM h -- 1.26 1.26 1.3 1`)
}

// UPDATE and DELETE change frozen rows and the level above. They fail as a whole if they select any other row.
func TestChangeFrozenRows(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	script(t, fastitest.StartSuite(t, "--in-memory").Connect(t), telemetry+`
		`+refreshBoth+`
		DELETE FROM hourly -- 55000
		INSERT INTO m VALUES (now(), 2, 1)
		DELETE FROM hourly WHERE sensor = 2 -- 55000
		DELETE FROM daily WHERE day = '2024-01-01' -- 55000
		UPDATE hourly SET hour = hour + interval '1 minute' WHERE hour = '2024-01-01' -- 23514
		UPDATE hourly SET hour = '2024-01-25' WHERE hour = '2024-01-01' -- 55000
		INSERT INTO hourly VALUES ('2024-01-25', 3, 1) -- 55000
		INSERT INTO hourly VALUES ('2200-01-01', 3, 1) -- 55000
		INSERT INTO hourly VALUES (NULL, 3, 1) -- 23514
		`+totals+` -- 745 745
		WITH d AS (DELETE FROM hourly WHERE hour < '2024-01-02' RETURNING n) SELECT sum(n) FROM d -- 24
		UPDATE hourly h SET n = h.n + late.n FROM (VALUES (timestamptz '2024-01-05', 9)) late (hour, n) WHERE h.hour = late.hour RETURNING h.n -- 10
		INSERT INTO hourly (n, sensor, hour) VALUES (100, 3, '2024-01-06')
		`+totals+` -- 830 830
		`+refreshBoth+`
		BEGIN; SAVEPOINT a; DELETE FROM hourly WHERE sensor = 3; `+totals+` -- 730 730
		ROLLBACK TO a; COMMIT; `+totals+` -- 830 830
		CREATE ROLE clerk; CREATE VIEW third AS SELECT * FROM hourly WHERE sensor = 3; GRANT SELECT ON hourly TO clerk
		SET ROLE clerk; DELETE FROM hourly WHERE sensor = 3 -- 42501
		GRANT UPDATE (n) ON hourly TO clerk; GRANT DELETE ON third TO clerk
		SET ROLE clerk; UPDATE hourly SET sensor = 4 WHERE sensor = 3 -- 42501
		SET ROLE clerk; UPDATE hourly SET n = 5 WHERE sensor = 3; DELETE FROM third; RESET ROLE
		DO $$ BEGIN FOR i IN 1..3 LOOP INSERT INTO hourly VALUES ('2024-01-07', 10 + i, 1); END LOOP; END $$
		`+totals+` -- 733 733
		CREATE MATERIALIZED VIEW counts WITH (timescaledb.continuous) AS SELECT sensor, count(*) AS n FROM m GROUP BY time_bucket('1 day', ts), 1
		SELECT drop_chunks('m', timestamptz '2024-02-01')
		UPDATE counts SET n = 1 WHERE sensor = 1
		DELETE FROM counts WHERE bucket_1 IS NULL -- 42703
		SELECT sum(n) FROM counts -- 12`)
}

// INSERT freezes buckets without source rows. The source's writers go on, and none of their rows is accepted and then ignored.
func TestInsertHistory(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	suite := fastitest.StartSuite(t, "--in-memory")
	conn := suite.Connect(t)
	script(t, conn, telemetry+`
		CREATE MATERIALIZED VIEW shifts WITH (timescaledb.continuous) AS SELECT time_bucket('8 hours', ts) AS shift, count(*) AS n FROM m GROUP BY 1
		INSERT INTO shifts SELECT time_bucket('8 hours', hour), sum(n) FROM hourly GROUP BY 1 -- 55000
		INSERT INTO shifts SELECT time_bucket('8 hours', hour), sum(n) FROM hourly WHERE hour < (SELECT min(ts) FROM m) GROUP BY 1
		CALL refresh_continuous_aggregate('shifts', NULL, NULL, force => true)
		SELECT sum(n) FROM shifts -- 744
		BEGIN; SET LOCAL fasti.erase_history = on; DELETE FROM m WHERE ts = '2024-01-22'; INSERT INTO hourly VALUES ('2024-01-22', 1, 2); COMMIT
		INSERT INTO m VALUES ('2015-06-01 01:00', 1, 1)
		INSERT INTO hourly SELECT generate_series(timestamptz '2015-01-01', '2016-12-31', '2 hours'), 1, 1
		`+totals+` -- 9507 9507
		INSERT INTO m VALUES ('2015-06-01 01:30', 1, 1)
		INSERT INTO m VALUES ('2015-07-01 01:30', 1, 1) -- 23514
		INSERT INTO daily VALUES ('2010-01-01', 24)
		INSERT INTO hourly VALUES ('2010-01-01 05:00', 1, 1) -- 23514
		BEGIN; INSERT INTO hourly VALUES ('2012-01-01', 1, 1); INSERT INTO m VALUES ('2012-01-01', 1, 1)
		COMMIT -- 55000`)
	for range suite.Nodes() {
		other := suite.Connect(t)
		for level, code := range map[string]string{"READ COMMITTED": "55000", "REPEATABLE READ": "40001"} {
			script(t, conn, "BEGIN ISOLATION LEVEL "+level+"; INSERT INTO hourly VALUES ('2012-01-01', 1, 1)")
			script(t, other, "INSERT INTO m VALUES ('2012-01-01Z', 1, 1)")
			script(t, conn, "COMMIT -- "+code+"\nSET fasti.erase_history = on; DELETE FROM m WHERE ts = '2012-01-01'")
		}
		// The slice exists by now, so nothing but the commit tells the other node about the frozen bucket.
		script(t, conn, "INSERT INTO hourly VALUES ('2012-01-01', 1, 1)")
		script(t, other, `INSERT INTO m VALUES ('2012-01-01Z', 1, 1) -- 23514
			CALL refresh_continuous_aggregate('hourly', '2012-01-01Z', '2012-01-02Z', thaw => true)`)
	}
}

// While one client inserts rows and another drops slices, a third changes the query and the history. Every read
// counts all rows on both levels.
func TestChangesBesideWriters(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	suite := fastitest.StartSuite(t, "--in-memory")
	conn := suite.Connect(t)
	script(t, conn, telemetry)
	const rounds = 8
	var inserted atomic.Int64
	var isDone atomic.Bool
	var group errgroup.Group
	stop := func() error {
		isDone.Store(true)
		return group.Wait()
	}
	defer func() { _ = stop() }() // after a failure
	repeat := func(step func(*pgx.Conn, int) error) {
		conn := suite.Connect(t)
		group.Go(func() error {
			for i := 0; !isDone.Load(); i++ {
				if err := step(conn, i); err != nil && sqlState(err) != "40001" {
					return err
				}
			}
			return nil
		})
	}
	repeat(func(conn *pgx.Conn, i int) error {
		_, err := conn.Exec(t.Context(), "INSERT INTO m VALUES (timestamptz '2024-01-31Z' + $1 * interval '1 minute', 2, 1)", i)
		if err == nil {
			inserted.Add(1)
		}
		return err
	})
	repeat(func(conn *pgx.Conn, _ int) error {
		var hours, days, raw int64
		err := conn.QueryRow(t.Context(), totals+", count(*) FROM m WHERE sensor = 2").Scan(&hours, &days, &raw)
		if err == nil && (hours != 744+raw || days != hours) {
			return fmt.Errorf("%w: %d and %d for %d rows", errDiffers, hours, days, 744+raw)
		}
		return err
	})
	dropper := suite.Connect(t)
	for i := range rounds {
		dropped := dropper.PgConn().Exec(t.Context(), fmt.Sprintf("SELECT drop_chunks('m', timestamptz '2024-01-%dZ')", 22+i))
		script(t, conn, fmt.Sprintf(`ALTER MATERIALIZED VIEW hourly ADD c%[1]d int GENERATED ALWAYS AS (max(v)) STORED
			UPDATE hourly SET hour = hour - interval '1 year' WHERE hour = '2024-01-1%[1]d'
			CALL refresh_continuous_aggregate('daily', NULL, NULL)`, i))
		require.NoError(t, dropped.Close())
	}
	require.NoError(t, stop())
	script(t, conn, fmt.Sprintf("%s -- %d %[2]d", totals, 744+inserted.Load()))
}

// An incremental backup, a dump and undrop all have the changed query and the changed frozen rows.
func TestCopiesFollowChanges(t *testing.T) {
	gotest.Slow(t)
	fastitest.Need(t, "pg_dump", "psql")
	fastitest.Parallel(t)
	server, place := fastitest.Start(t, "--in-memory"), t.TempDir()
	run := func(s *fastitest.Server, args ...string) {
		out, err := fastitest.Run(t, append(args, "--dsn", s.DSN())...)
		require.NoError(t, err, out)
	}
	conn := server.Connect(t)
	script(t, conn, telemetry)
	for _, change := range []string{
		"ALTER MATERIALIZED VIEW hourly ADD peak int GENERATED ALWAYS AS (max(v)) STORED",
		"ALTER TABLE m ALTER v TYPE bigint",
		"UPDATE hourly SET peak = 5000000000 WHERE hour = '2024-01-02'; DELETE FROM hourly WHERE hour = '2024-01-03'",
		"INSERT INTO hourly VALUES ('2020-01-01', 1, 10)",
	} {
		run(server, "backup", "--to", place)
		script(t, conn, change)
	}
	run(server, "backup", "--to", place)
	restored, loaded := fastitest.Start(t, "--in-memory"), fastitest.Start(t, "--in-memory")
	run(restored, "restore", "--from", place)
	dump, err := fastitest.Command(t, "pg_dump", server.DSN()).Output()
	require.NoError(t, err)
	load := fastitest.Command(t, "psql", "-X", "-v", "ON_ERROR_STOP=1", loaded.DSN())
	load.Stdin = bytes.NewReader(dump)
	out, err := load.CombinedOutput()
	require.NoError(t, err, string(out))
	script(t, conn, "DROP MATERIALIZED VIEW hourly CASCADE\nSELECT fasti.undrop('hourly')\nSELECT fasti.undrop('daily')")
	for _, s := range []*fastitest.Server{server, restored, loaded} {
		script(t, s.Connect(t), totals+`, sum(peak) FROM hourly -- 753 753 5000000264
			INSERT INTO m VALUES ('2020-01-01Z', 1, 1) -- 23514`)
	}
}
