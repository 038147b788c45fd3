package monitor

import (
	"cmp"
	"context"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
)

type nodeHealth struct {
	Node     schema.NodeID
	Warnings []string
}

// Health returns "ok", or the faults and repairs, for each node that answers.
func (m *Monitor) Health(ctx context.Context) map[schema.NodeID]string {
	answers, _ := m.health.askAll(ctx, viewTimeout, struct{}{})
	health := map[schema.NodeID]string{}
	for _, a := range answers {
		health[a.Node] = cmp.Or(strings.Join(a.Warnings, "; "), "ok")
	}
	return health
}

func (m *Monitor) localHealth(context.Context, struct{}) (nodeHealth, error) {
	return nodeHealth{m.opts.Router.Self(), m.opts.Warnings()}, nil
}
