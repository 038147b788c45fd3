package cluster

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// isAllAtHome tells whether all shards are in one group, which the manager leads.
const isAllAtHome = `SELECT (count(DISTINCT group_id) = 1 AND min(leader) = (SELECT leader FROM fasti.groups WHERE group_id = 0))::text FROM fasti.shards`

// replicaPattern matches one replica in the column fasti.groups.replicas.
var replicaPattern = regexp.MustCompile(`node (\d+): `)

// awaitBalanced waits until every data group has three voters on the given nodes, there are enough
// groups for these nodes, and their numbers of leaders differ by at most one. If the nodes have
// zones, each group must be in three of them. The nodes of one zone, or all nodes without zones, must
// have about as many replicas as each other, because until then the balancer goes on moving them.
func awaitBalanced(t *testing.T, dsn string, zones map[int]string) {
	t.Helper()
	retry(t, func(c require.TestingT) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		conn, err := pgx.Connect(ctx, dsn)
		require.NoError(c, err)
		defer func() { _ = conn.Close(ctx) }()
		rows, _ := conn.Query(ctx, "SELECT coalesce(leader, 0), coalesce(replicas, '') FROM fasti.groups WHERE group_id > 0")
		groups, err := pgx.CollectRows(rows, pgx.RowToStructByPos[struct {
			Leader   int
			Replicas string
		}])
		require.NoError(c, err)
		require.GreaterOrEqual(c, len(groups), 4*len(zones))
		leads, holds := map[int]int{}, map[int]int{}
		for id := range zones {
			leads[id], holds[id] = 0, 0
		}
		for _, g := range groups {
			require.NotRegexp(c, "learner|dead", g.Replicas)
			replicas, domains := replicaPattern.FindAllStringSubmatch(g.Replicas, -1), map[string]bool{}
			for _, match := range replicas {
				id, _ := strconv.Atoi(match[1])
				require.Contains(c, zones, id, g.Replicas)
				holds[id]++
				if zones[id] == "" {
					domains[match[1]] = true
				} else {
					domains[zones[id]] = true
				}
			}
			require.True(c, len(replicas) == 3 && len(domains) == 3, g.Replicas)
			require.Contains(c, zones, g.Leader)
			leads[g.Leader]++
		}
		require.LessOrEqual(c, spread(leads), 1, "leaders by node: %v", leads)
		for a := range zones {
			for b := range zones {
				require.True(c, zones[a] != zones[b] || holds[a]-holds[b] <= 1, "replicas by node: %v", holds)
			}
		}
	})
}

func spread(counts map[int]int) int {
	values := slices.Collect(maps.Values(counts))
	return slices.Max(values) - slices.Min(values)
}

func healthz(t require.TestingT, n *fastitest.ClusterNode) string {
	r, err := http.Get("http://" + n.HTTP + "/healthz")
	require.NoError(t, err)
	defer func() { _ = r.Body.Close() }()
	body, err := io.ReadAll(r.Body)
	require.NoError(t, err)
	return string(body)
}

// TestPlacement runs five data nodes in three zones and a gateway.
func TestPlacement(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	zones := map[int]string{1: "a", 2: "b", 3: "c", 4: "a", 5: "b"}
	var specs []fastitest.NodeSpec
	for id := 1; id <= len(zones); id++ {
		specs = append(specs, fastitest.NodeSpec{Zone: zones[id], Args: []string{"--repair-after", "3s"}})
	}
	c := fastitest.StartNodes(t, append(specs, fastitest.NodeSpec{Roles: "gateway"})...)
	gateway := c.Nodes[5]
	awaitBalanced(t, gateway.DSN(), zones)
	conn := gateway.Connect(t)
	exec := func(sql string) {
		t.Helper()
		_, err := conn.Exec(t.Context(), sql)
		require.NoError(t, err)
	}
	ints := func(sql string) []int {
		t.Helper()
		rows, _ := conn.Query(t.Context(), sql)
		values, err := pgx.CollectRows(rows, pgx.RowTo[int])
		require.NoError(t, err)
		return values
	}

	// Shards are placed by the leaders that the nodes have published, which lag behind a handover.
	// ANALYZE makes every node publish now.
	exec("ANALYZE")

	// Regular tables start in one group, which the manager leads.
	for i := range len(zones) {
		exec(fmt.Sprintf("CREATE TABLE topic%d (id int PRIMARY KEY); INSERT INTO topic%[1]d SELECT generate_series(1, 50)", i))
	}
	fastitest.AwaitValue(t, gateway.DSN(), isAllAtHome, "true")
	exec("CREATE TABLE ack (id int PRIMARY KEY REFERENCES topic3)")
	exec("INSERT INTO ack SELECT generate_series(1, 50)")
	require.Len(t, ints("SELECT DISTINCT group_id FROM fasti.shards WHERE table_name IN ('topic3', 'ack')"), 1)

	// The shard after a full one is led by another node.
	exec("CREATE TABLE capped (ts timestamp NOT NULL) WITH (time_column = 'ts', max_rows = 10)")
	exec("INSERT INTO capped SELECT '2001-01-01' FROM generate_series(1, 55)")
	leaders := ints("SELECT leader FROM fasti.shards WHERE table_name = 'capped' ORDER BY sequence")
	require.Len(t, slices.Compact(leaders), 6, "%v", leaders)

	// One COPY in the order of time spreads over all nodes. A day has more rows than a batch.
	const days, perDay = 25, 4320
	exec("CREATE TABLE flights (ts timestamp NOT NULL) WITH (time_column = 'ts')")
	var input strings.Builder
	for i := range days * perDay {
		input.WriteString(time.Date(2001, 1, 1, 0, 0, 20*i, 0, time.UTC).Format(time.DateTime) + "\n")
	}
	_, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader(input.String()), "COPY flights FROM STDIN")
	require.NoError(t, err)
	shares := ints("SELECT sum(rows)::int FROM fasti.shards WHERE table_name = 'flights' GROUP BY leader")
	require.Len(t, shares, len(zones))
	require.LessOrEqual(t, slices.Max(shares), days*perDay/4, "%v", shares)

	// The replicas of a lost node are rebuilt, so that a second node of its groups can be lost.
	require.Equal(t, "ok\n", healthz(t, gateway))
	c.Nodes[3].Kill()
	delete(zones, 4)
	awaitBalanced(t, gateway.DSN(), zones)
	retry(t, func(c require.TestingT) { require.Equal(c, "node 4 is down\n", healthz(c, gateway)) })
	const short = "SELECT count(*) FROM fasti.groups WHERE under_replicated IS NOT FALSE OR live_replicas <> 3"
	fastitest.AwaitValue(t, gateway.DSN(), short, "0")
	c.Nodes[2].Kill()
	fastitest.AwaitValue(t, gateway.DSN(), "SELECT (SELECT count(*) FROM flights) + (SELECT count(*) FROM capped)", fmt.Sprint(days*perDay+55))
	retry(t, func(c require.TestingT) {
		require.Contains(c, healthz(c, gateway), "groups with fewer than three live replicas: 0, 1, 2, ")
	})
	require.Subset(t, ints("SELECT group_id FROM fasti.groups WHERE under_replicated AND live_replicas = 2"), []int{0, 1, 2})
}

// attempt is a require.TestingT that only remembers its failure.
type attempt struct{ failure string }

func (a *attempt) Errorf(format string, args ...any) { a.failure = fmt.Sprintf(format, args...) }
func (a *attempt) FailNow()                          { runtime.Goexit() }

// retry calls check until its requirements hold, and fails the test if they never do.
func retry(t *testing.T, check func(c require.TestingT)) {
	t.Helper()
	for began := time.Now(); ; fastitest.PollPause(began) {
		var a attempt
		var wg sync.WaitGroup
		wg.Go(func() { check(&a) })
		if wg.Wait(); a.failure == "" {
			return
		}
		require.Less(t, time.Since(began), fastitest.AwaitLimit, a.failure)
	}
}
