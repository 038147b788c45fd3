package cluster

import (
	"testing"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestGatewayTakesOverItsAddress kills a gateway, and starts one at its address with or without a new
// directory. None of them needs --replace, and none leaves a predecessor behind.
func TestGatewayTakesOverItsAddress(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartNodes(t, fastitest.NodeSpec{})
	address := fastitest.FreeAddress(t)
	for _, storage := range []string{"--data=" + t.TempDir(), "--in-memory", "--in-memory", "--data=" + t.TempDir()} {
		gateway := fastitest.Start(t, storage, "--roles", "gateway", "--rpc", address, "--join", c.Nodes[0].Advertised, "--token", c.Token)
		fastitest.AwaitValue(t, gateway.DSN(), "SELECT count(*)::text FROM fasti.nodes WHERE state <> 'dead'", "2")
		gateway.Kill()
	}
}
