package node

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// enrollEvery is how often the node that serves looks whether others have joined.
	enrollEvery = time.Second
	// nearby is how many entries a replica may be behind that gets a vote.
	nearby = 100
)

// enroller gives the nodes that have joined a replica of each group, and a vote once there are
// three of them: with two votes both nodes would be needed, which is less than one alone.
type enroller struct {
	n *Node
	// settled are the nodes that have their part.
	settled []schema.NodeID
}

func (e *enroller) run(ctx context.Context) {
	if err := e.enroll(ctx); err != nil && ctx.Err() == nil {
		e.n.log.Warn("nodes that have joined wait for their part", slog.Any("error", err))
	}
}

func (e *enroller) enroll(ctx context.Context) error {
	view := e.n.cluster.View()
	var nodes []schema.NodeID
	for _, n := range liveNodes(view) {
		if n.Epoch > 0 {
			nodes = append(nodes, n.ID)
		}
	}
	if len(nodes) == 1 || slices.Equal(nodes, e.settled) {
		return nil
	}
	// Votes come when all have caught up, those of the system group last: whoever it elects must be
	// able to lead the others.
	groups := e.n.host.Groups()
	groups = append(groups[1:], groups[0])
	whole := len(nodes) == nodesMax
	for _, vote := range []bool{false, true} {
		for _, g := range groups {
			if vote && !whole {
				return nil
			}
			have := view.Group(g.ID()).Replicas
			want := replicas(have, nodes, vote)
			if err := e.change(ctx, g, have, want); err != nil {
				return err
			}
			whole = whole && near(want, g.Info())
		}
		view = e.n.cluster.View()
	}
	e.settled = nodes
	return nil
}

func (e *enroller) change(ctx context.Context, g *replica.Group, have, want []cluster.Replica) error {
	if slices.Equal(have, want) {
		return nil
	}
	if err := g.Change(ctx, members(want)); err != nil {
		return err
	}
	return e.n.cluster.SetReplicas(ctx, g.ID(), want)
}

// liveNodes returns the nodes that have not been given up.
func liveNodes(v *cluster.View) []*cluster.Node {
	return slices.DeleteFunc(slices.Clone(v.Nodes()), func(n *cluster.Node) bool { return n.State == cluster.NodeDead })
}

// replicas returns what a group should have next: a learner on each node that is new, and with vote
// no learners. The id of a replica is that of its node.
func replicas(have []cluster.Replica, nodes []schema.NodeID, vote bool) []cluster.Replica {
	want := slices.DeleteFunc(slices.Clone(have), func(r cluster.Replica) bool { return !slices.Contains(nodes, r.Node) })
	for _, id := range nodes {
		if !slices.ContainsFunc(have, func(r cluster.Replica) bool { return r.Node == id }) {
			want = append(want, cluster.Replica{ID: uint64(id), Node: id, Learner: true})
		}
	}
	for i := range want {
		want[i].Learner = want[i].Learner && !vote
	}
	return want
}

// near reports whether the learners among the replicas have nearly all of the log.
func near(all []cluster.Replica, now replica.GroupInfo) bool {
	return !slices.ContainsFunc(all, func(w cluster.Replica) bool {
		return w.Learner && !slices.ContainsFunc(now.Replicas, func(r replica.ReplicaInfo) bool {
			return r.ID == w.ID && r.Active && r.Match+nearby > now.Last
		})
	})
}

func members(all []cluster.Replica) (m replica.Members) {
	for _, r := range all {
		if r.Learner {
			m.Learners = append(m.Learners, r.ID)
		} else {
			m.Voters = append(m.Voters, r.ID)
		}
	}
	return m
}
