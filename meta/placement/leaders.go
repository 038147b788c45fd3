package placement

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/cluster"
)

// minLeaderGain is the least by which handovers must lower the bytes that a node leads.
const minLeaderGain = 2 << 20

// leaderships is who leads the groups of one state. Open and sealed groups are evened out
// separately, because only the open ones take new shards.
type leaderships map[*node][]*group

// placeLeaders plans the handovers. With byBytes it also evens out the bytes that the nodes lead.
func (p *planner) placeLeaders(byBytes bool) {
	led := map[cluster.GroupState]leaderships{cluster.GroupOpen: {}, cluster.GroupSealed: {}, cluster.GroupSystem: {}}
	for _, g := range p.groups {
		if g.leader != nil {
			led[g.State][g.leader] = append(led[g.State][g.leader], g)
		}
	}
	for _, g := range p.groups {
		p.relieve(g, led[g.State])
		if g.system() { // so that a draining manager hands both groups to the same node
			p.leadHome(led[cluster.GroupOpen])
		}
	}
	if p.electing() {
		return
	}
	for _, state := range []cluster.GroupState{cluster.GroupOpen, cluster.GroupSealed} {
		p.evenLeaders(led[state])
	}
	if byBytes && !slices.ContainsFunc(p.groups, func(g *group) bool { return g.handing || g.changed }) {
		p.evenLedBytes(led)
	}
}

// electing reports whether leaders are changing by themselves at the moment. A handover pauses the
// group's writes, so balancing waits until the picture is clear.
func (p *planner) electing() bool {
	return slices.ContainsFunc(p.nodes, func(n *node) bool { return n.Data && n.member() && !n.live && !n.Down }) ||
		slices.ContainsFunc(p.groups, func(g *group) bool { return g.leader == nil && p.hasLiveMajority(g.Replicas) })
}

// successors returns the nodes to which the leader of g can hand it now.
func (p *planner) successors(g *group) (nodes []*node) {
	if !g.agreed() || g.handing {
		return nil
	}
	for _, r := range g.members() {
		if n := p.node(r); r.Voter() && n != g.leader && n.live && n.State == cluster.NodeActive && n.belongs(g) && g.caughtUp(r) {
			nodes = append(nodes, n)
		}
	}
	// A sick node takes a group only from a leader that has to go and has no other successor.
	if g.leader.State == cluster.NodeActive || slices.ContainsFunc(nodes, func(n *node) bool { return !n.Sick }) {
		nodes = slices.DeleteFunc(nodes, func(n *node) bool { return n.Sick })
	}
	slices.SortFunc(nodes, func(a, b *node) int { return cmp.Compare(rank(g, a), rank(g, b)) })
	return nodes
}

func (p *planner) handOver(g *group, to *node, led leaderships) {
	p.plan.Handovers = append(p.plan.Handovers, Handover{Group: g.ID, From: g.leader.ID, To: to.ID})
	led[g.leader] = slices.DeleteFunc(slices.Clone(led[g.leader]), func(x *group) bool { return x == g })
	led[to] = append(led[to], g)
	g.leader, g.handing = to, true
}

// relieve takes a group away from a leader that is draining or being decommissioned.
func (p *planner) relieve(g *group, led leaderships) {
	if g.leader == nil || g.leader.State == cluster.NodeActive {
		return
	}
	nodes := p.successors(g)
	// The home group follows the manager, which takes a copy of it unless the new manager has a replica.
	if lacksHome := func(n *node) bool { return p.home.on(n.ID) == nil }; g.system() && p.home != nil {
		if near := slices.DeleteFunc(slices.Clone(nodes), lacksHome); len(near) > 0 {
			nodes = near
		}
	}
	if len(nodes) > 0 {
		p.handOver(g, slices.MinFunc(nodes, func(a, b *node) int { return cmp.Compare(len(led[a]), len(led[b])) }), led)
	}
}

// evenLeaders hands groups over until no node could pass one on to a node that leads two fewer.
func (p *planner) evenLeaders(led leaderships) {
	nodes := p.servingNodes()
	for moved := len(nodes) > 0; moved; {
		slices.SortStableFunc(nodes, func(a, b *node) int { return cmp.Compare(len(led[b]), len(led[a])) })
		fewest := len(led[nodes[len(nodes)-1]])
		moved = slices.ContainsFunc(nodes, func(from *node) bool { return len(led[from]) >= fewest+2 && p.shedLeader(from, led) })
	}
}

// shedLeader lowers the number of groups that a node leads by one. A group can only go to one of
// its own voters, so this searches breadth-first for a chain of handovers that ends at a node with
// at least two fewer. The nodes in between take one group and give one.
func (p *planner) shedLeader(from *node, led leaderships) bool {
	via := map[*node]*group{from: nil} // the group that each reached node would take
	for level := []*node{from}; len(level) > 0; {
		var next []*node
		for _, n := range level {
			for _, g := range led[n] {
				if !p.mayRebalance(g) {
					continue
				}
				for _, to := range p.successors(g) {
					if _, seen := via[to]; !seen {
						via[to] = g
						next = append(next, to)
					}
				}
			}
		}
		if level = next; len(level) == 0 {
			break
		}
		if to := slices.MinFunc(level, func(a, b *node) int { return cmp.Compare(len(led[a]), len(led[b])) }); len(led[from])-len(led[to]) >= 2 {
			for to != from {
				giver := via[to].leader
				p.handOver(via[to], to, led)
				to = giver
			}
			return true
		}
	}
	return false
}

// evenLedBytes plans one exchange of leaders if a node leads 20 % more or fewer bytes than the mean.
// Scans run at the leaders, so a new node that led only new, empty groups would get no work.
func (p *planner) evenLedBytes(led map[cluster.GroupState]leaderships) {
	nodes, bytes := p.servingNodes(), map[*node]int64{}
	var mean int64
	for _, g := range p.groups {
		if g.leader != nil && g.leader.serving() {
			bytes[g.leader] += g.lead.Bytes
			mean += g.lead.Bytes / int64(len(nodes))
		}
	}
	slices.SortStableFunc(nodes, func(a, b *node) int { return cmp.Compare(bytes[b], bytes[a]) })
	for _, from := range nodes {
		if bytes[from] <= mean {
			return
		}
		best := exchange{gain: max(minLeaderGain, mean/10)}
		for _, give := range from.groups {
			if give.leader != from || !p.mayRebalance(give) {
				continue
			}
			peers := led[give.State]
			for _, to := range p.successors(give) {
				// One idle node among many raises the others by less than 20 %, so it counts by itself.
				if !overloaded(bytes[from], mean) && bytes[to] >= mean-mean/5 {
					continue
				}
				if len(peers[from]) > len(peers[to]) {
					best.consider(to, give, nil, bytes[from]-bytes[to])
				}
				for _, take := range peers[to] {
					if p.mayRebalance(take) && slices.Contains(p.successors(take), from) {
						best.consider(to, give, take, bytes[from]-bytes[to])
					}
				}
			}
		}
		if best.give == nil {
			continue
		}
		p.handOver(best.give, best.to, led[best.give.State])
		if best.take != nil {
			p.handOver(best.take, from, led[best.take.State])
		}
		return
	}
}
