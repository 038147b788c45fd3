package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/clock"
)

// openClock starts to compare this node's clock with those of the others. The first comparison
// precedes the timestamp oracle, because timestamps can never return from the future.
func (n *Node) openClock(ctx context.Context) {
	o := clock.Options{Self: n.self.Node, Own: n.opts.Testing.Clock, Others: n.clockPeers}
	if o.Own == nil {
		o.Own = time.Now
	}
	if n.peers == nil {
		n.clock = clock.New(o)
		return
	}
	o.Call = n.peers.Call
	n.clock = clock.New(o)
	remove := n.mux.Handle(clock.Method, n.clock.Answer)
	n.onClose(func(context.Context) error { remove(); return nil })
	n.clock.Compare(ctx)
	wasWrong := false
	n.startJobs(&n.closers, vital("clocks", clock.CompareEvery, func(ctx context.Context) {
		n.clock.Compare(ctx)
		skew := n.clock.Skew()
		if skew != 0 && !wasWrong {
			n.log.Warn("this node's clock differs from the others; retention and row expiry go by their time", slog.Duration("ahead", skew))
		}
		wasWrong = skew != 0
	}))
}

// clockPeers returns the other members of the cluster.
func (n *Node) clockPeers() (ids []schema.NodeID) {
	for _, other := range n.cluster.View().Nodes() {
		if other.ID != n.self.Node && other.State != cluster.NodeDead {
			ids = append(ids, other.ID)
		}
	}
	return ids
}
