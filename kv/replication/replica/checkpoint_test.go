package replica

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
)

// queuePair is a leader and a learner, whose first shard is in the directory of both.
type queuePair struct {
	t                *testing.T
	leader, follower *node
}

func newQueuePair(t *testing.T, edit func(*Options)) queuePair {
	t.Helper()
	n := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}, keep: 1 << 20, edit: func(o *Options) {
		// A checkpoint has to be sent within a few ticks, also on a busy machine.
		if o.DirectoryBytes, o.Tick = 64<<10, 100*time.Millisecond; edit != nil {
			edit(o)
		}
	}}
	oracle := newTestOracle()
	p := queuePair{t, n.start(t, store.MemFS(), oracle, 1, 1), n.start(t, store.MemFS(), oracle, 2)}
	t.Cleanup(func() { n.stop(1); n.stop(2) })
	require.NoError(t, p.leader.g(1).Change(ctx, Members{Voters: []uint64{1}, Learners: []uint64{2}}))
	p.leader.openShards(0, 1)
	p.awaitFollower()
	p.leader.journalShard(1)
	p.follower.journalShard(1)
	p.leader.mustCommit(1, insert("busy", "0"), insert("waits", "for long"))
	return p
}

func (p queuePair) awaitFollower() {
	applied := p.leader.g(1).Applied()
	eventually(p.t, "the follower has caught up", func() bool { return p.follower.g(1).Applied() >= applied })
}

// makeGarbage writes enough for a checkpoint.
func (p queuePair) makeGarbage() {
	for range 24 {
		p.leader.mustCommit(1, update("busy", strings.Repeat("x", 500)))
	}
}

func (p queuePair) trim(h Horizons) {
	_, err := p.leader.g(1).Trim(ctx, h)
	require.NoError(p.t, err)
	p.awaitFollower()
}

// tryCheckpoint gives the leader reason for a checkpoint, and reports whether the follower is append-only afterwards.
func (p queuePair) tryCheckpoint() bool {
	p.makeGarbage()
	p.trim(Horizons{All: p.leader.oracle.now()})
	return p.follower.g(1).m.rows.NeedsRebuild()
}

func TestCheckpointMakesOnlyFollowersAppendOnly(t *testing.T) {
	t.Parallel()
	p := newQueuePair(t, nil)
	require.True(t, p.tryCheckpoint())
	require.False(t, p.leader.g(1).m.rows.NeedsRebuild())
}

func TestFastFailover(t *testing.T) {
	t.Parallel()
	require.False(t, newQueuePair(t, func(o *Options) { o.FastFailover = o.Node == 2 }).tryCheckpoint())
}

// A follower rebuilds its shards before a planned transfer, and otherwise when it is elected.
func TestRebuildForLeading(t *testing.T) {
	t.Parallel()
	for _, isPlanned := range []bool{true, false} {
		p := newQueuePair(t, nil)
		require.True(t, p.tryCheckpoint())
		require.NoError(t, p.leader.g(1).Change(ctx, Members{Voters: []uint64{1, 2}}))
		g, journal := p.leader.g(1), p.follower.g(1).m.rows
		eventually(t, "the leader knows that", func() bool { return g.Info().Replicas[1].IsAppendOnly })
		if isPlanned {
			g.PrepareTransfer(ctx)
			require.False(t, journal.NeedsRebuild())
		}
		require.NoError(t, g.Transfer(ctx, 2))
		eventually(t, "the new leader has rebuilt the shard", func() bool { return !journal.NeedsRebuild() })
		require.Equal(t, "for long", p.follower.peek(1, p.leader.oracle.now(), "waits"))
	}
}

// A follower skips a checkpoint that would take versions from an open snapshot.
func TestCheckpointBesideSnapshot(t *testing.T) {
	t.Parallel()
	p := newQueuePair(t, nil)
	p.awaitFollower()
	past := p.leader.oracle.now()
	snapshot := p.follower.Rows().Snapshot(p.follower.data.Mark(), nil, 1, past)
	defer func() { require.NoError(t, snapshot.Close()) }()
	p.tryCheckpoint()
	seeker := mvcc.NewSeeker(snapshot)
	defer func() { require.NoError(t, seeker.Close()) }()
	version, err := seeker.Get(append(keys.AppendRowPrefix(nil, 1, sh(1, 0)), []byte("busy\x00")...), mvcc.Query{At: past})
	value := version.Value
	require.NoError(t, err)
	require.Equal(t, "0", string(value))
}

// A follower that has collected a tombstone does not store the row below it, although a later leader
// with a lower horizon lists that row.
func TestCheckpointBelowFollowersHorizon(t *testing.T) {
	t.Parallel()
	p := newQueuePair(t, nil)
	p.makeGarbage()
	low := p.leader.oracle.now()
	p.leader.mustCommit(1, remove("waits"))
	p.leader.mustCommit(1, update("busy", "1"))
	p.awaitFollower()
	g := p.follower.g(1)
	_, err := g.m.rows.Trim(ctx, Horizons{All: p.leader.oracle.now()}, func() error { return nil }, nil)
	require.NoError(t, err)
	p.trim(Horizons{All: low})
	require.Empty(t, p.follower.peek(1, p.leader.oracle.now(), "waits"))
}
