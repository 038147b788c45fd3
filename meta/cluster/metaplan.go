package cluster

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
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

// MetaState is what NextMetaStep decides from.
type MetaState struct {
	// Members must have been read before Nodes, so that no member's appointment is missing there.
	Members []etcd.Member
	Nodes   []*Node
	// Lost are the nodes that have been down for so long that a spare should take their vote.
	Lost []schema.NodeID
	// Answers reports whether a member is up and has caught up. It is only called when that matters.
	Answers func(etcd.Member) bool
}

// NextMetaStep returns the next step towards a metadata store that has a voting member on each of
// three or five nodes with the meta role. With fewer such nodes the store keeps a single voter.
func NextMetaStep(s MetaState) MetaStep {
	p := newMetaPlan(s)
	for _, next := range []func() MetaStep{p.record, p.appoint, p.remove, p.promote} {
		if step := next(); step.Action != MetaNothing {
			return step
		}
	}
	return MetaStep{}
}

// metaPlan is a MetaState whose members are matched with their nodes.
type metaPlan struct {
	MetaState
	// memberOf maps a node to its member.
	memberOf map[*Node]etcd.Member
	// wanted are the nodes that should have a member. unwanted are the other members.
	wanted   []*Node
	unwanted []MetaStep
	voters   int
	// seats is how many voters the store should have.
	seats int
}

func newMetaPlan(s MetaState) *metaPlan {
	p := &metaPlan{MetaState: s, memberOf: map[*Node]etcd.Member{}}
	for _, n := range s.Nodes {
		if n.MetaMember && n.Epoch > 0 && !n.Leaving() {
			p.wanted = append(p.wanted, n)
		}
	}
	for _, m := range s.Members {
		if !m.Learner {
			p.voters++
		}
		// A member has no name until it has started. Its address may also be that of a dead node.
		i := slices.IndexFunc(s.Nodes, func(n *Node) bool {
			return m.Name != "" && n.Name == m.Name || m.Name == "" && n.RPC == m.Address && n.State != NodeDead
		})
		var n *Node
		if i >= 0 {
			n = s.Nodes[i]
			p.memberOf[n] = m
		}
		if !slices.Contains(p.wanted, n) {
			p.unwanted = append(p.unwanted, MetaStep{Action: MetaRemove, Node: n, Member: m})
		}
	}
	p.seats = p.countSeats()
	return p
}

// countSeats returns five if five nodes can vote, and three otherwise.
func (p *metaPlan) countSeats() int {
	// etcd takes two learners at a time, so a single voter gets to five by way of three.
	if p.voters < Copies {
		return Copies
	}
	fit, spread, zones := 0, 0, map[string]int{}
	for _, n := range p.Nodes {
		canJoin := !n.Down && (n.MetaMember || n.State == NodeActive)
		if !n.Meta || n.Epoch == 0 || n.Leaving() || slices.Contains(p.Lost, n.ID) || !canJoin && (!n.MetaMember || !n.MetaVoter) {
			continue
		}
		if fit++; n.Zone != "" {
			zones[n.Zone]++
		}
		if zones[n.Zone] <= MaxCopies/2 {
			spread++
		}
	}
	// In zones a, a, a, b, c, three voters survive the loss of any zone, and five would not.
	if fit < MaxCopies || len(zones) >= Copies && spread < MaxCopies {
		return Copies
	}
	return MaxCopies
}

// inZone counts the wanted nodes in a zone. Nodes without a zone share it with nobody.
func (p *metaPlan) inZone(zone string) (count int) {
	for _, n := range p.wanted {
		if zone != "" && n.Zone == zone {
			count++
		}
	}
	return count
}

// leastNeeded returns the wanted node whose seat goes first.
func (p *metaPlan) leastNeeded() *Node {
	rank := func(n *Node) []uint64 {
		return []uint64{bit(n.Down), bit(!n.MetaVoter), bit(!n.Meta), uint64(p.inZone(n.Zone)), uint64(n.ID)}
	}
	return slices.MaxFunc(p.wanted, func(a, b *Node) int { return slices.Compare(rank(a), rank(b)) })
}

func (p *metaPlan) step(a MetaAction, n *Node) MetaStep {
	return MetaStep{Action: a, Node: n, Member: p.memberOf[n]}
}

// record brings the descriptors up to date with the member list.
func (p *metaPlan) record() MetaStep {
	for _, n := range p.Nodes {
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
	if len(p.wanted) > p.seats {
		// Fewer than five nodes are left, or a decommission was undone after its successor had been appointed.
		return p.step(MetaDismiss, p.leastNeeded())
	}
	best := p.bestCandidate()
	if best == nil {
		return MetaStep{}
	}
	if len(p.wanted) < p.seats {
		return p.step(MetaAppoint, best)
	}
	// A learner that is down or has given up the meta role is replaced at once. A voter is replaced
	// when it is lost or has given up the role, and only when the last change is complete.
	settled := p.voters == p.seats && len(p.unwanted) == 0
	for _, n := range p.wanted {
		// Two lost voters of five must both go, because etcd adds no member while a voter is missing.
		isLost := slices.Contains(p.Lost, n.ID) && (settled || p.seats == MaxCopies)
		if !n.MetaVoter && (n.Down || !n.Meta) || settled && !n.Meta || isLost || n.Down && p.hasSpareVoter() {
			return p.step(MetaDismiss, n)
		}
	}
	if n := p.redundantVoter(best); settled && n != nil {
		return p.step(MetaDismiss, n)
	}
	return MetaStep{}
}

// hasSpareVoter reports whether a shrinking store is about to remove a voter that could keep its seat.
func (p *metaPlan) hasSpareVoter() bool {
	return p.voters > p.seats && slices.ContainsFunc(p.Nodes, func(n *Node) bool { return n.MetaVoter && isCandidate(n) })
}

func isCandidate(n *Node) bool {
	return n.Meta && !n.MetaMember && n.Epoch > 0 && n.State == NodeActive && !n.Down
}

// redundantVoter returns a voter in whose place the spare would spread the votes more evenly over the
// zones. It returns nil while a voter is down, because etcd adds no member then.
func (p *metaPlan) redundantVoter(spare *Node) *Node {
	if n := p.leastNeeded(); spare.Zone != "" && !n.Down && p.inZone(n.Zone) > p.inZone(spare.Zone)+1 {
		return n
	}
	return nil
}

// bestCandidate returns the node to appoint next, or nil. It prefers the zone with the fewest members,
// then a node that holds no data, then the oldest node.
func (p *metaPlan) bestCandidate() *Node {
	candidates := slices.DeleteFunc(slices.Clone(p.Nodes), func(n *Node) bool { return !isCandidate(n) })
	if len(candidates) == 0 {
		return nil
	}
	sharesZone := func(n *Node) uint64 {
		// A node without a zone may be anywhere, so it is not known to add one.
		return max(bit(n.Zone == ""), uint64(p.inZone(n.Zone)))
	}
	return slices.MinFunc(candidates, func(a, b *Node) int {
		return cmp.Or(cmp.Compare(sharesZone(a), sharesZone(b)), cmp.Compare(bit(a.Data), bit(b.Data)), cmp.Compare(a.ID, b.ID))
	})
}

// remove takes out a member that is no longer wanted. A voter that works stays until its successor
// votes. One that does not answer goes first, because etcd adds no member while a voter is missing.
func (p *metaPlan) remove() MetaStep {
	for _, s := range p.unwanted {
		if s.Member.Learner || p.voters > 1 && len(p.wanted) >= Copies && !p.Answers(s.Member) {
			return s
		}
	}
	// A voter that has just crashed is not marked as down yet. Once it is, appoint gives its seat away.
	isSilent := func(n *Node) bool { return n.MetaVoter && !n.Down && !p.Answers(p.memberOf[n]) }
	if len(p.unwanted) > 0 && p.voters > p.seats && !slices.ContainsFunc(p.wanted, isSilent) {
		return p.unwanted[0]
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
		if m := p.memberOf[n]; m.Learner && m.Name != "" && p.Answers(m) {
			ready = append(ready, n)
		}
	}
	if len(ready) == 0 || p.voters+len(ready) < Copies {
		return MetaStep{}
	}
	return p.step(MetaPromote, ready[0])
}
