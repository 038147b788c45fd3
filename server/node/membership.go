package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/config"
)

const (
	// manageMembersEvery is how often the manager checks the members of the metadata store.
	manageMembersEvery = 500 * time.Millisecond
	// followEvery is how often a node looks at its own descriptor.
	followEvery = 250 * time.Millisecond
	// farewell is how long a node goes on after it has learned that it is dead, so that a client that
	// follows the decommission through this very node sees it complete.
	farewell = 2 * time.Second
)

// repeatedFailure lets a periodic job log the same failure only once in a row.
type repeatedFailure struct{ last string }

// isNew takes the result of a run, and reports whether it is a failure that should be logged.
func (r *repeatedFailure) isNew(ctx context.Context, err error) bool {
	last := r.last
	if r.last = ""; err != nil {
		r.last = err.Error()
	}
	return err != nil && ctx.Err() == nil && r.last != last
}

// membershipManager is the manager's job that chooses the voters of the metadata store, and raises
// the cluster's level after an upgrade. cluster.NextMetaStep makes the decisions.
type membershipManager struct {
	n *Node
	// downSince is when this manager first saw each node down. A new manager restarts the wait.
	downSince map[schema.NodeID]time.Time
}

func (m *membershipManager) run(ctx context.Context) error {
	err := m.n.raiseLevel(ctx)
	if err == nil {
		err = errors.Join(m.reconcile(ctx), m.retireLostGateways(ctx), m.n.fenceOutdated(ctx))
	}
	return err
}

// reconcile takes steps until none is left or one fails.
func (m *membershipManager) reconcile(ctx context.Context) error {
	n := m.n
	if nodes := n.cluster.View().Nodes(); len(nodes) == 1 && nodes[0].MetaVoter {
		return nil // spares a single node the reads
	}
	for {
		members, err := n.meta.Members(ctx)
		if err != nil {
			return err
		}
		view, err := n.cluster.Newest(ctx)
		if err != nil {
			return err
		}
		step := cluster.NextMetaStep(cluster.MetaState{
			Nodes: view.Nodes(), Members: members, Lost: m.lostNodes(view),
			Answers: func(x etcd.Member) bool { return n.meta.Answers(ctx, x) },
		})
		if step.Action == cluster.MetaNothing {
			return nil
		}
		if err := m.take(ctx, step); err != nil {
			return err
		}
	}
}

// lostNodes returns the nodes that have been down for so long that their replicas are rebuilt.
func (m *membershipManager) lostNodes(view *cluster.View) (lost []schema.NodeID) {
	now, before := time.Now(), m.downSince
	repairAfter := cmp.Or(m.n.opts.Config.RepairAfter, config.DefaultRepairAfter)
	m.downSince = map[schema.NodeID]time.Time{}
	for _, x := range view.Nodes() {
		if !x.Down {
			continue
		}
		m.downSince[x.ID] = cmp.Or(before[x.ID], now)
		if now.Sub(m.downSince[x.ID]) >= repairAfter || slices.Contains(view.Repairs(), x.ID) {
			lost = append(lost, x.ID)
		}
	}
	return lost
}

func (m *membershipManager) take(ctx context.Context, step cluster.MetaStep) (err error) {
	n := m.n
	switch step.Action {
	case cluster.MetaNothing:
	case cluster.MetaAppoint, cluster.MetaDismiss:
		return n.cluster.UpdateNode(ctx, step.Node.ID, func(x *cluster.Node) { x.MetaMember = step.Action == cluster.MetaAppoint })
	case cluster.MetaRecord:
		return n.cluster.UpdateNode(ctx, step.Node.ID, func(x *cluster.Node) { x.MetaVoter = step.Voter() })
	case cluster.MetaPromote:
		if err = n.meta.Promote(ctx, step.Member.ID); err == nil {
			n.log.Info("promoted a node to voter", slog.String("node", step.Member.Name))
		}
	case cluster.MetaRemove:
		if err = n.meta.Remove(ctx, step.Member.ID); err == nil {
			n.log.Info("removed a member of the metadata store", slog.String("node", step.Member.Name), slog.String("address", step.Member.Address))
		}
	}
	return err
}

// membershipFollower is every node's job that acts on the node's own descriptor. It starts a member
// of the metadata store when the node is appointed, and stops the node when it is dead.
type membershipFollower struct {
	n       *Node
	stopped bool
}

func (f *membershipFollower) run(ctx context.Context) error {
	n := f.n
	switch self := n.cluster.View().Node(n.self.Node); {
	case f.stopped:
	case self.State == cluster.NodeDead && !self.MetaMember, n.hasLostID(): // a voter stays until its successor votes
		f.stopped = true
		err := n.leaveCluster()
		select {
		case <-time.After(farewell):
			n.opts.OnStop(err)
		case <-ctx.Done():
		}
	case self.MetaMember && !self.Leaving() && !n.meta.IsMember():
		err := n.meta.Join(ctx)
		if err == nil {
			n.log.Info("this node stores the metadata from now on")
		}
		return err
	}
	return nil
}
