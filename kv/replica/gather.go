package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// nearEntries is how far a replica may be behind to be given the leadership: the group takes
// no proposals until it has caught up.
const nearEntries = 1000

// gather hands the groups that are led here over to the node that leads the system group;
// the clock calls it.
func (h *Host) gather() {
	sys := h.Group(0)
	if h.opts.Beside == nil || sys == nil {
		return
	}
	lead := sys.leaderID.Load()
	if lead == 0 || lead == sys.log.Replica {
		return
	}
	for _, g := range h.list() {
		if g == sys || g.serving.Load() == 0 {
			continue
		}
		if to, ok := h.opts.Beside(g.id, lead); ok {
			g.post(func(in *letters) { in.calls = append(in.calls, func() { g.handOver(to) }) })
		}
	}
}

// handOver gives the leadership to a replica that can take it at once. The worker calls it.
func (g *Group) handOver(to uint64) {
	if !g.leading || !g.heard(to) || g.raft.BasicStatus().LeadTransferee != raft.None {
		return
	}
	g.raft.WithProgress(func(id uint64, typ raft.ProgressType, p tracker.Progress) {
		if id == to && typ == raft.ProgressTypePeer && p.State == tracker.StateReplicate && p.Match+nearEntries >= g.log.Last() {
			defer g.raft.TransferLeader(to)
		}
	})
}

// follow makes the groups here whose leader is silent elect one: this node has just been
// elected by the system group, and whoever led that has led them too.
func (h *Host) follow() {
	if h.opts.Beside == nil {
		return
	}
	for _, g := range h.list() {
		if g.id == 0 {
			continue
		}
		g.post(func(in *letters) {
			in.calls = append(in.calls, func() {
				at, known := g.lastHeard[g.leaderID.Load()]
				if g.raft.BasicStatus().RaftState == raft.StateFollower && (!known || g.ticks-at >= electionTicks-1) {
					_ = g.raft.Campaign()
				}
			})
		})
	}
}
