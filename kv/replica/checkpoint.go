package replica

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/kv/directory"
	"github.com/dejaq/fasti/kv/keys"
)

// This file carries the checkpoints of package directory through the log. With them, a follower only
// appends to the journal of a queue. The price is that it has to rebuild the shard before it answers reads.

const (
	// rebuildTicks bounds how long PrepareTransfer waits.
	rebuildTicks = 50
	// checkpointTicks bounds the checkpoints of one trimming, because the node's other groups wait for it.
	checkpointTicks = 10
)

// AllowCheckpoints sets the function that says whether all nodes can apply checkpoints. Until then none is sent.
func (h *Host) AllowCheckpoints(allowed func() bool) { h.checkpointsAllowed.Store(&allowed) }

func appendCheckpoint(dst []byte, c *directory.Checkpoint) []byte {
	dst = appendTS(appendTS(keys.AppendShard(dst, c.Shard), c.Cut), c.Horizon)
	return append(appendBlob(appendBlob(dst, c.From), c.To), c.Versions...)
}

func decodeCheckpoint(b []byte) (*directory.Checkpoint, error) {
	r := reader{b: b}
	shard := r.bytes(keys.ShardLen)
	c := &directory.Checkpoint{Cut: r.ts(), Horizon: r.ts(), From: r.blob(), To: r.blob()}
	if r.err != nil {
		return nil, r.err
	}
	c.Shard, c.Versions = keys.Shard(shard), r.b
	return c, c.Validate()
}

// sendCheckpoints logs a checkpoint of each shard that is due for one, if this replica leads others. The
// caller has just trimmed the shards, and still holds collector.trimTurn.
func (g *Group) sendCheckpoints(ctx context.Context, shards []directory.Garbage, h *Horizons) error {
	allowed, l := g.h.checkpointsAllowed.Load(), g.Local().leader
	if l == nil || !g.followed.Load() || g.h.opts.FastFailover || allowed == nil || !(*allowed)() {
		return nil
	}
	sending, cancel := context.WithTimeout(ctx, checkpointTicks*g.h.opts.Tick)
	defer cancel()
	for _, s := range shards {
		// A table's horizon can go back, for example when it gets a gc_ttl. The versions that were
		// visible there are then gone.
		horizon := h.Of(s.Shard.Table)
		if horizon < g.Forgot(s.Shard.Table) {
			continue
		}
		err := g.m.journal.Checkpoint(s.Shard, horizon, func(c *directory.Checkpoint) error {
			size := keys.ShardLen + 32 + len(c.From) + len(c.To) + len(c.Versions)
			_, err := l.submit(sending, cmdCheckpoint, size, func(b []byte) []byte { return appendCheckpoint(b, c) })
			return err
		})
		switch {
		case sending.Err() != nil:
			return ctx.Err() // an unfinished checkpoint does no harm
		case err != nil && !errors.Is(err, ErrTooLarge): // followers do without if a row is too long for an entry
			return err
		}
	}
	return nil
}

// applyCheckpoint applies a cmdCheckpoint if this replica is a follower and can use it.
func (m *machine) applyCheckpoint(body []byte) (err error) {
	c, err := decodeCheckpoint(body)
	if err != nil {
		return err
	}
	// If this replica has collected above the horizon, a listed version may be one whose tombstone is
	// gone. Storing it would bring a deleted row back.
	m.mu.Lock()
	isUsable := m.takesCheckpoints != nil && m.takesCheckpoints() && m.collector.forgot[c.Shard.Table] <= c.Horizon
	m.mu.Unlock()
	if !isUsable || m.journal.Shard(c.Shard) == nil {
		return nil
	}
	// A checkpoint removes versions, so reads below its horizon are refused first (I10).
	m.collector.raise(c.Horizon)
	r := collection{Horizons: Horizons{All: c.Horizon}, ctx: context.Background(), m: m, batch: m.data.NewBatch()}
	defer func() { err = errors.Join(err, r.batch.Close()) }()
	switch err := r.step(func() (int, error) { return 0, r.forgetShard(c.Shard) }); {
	case errors.Is(err, errPinned) || errors.Is(err, ErrClosed):
		return nil
	case err != nil:
		return err
	}
	return m.journal.ApplyCheckpoint(c)
}

// reportAppendOnly makes the answer to a heartbeat say whether this replica has append-only shards. Raft does
// not use RejectHint in such a message, so earlier releases ignore it.
func (g *Group) reportAppendOnly(m *Message) {
	if m.GetType() == pb.MsgHeartbeatResp && g.m.journal.HasAppendOnly() {
		m.RejectHint = new(uint64(1))
	}
}

// noteAppendOnly receives what reportAppendOnly has sent. The worker calls it.
func (g *Group) noteAppendOnly(m *Message) {
	switch {
	case m.GetType() != pb.MsgHeartbeatResp:
	case m.GetRejectHint() != 0:
		g.appendOnly[m.GetFrom()] = true
	default:
		delete(g.appendOnly, m.GetFrom())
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
		select {
		case <-time.After(g.h.opts.Tick):
		case <-ctx.Done():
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
