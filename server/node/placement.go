package node

import (
	"context"
	"log/slog"

	"github.com/dejaq/fasti/kv/cluster/balancer"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/placement"
)

// startAgent lets the manager give this node replicas and leaders, and publishes the groups that
// it leads. The agent stops before the layers that were started earlier.
func (n *Node) startAgent() {
	log := n.log.With(slog.String("component", "balancer"))
	n.health.cluster.Store(n.cluster)
	n.reporter = balancer.NewReporter(n.cluster, n.host, log)
	n.reporter.Quotas = n.catalog.Quotas()
	n.healer = n.newHealer()
	if n.opts.inspect != nil {
		return
	}
	n.startRescues()
	n.onClose(spawn(n.reporter.Run))
	n.onClose(spawn(n.healer.Run))
	agent := balancer.StartAgent(balancer.AgentOptions{
		Cluster: n.cluster, Host: n.host, Mux: &n.mux, Room: n.health.disk.Load().Spare, Health: n.healer.Health, Logger: log,
	})
	n.onClose(func(context.Context) error { agent.Close(); return nil })
}

// balance is the manager's job that places replicas and leaders. It returns when ctx ends.
func (n *Node) balance(ctx context.Context) {
	var others wire.Network
	if n.peers != nil {
		others = n.peers
	}
	balancer.Manage(ctx, balancer.ManagerOptions{
		Cluster: n.cluster, Network: wire.WithSelf(n.self.Node, &n.mux, others),
		Logger: n.log.With(slog.String("component", "balancer")),
		Policy: placement.Policy{RepairAfter: n.opts.Config.RepairAfter}, Background: n.jobs,
	})
}
