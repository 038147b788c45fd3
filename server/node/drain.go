package node

import (
	"context"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// AdminApplication is the application_name of the fasti node command. A node that refuses new
// clients still lets it in, so that an operator can follow or undo a drain on the node itself. The
// name grants nothing else: the client logs in like any other.
const AdminApplication = "fasti node"

// state returns this node's state in the cluster.
func (n *Node) state() cluster.NodeState { return n.cluster.View().Node(n.self.Node).State }

// takesClients reports whether the node is ready for new SQL clients.
func (n *Node) takesClients() bool {
	return n.started() && n.serves() && n.state() == cluster.NodeActive && !n.healer.Health().Stalled
}

// openSession is the function with which a pgwire.Server begins a session.
type openSession = func(context.Context, pgwire.Startup, func(name, value string)) (pgwire.Handler, error)

// unlessDraining wraps open so that it refuses new sessions while the node is not active. Drivers
// that were given several hosts try the next one after 57P03 (cannot_connect_now). A program that embeds
// the node has no other host, and needs its database to finish its work and to undrain the node.
func (n *Node) unlessDraining(open openSession) openSession {
	return func(ctx context.Context, st pgwire.Startup, status func(name, value string)) (pgwire.Handler, error) {
		application := st.Parameters["application_name"]
		isExempt := st.IsInProcess || application == AdminApplication || st.IsBackground && application == backupApplication
		if state := n.state(); state != cluster.NodeActive && !isExempt {
			return nil, sqlerr.New(sqlerr.CannotConnectNow, "node %d is %s and takes no new clients", n.self.Node, state).
				WithHint("Connect to another node of the cluster.")
		}
		return open(ctx, st, status)
	}
}
