package fastitest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/rpc/rpctest"
)

// Cluster is several processes that form one cluster.
type Cluster struct {
	// Nodes are in the order in which they joined, so Nodes[i] has the ID i+1. Nodes that have left
	// the cluster stay in the list.
	Nodes []*ClusterNode
	// Token is the cluster's token.
	Token string
	// Program, unless empty, is what Add and later restarts run instead of the fasti binary.
	Program string
	// Breakable makes Add put a proxy before each node, which Link and SetCuts need. It is not the
	// default, because the proxies double the system calls of all traffic between the nodes.
	Breakable bool
}

// NodeSpec says how a node of a Cluster is started. The zero value is a node with the roles data
// and meta.
type NodeSpec struct {
	// Roles and Zone are the values of --roles and --zone.
	Roles, Zone string
	// Args are further flags.
	Args []string
}

// ClusterNode is one process of a Cluster, and after Restart the next one with its data.
type ClusterNode struct {
	*Server
	// Link is what the others reach the node through. It is nil unless the cluster is Breakable.
	Link *rpctest.Proxy
	// Advertised is the address of Link, or of the node itself if it has none.
	Advertised string
	// Dir is its data directory.
	Dir string
	// Program, unless empty, is what the next restart runs instead of the fasti binary.
	Program string
	args    []string
	rpc     atomic.Pointer[string]
}

// StartCluster starts three nodes, and returns when any of them may be lost. It also waits until the
// leaders are spread, because a leader that moves fails the transactions that hold locks in its group.
func StartCluster(t testing.TB) *Cluster {
	t.Helper()
	return new(Cluster).Start(t)
}

// Start is StartCluster for an empty Cluster on which the caller has set Program or Breakable.
func (c *Cluster) Start(t testing.TB) *Cluster {
	t.Helper()
	for range 3 {
		c.Add(t, NodeSpec{})
	}
	c.Await(t)
	AwaitLeaders(t, c.DSN(), len(c.Nodes))
	return c
}

// StartNodes starts a cluster with one node for each spec, and calls Await. The first node must
// have the roles data and meta. Leaders may still move afterwards; see AwaitLeaders. For five such
// nodes and a gateway:
//
//	StartNodes(t, append(make([]NodeSpec, 5), NodeSpec{Roles: "gateway"})...)
func StartNodes(t testing.TB, specs ...NodeSpec) *Cluster {
	t.Helper()
	c := &Cluster{}
	for _, spec := range specs {
		c.Add(t, spec)
	}
	c.Await(t)
	return c
}

// Add starts a further node and returns when it has joined. It may have no replicas yet.
func (c *Cluster) Add(t testing.TB, spec NodeSpec) *ClusterNode {
	t.Helper()
	n := &ClusterNode{Dir: t.TempDir(), Program: c.Program}
	n.Advertised = FreeAddress(t)
	if c.Breakable {
		n.Link = rpctest.NewProxyAt(t, n.Advertised, func() string {
			if a := n.rpc.Load(); a != nil {
				return *a
			}
			return ""
		})
	}
	n.args = []string{"--data", n.Dir, "--advertise", n.Advertised, "--cache", "64MiB", "--zone", spec.Zone}
	if spec.Roles != "" {
		n.args = append(n.args, "--roles", spec.Roles)
	}
	if len(c.Nodes) > 0 {
		var join []string
		for _, other := range c.Nodes {
			join = append(join, other.Advertised)
		}
		n.args = append(n.args, "--join", strings.Join(join, ","), "--token", c.Token)
	}
	n.args = append(n.args, spec.Args...)
	n.Restart(t)
	if c.Nodes = append(c.Nodes, n); c.Token == "" {
		var err error
		c.Token, err = Run(t, "token", "--data", n.Dir)
		require.NoError(t, err, c.Token)
	}
	return n
}

// Launch starts the node's process again, under the same addresses, after Kill or Stop. The caller
// then calls AwaitReady. Nodes that wait for each other are restarted this way. args are added to
// the node's flags.
func (n *ClusterNode) Launch(t testing.TB, args ...string) {
	t.Helper()
	// The RPC port is chosen here, because the proxy must find it before the node is ready.
	rpc := n.Advertised
	if n.Link != nil {
		rpc = FreeAddress(t)
	}
	n.args = append(n.args, args...)
	if n.Server != nil && n.SQL != "" {
		n.args = append(n.args, "--sql", n.SQL, "--http", n.HTTP)
	}
	n.rpc.Store(&rpc)
	bin, err := Binary()
	require.NoError(t, err)
	n.Server = LaunchProgram(t, cmp.Or(n.Program, bin), append(slices.Clip(n.args), "--rpc", rpc)...)
}

// Restart is Launch and AwaitReady.
func (n *ClusterNode) Restart(t testing.TB, args ...string) {
	t.Helper()
	n.Launch(t, args...)
	require.NoError(t, n.AwaitReady())
}

// DSN returns a connection string with all nodes, in random order.
func (c *Cluster) DSN() string {
	hosts := make([]string, len(c.Nodes))
	for to, from := range rand.Perm(len(hosts)) {
		hosts[to] = c.Nodes[from].SQL
	}
	return "postgres://postgres@" + strings.Join(hosts, ",") + "/fasti?sslmode=disable&connect_timeout=15"
}

// Connect opens a pgx connection that ends with the test, when a node serves.
func (c *Cluster) Connect(t testing.TB) *pgx.Conn {
	t.Helper()
	var conn *pgx.Conn
	eventually(t, "a connection", func(ctx context.Context) (err error) {
		conn, err = pgx.Connect(ctx, c.DSN())
		return err
	})
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = conn.Close(ctx)
	})
	return conn
}

// Await waits until the cluster can lose any one node; see AwaitReplicas.
func (c *Cluster) Await(t testing.TB) {
	t.Helper()
	AwaitReplicas(t, c.DSN())
}

// awaitsFiveVoters says whether the metadata store, which has $1 voters, or group 0 has yet to get five.
// Among three or more zones, each zone has at most two.
const awaitsFiveVoters = `SELECT coalesce(sum(n) >= 5 AND (count(zone) < 3 OR sum(CASE WHEN zone IS NULL THEN n ELSE least(n, 2) END) >= 5)
	AND ($1 < 5 OR EXISTS (SELECT FROM fasti.groups WHERE group_id = 0 AND replicas NOT LIKE '%;%;%;%;%')), false)
	FROM (SELECT zone, count(*) AS n FROM fasti.nodes WHERE roles LIKE '%meta%' AND state = 'active' AND level >= 9 GROUP BY zone) zones`

// AwaitReplicas waits until the metadata store has its three or five voters, and each group has three voting
// replicas on nodes that are up. It asks less of a cluster that has too few nodes for that.
func AwaitReplicas(t testing.TB, dsn string) {
	t.Helper()
	eventually(t, "three replicas of everything", func(ctx context.Context) error {
		conn, err := pgx.Connect(ctx, dsn)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close(ctx) }()
		var data, meta, voters int
		err = conn.QueryRow(ctx, `SELECT count(*) FILTER (WHERE roles LIKE '%data%'), count(*) FILTER (WHERE roles LIKE '%meta%'),
			count(*) FILTER (WHERE metadata = 'voter') FROM fasti.nodes WHERE state <> 'dead'`).Scan(&data, &meta, &voters)
		if err != nil {
			return err
		}
		if meta >= 3 && voters != 3 && (meta < 5 || voters != 5) {
			return fmt.Errorf("the metadata store has %d voters", voters)
		}
		var growing bool
		if err = conn.QueryRow(ctx, awaitsFiveVoters, voters).Scan(&growing); err != nil || growing {
			return cmp.Or(err, errors.New("the metadata store or group 0 is still growing to five voters"))
		}
		var bad string
		err = conn.QueryRow(ctx, `SELECT coalesce(min(group_id || ': ' || coalesce(replicas, 'no leader')), '') FROM fasti.groups
			WHERE CASE WHEN group_id = 0 THEN $1::bool ELSE $2::bool END
			AND (leader IS NULL OR replicas NOT LIKE '%;%;%' OR replicas LIKE '%learner%' OR replicas LIKE '%dead%')`, meta >= 3, data >= 3).Scan(&bad)
		if err == nil && bad != "" {
			err = fmt.Errorf("group %s", bad)
		}
		return err
	})
}

// AwaitValue waits until a query, on a new connection to dsn, returns want as text.
func AwaitValue(t testing.TB, dsn, sql, want string) {
	t.Helper()
	eventually(t, sql, func(ctx context.Context) error {
		conn, err := pgx.Connect(ctx, dsn)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close(ctx) }()
		var got string
		if err = conn.QueryRow(ctx, sql, pgx.QueryExecModeSimpleProtocol).Scan(&got); err == nil && got != want {
			err = fmt.Errorf("got %q, want %q", got, want)
		}
		return err
	})
}

// Manager returns the index of the node that leads the system group.
func (c *Cluster) Manager(t testing.TB) (i int) {
	t.Helper()
	eventually(t, "there is a manager", func(ctx context.Context) error {
		conn, err := pgx.Connect(ctx, c.DSN())
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close(ctx) }()
		return conn.QueryRow(ctx, "SELECT leader - 1 FROM fasti.groups WHERE group_id = 0").Scan(&i)
	})
	return i
}

// AwaitLimit is how long a test waits for a cluster to reach a state. Next to a large compilation, its
// nodes may get almost no processor time for a minute.
const AwaitLimit = 3 * time.Minute

// PollPause sleeps between two checks of a wait. The pauses grow with the wait, because every check of
// a cluster's state makes work for all nodes, and a long wait often means that the machine is busy.
func PollPause(began time.Time) {
	time.Sleep(min(max(time.Since(began)/8, 50*time.Millisecond), 500*time.Millisecond))
}

func eventually(t testing.TB, what string, f func(context.Context) error) {
	t.Helper()
	// An attempt has a limit of its own, so that one that waits for a frozen node is not the last.
	attempt := func() error {
		ctx, cancel := context.WithTimeout(context.Background(), AwaitLimit/3)
		defer cancel()
		return f(ctx)
	}
	for began := time.Now(); ; PollPause(began) {
		err := attempt()
		if err == nil {
			return
		}
		if time.Since(began) > AwaitLimit {
			require.NoError(t, err, "never: %s", what)
		}
	}
}
