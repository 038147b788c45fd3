package cluster

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/etcd"
)

// MetaAction is a kind of change to the membership of the metadata store.
type MetaAction uint8

// The actions of a MetaStep.
const (
	// MetaNothing means that the membership is right, or that it waits for a node.
	MetaNothing MetaAction = iota
	// MetaAppoint sets the node's MetaMember. The node then starts a member, as a learner.
	MetaAppoint
	// MetaDismiss clears the node's MetaMember.
	MetaDismiss
	// MetaPromote gives the member a vote.
	MetaPromote
	// MetaRemove removes the member from the metadata store.
	MetaRemove
	// MetaRecord copies the member's vote, or the lack of it, to the node's MetaVoter.
	MetaRecord
)

// MetaStep is one change to the membership of the metadata store.
type MetaStep struct {
	Action MetaAction
	// Node is nil if the step removes a member that belongs to no node.
	Node *Node
	// Member is zero if the node has none.
	Member etcd.Member
}

// Voter reports whether the step's member exists and votes.
func (s MetaStep) Voter() bool { return s.Member.ID != 0 && !s.Member.Learner }

// NextMetaStep returns the next step towards a metadata store that has a voting member on each of
// three nodes with the meta role. With fewer such nodes the store keeps a single voter. The caller
// reads the members before the nodes, so that no member's appointment is missing from the nodes.
// answers reports whether a member is up and has caught up; it is only called when that matters.
func NextMetaStep(nodes []*Node, members []etcd.Member, answers func(etcd.Member) bool) MetaStep {
	p := newMetaPlan(nodes, members, answers)
	for _, next := range []func() MetaStep{p.record, p.appoint, p.remove, p.promote} {
		if step := next(); step.Action != MetaNothing {
			return step
		}
	}
	return MetaStep{}
}

// metaPlan is the state from which NextMetaStep decides.
type metaPlan struct {
	nodes   []*Node
	answers func(etcd.Member) bool
	// memberOf maps a node to its member.
	memberOf map[*Node]etcd.Member
	// wanted are the nodes that should have a member. unwanted are the other members.
	wanted   []*Node
	unwanted []MetaStep
	voters   int
}

func newMetaPlan(nodes []*Node, members []etcd.Member, answers func(etcd.Member) bool) *metaPlan {
	p := &metaPlan{nodes: nodes, answers: answers, memberOf: map[*Node]etcd.Member{}}
	for _, n := range nodes {
		if n.MetaMember && n.Epoch > 0 && !n.Leaving() {
			p.wanted = append(p.wanted, n)
		}
	}
	for _, m := range members {
		if !m.Learner {
			p.voters++
		}
		// A member has no name until it has started. Its address may also be that of a dead node.
		i := slices.IndexFunc(nodes, func(n *Node) bool {
			return m.Name != "" && n.Name == m.Name || m.Name == "" && n.RPC == m.Address && n.State != NodeDead
		})
		var n *Node
		if i >= 0 {
			n = nodes[i]
			p.memberOf[n] = m
		}
		if !slices.Contains(p.wanted, n) {
			p.unwanted = append(p.unwanted, MetaStep{Action: MetaRemove, Node: n, Member: m})
		}
	}
	return p
}

func (p *metaPlan) step(a MetaAction, n *Node) MetaStep {
	return MetaStep{Action: a, Node: n, Member: p.memberOf[n]}
}

// record brings the descriptors up to date with the member list.
func (p *metaPlan) record() MetaStep {
	for _, n := range p.nodes {
		if s := p.step(MetaRecord, n); n.MetaVoter != s.Voter() {
			return s
		}
		// A node that leaves keeps the flag until its member is gone, since it must not stop before.
		if _, has := p.memberOf[n]; n.MetaMember && !has && !slices.Contains(p.wanted, n) {
			return p.step(MetaDismiss, n)
		}
	}
	return MetaStep{}
}

// appoint fills a vacant seat, or vacates one for which there is a better node.
func (p *metaPlan) appoint() MetaStep {
	if len(p.wanted) > Copies {
		// A decommission was undone after its successor had been appointed. Keep the voters.
		for _, n := range slices.Backward(p.wanted) {
			if !n.MetaVoter {
				return p.step(MetaDismiss, n)
			}
		}
		return p.step(MetaDismiss, p.wanted[Copies])
	}
	best := p.bestCandidate()
	if best == nil {
		return MetaStep{}
	}
	if len(p.wanted) < Copies {
		return p.step(MetaAppoint, best)
	}
	// Replace one seat at a time: that of a node that has given up the meta role, or that went down
	// before it got its vote.
	for _, n := range p.wanted {
		if !n.MetaVoter && (n.Down || !n.Meta) || !n.Meta && p.voters == Copies && len(p.unwanted) == 0 {
			return p.step(MetaDismiss, n)
		}
	}
	return MetaStep{}
}

// bestCandidate returns the node to appoint next, or nil. It prefers a zone that has no member yet,
// then a node that holds no data, then the oldest node.
func (p *metaPlan) bestCandidate() *Node {
	candidates := slices.DeleteFunc(slices.Clone(p.nodes), func(n *Node) bool {
		return !n.Meta || n.MetaMember || n.Epoch == 0 || n.State != NodeActive || n.Down
	})
	if len(candidates) == 0 {
		return nil
	}
	sharesZone := func(n *Node) uint64 {
		return bit(slices.ContainsFunc(p.wanted, func(w *Node) bool { return w.Zone == n.Zone }))
	}
	return slices.MinFunc(candidates, func(a, b *Node) int {
		return cmp.Or(cmp.Compare(sharesZone(a), sharesZone(b)), cmp.Compare(bit(a.Data), bit(b.Data)), cmp.Compare(a.ID, b.ID))
	})
}

// remove takes out a member that is no longer wanted. A voter that works stays until its successor
// votes. One that does not answer goes first, because etcd adds no member while a voter is missing.
func (p *metaPlan) remove() MetaStep {
	for _, s := range p.unwanted {
		if s.Member.Learner || p.voters > Copies || p.voters > 1 && len(p.wanted) >= Copies && !p.answers(s.Member) {
			return s
		}
	}
	return MetaStep{}
}

// promote gives a learner its vote. A single voter only gets company when two learners are ready,
// so that the store has two voters for no longer than the next step takes.
func (p *metaPlan) promote() MetaStep {
	if len(p.wanted) < Copies {
		return MetaStep{}
	}
	var ready []*Node
	for _, n := range p.wanted {
		if m := p.memberOf[n]; m.Learner && m.Name != "" && p.answers(m) {
			ready = append(ready, n)
		}
	}
	if len(ready) == 0 || p.voters+len(ready) < Copies {
		return MetaStep{}
	}
	return p.step(MetaPromote, ready[0])
}
