package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/meta/tick"
)

// Members are the replicas of a group, by their IDs in it. An ID is never used again. A replica that
// was removed, or has lost its stores, returns with a new ID.
type Members struct {
	// Voters decide; Learners only follow.
	Voters, Learners []uint64
}

// errChanging refuses a change of members while another is in progress, because Raft allows only one at
// a time.
var errChanging = errors.New("replica: another membership change is in progress")

// Change makes a group consist of the given members, in one step whatever their number
// (joint consensus), and returns when they are in charge. A new replica should be a learner
// until Info shows that its log has caught up. It returns ErrNoQuorum if too few of the
// voters to be are alive for the group to go on.
func (g *Group) Change(ctx context.Context, want Members) error { return g.ChangeInTerm(ctx, 0, want) }

// ChangeInTerm is Change on behalf of the leader of one term, or of any for 0. It returns
// ErrNotLeader once that term is over, because another leader may have made a newer change.
func (g *Group) ChangeInTerm(ctx context.Context, term uint64, want Members) error {
	for pause := g.h.opts.Tick / 16; ; pause = min(2*pause, g.h.opts.Tick) {
		l, err := g.current(ctx)
		if err != nil {
			return err
		}
		if term != 0 && l.term != term {
			return ErrNotLeader
		}
		done, err := l.change(ctx, want)
		// errChanging only says that an earlier change has not ended yet.
		if done || err != nil && !errors.Is(err, errChanging) {
			return err
		}
		// A change has begun: it ends by itself.
		if tick.Sleep(ctx, pause) != nil {
			return ctx.Err()
		}
	}
}

// change proposes the change of members that leads to want. done reports that no change was needed.
func (l *leader) change(ctx context.Context, want Members) (done bool, err error) {
	g := l.g
	ch, nothing := make(chan error, 1), make(chan struct{}, 1)
	p := &proposal{l: l, term: l.term, number: g.h.proposals.Add(1), done: func(r *result) { ch <- r.err }}
	g.m.mu.Lock()
	if !l.alive() {
		g.m.mu.Unlock()
		return false, g.h.closedOr(ErrNotLeader)
	}
	l.proposals[p.number] = p
	g.m.mu.Unlock()
	g.driver.post(func(in *letters) {
		in.calls = append(in.calls, func() {
			none, err := g.driver.proposeChange(p, want)
			if none {
				nothing <- struct{}{}
			}
			if none || err != nil {
				g.committer.finishProposal(p, err)
			}
		})
	})
	select {
	case err := <-ch:
		return len(nothing) > 0, err
	case <-ctx.Done():
		return false, unknown(ctx)
	}
}

// proposeChange proposes to Raft the difference between the present members and the wanted ones. none
// reports that they do not differ. Only the worker calls it.
func (d *driver) proposeChange(p *proposal, want Members) (none bool, err error) {
	if !d.leading || p.term != d.g.term.Load() {
		return false, errStale
	}
	s := d.raft.Status()
	if len(s.Config.Voters[1]) > 0 {
		return false, errChanging
	}
	var cs []*pb.ConfChangeSingle
	add := func(t pb.ConfChangeType, id uint64) {
		cs = append(cs, &pb.ConfChangeSingle{Type: t.Enum(), NodeId: &id})
	}
	alive := 0
	for _, id := range want.Voters {
		if id == d.g.log.Replica || d.heard(id) {
			alive++
		}
		if _, ok := s.Config.Voters[0][id]; !ok {
			add(pb.ConfChangeAddNode, id)
		}
	}
	for _, id := range want.Learners {
		if _, ok := s.Config.Learners[id]; !ok {
			add(pb.ConfChangeAddLearnerNode, id)
		}
	}
	for id := range s.Progress {
		if !slices.Contains(want.Voters, id) && !slices.Contains(want.Learners, id) {
			add(pb.ConfChangeRemoveNode, id)
		}
	}
	switch {
	case len(cs) == 0:
		return true, nil
	case alive <= len(want.Voters)/2:
		return false, ErrNoQuorum
	}
	typ, data, err := pb.MarshalConfChange(&pb.ConfChangeV2{Changes: cs, Context: appendUint64s(nil, p.number)})
	if err != nil {
		return false, err
	}
	m := &pb.Message{Type: pb.MsgProp.Enum(), From: &d.g.log.Replica, Entries: []*pb.Entry{{Type: &typ, Data: data}}}
	if err := d.raft.Step(m); err != nil {
		return false, fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	if m.Entries[0].GetType() != typ {
		return false, errChanging // raft puts an empty entry in the place of a change that it refuses
	}
	return false, nil
}

// Changing reports whether the group is in the middle of a change of its members.
func (g *Group) Changing() bool {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	return len(g.m.members.GetVotersOutgoing()) > 0
}

// Bytes returns the size of the group's live rows and index entries. Unlike the size on disk it
// leaves out staged writes and old versions, and does not change with compactions.
func (g *Group) Bytes() (total int64) {
	for _, t := range g.Tables(0) {
		total += t.Bytes
	}
	return total
}

// Voters returns Raft's voters as far as this replica has applied its log. It returns nil during a
// change of the voters. The caller must not modify the result.
func (g *Group) Voters() []uint64 {
	if voters := g.voters.Load(); voters != nil {
		return *voters
	}
	return nil
}

// Applied returns the index of the last applied entry. Unlike Info it does not wait for Raft.
func (g *Group) Applied() uint64 {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	return g.m.applied
}

// Transfer hands the leadership over to another replica, and returns when this one has
// lost it.
func (g *Group) Transfer(ctx context.Context, to uint64) error {
	l, err := g.current(ctx)
	if err != nil {
		return err
	}
	defer l.settleReliance(ctx)()
	for {
		g.driver.post(func(in *letters) {
			in.calls = append(in.calls, func() { g.driver.raft.TransferLeader(to) })
		})
		select {
		case <-l.lost:
			return g.h.closedOr(nil)
		case <-time.After(electionTicks * g.h.opts.Tick): // raft gives up after as long
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Leave hands over all groups that are led here and have another live voter, so that nobody has to
// wait for an election when this Host closes.
func (h *Host) Leave(ctx context.Context) error {
	groups := h.list()
	errs := make([]error, len(groups))
	var wg sync.WaitGroup
	for i, g := range groups {
		wg.Go(func() {
			if to := g.successor(); to != 0 {
				errs[i] = g.Transfer(ctx, to)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// successor returns a live voter other than this replica that has the most of the log, or 0. Among
// equals the choice depends on the group, so that one node does not inherit all groups.
func (g *Group) successor() uint64 { return g.Successor(func(uint64) bool { return true }) }

// Successor returns the best replica to hand the group to among those that are fit, or 0.
func (g *Group) Successor(fit func(replica uint64) bool) uint64 {
	var best []uint64
	var match uint64
	for _, r := range g.Info().Replicas {
		// Among the active voters, those with the longest log take over soonest.
		if r.ID == g.Replica() || r.Learner || !r.Active || r.Match < match || !fit(r.ID) {
			continue
		}
		if r.Match > match {
			best, match = nil, r.Match
		}
		best = append(best, r.ID)
	}
	if len(best) == 0 {
		return 0
	}
	return best[int(g.id)%len(best)]
}
