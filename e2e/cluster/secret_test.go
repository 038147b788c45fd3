package cluster

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/server/node/datadir"
	"github.com/dejaq/fasti/server/node/peer"
)

func tokenOf(t *testing.T, n *fastitest.ClusterNode) string {
	t.Helper()
	token, err := fastitest.Run(t, "token", "--data", n.Dir)
	require.NoError(t, err, token)
	return token
}

func tlsOf(t *testing.T, token string) *tls.Config {
	t.Helper()
	secret, err := peer.ParseToken(token)
	require.NoError(t, err)
	config, err := secret.TLS()
	require.NoError(t, err)
	return config
}

// dialWith connects to the RPC port of a node with a token.
func dialWith(t *testing.T, n *fastitest.ClusterNode, token, protocol string) (net.Conn, error) {
	t.Helper()
	config := tlsOf(t, token)
	config.NextProtos = []string{protocol}
	c, err := (&tls.Dialer{Config: config}).DialContext(t.Context(), "tcp", n.RPC)
	if err == nil {
		t.Cleanup(func() { _ = c.Close() })
	}
	return c, err
}

// Clients see no error during a rotation, and afterwards the old token is worthless.
func TestRotateSecret(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	w := startWorkload(t, c, 20*time.Millisecond)
	defer w.stop()
	w.awaitProgress()
	old := c.Token
	var held []net.Conn
	for _, n := range c.Nodes {
		conn, err := dialWith(t, n, old, "fasti-call") // the server has no timeout for these
		require.NoError(t, err)
		held = append(held, conn)
	}

	require.Equal(t, "the secret is rotated; fasti token prints the new one", nodeCommand(t, c.Nodes[1], "rotate-secret"))
	w.awaitProgress()
	c.Token = tokenOf(t, c.Nodes[0])
	require.NotEqual(t, old, c.Token)
	for i, n := range c.Nodes {
		require.Equal(t, c.Token, tokenOf(t, n))
		require.NoError(t, held[i].SetReadDeadline(time.Now().Add(time.Minute)))
		_, err := io.ReadAll(held[i])
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the connection must have ended")
		for _, protocol := range []string{"h2", "http/1.1", "fasti-meta", "fasti-call"} {
			_, err := dialWith(t, n, old, protocol)
			require.Error(t, err, protocol)
		}
		require.NotContains(t, n.Log(), c.Token)
	}
	_, err := fastitest.TryStart(t, "--data", t.TempDir(), "--join", c.Nodes[0].RPC, "--token", old)
	require.ErrorContains(t, err, "the token (--token or --token-file) is not")
	w.audit()
	delete(w.failures, "40001") // the workload's transfers conflict by design
	require.Empty(t, w.failures)

	// This node's flags still have the old token.
	c.Nodes[2].Stop(t)
	c.Nodes[2].Restart(t)
	awaitLog(t, c.Nodes[2].Server, "ignoring --token")
	fastitest.AwaitValue(t, c.Add(t, fastitest.NodeSpec{Roles: "gateway"}).DSN(), "SELECT count(*) FROM fasti.nodes", "4")

	// The salts of missing roles stay as they were, also on the node that has joined since.
	first, err := peer.ParseToken(old)
	require.NoError(t, err)
	require.Len(t, c.Nodes, 4)
	for _, n := range c.Nodes {
		identity, err := datadir.ReadIdentity(n.Dir)
		require.NoError(t, err)
		require.EqualValues(t, first, identity.DecoyKey())
	}
}

// sendStep sends one step of a rotation to a node, as a node does that then crashes.
func sendStep(t *testing.T, n *fastitest.ClusterNode, config *tls.Config, step string) error {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+n.RPC+"/fasti/secret", strings.NewReader(step))
	require.NoError(t, err)
	resp, err := (&http.Transport{TLSClientConfig: config, DisableKeepAlives: true}).RoundTrip(req)
	require.NoError(t, err)
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, errors.Join(err, resp.Body.Close()))
	if resp.StatusCode != http.StatusOK {
		return errors.New(string(body))
	}
	return nil
}

// An interrupted rotation is finished by repeating it. A node that is down meanwhile returns by itself
// if it has received the new secret, and otherwise with the new token.
func TestInterruptedRotation(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	spec := fastitest.NodeSpec{Args: []string{"--repair-after", "2s"}} // marks a node down sooner
	c := fastitest.StartNodes(t, spec, spec, spec)
	first, last := c.Nodes[0], c.Nodes[2]
	next := peer.NewSecret()
	encoded, err := json.Marshal(next)
	require.NoError(t, err)
	require.ErrorContains(t, sendStep(t, first, tlsOf(t, c.Token), `{"step": "accept", "secret": "AAAA"}`), "malformed")
	for _, n := range c.Nodes {
		require.NoError(t, sendStep(t, n, tlsOf(t, c.Token), fmt.Sprintf(`{"step": "accept", "secret": %s}`, encoded)))
	}
	require.Error(t, sendStep(t, first, tlsOf(t, c.Token), `{"step": "switch"}`), "only the new secret may send this step")
	withNext := tlsOf(t, next.Token())
	withNext.ServerName = next.Fingerprint() + "." + peer.ServerName
	require.NoError(t, sendStep(t, first, withNext, `{"step": "switch"}`))

	rotateWithoutLast := func() {
		last.Kill()
		fastitest.AwaitValue(t, c.Nodes[1].DSN(), "SELECT state FROM fasti.nodes WHERE node_id = 3", "down")
		require.Contains(t, nodeCommand(t, c.Nodes[1], "rotate-secret"), "node 3 is down")
	}
	rotateWithoutLast()
	require.Equal(t, next.Token(), tokenOf(t, first))
	require.NoError(t, sendStep(t, first, withNext, fmt.Sprintf(`{"step": "accept", "secret": %s}`, encoded)))
	identity, err := datadir.ReadIdentity(first.Dir)
	require.NoError(t, err)
	require.Nil(t, identity.Secrets().Next, "a repeated step must not reopen a finished rotation")
	last.Restart(t)
	require.Equal(t, next.Token(), tokenOf(t, last))
	fastitest.AwaitValue(t, last.DSN(), "SELECT state FROM fasti.nodes WHERE node_id = 3", "active")

	rotateWithoutLast()
	last.Launch(t)
	awaitLog(t, last.Server, "restart this node with the new token")
	last.Kill()
	require.Equal(t, next.Token(), tokenOf(t, last))
	last.Restart(t, "--token", tokenOf(t, first))
	require.Equal(t, tokenOf(t, first), tokenOf(t, last))
	fastitest.AwaitValue(t, last.DSN(), "SELECT count(*) FROM fasti.nodes WHERE state = 'active'", "3")
}
