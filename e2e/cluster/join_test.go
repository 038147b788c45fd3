package cluster

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// deployment starts nodes as a service file does: all with the same --join list and token.
type deployment struct {
	t         *testing.T
	token     string
	addresses []string
}

func newDeployment(t *testing.T, nodes int) *deployment {
	token, err := fastitest.Run(t, "token", "--new")
	require.NoError(t, err, token)
	d := &deployment{t: t, token: token}
	for range nodes {
		d.addresses = append(d.addresses, fastitest.FreeAddress(t))
	}
	return d
}

// launch starts the node of the i-th address with an empty data directory.
func (d *deployment) launch(i int, args ...string) *fastitest.Server {
	return fastitest.Launch(d.t, append([]string{
		"--data", d.t.TempDir(), "--cache", "16MiB", "--rpc", d.addresses[i], "--join", strings.Join(d.addresses, ","), "--token", d.token,
	}, args...)...)
}

func (d *deployment) init(args ...string) (string, error) {
	return fastitest.Run(d.t, append([]string{"init", "--join", strings.Join(d.addresses, ","), "--token", d.token}, args...)...)
}

func awaitLog(t *testing.T, s *fastitest.Server, text string) {
	t.Helper()
	require.Eventually(t, func() bool { return strings.Contains(s.Log(), text) }, fastitest.AwaitLimit, 20*time.Millisecond, "never logged: %s", text)
}

// Nodes with the same --join list wait for fasti init and then join at the same time. The first
// node does not found a second cluster when it comes back with an empty disk.
func TestInit(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	d := newDeployment(t, 3)
	nodes := []*fastitest.Server{d.launch(0), d.launch(1)}
	awaitLog(t, nodes[0], "run fasti init")
	require.Eventually(t, func() bool {
		out, err := d.init("--timeout", "500ms")
		return err != nil && strings.Contains(out, d.addresses[2]+" does not answer")
	}, time.Minute, time.Millisecond, "a node that does not answer may have a cluster")
	nodes = append(nodes, d.launch(2))

	// Each node gets an init of its own, all at once. Only one of them may found a cluster.
	answers := make([]string, len(nodes))
	var inits sync.WaitGroup
	for i := range nodes {
		inits.Go(func() { answers[i], _ = d.init("--join", d.addresses[i]) })
	}
	inits.Wait()
	require.ElementsMatch(t, []string{"founded the cluster", "the cluster exists already", "the cluster exists already"}, answers)
	first := -1
	for i, n := range nodes {
		require.NoError(t, n.AwaitReady())
		require.Equal(t, nodes[0].ClusterID, n.ClusterID)
		if n.ID == 1 {
			first = i
		}
	}
	other := nodes[(first+1)%3]
	fastitest.AwaitReplicas(t, other.DSN())
	_, err := other.Connect(t).Exec(t.Context(), "CREATE TABLE kept AS SELECT 7 AS v")
	require.NoError(t, err)

	_, err = fastitest.TryStart(t, "--data", t.TempDir(), "--join", other.RPC, "--token", d.token, "--replace", strconv.Itoa(other.ID))
	require.ErrorContains(t, err, "is up and cannot be replaced")

	nodes[first].Kill()
	require.ErrorContains(t, d.launch(first).AwaitReady(), "if its data directory is lost, add --replace 1")
	replacement := d.launch(first, "--replace", "1")
	require.NoError(t, replacement.AwaitReady())
	require.Equal(t, other.ClusterID, replacement.ClusterID)
	fastitest.AwaitValue(t, replacement.DSN(), "SELECT string_agg(node_id::text, ',' ORDER BY node_id) FROM fasti.nodes WHERE metadata = 'voter'", "2,3,4")
	fastitest.AwaitValue(t, replacement.DSN(), "SELECT v FROM kept", "7")
}

func TestWrongToken(t *testing.T) {
	fastitest.Parallel(t)
	first := fastitest.Start(t, "--data", t.TempDir(), "--cache", "16MiB")
	d := newDeployment(t, 1)
	d.addresses = append(d.addresses, first.RPC)
	require.ErrorContains(t, d.launch(0).AwaitReady(), "cannot join "+first.RPC+": the token (--token or --token-file) is not")
	out, err := d.init("--join", first.RPC)
	require.Error(t, err)
	require.Contains(t, out, "the token (--token or --token-file) is not")
}

// Nodes reach each other directly, whatever proxy the environment names.
func TestProxyIsIgnored(t *testing.T) {
	gotest.Slow(t)
	_, err := fastitest.Binary() // building it may need the real proxy
	require.NoError(t, err)
	// Go never sends requests for "localhost" or a loopback address to a proxy, but it does send
	// those for another spelling of the name.
	const host = "LocalHost"
	var diverted atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		diverted.Add(1)
		w.WriteHeader(http.StatusForbidden)
	}))
	defer proxy.Close()
	for _, name := range []string{"HTTPS_PROXY", "https_proxy"} {
		t.Setenv(name, proxy.URL)
	}
	for _, name := range []string{"NO_PROXY", "no_proxy"} {
		t.Setenv(name, "")
	}
	start := func(dir string, args ...string) *fastitest.Server {
		address := fastitest.FreeAddress(t)
		_, port, _ := net.SplitHostPort(address)
		return fastitest.Start(t, append(args, "--data", dir, "--cache", "16MiB", "--rpc", address, "--advertise", net.JoinHostPort(host, port))...)
	}
	dir := t.TempDir()
	first := start(dir)
	token, err := fastitest.Run(t, "token", "--data", dir)
	require.NoError(t, err)
	second := start(t.TempDir(), "--join", first.RPC, "--token", token)
	require.Eventually(t, func() bool {
		return diverted.Load() > 0 || strings.Contains(second.Log(), "this node stores the metadata")
	}, time.Minute, 20*time.Millisecond)
	require.Zero(t, diverted.Load())
}
