package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/dejaq/fasti/meta/cluster"
)

// A gateway needs no data directory. Without one it joins at each start, and leaves the cluster when it
// closes. After a crash, its successor at the same address takes its ID over, or the manager retires it.

// retireTimeout bounds how long a gateway that closes tries to tell the cluster.
const retireTimeout = 3 * time.Second

// isEphemeral reports whether this node is a member of a cluster that has no data directory.
func (n *Node) isEphemeral() bool { return n.opts.Config.Memory && len(n.opts.Config.Join) > 0 }

// hasLostID reports whether the cluster has given this gateway up, or passed its ID to another process.
// That happens to one that was frozen or cut off for long.
func (n *Node) hasLostID() bool {
	if !n.isEphemeral() {
		return false
	}
	self := n.cluster.View().Node(n.self.Node)
	return self.State == cluster.NodeDead || self.Epoch != n.cluster.Epoch() || self.RPC != n.advertised()
}

// retireSelf removes this gateway from the cluster. If that fails, the manager does it later.
func (n *Node) retireSelf(ctx context.Context) error {
	if n.hasLostID() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), retireTimeout)
	defer cancel()
	if err := n.cluster.Retire(ctx, n.cluster.View().Node(n.self.Node)); err != nil {
		n.log.Warn("failed to leave the cluster; the manager will remove this gateway", slog.Any("error", err))
	}
	return nil
}

// retireLostGateways removes the gateways without a directory that have been down for too long.
func (m *membershipManager) retireLostGateways(ctx context.Context) (err error) {
	view := m.n.cluster.View()
	for _, id := range m.lostNodes(view) {
		if x := view.Node(id); x.Ephemeral && x.State != cluster.NodeDead {
			err = errors.Join(err, m.n.cluster.Retire(ctx, x))
		}
	}
	return err
}

// checkVacated returns an error unless the applicant itself answers at its address, if a gateway
// without a directory has that address. The applicant would otherwise take the ID of one that still runs.
func (n *Node) checkVacated(ctx context.Context, address string) error {
	view, err := n.cluster.Newest(ctx)
	if err != nil {
		return err
	}
	for _, old := range view.Nodes() {
		if old.RPC != address || !old.Ephemeral || old.State == cluster.NodeDead {
			continue
		}
		switch status, err := askStatus(ctx, n.port.ClientTLS(), address); {
		case err != nil:
			return errors.New("it does not answer at " + address + " yet: " + err.Error())
		case status.Node != 0:
			return refuse("node %d is running at %s", status.Node, address)
		}
	}
	return nil
}
