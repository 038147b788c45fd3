package cluster

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestMonitoring uses one cluster for all its steps, because a cluster takes long to start.
func TestMonitoring(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	fastitest.AwaitLeaders(t, c.DSN(), len(c.Nodes)) // a leader that moves would end the lock waits
	t.Run("workload", func(t *testing.T) {
		w := watched{t, c, c.Nodes[0].Connect(t), c.Nodes[1].Connect(t)}
		w.checkStatements()
		w.checkLocks()
		w.checkQueues()
		w.checkJobs()

		// Every metric has a series by now.
		all := readExported(t, c)
		checkManual(t, all)
		checkQueries(t, all)
	})
	t.Run("lost nodes", func(t *testing.T) { checkLostNodes(t, c) })
}

// checkLostNodes kills one and then two of three nodes, and watches the survivor. Every
// request must be answered within Prometheus's timeout.
func checkLostNodes(t *testing.T, c *fastitest.Cluster) {
	t.Helper()
	survivor := c.Nodes[0]
	const (
		short = `fasti_cluster_groups{state="under_replicated"}`
		lost  = `fasti_cluster_groups{state="unavailable"}`
		down  = `fasti_cluster_nodes{state="down"}`
	)
	awaitHealth := func(lines ...string) {
		t.Helper()
		retry(t, func(c require.TestingT) {
			health := healthz(c, survivor)
			for _, line := range lines {
				require.Contains(c, health, line)
			}
		})
		status, _ := survivor.Get(t, "/healthz")
		require.Equal(t, http.StatusOK, status, "a supervisor must not restart the survivor")
	}
	healthy := map[string]float64{
		"fasti_metadata_quota_bytes": 2 << 30,
		"fasti_quorum":               1, "fasti_ready": 1, "fasti_troubles": 0, `fasti_cluster_nodes{state="active"}`: 3,
		down: 0, short: 0, lost: 0, "fasti_replica_groups_leaderless": 0,
	}
	// The queue gives the scrapes something to read that needs a timestamp from the manager.
	_, err := survivor.Connect(t).Exec(t.Context(), `CREATE TABLE late (at timestamptz) WITH (due_column = 'at'); INSERT INTO late VALUES (now())`)
	require.NoError(t, err)
	survivor.AwaitMetrics(t, healthy)

	c.Nodes[2].Kill()
	values := survivor.AwaitMetrics(t, map[string]float64{
		"fasti_quorum": 1, down: 1, `fasti_cluster_node_up{peer="2"}`: 1, `fasti_cluster_node_up{peer="3"}`: 0, lost: 0,
	})
	require.Positive(t, values[short])
	awaitHealth("node 3 is down", "groups with fewer than three live replicas: 0, 1")
	require.NotContains(t, healthz(t, survivor), "quorum")
	fastitest.AwaitValue(t, survivor.DSN(), "INSERT INTO late VALUES (now()) RETURNING 1", "1")
	retry(t, func(r require.TestingT) {
		const lag = `fasti_replica_lag_entries{peer="3"}`
		require.Positive(r, survivor.Metrics(t)[lag]+c.Nodes[1].Metrics(t)[lag])
	})

	// Nobody can record the second loss in the metadata, so the survivor must notice it by itself.
	c.Nodes[1].Kill()
	awaitHealth("the quorum is lost: this node reaches 1 of the 3 nodes", "node 2 is down", "node 3 is down",
		"groups that have lost their majority and are unavailable: 0, 1")
	values = survivor.AwaitMetrics(t, map[string]float64{"fasti_quorum": 0, down: 2, short: 0, "fasti_replica_groups_led": 0})
	require.Positive(t, values[lost])
	require.Positive(t, values["fasti_troubles"])
	survivor.AwaitMetrics(t, map[string]float64{"fasti_replica_groups_leaderless": values["fasti_replica_groups"]})

	// A node that is restarted without a quorum cannot finish its start, and must not look healthy.
	address := survivor.HTTP
	survivor.Kill()
	survivor.Launch(t)
	survivor.HTTP = address
	awaitHealth("this node is starting")
	survivor.AwaitMetrics(t, map[string]float64{"fasti_quorum": 0, "fasti_ready": 0})

	c.Nodes[1].Launch(t)
	c.Nodes[2].Launch(t)
	for _, n := range c.Nodes {
		require.NoError(t, n.AwaitReady())
	}
	survivor.AwaitMetrics(t, healthy)
	require.Equal(t, "ok\n", healthz(t, survivor))
}
