package fastitest

import (
	"bufio"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// SuiteNodes returns how many data nodes the suites that compare SQL results run on, as the
// environment variable TEST_NODES says. 0 means a single node that is in no cluster.
func SuiteNodes() int {
	n, _ := strconv.Atoi(os.Getenv("TEST_NODES"))
	return n
}

// StartForSuite starts what a suite that compares SQL results runs on, and returns its connection
// string. That is a single node in memory, or SuiteNodes data nodes. Clients then connect to a
// gateway, so that all rows are on other nodes, or with TEST_GATEWAY=off to a data node.
// TEST_PUSHDOWN sets fasti.pushdown.
func StartForSuite(t testing.TB) (dsn string) {
	t.Helper()
	if SuiteNodes() == 0 {
		return Start(t, "--memory").DSN()
	}
	specs := make([]NodeSpec, SuiteNodes())
	if os.Getenv("TEST_GATEWAY") != "off" {
		specs = append(specs, NodeSpec{Roles: "gateway"})
	}
	dsn = StartNodes(t, specs...).Nodes[len(specs)-1].DSN()
	AwaitLeaders(t, dsn, SuiteNodes())
	if pushdown := os.Getenv("TEST_PUSHDOWN"); pushdown != "" {
		dsn += "&fasti.pushdown=" + pushdown
	}
	return dsn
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
