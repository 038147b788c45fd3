package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// watched is a cluster whose metrics a test looks at. It has two sessions on different nodes.
type watched struct {
	*testing.T
	cluster       *fastitest.Cluster
	first, second *pgx.Conn
}

func (w watched) exec(conn *pgx.Conn, sql string) {
	w.Helper()
	_, err := conn.Exec(w.Context(), sql)
	require.NoError(w, err)
}

// start runs a statement in the background, and returns the channel of its result.
func (w watched) start(conn *pgx.Conn, sql string) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := conn.Exec(w.Context(), sql)
		result <- err
	}()
	return result
}

// sums returns each series summed over the nodes.
func (w watched) sums() map[string]float64 {
	sums := map[string]float64{}
	for _, n := range w.cluster.Nodes {
		for name, value := range n.Metrics(w) {
			sums[name] += value
		}
	}
	return sums
}

// await waits until the sum of a series is between two bounds.
func (w watched) await(name string, least, most float64) {
	w.Helper()
	retry(w.T, func(c require.TestingT) {
		value, ok := w.sums()[name]
		require.True(c, ok && least <= value && value <= most, "%s is %v", name, value)
	})
}

func (w watched) checkStatements() {
	w.exec(w.first, "CREATE TABLE counted (id int PRIMARY KEY, v int)")
	before := w.sums()
	w.exec(w.first, "INSERT INTO counted SELECT i, 0 FROM generate_series(1, 100) i")
	w.exec(w.second, "UPDATE counted SET v = 1 WHERE id <= 10")
	w.exec(w.first, "DELETE FROM counted WHERE id > 97")
	w.exec(w.second, "SELECT * FROM counted")
	w.exec(w.first, "SELECT pg_sleep(0.03)")
	require.Equal(w, "23505", sqlstate(<-w.start(w.first, "INSERT INTO counted VALUES (1, 0)")))
	require.Equal(w, "3B001", sqlstate(<-w.start(w.first, "BEGIN; ROLLBACK TO nowhere")))
	w.exec(w.first, "ROLLBACK")
	after := w.sums()
	for name, want := range map[string]float64{
		`fasti_statement_duration_seconds_count{kind="insert"}`:          2,
		`fasti_statement_duration_seconds_count{kind="select"}`:          2,
		`fasti_statement_duration_seconds_bucket{kind="select",le="60"}`: 2,
		`fasti_statement_errors_total{class="23"}`:                       1,
		`fasti_statement_errors_total{class="other"}`:                    1,
		`fasti_rows_written_total{operation="insert"}`:                   100,
		`fasti_rows_written_total{operation="update"}`:                   10,
		`fasti_rows_written_total{operation="delete"}`:                   3,
		`fasti_rows_returned_total`:                                      98,
		`fasti_transactions_total{result="commit"}`:                      5,
		`fasti_transactions_total{result="rollback"}`:                    2,
	} {
		require.InDelta(w, want, after[name]-before[name], 0, name)
	}
	const selectSeconds = `fasti_statement_duration_seconds_sum{kind="select"}`
	require.GreaterOrEqual(w, after[selectSeconds]-before[selectSeconds], 0.03)
	require.GreaterOrEqual(w, after["fasti_rows_read_total"]-before["fasti_rows_read_total"], 97.0)

	request, err := http.NewRequestWithContext(w.Context(), http.MethodPost, "http://"+w.cluster.Nodes[0].HTTP+"/write", strings.NewReader("cpu usage=1"))
	require.NoError(w, err)
	response, err := http.DefaultClient.Do(request)
	require.NoError(w, err)
	require.NoError(w, response.Body.Close())
	w.await(`fasti_ingest_points_total{result="stored"}`, 1, 1)
}

func (w watched) checkLocks() {
	w.exec(w.first, "CREATE TABLE locked (id int PRIMARY KEY); INSERT INTO locked VALUES (1), (2)")
	for _, c := range []struct{ kind, holder, waiter string }{
		{"row", "SELECT FROM locked WHERE id = 1 FOR UPDATE", "SELECT FROM locked WHERE id = 1 FOR UPDATE"},
		{"advisory", "SELECT pg_advisory_xact_lock(1)", "SELECT pg_advisory_xact_lock(1)"},
		{"table", "LOCK locked", "INSERT INTO locked VALUES (3)"},
		{"table", "INSERT INTO locked VALUES (4)", "BEGIN; LOCK locked; COMMIT"},
	} {
		label := fmt.Sprintf("{kind=%q}", c.kind)
		w.exec(w.first, "BEGIN; "+c.holder)
		before := w.sums()
		result := w.start(w.second, c.waiter)
		w.await("fasti_lock_waiters"+label, 1, 1)
		w.exec(w.first, "COMMIT")
		require.NoError(w, <-result)
		w.await("fasti_lock_waiters"+label, 0, 0)
		after := w.sums()
		for _, name := range []string{"fasti_lock_waits_total" + label, "fasti_lock_wait_seconds_total" + label} {
			require.Greater(w, after[name], before[name], name)
		}
	}

	w.exec(w.first, "BEGIN; DELETE FROM locked WHERE id = 1")
	w.exec(w.second, "BEGIN; DELETE FROM locked WHERE id = 2")
	a, b := w.start(w.first, "DELETE FROM locked WHERE id = 2"), w.start(w.second, "DELETE FROM locked WHERE id = 1")
	require.ElementsMatch(w, []string{"", "40P01"}, []string{sqlstate(<-a), sqlstate(<-b)})
	w.exec(w.first, "ROLLBACK")
	w.exec(w.second, "ROLLBACK")
	w.await("fasti_deadlocks_total", 1, 1)
}

func (w watched) checkQueues() {
	const lateness, hour = `fasti_queue_lateness_seconds{database="fasti",schema="public",table="q"}`, 3600
	w.exec(w.first, "CREATE TABLE q (id int PRIMARY KEY, at timestamptz) WITH (due_column = 'at')")
	w.exec(w.first, "INSERT INTO q VALUES (1, now() - interval '5h'), (2, now() - interval '1h'), (3, now() + interval '1h'), (4, NULL)")
	w.await(lateness, 5*hour, 6*hour)
	w.exec(w.first, "DELETE FROM q WHERE id = 1")
	w.await(lateness, hour, 2*hour)
	w.await(`fasti_queue_length{database="fasti",schema="public",table="q"}`, 3, 3)
	w.exec(w.first, "DELETE FROM q WHERE id = 2")
	w.await(lateness, 0, 0)

	// A row counts only if it is committed before its time, which a slow machine may miss.
	w.exec(w.second, "LISTEN q_due")
	retry(w.T, func(c require.TestingT) {
		_, err := w.first.Exec(w.Context(), "INSERT INTO q SELECT max(id) + 1, now() + interval '200 ms' FROM q")
		require.NoError(c, err)
		require.Positive(c, w.sums()["fasti_queue_notify_delay_seconds_count"])
	})
	w.exec(w.second, "UNLISTEN *")
}

func (w watched) checkJobs() {
	w.exec(w.first, "CREATE TABLE divisors (at timestamptz NOT NULL, v int) WITH (time_column = 'at')")
	w.exec(w.first, `CREATE MATERIALIZED VIEW quotients WITH (timescaledb.continuous) AS
		SELECT time_bucket('1h', at), sum(1 / v) FROM divisors GROUP BY 1 WITH NO DATA`)
	w.exec(w.first, "INSERT INTO divisors VALUES ('2001-01-01', 0)")
	w.exec(w.first, "SELECT add_continuous_aggregate_policy('quotients', NULL, NULL, interval '1 s')")
	w.await(`fasti_jobs_failing{kind="refresh_policy"}`, 1, 1)
	require.Positive(w, w.sums()[`fasti_job_runs_total{kind="refresh_policy",result="failure"}`])
	w.exec(w.first, "DROP MATERIALIZED VIEW quotients")
	w.await(`fasti_jobs_failing{kind="refresh_policy"}`, 0, 0)
}
