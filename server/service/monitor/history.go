package monitor

import (
	"context"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/vitals"
)

// NodeHistory is the last hour of one node.
type NodeHistory struct {
	Node    schema.NodeID
	Samples []vitals.Sample
}

// Histories returns the history of each node that answers. A node of an earlier release keeps none,
// and counts as silent.
func (m *Monitor) Histories(ctx context.Context) (all []NodeHistory, silent []*NodeError) {
	return m.history.askAll(ctx, viewTimeout, struct{}{})
}

func (m *Monitor) localHistory(context.Context, struct{}) (NodeHistory, error) {
	return NodeHistory{m.opts.Router.Self(), m.opts.Vitals.Samples()}, nil
}
