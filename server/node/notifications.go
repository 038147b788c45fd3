package node

import (
	"context"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/notify"
)

// openNotifications starts the hub of LISTEN and NOTIFY. It outlives managers and coordinators.
func (n *Node) openNotifications() {
	router := n.routing.router
	system := router.Group(schema.SystemGroup)
	n.notifications = notify.NewHub(notify.Options{
		Self: n.self.Node, Network: router.Network(), Mux: router.Mux(),
		Manager: func(ctx context.Context, refresh bool) (schema.NodeID, error) {
			if refresh && system.Local() == nil {
				system.Refresh(ctx)
			}
			return system.Leader(ctx)
		},
		Confirm: func(ctx context.Context, term uint64) error {
			if g := n.host.Group(schema.SystemGroup); g != nil {
				return g.Confirm(ctx, term)
			}
			return replica.ErrNotLeader
		},
		SharesTurns: func() bool { return n.cluster.View().Level() >= cluster.LevelNotifyTurns },
		Dead: func(node schema.NodeID, epoch uint64) bool {
			return n.registry.View().Dead(live.Coordinator{Node: node, Epoch: epoch})
		},
	})
	n.onClose(func(context.Context) error { n.notifications.Close(); return nil })
}
