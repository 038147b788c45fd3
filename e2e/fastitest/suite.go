package fastitest

import (
	"bufio"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// SuiteNodes returns how many data nodes the suites that compare SQL results run on, as the
// environment variable TEST_NODES says. 0 means a single node that is in no cluster.
func SuiteNodes() int {
	n, _ := strconv.Atoi(os.Getenv("TEST_NODES"))
	return n
}

// Suite is what the suites that compare SQL results run on: a single node, or SuiteNodes data nodes
// and a gateway, for whose clients all rows are on other nodes. TEST_GATEWAY=off leaves the gateway
// out, and TEST_GATEWAY=only sends all clients there. TEST_PUSHDOWN and TEST_FORWARD set fasti.pushdown and fasti.forward.
type Suite struct {
	// Either single, which was started with args, or cluster is set.
	single  *Server
	args    []string
	cluster *Cluster
}

// StartSuite starts a Suite. A single node gets args as its flags; a cluster is always on disk.
func StartSuite(t testing.TB, args ...string) *Suite {
	t.Helper()
	if SuiteNodes() == 0 {
		return &Suite{single: Start(t, args...), args: args}
	}
	specs := make([]NodeSpec, SuiteNodes())
	if os.Getenv("TEST_GATEWAY") != "off" {
		specs = append(specs, NodeSpec{Roles: "gateway"})
	}
	s := &Suite{cluster: StartNodes(t, specs...)}
	AwaitLeaders(t, s.cluster.DSN(), SuiteNodes())
	return s
}

// Nodes returns how many nodes accept connections.
func (s *Suite) Nodes() int {
	if s.single != nil {
		return 1
	}
	return len(s.cluster.Nodes)
}

// suiteTurn counts the calls of Suite.DSN. All suites share it, so that tests with one connection
// each also use different nodes.
var suiteTurn atomic.Int64

// DSN returns the connection string for one connection. In a cluster each call names the next node.
func (s *Suite) DSN() string {
	if s.single != nil {
		return s.single.DSN()
	}
	nodes := s.cluster.Nodes
	if os.Getenv("TEST_GATEWAY") == "only" {
		nodes = nodes[len(nodes)-1:]
	}
	parts := []string{nodes[int(suiteTurn.Add(1))%len(nodes)].DSN()}
	for _, setting := range []string{"pushdown", "forward"} {
		if value := os.Getenv("TEST_" + strings.ToUpper(setting)); value != "" {
			parts = append(parts, "fasti."+setting+"="+value)
		}
	}
	return strings.Join(parts, "&")
}

// Connect opens a pgx connection to the next node. It ends with the test.
func (s *Suite) Connect(t testing.TB) *pgx.Conn {
	t.Helper()
	return connect(t, s.DSN())
}

// Kill kills all nodes.
func (s *Suite) Kill() {
	if s.single != nil {
		s.single.Kill()
		return
	}
	for _, n := range s.cluster.Nodes {
		n.Kill()
	}
}

// Crash kills all nodes and starts them again.
func (s *Suite) Crash(t testing.TB) {
	t.Helper()
	s.Kill()
	if s.single != nil {
		s.single = Start(t, s.args...)
		return
	}
	for _, n := range s.cluster.Nodes {
		n.Launch(t)
	}
	for _, n := range s.cluster.Nodes {
		require.NoError(t, n.AwaitReady())
	}
	AwaitLeaders(t, s.cluster.DSN(), SuiteNodes())
}

// AwaitLeaders waits until each of so many data nodes leads about as many groups as the others, and
// no replica is being moved.
func AwaitLeaders(t testing.TB, dsn string, nodes int) {
	t.Helper()
	AwaitValue(t, dsn, fmt.Sprintf(`SELECT (count(leader) = %d AND count(*) = count(leader) AND min(n) >= 4 AND max(n) - min(n) <= 1 AND bool_and(settled))::text
		FROM (SELECT leader, count(*) n, bool_and(replicas NOT LIKE '%%learner%%') settled FROM fasti.groups WHERE group_id > 0 GROUP BY 1) g`, nodes), "true")
}

// Metric returns the value of a line of /metrics. name includes the labels, if it has any.
func (s *Server) Metric(t testing.TB, name string) float64 {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.HTTP+"/metrics", nil)
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer func() { _ = response.Body.Close() }()
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		if text, ok := strings.CutPrefix(lines.Text(), name+" "); ok {
			value, err := strconv.ParseFloat(text, 64)
			require.NoError(t, err)
			return value
		}
	}
	require.FailNow(t, "no such metric", name)
	return 0
}

// The metrics of the traffic that a node has started. Rows travel in streams.
const (
	Streams     = `fasti_rpc_requests_total{kind="stream"}`
	StreamBytes = `fasti_rpc_bytes_total{kind="stream"}`
	CallBytes   = `fasti_rpc_bytes_total{kind="call"}`
)

// Metric returns the sum of a metric over all nodes, which must be running.
func (c *Cluster) Metric(t testing.TB, name string) (sum float64) {
	t.Helper()
	for _, n := range c.Nodes {
		sum += n.Metric(t, name)
	}
	return sum
}

// Log returns what the running nodes have logged.
func (s *Suite) Log() string {
	if s.single != nil {
		return s.single.Log()
	}
	var all []byte
	for _, n := range s.cluster.Nodes {
		all = append(all, n.Log()...)
	}
	return string(all)
}
