package cluster

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/meta/live"
)

// While a third node sees both ends of a cut link, writes that open a slice go on at all three nodes.
func TestFaultCutLink(t *testing.T) {
	gotest.Slow(t)
	skipUnlessStorm(t)
	for _, link := range [][2]int{{0, 1}, {0, 2}, {1, 2}} {
		t.Run(fmt.Sprintf("nodes %d and %d", link[0]+1, link[1]+1), func(t *testing.T) {
			c := &fastitest.Cluster{Breakable: true}
			c.Start(t)
			// The first node leads etcd, because it was its only member. A drain makes another node
			// the manager, so one of the three links is that between the manager and etcd's leader.
			nodeCommand(t, c.Nodes[0], "drain", "1")
			nodeCommand(t, c.Nodes[0], "undrain", "1")
			awaitBalanced(t, c.DSN(), map[int]string{1: "", 2: "", 3: ""})
			t.Logf("node %d is the manager", c.Manager(t)+1)
			sessions := connectAll(t, c)
			sessions[0].run("CREATE TABLE m (at timestamp NOT NULL) WITH (time_column = 'at')")

			a, b := c.Nodes[link[0]], c.Nodes[link[1]]
			c.SetCuts(fastitest.Cut{From: a, To: b}, fastitest.Cut{From: b, To: a})
			var days atomic.Int64
			var writers sync.WaitGroup
			for i, n := range c.Nodes {
				writers.Go(func() {
					// Each day goes to another leader, so nine writes in a row need all of them.
					var longest time.Duration
					for range 9 {
						began := time.Now()
						_, err := sessions[i].try("INSERT INTO m VALUES ('2001-01-01'::timestamp + interval '%d days')", days.Add(1))
						if longest = max(longest, time.Since(began)); err != nil {
							t.Errorf("node %d: %v", n.ID, err)
						}
					}
					t.Logf("node %d waited at most %v", n.ID, longest)
				})
			}
			writers.Wait()

			c.SetCuts()
			for _, n := range c.Nodes {
				fastitest.AwaitValue(t, n.DSN(), "INSERT INTO m VALUES ('2002-01-01') RETURNING 1", "1")
				retry(t, func(c require.TestingT) { require.Equal(c, "ok\n", healthz(c, n)) })
			}
		})
	}
}

// The connections to the other nodes keep working while the manager is frozen beyond its lease, and
// after it wakes up. It also leads etcd, so it then believes that all leases have expired.
func TestFaultFrozenManager(t *testing.T) {
	gotest.Slow(t)
	skipUnlessStorm(t)
	w := startWorkload(t, fastitest.StartCluster(t), 100*time.Millisecond)
	defer w.stop()
	w.awaitProgress()
	manager := w.members[w.cluster.Manager(t)]
	manager.phase.Add(1)
	require.NoError(t, manager.Signal(syscall.SIGSTOP))
	for _, wait := range []time.Duration{0, live.LeaseTTL} {
		time.Sleep(wait)
		for _, m := range w.members {
			if m != manager {
				w.awaitInsert(m, time.Now())
			}
		}
	}
	require.NoError(t, manager.Signal(syscall.SIGCONT))
	w.awaitProgress()
	time.Sleep(live.LeaseTTL / 2) // a node that had lost its lease for good would be declared dead by now
	w.awaitProgress()
	w.audit()
}

// inNetworkNamespace runs the test again in a network namespace of its own, whose loopback device
// also has the given address. It reports whether the caller is that second run.
func inNetworkNamespace(t *testing.T, address string) bool {
	const marker = "FASTI_TEST_IN_NAMESPACE"
	if os.Getenv(marker) != "" {
		for _, command := range []string{"link set lo up", "address add " + address + "/32 dev lo"} {
			out, err := exec.Command("ip", strings.Fields(command)...).CombinedOutput()
			require.NoError(t, err, string(out))
		}
		return true
	}
	fastitest.NeedLinux(t)
	fastitest.Need(t, "unshare", "ip")
	if err := exec.Command("unshare", "--map-root-user", "--net", "ip", "link").Run(); err != nil {
		t.Skipf("the test needs the right to create a network namespace: %v", err)
	}
	binary, err := fastitest.Binary()
	require.NoError(t, err)
	again := exec.CommandContext(t.Context(), "unshare", "--map-root-user", "--net", os.Args[0], "-test.run", "^"+t.Name()+"$")
	again.Env = append(os.Environ(), marker+"=1", "FASTI_BINARY="+binary)
	out, err := again.CombinedOutput()
	require.NoError(t, err, string(out))
	return false
}

// --insecure opens only the node that has the flag, even if that node is the manager.
func TestFaultInsecureNode(t *testing.T) {
	gotest.Slow(t)
	// Clients on a loopback address are always trusted, so this client needs another one.
	const remote = "192.0.2.1"
	if !inNetworkNamespace(t, remote) {
		return
	}
	c := fastitest.StartNodes(t, fastitest.NodeSpec{Args: []string{"--insecure"}}, fastitest.NodeSpec{})
	connect := func(n *fastitest.ClusterNode) error {
		config, err := pgx.ParseConfig(n.DSN())
		require.NoError(t, err)
		config.DialFunc = (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(remote)}}).DialContext
		conn, err := pgx.ConnectConfig(t.Context(), config)
		if err != nil {
			return err
		}
		return conn.Close(t.Context())
	}
	require.Zero(t, c.Manager(t))
	require.NoError(t, connect(c.Nodes[0]))
	requireState(t, "28000", connect(c.Nodes[1]))
}
