package cluster

import (
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// nodeCommand runs fasti node through one node, and requires it to succeed.
func nodeCommand(t *testing.T, through *fastitest.ClusterNode, args ...string) string {
	t.Helper()
	out, err := fastitest.Run(t, append(append([]string{"node"}, args...), "--dsn", through.DSN())...)
	require.NoError(t, err, out)
	return out
}

func readiness(t *testing.T, n *fastitest.ClusterNode) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.HTTP+"/readyz", nil)
	require.NoError(t, err)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	return resp.StatusCode
}

// A drained node leads nothing and refuses new clients, but keeps the clients that it has.
func TestDrain(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartNodes(t, fastitest.NodeSpec{Zone: "rack a"}, fastitest.NodeSpec{}, fastitest.NodeSpec{})
	first := c.Nodes[0]
	list := strings.Split(nodeCommand(t, c.Nodes[1], "list"), "\n")
	require.Len(t, list, 4)
	require.Regexp(t, `^1 +active +data,meta +rack a +`+first.SQL+` +`+first.Advertised+` +\d+ +\d+ +voter `, list[1])

	out, err := fastitest.Run(t, "node", "decommission", "1", "--url", first.DSN())
	require.Error(t, err)
	require.Equal(t, "fasti: decommissioning node 1 would leave 2 data nodes, and 3 are needed", out)

	old := first.Connect(t)
	_, err = old.Exec(t.Context(), "CREATE TABLE k (k int PRIMARY KEY)")
	require.NoError(t, err)
	require.Contains(t, nodeCommand(t, first, "drain", "1"), "node 1 is drained")
	fastitest.AwaitValue(t, c.DSN(), "SELECT state || ' ' || groups_led FROM fasti.nodes WHERE node_id = 1", "draining 0")
	_, err = pgx.Connect(t.Context(), first.DSN())
	require.ErrorContains(t, err, "node 1 is draining and takes no new clients (SQLSTATE 57P03)")
	require.Equal(t, http.StatusServiceUnavailable, readiness(t, first))
	_, err = old.Exec(t.Context(), "INSERT INTO k VALUES (1)")
	require.NoError(t, err)

	require.Equal(t, "node 1 is active", nodeCommand(t, first, "undrain", "1"))
	require.Equal(t, http.StatusOK, readiness(t, first))
	fastitest.AwaitValue(t, first.DSN(), "SELECT groups_led > 0 FROM fasti.nodes WHERE node_id = 1", "t")
}

// startWithSpare starts three voters of the metadata store, and then a spare node. If all four joined at
// once, the fourth would take the seat of a node that is slow to answer before it votes.
func startWithSpare(t *testing.T, spec fastitest.NodeSpec) *fastitest.Cluster {
	t.Helper()
	c := fastitest.StartNodes(t, spec, spec, spec)
	c.Add(t, spec)
	c.Await(t)
	return c
}

// A decommissioned node hands its replicas and its vote to a spare node, stops, and stays out.
func TestDecommission(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := startWithSpare(t, fastitest.NodeSpec{})
	first, gateway := c.Nodes[0], c.Add(t, fastitest.NodeSpec{Roles: "gateway"})
	const parts = "SELECT string_agg(metadata, ' ' ORDER BY node_id) FROM fasti.nodes"
	fastitest.AwaitValue(t, gateway.DSN(), parts, "voter voter voter client client")
	// Leaders may still be moving, and the server retries only statements that are sent one by one.
	db := client{t, gateway.Connect(t)}
	db.run("CREATE TABLE k (k int PRIMARY KEY) WITH (partitions = 8, partition_by = 'k')")
	db.run("INSERT INTO k SELECT generate_series(1, 1000)")

	out := nodeCommand(t, first, "decommission", "1")
	require.Regexp(t, `(?s)^node 1: \d+ of \d+ replicas moved\n.*node 1 is decommissioned$`, out)
	require.NoError(t, first.Wait(fastitest.AwaitLimit), "it stops by itself, with status 0")
	fastitest.AwaitValue(t, gateway.DSN(), parts, "client voter voter voter client")
	fastitest.AwaitValue(t, gateway.DSN(), "SELECT state || ' ' || replicas FROM fasti.nodes WHERE node_id = 1", "dead 0")
	first.Launch(t)
	require.ErrorContains(t, first.AwaitReady(), "node 1 has left the cluster: it was decommissioned or replaced")

	// The new voter counts: the cluster survives the loss of an old one. The gateway finds the
	// members although the only address in its --join is gone.
	c.Await(t)
	gateway.Stop(t)
	c.Nodes[1].Kill()
	gateway.Restart(t, "--join", first.Advertised)
	fastitest.AwaitValue(t, gateway.DSN(), "SELECT sum(k) FROM k", "500500")

	// A node that is decommissioned while it is down learns of it when it starts.
	gateway.Kill()
	require.Contains(t, nodeCommand(t, c.Nodes[2], "decommission", "5"), "node 5 is decommissioned")
	gateway.Launch(t)
	require.ErrorContains(t, gateway.AwaitReady(), "node 5 has left the cluster")
}

// A spare takes the vote of a node that stays frozen. That node goes on as a client when it wakes up.
func TestLostVoter(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := startWithSpare(t, fastitest.NodeSpec{Args: []string{"--repair-after", "3s"}})
	frozen, spare := c.Nodes[0], c.Nodes[3]
	const parts = "SELECT string_agg(metadata, ' ' ORDER BY node_id) FROM fasti.nodes"
	require.NoError(t, frozen.Signal(syscall.SIGSTOP))
	fastitest.AwaitValue(t, spare.DSN(), parts, "client voter voter voter")
	_, err := spare.Connect(t).Exec(t.Context(), "CREATE VIEW meanwhile AS SELECT 7")
	require.NoError(t, err)

	require.NoError(t, frozen.Signal(syscall.SIGCONT))
	fastitest.AwaitValue(t, frozen.DSN(), "TABLE meanwhile", "7")
	awaitLog(t, frozen.Server, "this node is no longer a member of the metadata store")
	fastitest.AwaitValue(t, frozen.DSN(), parts, "client voter voter voter")
}
