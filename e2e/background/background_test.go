// Package background tests the view and the functions that control background work, on real servers.
package background

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

func TestMain(m *testing.M) { fastitest.Main(m) }

type client struct {
	t    *testing.T
	conn *pgx.Conn
}

// run runs statements one by one, and returns the first value of the last.
func (c client) run(statements ...string) (value string) {
	c.t.Helper()
	for _, sql := range statements {
		result := c.conn.PgConn().ExecParams(c.t.Context(), sql, nil, nil, nil, nil).Read()
		require.NoError(c.t, result.Err, sql)
		if value = ""; len(result.Rows) > 0 {
			value = string(result.Rows[0][0])
		}
	}
	return value
}

func (c client) fails(sql, message string) {
	c.t.Helper()
	_, err := c.conn.Exec(c.t.Context(), sql)
	require.ErrorContains(c.t, err, message, sql)
}

const awaitIdle = "SELECT fasti.await_idle('5 min')"

// checkRuns gives held jobs work, which must be left alone until run_work and be done right afterwards.
func checkRuns(c client) {
	c.run("CREATE TABLE logins (id int PRIMARY KEY, until timestamptz) WITH (ttl_column = 'until')",
		"INSERT INTO logins SELECT g, CASE WHEN g > 1 THEN now() - interval '1 h' END FROM generate_series(1, 2500) g",
		"CREATE TABLE old (ts timestamptz NOT NULL) WITH (retention = '1 day')",
		"INSERT INTO old VALUES (now()), (now() - interval '9 days')",
		"CREATE TABLE cpu (ts timestamp NOT NULL, v int)",
		"INSERT INTO cpu SELECT '2020-01-01'::timestamp + g * interval '10 s', g FROM generate_series(1, 20000) g",
		"CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS "+
			"SELECT time_bucket('1 day', ts), count(*) FROM cpu GROUP BY 1 WITH NO DATA")
	for _, job := range []struct{ name, isDone string }{
		{"expiry", "SELECT rows = 1 FROM fasti.tables WHERE table_name = 'logins'"},
		{"retention", "SELECT count(*) = 1 FROM old"},
		{"statistics", "SELECT count(*) > 0 FROM pg_stats WHERE tablename = 'cpu'"},
		{"rollups", "SELECT approximate_row_count('daily') = 3"},
		{"merges", "SELECT count(*) < 100 FROM fasti.shards WHERE table_name = 'cpu'"},
	} {
		require.Equal(c.t, "f", c.run(awaitIdle, job.isDone), job.name)
		require.Equal(c.t, "t", c.run("SELECT fasti.run_work('"+job.name+"')", job.isDone), job.name)
	}
	c.run("SELECT fasti.run_work(name) FROM (SELECT DISTINCT name FROM fasti.background_work) w",
		"SELECT fasti.hold_work(name => 'all', duration => '0')", awaitIdle)
	require.Equal(c.t, "0", c.run("SELECT count(held_until) FROM fasti.background_work"))
	require.Equal(c.t, "200010000", c.run("SELECT sum(v) FROM cpu"))
}

// A node that starts with all jobs held runs none of them until it is told to. The manual lists each one.
func TestOneNode(t *testing.T) {
	server := fastitest.Start(t, "--data", t.TempDir(), "--hold-work", "all")
	c := client{t, server.Connect(t)}
	const holdable = " FROM fasti.background_work WHERE class <> 'vital'"
	require.Equal(t, "t", c.run("SELECT every(state = 'held' AND runs = 0 AND held_until = 'infinity')"+holdable))
	manual, err := os.ReadFile("../../docs/background.md")
	require.NoError(t, err)
	for name := range strings.FieldsSeq(c.run("SELECT string_agg(name, ' ')" + holdable)) {
		require.Contains(t, string(manual), "`"+name+"`")
	}
	server.AwaitMetrics(t, map[string]float64{`fasti_background_state{class="owed",name="garbage",state="held",waiting_for="release"}`: 1})
	checkRuns(c)
}

// A requested run of expiry removes the rows at once, however new their table or their node is.
func TestExpiryRunsAtOnce(t *testing.T) {
	args := []string{"--data", t.TempDir(), "--hold-work", "expiry"}
	const run = "SELECT fasti.run_work('expiry')"
	const stored = "SELECT sum(rows) FROM fasti.tables WHERE table_name LIKE 'logins%'"
	for start := range 3 {
		server := fastitest.Start(t, args...)
		c := client{t, server.Connect(t)}
		if start > 0 {
			require.Equal(t, "0", c.run(run, stored), "after a restart")
		}
		var insert string
		for i := range 10 {
			insert = fmt.Sprintf("INSERT INTO logins_%d_%d VALUES (1, now() - interval '1 h')", start, i)
			c.run(fmt.Sprintf("CREATE TABLE logins_%d_%d (id int PRIMARY KEY, until timestamptz) WITH (ttl_column = 'until')", start, i))
			require.Equal(t, "0", c.run(insert, run, stored), "in a new table")
		}
		require.Equal(t, "1", c.run(insert, stored))
		server.Stop(t)
	}
}

// Calls through a gateway reach all nodes, and a restart ends the holds of that node alone.
func TestCluster(t *testing.T) {
	gotest.Slow(t)
	cluster := fastitest.StartCluster(t)
	gateway := cluster.Add(t, fastitest.NodeSpec{Roles: "gateway"})
	c := client{t, gateway.Connect(t)}
	const held = "SELECT count(*) FROM fasti.background_work WHERE name = 'packing' AND state = 'held'"
	require.Equal(t, "4", c.run("SELECT fasti.hold_work('all', '1 h')", held))
	gateway.Stop(t)
	gateway.Restart(t)
	c.conn = gateway.Connect(t)
	require.Equal(t, "3", c.run(held))
	c.run("SELECT fasti.hold_work('all', '1 h')")
	checkRuns(c)
}

// Wrong arguments, missing privileges, a failed run and a busy job each get a clear error.
func TestErrors(t *testing.T) {
	_, err := fastitest.TryStart(t, "--in-memory", "--hold-work", "packing,paking")
	require.ErrorContains(t, err, "paking")

	server := fastitest.Start(t, "--in-memory")
	c := client{t, server.Connect(t)}
	c.fails("SELECT fasti.hold_work('nothing', '1 h')", "42704")
	c.fails("SELECT fasti.run_work('')", "42704")
	c.fails("SELECT fasti.hold_work('heartbeats', '1 h')", "is vital")
	c.fails("SELECT fasti.hold_work('packing', '-1 s')", "22023")
	c.fails("SELECT fasti.await_idle('100000000 years')", "22023")

	c.run("CREATE TABLE t (ts timestamptz NOT NULL, v int)", "INSERT INTO t VALUES ('2020-01-01', 0)",
		"CREATE MATERIALIZED VIEW broken WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts), sum(1 / v) FROM t GROUP BY 1 WITH NO DATA")
	c.fails("SELECT fasti.run_work('rollups')", "22012")
	const lastError = "SELECT last_error FROM fasti.background_work WHERE name = 'rollups'"
	require.Contains(t, c.run(lastError), "22012")

	c.run("CREATE PROCEDURE nap(id int, config jsonb) LANGUAGE sql AS 'SELECT pg_sleep(3600)'", "SELECT add_job('nap', '1 s')")
	fastitest.AwaitValue(t, server.DSN(), "SELECT state FROM fasti.background_work WHERE name = 'user_jobs'", "running")
	c.fails("SELECT fasti.await_idle('0.1 s')", "user_jobs")
	c.fails("SET LOCAL statement_timeout = 100; SELECT fasti.hold_work('user_jobs', '1 h')", "statement timeout")

	require.Empty(t, c.run("CREATE ROLE visitor", "SET ROLE visitor", lastError))
	for _, call := range []string{"hold_work('packing', '1 h')", "run_work('packing')", "await_idle('1 s')"} {
		c.fails("SELECT fasti."+call, "42501")
	}
}
