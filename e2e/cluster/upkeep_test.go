package cluster

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// A drain is not done while the cluster needs the node, because another one is away.
func TestDrainWaitsForOtherNodes(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	first, away := c.Nodes[0], c.Nodes[2]
	nodeCommand(t, first, "drain", "1")
	dsn := c.Nodes[1].DSN()
	const state = "SELECT j.state || ' ' || safe_to_stop FROM fasti.jobs j JOIN fasti.nodes USING (node_id)"
	away.Stop(t)
	fastitest.AwaitValue(t, dsn, state, "running false")
	away.Restart(t)
	fastitest.AwaitValue(t, dsn, state, "done true")
	require.Eventually(t, func() bool {
		status, _ := away.Get(t, "/caughtupz")
		return status == http.StatusOK
	}, time.Minute, 50*time.Millisecond)
}

// Retention does not queue for a table that another node has long held, because writers would wait behind it.
func TestRetentionSkipsHeldTable(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	sessions := connectAll(t, c)
	writer, holder := sessions[0], sessions[1]
	writer.run("CREATE TABLE events (ts timestamptz NOT NULL) WITH (slice = '1 day', retention = '30 days')")
	holder.run("BEGIN")
	holder.run("LOCK events IN ACCESS SHARE MODE")
	holder.run("SELECT pg_sleep(1)")
	writer.run("INSERT INTO events VALUES (now() - interval '40 days')")
	const waits = `fasti_lock_waits_total{kind="table"}`
	before := c.Metric(t, waits)
	writer.run("VACUUM events")
	require.InDelta(t, before, c.Metric(t, waits), 0)
	require.Equal(t, "1", writer.run("SELECT count(*) FROM events"))
	holder.run("COMMIT")
	writer.run("VACUUM events")
	fastitest.AwaitValue(t, c.DSN(), "SELECT count(*) FROM events", "0")
}
