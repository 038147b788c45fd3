package replica

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/meta/tick"
)

// This file carries the checkpoints of package rowstore through the log.

const (
	// rebuildTicks bounds how long PrepareTransfer waits.
	rebuildTicks = 50
	// checkpointTicks bounds the checkpoints of one trimming, and again its lists of predecessors,
	// because the node's other groups wait for it.
	checkpointTicks = 10
)

// checkpointSender returns the function that logs the checkpoints of one trimming, or nil unless this replica
// leads others. They do without a checkpoint that takes too long, or has a row that is too long for an entry.
func (g *Group) checkpointSender(ctx context.Context) func([]byte) bool {
	l := g.Local().leader
	// With FastFailover, followers keep their shards complete, and so need no checkpoints.
	if l == nil || !g.followed.Load() || g.h.opts.FastFailover {
		return nil
	}
	return l.optionalSender(ctx, cmdCheckpoint)
}

// optionalSender returns a function that logs commands which only save the followers work, and reports whether it
// has. It gives up checkpointTicks after its first call.
func (l *leader) optionalSender(ctx context.Context, cmd command) func([]byte) bool {
	var deadline time.Time
	return func(piece []byte) bool {
		deadline = cmp.Or(deadline, time.Now().Add(checkpointTicks*l.g.h.opts.Tick))
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		_, err := l.submit(ctx, cmd, len(piece), func(b []byte) []byte { return append(b, piece...) })
		return err == nil
	}
}

// applyCheckpoint applies a cmdCheckpoint if this replica is a follower.
func (m *machine) applyCheckpoint(body []byte) error {
	m.mu.Lock()
	isWanted := m.group != nil && m.group.leader == nil && !m.group.h.opts.FastFailover
	m.mu.Unlock()
	if !isWanted {
		return nil
	}
	return m.rows.ApplyCheckpoint(body)
}

// reportAppendOnly makes the answer to a heartbeat say whether this replica has append-only shards. Raft does
// not use RejectHint in such a message, so earlier releases ignore it.
func (d *driver) reportAppendOnly(m *Message) {
	if m.GetType() == pb.MsgHeartbeatResp && d.g.m.rows.NeedsRebuild() {
		m.RejectHint = new(uint64(1))
	}
}

// noteAppendOnly receives what reportAppendOnly has sent. The worker calls it.
func (d *driver) noteAppendOnly(m *Message) {
	switch {
	case m.GetType() != pb.MsgHeartbeatResp:
	case m.GetRejectHint() != 0:
		d.appendOnly[m.GetFrom()] = true
	default:
		delete(d.appendOnly, m.GetFrom())
	}
}

// PrepareTransfer has the followers rebuild their append-only shards while this replica still serves, so
// that readers need not wait after a Transfer. It gives up after a few seconds, because that only saves time.
func (g *Group) PrepareTransfer(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, rebuildTicks*g.h.opts.Tick)
	defer cancel()
	needsRebuild := func(r ReplicaInfo) bool { return r.IsAppendOnly && r.Active && !r.Learner }
	for l := g.Local().leader; l != nil && slices.ContainsFunc(g.Info().Replicas, needsRebuild); {
		// The entry is repeated, because another shard may have become append-only meanwhile.
		if _, err := l.submit(ctx, cmdRebuild, 0, func(b []byte) []byte { return b }); err != nil {
			return
		}
		if tick.Sleep(ctx, g.h.opts.Tick) != nil {
			return
		}
	}
}

// PrepareToLeave is PrepareTransfer for all groups that are led here.
func (h *Host) PrepareToLeave(ctx context.Context) {
	var wg sync.WaitGroup
	for _, g := range h.list() {
		wg.Go(func() { g.PrepareTransfer(ctx) })
	}
	wg.Wait()
}
