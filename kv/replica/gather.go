package replica

import (
	"context"
	"errors"
	"slices"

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
	if lead == 0 || lead == sys.log.replica {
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
		if id == to && typ == raft.ProgressTypePeer && p.State == tracker.StateReplicate && p.Match+nearEntries >= g.log.last.Load() {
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

// Leave hands the leadership of all groups over, as far as others can take it, so that
// nobody has to wait for an election when this Host closes.
func (h *Host) Leave(ctx context.Context) (err error) {
	system := h.heir()
	for _, g := range h.list() {
		if g.serving.Load() == 0 {
			continue
		}
		to, ok := system, g.id == 0
		if !ok && system != 0 && h.opts.Beside != nil {
			to, ok = h.opts.Beside(g.id, system)
		}
		if !ok {
			to = g.successor()
		}
		if to != 0 {
			err = errors.Join(err, g.Transfer(ctx, to))
		}
	}
	return err
}

// heir returns the replica of the system group, led here, on whose node the most groups have
// nearly all of the log; 0 for none.
func (h *Host) heir() (id uint64) {
	sys := h.Group(0)
	if sys == nil || sys.serving.Load() == 0 {
		return 0
	}
	ready := map[uint64]int{}
	for _, r := range sys.Info().Replicas {
		if r.ID == sys.log.replica || r.Learner || !r.Active {
			continue
		}
		ready[r.ID] = 1
		for _, g := range h.list() {
			to, ok := r.ID, g == sys
			if !ok && h.opts.Beside != nil {
				to, ok = h.opts.Beside(g.id, r.ID)
			}
			i := g.Info()
			if ok && slices.ContainsFunc(i.Replicas, func(r ReplicaInfo) bool { return r.ID == to && r.Match+nearEntries >= i.Last }) {
				ready[r.ID]++
			}
		}
		if ready[r.ID] > ready[id] {
			id = r.ID
		}
	}
	return id
}

// successor returns the other voter that has the most of the log, 0 for none.
func (g *Group) successor() (id uint64) {
	var match uint64
	for _, r := range g.Info().Replicas {
		if r.ID != g.log.replica && !r.Learner && r.Active && r.Match >= match {
			id, match = r.ID, r.Match
		}
	}
	return id
}
