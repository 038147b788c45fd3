package syscat

import (
	"context"
	"errors"
	"math"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const nodeColumns = "node_id int4, name text, state text, version text, sql text, rpc text, roles text, boot_epoch int8, groups_led int4, " +
	"zone text, replicas int4, metadata text, disk_full bool, level int4, health text, moves_in int4, moves_out int4, safe_to_stop bool, " +
	"holds_level bool, cluster_level int4"

func (r *Reader) nodeRows() [][]vector.Datum {
	groups, health := r.monitor.Groups(r.q.Go), r.monitor.Health(r.q.Go)
	view := r.cluster.View()
	replicas := map[schema.NodeID]int{}
	for _, g := range view.Groups() {
		for _, r := range g.Replicas {
			replicas[r.Node]++
		}
	}
	// A node is down if the leaders of its groups have not heard from it. A node that no leader
	// lists, such as a gateway, is left to the manager's probes.
	led := map[schema.NodeID]int{}
	heard := map[schema.NodeID]bool{}
	for _, g := range groups {
		for _, r := range g.Replicas {
			node := schema.ReplicaNode(r.ID)
			heard[node] = heard[node] || r.Active
			if r.ID == g.Leader {
				led[node]++
			}
		}
	}
	movesIn, movesOut := map[schema.NodeID]int{}, map[schema.NodeID]int{}
	for _, m := range view.Moves() {
		movesIn[view.Leader(m.To)]++
		movesOut[view.Leader(m.From)]++
	}
	var rows [][]vector.Datum
	for _, n := range view.Nodes() {
		state := n.State.String()
		active, listed := heard[n.ID]
		switch {
		case n.State == cluster.NodeDead:
		case n.Epoch == 0:
			state = "joining"
		case n.Down || listed && !active && health[n.ID] == "": // a node that answers has only paused its replicas
			state = "down"
		}
		rows = append(rows, []vector.Datum{
			number(n.ID), text(n.Name), text(state), text(n.Version), text(n.SQL), text(n.RPC),
			text(roleNames(n)), number(n.Epoch), number(led[n.ID]),
			orNull(n.Zone == "", text(n.Zone)), number(replicas[n.ID]), text(metadataRole(n)), vector.BoolDatum(n.Full), number(n.Level),
			orNull(health[n.ID] == "", text(health[n.ID])), number(movesIn[n.ID]), number(movesOut[n.ID]),
			vector.BoolDatum(needFor(n, view, groups) == need{}), vector.BoolDatum(n.HoldsLevel && n.State != cluster.NodeDead), number(view.Level()),
		})
	}
	return rows
}

// roleNames returns the node's roles as --roles takes them.
func roleNames(n *cluster.Node) string {
	var roles []string
	if n.Data {
		roles = append(roles, "data")
	}
	if n.Meta {
		roles = append(roles, "meta")
	}
	if roles == nil {
		return "gateway"
	}
	return strings.Join(roles, ",")
}

// metadataRole returns the node's part in the metadata store.
func metadataRole(n *cluster.Node) string {
	switch {
	case n.MetaVoter:
		return "voter"
	case n.MetaMember:
		return "learner"
	}
	return "client"
}

const jobColumns = "kind text, node_id int4, state text, started timestamptz, groups_total int4, groups_left int4"

// jobRows has a row for each node that is or was drained or decommissioned. The row of a drain
// disappears when the drain is undone.
func (r *Reader) jobRows() [][]vector.Datum {
	view := r.cluster.View()
	var rows [][]vector.Datum
	for _, n := range view.Nodes() {
		left := view.WorkLeft(n)
		var kind string
		var done bool
		switch {
		case n.State == cluster.NodeDraining:
			// The operator stops the node next, so the other replicas must be able to go on without it.
			kind, done = "drain", left == 0 && !needFor(n, view, r.monitor.Groups(r.q.Go)).forNow
		case n.State == cluster.NodeDecommissioning:
			kind = "decommission"
		case n.State == cluster.NodeDead && n.StateSinceUs != 0: // a replaced node has no job
			kind, done = "decommission", !n.MetaMember
		default:
			continue
		}
		state := "running"
		if done {
			state = "done"
		}
		rows = append(rows, []vector.Datum{
			text(kind), number(n.ID), text(state), number(n.StateSinceUs), number(max(int(n.StateWork), left)), number(left),
		})
	}
	return rows
}

// requestNodeState returns the code of drain_node, undrain_node or decommission_node. The change
// takes effect at once and is not undone by a rollback. The manager does the work; see fasti.jobs.
func requestNodeState(state cluster.NodeState) code {
	return func(c *call) (vector.Datum, error) {
		return c.changeNode(func(ctx context.Context, id schema.NodeID) error { return c.cluster.RequestNodeState(ctx, id, state) })
	}
}

// checkOperator returns an error unless the caller is a superuser.
func (c *call) checkOperator() error {
	if me := c.roleNamed(c.q.Session.User); !me.ok() || !me.bool("rolsuper") {
		return sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied for function %s", c.sig.Name)
	}
	return nil
}

// changeNode runs a function whose argument is the ID of a node.
func (c *call) changeNode(change func(context.Context, schema.NodeID) error) (vector.Datum, error) {
	if err := c.checkOperator(); err != nil {
		return vector.NullDatum, err
	}
	id, err := c.number(0), cluster.ErrNoNode
	if id > 0 && id <= math.MaxUint16 {
		err = change(c.q.Go, schema.NodeID(id))
	}
	if errors.Is(err, cluster.ErrNoNode) {
		err = sqlerr.New(sqlerr.UndefinedObject, "node %d does not exist", id)
	}
	return vector.StringDatum(""), refusalError(err)
}

// refusalError gives a *cluster.RefusedError its SQLSTATE.
func refusalError(err error) error {
	if refused, ok := errors.AsType[*cluster.RefusedError](err); ok {
		return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "%s", refused.Reason)
	}
	return err
}

// rotateSecret is rotate_secret. Like a change of a node's state, it is not undone by a rollback.
func (c *call) rotateSecret() (vector.Datum, error) {
	if err := c.checkOperator(); err != nil {
		return vector.NullDatum, err
	}
	if c.RotateSecret == nil {
		return vector.NullDatum, sqlerr.New(sqlerr.FeatureNotSupported, "%s needs a node", c.sig.Name)
	}
	report, err := c.RotateSecret(c.q.Go)
	return vector.StringDatum(report), err
}

// confirmClock is confirm_clock.
func (c *call) confirmClock() (vector.Datum, error) {
	err := c.checkOperator()
	if err == nil && c.ConfirmClock != nil {
		c.ConfirmClock()
	}
	return text(""), err
}
