package clients

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// answers runs a script in psql and returns the rows of its queries, with | between columns.
func answers(t *testing.T, s *fastitest.Server, script string) string {
	t.Helper()
	return strings.TrimSpace(printed(t, script, "psql", "-XqAt", "-v", "ON_ERROR_STOP=1", s.DSN()))
}

func TestStatementStatistics(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	conn := s.Connect(t)
	run(t, conn, `CREATE EXTENSION pg_stat_statements; CREATE EXTENSION IF NOT EXISTS pg_stat_statements;
		CREATE TABLE t (id int PRIMARY KEY, v text); GRANT ALL ON t TO PUBLIC; CREATE ROLE watcher IN ROLE pg_read_all_stats`)
	run(t, conn, "SELECT pg_stat_statements_reset()")
	run(t, conn, "CREATE ROLE r PASSWORD 'sesame'")
	run(t, conn, "INSERT INTO t VALUES (1, 'a'); INSERT INTO t VALUES (-2, NULL); insert into t values (3, 'c')")
	require.Equal(t, "23505", code(t, conn, "INSERT INTO t VALUES (1, 'failures are left out')"))
	run(t, conn, "PREPARE p(int) AS SELECT v FROM t WHERE id >= $1 LIMIT 5; EXECUTE p(1); EXECUTE p(3); DEALLOCATE p")

	// A portal counts once, whether it is read in several steps or is abandoned.
	for _, steps := range []int{4, 2} {
		front := conn.PgConn().Frontend()
		front.Send(&pgproto3.Parse{Query: "TABLE t"})
		front.Send(&pgproto3.Bind{})
		for range steps {
			front.Send(&pgproto3.Execute{MaxRows: 1})
		}
		front.Send(&pgproto3.Sync{})
		require.NoError(t, front.Flush())
		_, failure := ready(t, front)
		require.Nil(t, failure)
	}
	require.Equal(t, `CREATE ROLE r PASSWORD $1|1|0
INSERT INTO t VALUES ($1, $2)|3|3
PREPARE p(int) AS SELECT v FROM t WHERE id >= $1 LIMIT $2|2|3
SELECT pg_stat_statements_reset()|1|1
TABLE t|2|5`, answers(t, s, `SELECT query, calls, rows FROM pg_stat_statements
		WHERE 0 < min_exec_time AND min_exec_time <= mean_exec_time AND mean_exec_time <= max_exec_time ORDER BY 1`))

	const inserts = "SELECT query, queryid IS NULL FROM pg_stat_statements WHERE calls = 3;"
	require.Equal(t, "<insufficient privilege>|t", answers(t, s, "SET ROLE r;"+inserts))
	require.Equal(t, "INSERT INTO t VALUES ($1, $2)|f", answers(t, s, "SET ROLE watcher;"+inserts))
	require.Equal(t, "DELETE FROM t WHERE $1", answers(t, s, "SET ROLE r; DELETE FROM t WHERE false; SELECT query FROM pg_stat_statements WHERE query ^@ 'DEL'"))
	require.Equal(t, "42501", code(t, conn, "SET LOCAL ROLE watcher; SELECT pg_stat_statements_reset()"))

	run(t, conn, "SELECT pg_stat_statements_reset(queryid => queryid) FROM pg_stat_statements WHERE query = 'TABLE t'")
	run(t, conn, "SELECT pg_stat_statements_reset('r'::regrole); SELECT pg_stat_statements_reset(0, 99)")
	require.Equal(t, "INSERT INTO t VALUES ($1, $2)", answers(t, s, "SELECT query FROM pg_stat_statements WHERE query ~ '^(TAB|DEL|INS)'"))
	require.Equal(t, "0|t", answers(t, s, "SELECT dealloc, stats_reset > pg_postmaster_start_time() FROM pg_stat_statements_info"))
}

func TestRowAndTransactionCounters(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	answers(t, s, `CREATE TABLE parent (id int PRIMARY KEY, v int);
		CREATE TABLE child (id int REFERENCES parent ON DELETE CASCADE);
		COPY parent (id) FROM STDIN;
1
2
3
\.
		INSERT INTO child VALUES (1), (1);
		INSERT INTO parent VALUES (3), (4) ON CONFLICT (id) DO UPDATE SET v = 1;
		MERGE INTO parent USING (VALUES (2), (5)) s (id) ON parent.id = s.id WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (s.id);
		DELETE FROM parent WHERE id = 1;
		BEGIN; UPDATE parent SET v = 2; ROLLBACK;`)
	require.Equal(t, "23505", code(t, s.Connect(t), "INSERT INTO parent VALUES (3)"))
	require.Equal(t, "7|2|7|4|4\nchild|2|0|2\nparent|5|4|2", answers(t, s, `
		SELECT xact_commit, xact_rollback, tup_inserted, tup_updated, tup_deleted FROM pg_stat_database WHERE datname = 'fasti';
		SELECT relname, n_tup_ins, n_tup_upd, n_tup_del FROM pg_stat_user_tables ORDER BY 1`))

	// The scan reads three rows, and each of the first two queries returns one.
	require.Equal(t, "1\n3|2", answers(t, s, `SELECT tup_returned AS read, tup_fetched AS sent FROM pg_stat_database WHERE datname = 'fasti' \gset
		SELECT count(*) FROM parent WHERE id % 2 = 0;
		SELECT tup_returned - :read, tup_fetched - :sent FROM pg_stat_database WHERE datname = 'fasti'`))

	response, err := http.Post("http://"+s.HTTP+"/write", "text/plain", strings.NewReader("cpu,host=a v=1 1000\ncpu,host=b v=2 1000\n"))
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Equal(t, "2", answers(t, s, "SELECT pg_stat_get_tuples_inserted('cpu'::regclass)"))
	require.Equal(t, "-4294967041|A/FF", answers(t, s, "SELECT pg_wal_lsn_diff('0/FF', '1/0'), pg_lsn('0a/ff')"))
}

func TestLog(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory", "--log-format", "json", "--log-min-duration-statement", "1h")
	conn := s.Connect(t)
	require.Equal(t, "1h", answers(t, s, "SHOW log_min_duration_statement"))
	run(t, conn, "CREATE ROLE r")
	require.Equal(t, "42501", code(t, conn, "SET LOCAL ROLE r; SET log_min_duration_statement = -1"))
	require.Equal(t, "42501", code(t, conn, "SET LOCAL ROLE r; ALTER ROLE r SET log_min_duration_statement = -1"))
	run(t, conn, "SET log_min_duration_statement = 0")
	run(t, conn, "SELECT 'two\nlines'; ALTER ROLE r PASSWORD 'sesame'")
	require.Equal(t, "42710", code(t, conn, "CREATE ROLE r PASSWORD 'sesame'"))
	run(t, conn, "SET log_min_duration_statement = -1; SELECT 'not logged'")
	require.NoError(t, conn.Close(t.Context()))
	s.Stop(t)

	var slow, routine []string
	for line := range strings.Lines(s.Log()) {
		if strings.TrimSpace(line) == strings.TrimSpace(s.Ready) {
			continue // on standard output
		}
		var entry struct{ Level, Msg, Statement, SQLState string }
		require.NoError(t, json.Unmarshal([]byte(line), &entry), line)
		if entry.Msg == "slow statement" {
			slow = append(slow, entry.SQLState+entry.Statement)
		} else if entry.Level == "INFO" {
			routine = append(routine, entry.Msg)
		}
	}
	require.Equal(t, []string{"SET log_min_duration_statement = 0", "SELECT 'two\nlines'", "ALTER ROLE r PASSWORD $1", "42710CREATE ROLE r PASSWORD $1"}, slow)
	require.Contains(t, routine, "node is up")
	require.LessOrEqual(t, len(routine), 5, routine)

	quiet := fastitest.Start(t, "--in-memory", "--log-level", "warn")
	quiet.Stop(t)
	require.NotContains(t, quiet.Log(), "INFO")

	out, err := fastitest.Run(t, "start", "--log-format", "json", "--in-memory", "--sql", "no address")
	require.Error(t, err)
	require.True(t, json.Valid([]byte(out)), out)
}

// TestPostgresExporter lets the real exporter scrape with its default collectors and two that depend on
// the version, as a role that is no superuser.
func TestPostgresExporter(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	answers(t, s, "CREATE ROLE exporter LOGIN IN ROLE pg_monitor; CREATE TABLE t AS SELECT generate_series(1, 7) AS n")
	address := fastitest.FreeAddress(t)
	exporter := fastitest.Command(t, fastitest.Tool("postgres_exporter"), "--web.listen-address", address,
		"--collector.stat_checkpointer", "--collector.stat_statements")
	exporter.Env = append(os.Environ(), "DATA_SOURCE_NAME=postgresql://exporter@"+s.SQL+"/fasti?sslmode=disable")
	var log bytes.Buffer
	exporter.Stderr = &log
	require.NoError(t, exporter.Start(), "e2e/deps.sh installs it")

	var page []byte
	require.Eventually(t, func() bool {
		response, err := http.Get("http://" + address + "/metrics")
		if err != nil {
			return false
		}
		defer response.Body.Close()
		page, err = io.ReadAll(response.Body)
		return err == nil
	}, time.Minute, 20*time.Millisecond)
	require.NoError(t, exporter.Process.Kill())
	_ = exporter.Wait() // it reports the signal

	require.NotContains(t, log.String(), "level=ERROR")
	require.Contains(t, string(page), "\npg_up 1\n")
	require.Contains(t, string(page), "\npg_exporter_last_scrape_error 0\n")
	require.NotRegexp(t, `pg_scrape_collector_success\{.*\} 0`, string(page))
	require.Regexp(t, `pg_stat_database_tup_inserted\{.*\} 7\n`, string(page))
}

// TestCacheHitRatio runs the query of dashboards, which fails while no block has been counted.
func TestCacheHitRatio(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	answers(t, s, "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT i, i FROM generate_series(1, 1000) i; VACUUM FULL t;")
	require.Equal(t, "500500\nt", answers(t, s, `SELECT sum(v) FROM t;
		SELECT 100 * blks_hit / (blks_hit + blks_read) BETWEEN 0 AND 100 FROM pg_stat_database WHERE datname = 'fasti'`))
}
