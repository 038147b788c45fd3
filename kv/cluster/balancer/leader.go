package balancer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

const (
	// changeTimeout limits one attempt to change Raft's members.
	changeTimeout = 10 * time.Second
	// lockWait is how long a leader waits for the holders of row locks before a handover.
	lockWait = time.Second
	// transferTimeout limits a handover. It is just below the time after which Raft gives up.
	transferTimeout = 900 * time.Millisecond
	// handOverPause follows a failed handover, because the group takes no writes during one.
	handOverPause = 5 * time.Second
	// maxLag is by how many log entries a replica may trail and still count as caught up.
	maxLag = 256
)

// leadership is the agent's state for one term in which this node leads a group. Agent.mu guards it.
type leadership struct {
	group *replica.Group
	term  uint64
	// agreed is the newest generation of the descriptor that Raft's members are known to equal.
	agreed uint64
	// handingTo is the node that should become the leader, 0 for none.
	handingTo schema.NodeID
	// busy is set while a goroutine works on the group.
	busy bool
}

// syncLeaders starts a goroutine for each group that is led here and has work to do. A group
// without a quorum must not hold up the others.
func (a *Agent) syncLeaders(ctx context.Context) error {
	view := a.opts.Cluster.View()
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.leads, func(_ schema.GroupID, l *leadership) bool { return l.group.Serving() != l.term })
	for _, g := range a.opts.Host.Groups() {
		term, desc := g.Serving(), view.Group(g.ID())
		if term == 0 || desc == nil {
			continue
		}
		l := a.leads[g.ID()]
		if l == nil {
			l = &leadership{group: g, term: term}
			a.leads[g.ID()] = l
		}
		if isDown(view, a.opts.Cluster.Node()) && l.handingTo == 0 {
			l.handingTo = reachableHeir(view, g)
		}
		if l.busy || l.agreed >= desc.Generation && l.handingTo == 0 {
			continue
		}
		l.busy = true
		agreed, to := l.agreed, l.handingTo
		a.wg.Go(func() { a.work(ctx, l, desc, agreed, to) })
	}
	return nil
}

func isDown(view *cluster.View, id schema.NodeID) bool {
	n := view.Node(id)
	return n == nil || n.Down
}

// mustLeave reports whether a node has to give up its groups. Other nodes only do so to even out the load.
func mustLeave(view *cluster.View, id schema.NodeID) bool {
	return isDown(view, id) || view.Node(id).State != cluster.NodeActive
}

// reachableHeir returns the node that should take a group over from a leader that the manager has
// marked as down, or 0 if there is none. Such a leader can still reach its followers, so Raft keeps
// it. But it gets no commit timestamps, and the manager cannot ask it to hand over.
func reachableHeir(view *cluster.View, g *replica.Group) schema.NodeID {
	if g.ID() == schema.SystemGroup {
		return 0 // this node has become the manager, and will clear the mark
	}
	info := g.Info()
	voters := raftMembers(&info).Voters
	heirs := slices.DeleteFunc(caughtUp(&info), func(id uint64) bool {
		return !slices.Contains(voters, id) || isDown(view, schema.ReplicaNode(id))
	})
	if len(heirs) == 0 {
		return 0
	}
	return schema.ReplicaNode(heirs[int(g.ID())%len(heirs)])
}

// work does one step for a group: a handover if to is not 0, else a change of members.
func (a *Agent) work(ctx context.Context, l *leadership, desc *cluster.Group, agreed uint64, to schema.NodeID) {
	var err error
	if to != 0 {
		r, _ := desc.ReplicaOn(to)
		err = handOver(ctx, l, r.ID, mustLeave(a.opts.Cluster.View(), a.opts.Cluster.Node()))
	} else if generation, e := a.changeMembers(ctx, l, desc); e != nil {
		err = e
	} else {
		agreed = max(agreed, generation)
	}
	if err != nil && ctx.Err() == nil && l.group.Serving() == l.term {
		a.opts.Logger.Warn("failed to move a replica or a leader", groupAttr(desc.ID), slog.Any("error", err))
		_ = tick.Sleep(ctx, retryPause)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	l.busy, l.agreed = false, agreed
	if to != 0 {
		l.handingTo = 0
	}
}

// changeMembers makes Raft's members equal to the descriptor, and returns its generation. It
// returns 0 if it has handed the group over instead, because this replica has to leave.
func (a *Agent) changeMembers(ctx context.Context, l *leadership, desc *cluster.Group) (generation uint64, err error) {
	info := l.group.Info()
	have := raftMembers(&info)
	if want := members(desc); sameSet(have.Voters, want.Voters) && sameSet(have.Learners, want.Learners) && !l.group.Changing() {
		return desc.Generation, nil
	}
	change, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	// This node's view may be older than the descriptor that the previous leader has followed.
	view, err := a.opts.Cluster.Newest(change)
	if err != nil {
		return 0, err
	}
	if desc = view.Group(desc.ID); desc == nil {
		return 0, nil
	}
	want := members(desc)
	if slices.Contains(want.Voters, info.Replica) {
		return desc.Generation, l.group.ChangeInTerm(change, l.term, want)
	}

	// A leader that removed itself would leave the group without one until an election timeout.
	heirs := slices.DeleteFunc(caughtUp(&info), func(id uint64) bool { return !slices.Contains(want.Voters, id) })
	if len(heirs) == 0 {
		return 0, errors.New("no replica that stays has caught up")
	}
	if i := slices.IndexFunc(heirs, func(id uint64) bool { return slices.Contains(have.Voters, id) }); i >= 0 {
		return 0, handOver(ctx, l, heirs[i], true)
	}
	want.Voters = append(want.Voters, info.Replica) // the heir needs its vote first
	if err := l.group.ChangeInTerm(change, l.term, want); err != nil {
		return 0, err
	}
	return 0, handOver(ctx, l, heirs[0], true)
}

// handOver gives the group to another replica. That would end the transactions that hold row locks, so it waits
// for them, and only a handover that isNeeded goes on without them. If it does nothing, the manager asks again.
func handOver(ctx context.Context, l *leadership, to uint64, isNeeded bool) error {
	// This wait delays nobody. It spares a group with long transactions the pause of each attempt.
	if !isNeeded && !l.group.Locks().AwaitHolders(ctx, lockWait) {
		return nil
	}
	l.group.PrepareTransfer(ctx)
	if err := transfer(ctx, l, to, isNeeded); err != nil {
		_ = tick.Sleep(ctx, handOverPause)
		return fmt.Errorf("hand over to node %d: %w", schema.ReplicaNode(to), err)
	}
	return nil
}

// transfer is the part of handOver during which clients wait.
func transfer(ctx context.Context, l *leadership, to uint64, isNeeded bool) error {
	resume := l.group.Locks().HoldBack()
	defer resume()
	isFree := l.group.Locks().AwaitHolders(ctx, lockWait)
	info := l.group.Info()
	switch {
	case info.Term != l.term || !slices.Contains(caughtUp(&info), to) || !slices.Contains(raftMembers(&info).Voters, to):
		return nil
	case !isFree && !isNeeded:
		return errors.New("transactions still hold row locks")
	}
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	return l.group.Transfer(ctx, to)
}

// raftMembers returns the members that a group's leader has in Raft.
func raftMembers(info *replica.GroupInfo) (m replica.Members) {
	for _, r := range info.Replicas {
		if r.Learner {
			m.Learners = append(m.Learners, r.ID)
		} else {
			m.Voters = append(m.Voters, r.ID)
		}
	}
	return m
}

// caughtUp returns the replicas that answer the leader and have nearly all of its log.
func caughtUp(info *replica.GroupInfo) (ids []uint64) {
	for _, r := range info.Replicas {
		if r.Active && r.Match > 0 && r.Match+maxLag >= info.Committed {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

func sameSet(a, b []uint64) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(id uint64) bool { return !slices.Contains(b, id) })
}
