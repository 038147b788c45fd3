package migrate

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/roundtrip"
	"github.com/dejaq/fasti/internal/gotest"
)

// timescale starts a node, and returns a function that creates a database on it and on TimescaleDB.
func timescale(t *testing.T, flags ...string) (newDatabases func() pair) {
	t.Helper()
	server := os.Getenv("TEST_TIMESCALEDB")
	if server == "" {
		t.Skip("TEST_TIMESCALEDB names no server")
	}
	fasti := fastitest.Start(t, append(flags, "--data", t.TempDir())...)
	return func() pair {
		name := "migrate_" + strings.ToLower(rand.Text())
		admin := open(t, server)
		// Each database takes one of the server's background workers.
		t.Cleanup(func() {
			_ = admin.conn.Exec(context.WithoutCancel(t.Context()), "DROP DATABASE "+name+" WITH (FORCE)").Close()
		})
		p := newPair(t, server, fasti, name)
		p.source.run(t, "CREATE EXTENSION timescaledb")
		p.source.run(t, "SET timezone = 'UTC'")
		return p
	}
}

// TestFromTimescaleDB moves compressed hypertables, expired buckets and jobs. It kills the command
// after the buckets have moved, and lets the source change and drop chunks before it resumes.
func TestFromTimescaleDB(t *testing.T) {
	gotest.Slow(t)
	newDatabases := timescale(t)
	p := newDatabases()
	p.source.runFile(t, "testdata/timescale.sql")
	p.source.run(t, gate+"CREATE MATERIALIZED VIEW late AS SELECT gate()")
	alter := "ALTER DATABASE " + p.source.run(t, "SELECT current_database()")
	p.source.run(t, alter+" SET timescaledb.restoring = on")
	require.Contains(t, p.migrate(t, 1), "hides the rows of compressed chunks")
	p.source.run(t, alter+" RESET ALL")
	p.source.dsn += " options='-c timescaledb.enable_columnarscan=off'"
	p.migrate(t, 0, "--check")
	p.killAtGate(t)
	require.Empty(t, p.target.run(t, "SELECT job_id FROM timescaledb_information.jobs WHERE proc_name = 'policy_retention'"))
	p.source.run(t, "SELECT drop_chunks('ticks', 200); UPDATE ticks SET n = 7 WHERE at = 450")
	p.migrate(t, 0)
	for _, relation := range []string{"readings", "ticks", "sales", "hourly", "daily", "berlin", "tick_counts", "monthly", "best", "audit"} {
		p.requireSame(t, "SELECT to_json(r)::text COLLATE \"C\" FROM "+relation+" r ORDER BY 1")
	}
	p.requireSame(t, `SELECT proc_name, hypertable_name, schedule_interval, config - 'hypertable_id' - 'mat_hypertable_id'
			FROM timescaledb_information.jobs WHERE job_id >= 1000 AND proc_name <> 'refresh_rollup' ORDER BY 1, 2`,
		`SELECT hypertable_name, column_name, time_interval, integer_interval, num_partitions FROM timescaledb_information.dimensions
			WHERE hypertable_name IN ('readings', 'ticks', 'sales') ORDER BY 1, 2`,
		`SELECT attname, segmentby_column_index, orderby_column_index FROM timescaledb_information.compression_settings
			WHERE hypertable_name = 'readings' ORDER BY 1`,
		"SELECT count(*) FROM show_chunks('audit', 500)")
	require.Equal(t, "refresh_rollup", p.target.run(t, "SELECT DISTINCT proc_name FROM timescaledb_information.jobs WHERE scheduled"))
	p.target.run(t, "SELECT alter_job(job_id, scheduled => true) FROM timescaledb_information.jobs WHERE hypertable_name = 'sales'")
	p.requireSame(t, "SELECT next_start FROM timescaledb_information.jobs WHERE hypertable_name = 'sales'")
	require.Empty(t, roundtrip.Check(t, p.target.dsn, roundtrip.Options{}))

	// Without its dimension, the table must not get a retention that goes by another column.
	p = newDatabases()
	p.source.run(t, `CREATE TABLE people (seen float8, born timestamptz); SELECT create_hypertable('people', 'seen', time_partitioning_func => 'to_timestamp(float8)'::regprocedure);
		SELECT add_retention_policy('people', interval '1 year')`)
	require.Contains(t, p.migrate(t, 0, "--skip-unsupported"), "(policy_retention of public.people): it needs hypertable public.people")
}

// meters is a compressed hypertable with ten days of rows.
const meters = `CREATE TABLE usage (at timestamptz NOT NULL, meter int, kwh int);
	SELECT create_hypertable('usage', 'at', chunk_time_interval => interval '1 day');
	ALTER TABLE usage SET (timescaledb.compress, timescaledb.compress_segmentby = 'meter');
	INSERT INTO usage SELECT timestamptz '2024-03-11' + i * interval '1 hour', 1, 1 FROM generate_series(0, 239) i;
	SELECT compress_chunk(c) FROM show_chunks('usage') c;`

func sumsBy(width string) string {
	return "CREATE MATERIALIZED VIEW sums WITH (timescaledb.continuous) AS SELECT time_bucket('" + width + "', at) AS at, sum(kwh) FROM usage GROUP BY 1"
}

// TestTimescaleCompressesMeanwhile holds up the copy after its snapshot, and lets the source compress
// late rows and a new chunk. The source's role may only read.
func TestTimescaleCompressesMeanwhile(t *testing.T) {
	p := timescale(t)()
	reader := "reader_" + strings.ToLower(rand.Text())
	p.source.run(t, gate+"CREATE TABLE held (n int CHECK (gate())); INSERT INTO held VALUES (1);"+meters+`
		INSERT INTO usage SELECT at, 2, 1 FROM usage; CREATE ROLE `+reader+" LOGIN; GRANT SELECT ON held, usage TO "+reader)
	p.source.dsn += " user=" + reader
	p.target.run(t, "SELECT pg_advisory_lock(1)")
	wait := p.start(t, "--jobs=1")
	p.awaitGate(t)
	p.source.run(t, "INSERT INTO usage VALUES ('2020-01-01', 3, 1000)")
	p.source.run(t, "SELECT compress_chunk(c) FROM show_chunks('usage') c")
	p.target.run(t, "SELECT pg_advisory_unlock(1)")
	wait()
	require.Equal(t, "480", p.target.run(t, "SELECT sum(kwh) FROM usage"))
}

// TestTimescaleMissesRows takes the locks on the chunks away from the command, as on a standby, and
// compresses late rows. Its queries then miss them, and only the count can tell.
func TestTimescaleMissesRows(t *testing.T) {
	p := timescale(t)()
	p.source.run(t, gate+"CREATE TABLE held (n int CHECK (gate())); INSERT INTO held VALUES (1);"+meters+"INSERT INTO usage SELECT at, 2, 1 FROM usage")
	p.target.run(t, "SELECT pg_advisory_lock(1)")
	var out strings.Builder
	cmd := p.command(t, "--jobs=1")
	cmd.Stdout = &out
	require.NoError(t, cmd.Start())
	p.awaitGate(t)
	p.source.run(t, `SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'SELECT id FROM _timescaledb_catalog.chunk%';
		SELECT compress_chunk(c) FROM show_chunks('usage') c`)
	p.target.run(t, "SELECT pg_advisory_unlock(1)")
	require.Error(t, cmd.Wait())
	require.Contains(t, out.String(), "DIFFERENT: public.usage: the source stores 480 rows, but its queries have returned 240")
}

// TestTimescaleBuckets changes the raw rows of stored buckets, and checks which sum the target shows.
func TestTimescaleBuckets(t *testing.T) {
	const (
		backfill = "INSERT INTO usage SELECT at, 2, 1 FROM usage;"
		thinOut  = "DELETE FROM usage WHERE extract(hour FROM at) < 12;"
		drop     = "SELECT drop_chunks('usage', timestamptz '2024-03-13');"
		policy   = "SELECT add_continuous_aggregate_policy('sums', NULL, NULL, '1 day', initial_start => '2100-01-01');"
	)
	newDatabases := timescale(t)
	for _, c := range []struct{ width, change, neededFlag, want string }{
		{"1 day", backfill, "--skip-unsupported", "480"},
		{"1 month", backfill, "--skip-unsupported", "480"},
		{"1 day", backfill + policy, "", "480"},
		{"1 day", drop + backfill, "--skip-unsupported", "432"},
		{"1 day", drop + backfill + policy, "", "432"},
		{"1 month", drop, "", "240"},
		{"1 day", thinOut, "--freeze-buckets", "240"},
		{"1 day", "DELETE FROM usage WHERE at < '2024-03-13'", "", "240"},
	} {
		t.Log(c)
		p := newDatabases()
		for _, sql := range []string{meters, sumsBy(c.width), c.change} {
			p.source.run(t, sql)
		}
		if c.neededFlag != "" {
			require.Regexp(t, `unsupported: \d+ stored buckets of public.sums`, p.migrate(t, 1))
			require.Empty(t, p.target.run(t, "SELECT to_regclass('usage')"))
		}
		p.migrate(t, 0, strings.Fields(c.neededFlag)...)
		require.Equal(t, c.want, p.target.run(t, "SELECT sum(sum) FROM sums"))
	}
}

// TestTimescaleChangeOfPrice changes a joined table and a function, for which the source refreshes nothing.
// Only the bucket that also gets a late row may take the new price.
func TestTimescaleChangeOfPrice(t *testing.T) {
	const price = "CREATE OR REPLACE FUNCTION price() RETURNS int IMMUTABLE RETURN "
	newDatabases := timescale(t)
	for _, sum := range []string{"sum(kwh * cents) FROM usage JOIN tariffs USING (meter)", "sum((kwh * price())::real) FROM usage"} {
		p := newDatabases()
		p.source.run(t, meters+"CREATE TABLE tariffs AS SELECT 1 AS meter, 2000 AS cents;"+price+"2000")
		p.source.run(t, "CREATE MATERIALIZED VIEW bills WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', at), "+sum+" GROUP BY 1")
		p.source.run(t, `SELECT add_continuous_aggregate_policy('bills', NULL, NULL, '1 day', initial_start => '2100-01-01');
			INSERT INTO usage VALUES ('2024-03-15', 1, 1); UPDATE tariffs SET cents = 2001;`+price+"2001")
		require.Contains(t, p.migrate(t, 1), "unsupported: 9 stored buckets of public.bills")
		p.migrate(t, 0, "--freeze-buckets")
		p.source.run(t, "CALL refresh_continuous_aggregate('bills', NULL, NULL)")
		p.requireSame(t, "SELECT sum FROM bills ORDER BY time_bucket")
	}
}

// TestTimescaleSumsOfReals lets compression change the order of short, long and cancelling sums. That must
// not stop a migration, but a deleted row must.
func TestTimescaleSumsOfReals(t *testing.T) {
	p := timescale(t)()
	p.source.run(t, `CREATE TABLE rain (at timestamptz NOT NULL, gauge int, mm real); SELECT create_hypertable('rain', 'at');
		INSERT INTO rain SELECT timestamptz '2025-05-01' + i * interval '2 s', i % 3, i % 3 * 3.3 + 0.1 FROM generate_series(0, 43199) i`)
	for width, sums := range map[string]string{"minute": "sum(mm - 3.4::real)", "hour": "round(sum(mm)::numeric, 1), sum(mm) / count(*) AS mean", "day": "sum(mm)"} {
		p.source.run(t, fmt.Sprintf("CREATE MATERIALIZED VIEW by_%s WITH (timescaledb.continuous) AS SELECT time_bucket('1 %[1]s', at), %s FROM rain GROUP BY 1", width, sums))
	}
	p.source.run(t, "ALTER TABLE rain SET (timescaledb.compress, timescaledb.compress_segmentby = 'gauge'); SELECT compress_chunk(c) FROM show_chunks('rain') c; ANALYZE")
	require.Contains(t, p.migrate(t, 0, "--check"), "the rounding of sum(real)")
	p.source.run(t, "DELETE FROM rain WHERE at = '2025-05-01 00:00:02'")
	require.Contains(t, p.migrate(t, 1), "unsupported: 1 stored buckets of public.by_hour")
}

// TestTimescaleWhileJobsRun migrates ten times while late rows arrive, and the source compresses and
// refreshes every second. The writer keeps a tally, so each snapshot says how many rows it has.
func TestTimescaleWhileJobsRun(t *testing.T) {
	p := timescale(t)()
	p.source.run(t, meters+"CREATE TABLE tally AS SELECT count(*) AS n FROM usage")
	p.source.run(t, sumsBy("1 hour"))
	p.source.run(t, `SELECT add_compression_policy('usage', interval '1 day', schedule_interval => '1 second');
		SELECT add_continuous_aggregate_policy('sums', NULL, NULL, '1 second')`)

	writer, stop := open(t, p.source.dsn).conn, make(chan struct{})
	var group errgroup.Group
	group.Go(func() error {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return nil
			default:
			}
			// The times reach further and further back, so chunks keep being created.
			if err := writer.Exec(t.Context(), fmt.Sprintf(`SELECT pg_sleep(0.02); UPDATE tally SET n = n + 1;
				INSERT INTO usage VALUES (timestamptz '2024-03-20' - random() * %d * interval '1 hour', 2, 1)`, 240+i/2)).Close(); err != nil {
				return err
			}
		}
	})
	defer func() {
		close(stop)
		require.NoError(t, group.Wait())
	}()
	fastitest.AwaitValue(t, p.source.dsn, "SELECT count(*)::text FROM timescaledb_information.job_stats WHERE job_id >= 1000 AND total_successes > 0", "2")
	for i := range 10 {
		name := fmt.Sprint("copy_", i)
		p.target.run(t, "CREATE DATABASE "+name)
		copied := pair{source: p.source, target: open(t, p.target.dsn+"&dbname="+name)}
		copied.migrate(t, 0)
		want := copied.target.run(t, "SELECT n, n FROM tally")
		require.Equal(t, want, copied.target.run(t, "SELECT count(*), (SELECT sum(sum) FROM sums) FROM usage"))
	}
}
