package rpc

import (
	"slices"

	"google.golang.org/grpc/connectivity"

	"github.com/dejaq/fasti/meta/schema"
)

// Unreachable returns, in order, the nodes to which the last attempt to connect has failed, or that
// need a relay. It knows only the nodes that this one has had a reason to call.
func (p *Peers) Unreachable() (nodes []schema.NodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, r := range p.nodes {
		// Each connection notices a silent node at its own time, and retries until it succeeds.
		states := []connectivity.State{r.conn.GetState(), r.calls.conn.GetState(), r.streams.conn.GetState()}
		if slices.Contains(states, connectivity.TransientFailure) || r.path.Load().via != 0 {
			nodes = append(nodes, id)
		}
	}
	slices.Sort(nodes)
	return nodes
}
