package cluster

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// The manager runs the jobs, every node shows them, and a new manager continues their counts.
func TestJobs(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	clients := connectAll(t, c)
	manager := c.Manager(t)
	other := (manager + 1) % len(c.Nodes)
	clients[other].run(`CREATE TABLE m (ts timestamptz NOT NULL, v int);
		INSERT INTO m VALUES (now() - interval '7 months', 1), (now() - interval '5 months', 2)`)
	retention := clients[other].run("SELECT add_retention_policy('m', interval '6 months', schedule_interval => '1 day', initial_start => now())")
	const stats = "SELECT concat_ws('|', total_successes, last_run_status) FROM timescaledb_information.job_stats WHERE job_id = %s"
	for _, node := range clients {
		node.await("1|Success", stats, retention)
		require.Equal(t, "2", node.run("SELECT v FROM m"))
	}
	packing := clients[other].run("SELECT add_compression_policy('m', interval '1 day', initial_start => now())")
	for _, node := range clients {
		node.await("1|Success", stats, packing)
		node.await("1|t", "SELECT number_compressed_chunks, after_compression_total_bytes > 0 FROM hypertable_compression_stats('m')")
	}

	clients[other].run(`CREATE ROLE worker LOGIN; CREATE TABLE runs (who name); GRANT INSERT ON runs TO worker;
		CREATE PROCEDURE note(int, jsonb) LANGUAGE sql AS 'INSERT INTO runs VALUES (session_user)'; SET ROLE worker`)
	own := clients[other].run("SELECT add_job('note', '1 day', initial_start => now())")
	clients[other].await("1|Success", stats, own)

	c.Nodes[manager].Kill()
	dsn := c.Nodes[other].DSN()
	fastitest.AwaitValue(t, dsn, fmt.Sprintf(`SELECT config ->> 'drop_after'
		FROM alter_job(%s, config => '{"drop_after": "1 month"}', next_start => now())`, retention), "1 month")
	fastitest.AwaitValue(t, dsn, "SELECT count(*)::text FROM m", "0")
	fastitest.AwaitValue(t, dsn, "SELECT (total_successes >= 2)::text FROM timescaledb_information.job_stats WHERE job_id = "+retention, "true")
	fastitest.AwaitValue(t, dsn, fmt.Sprintf(stats, packing), "1|Success")
	fastitest.AwaitValue(t, dsn, "SELECT scheduled::text FROM alter_job("+own+", next_start => now())", "true")
	fastitest.AwaitValue(t, dsn, "SELECT (count(*) >= 2 AND every(who = 'worker'))::text FROM runs", "true")
}
