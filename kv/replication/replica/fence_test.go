package replica

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// rowID returns the key that set turns into the row ID n<<8, because it appends a zero byte.
func rowID(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)[1:]) }

// repackAll replaces the whole range of a fence with one part.
func repackAll(f *Fence, asOf schema.Timestamp) (bool, error) {
	return f.Repack(ctx, asOf, f.Bound(f.From), f.Bound(f.To), []Repacked{part(1 << 8)})
}

// All replicas repack a fenced range, whatever is written outside it. A write inside it, a new term
// and a dropped shard each prevent that.
func TestFence(t *testing.T) {
	n, oracle := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}}, newTestOracle()
	n.tick = 50 * time.Millisecond // nobody else leads when this process has to wait for its turn
	for id := uint64(1); id <= 3; id++ {
		n.start(t, store.MemFS(), oracle, id, 1, 2, 3)
		defer n.stop(id)
	}
	first, l := n.leader(t)
	l.openShards(0, 1)
	fence := func() *Fence { return l.g(1).Local().Fence(sh(1, 0), 0, 5<<8) }
	expect := func(f *Fence, asOf schema.Timestamp, done bool, versions int) {
		t.Helper()
		ok, err := repackAll(f, asOf)
		f.Lift()
		require.NoError(t, err)
		require.Equal(t, done, ok)
		require.Len(t, l.versions(1), versions)
		n.equal(t)
	}
	asOf := l.mustCommit(1, blind(rowID(1), "1"))

	f := fence()
	require.Nil(t, fence(), "a group has one fence")
	l.mustCommit(1, blind(rowID(4), "1"))
	expect(f, asOf, false, 2)

	asOf = l.mustCommit(1, remove(rowID(4)))
	f = fence()
	l.mustCommit(1, blind(rowID(5), "1"))
	expect(f, asOf, true, 1)
	for _, x := range n.nodes {
		require.Equal(t, asOf, x.g(1).Forgot(1))
	}

	// The range ends before a prepared write, also at the next leader.
	txn := l.ids.Next()
	require.NoError(t, l.prepare(txn, 1, []int{1}, 1, blind(rowID(3), "1")))
	old := fence()
	require.EqualValues(t, 3<<8, old.To)
	require.NoError(t, l.g(1).Transfer(ctx, first%3+1))
	_, l = n.leader(t)
	l.ids = NewTxnIDs(2, 1)
	_, err := repackAll(old, asOf)
	require.ErrorIs(t, err, ErrNotLeader)
	f = fence()
	require.EqualValues(t, 3<<8, f.To)
	f.Lift()
	require.NoError(t, l.g(1).Committer().Resolve(ctx, txn, Outcome{}))
	f = fence()
	require.EqualValues(t, 5<<8, f.To)

	require.NoError(t, l.g(1).DropTable(ctx, 1))
	require.NoError(t, l.g(1).OpenShards(ctx, []ShardOpen{{sh(1, 0), 0}}, 2))
	l.mustCommit(1, blind(rowID(6), "1"))
	expect(f, asOf, false, 1)
}

// A write that races with a Repack of its range is never lost.
func TestFenceRace(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(0, 1)
	n.g(1).shared.Store(true) // the rewrite then takes as long as a commit
	asOf := n.mustCommit(1, blind(rowID(0), "1"))
	for i := range uint64(200) {
		f := n.g(1).Local().Fence(sh(1, 0), (i+1)<<8, (i+2)<<8)
		failed := make(chan error)
		go func() {
			_, err := f.Repack(ctx, asOf, f.Bound(f.From), f.Bound(f.To), nil)
			failed <- err
		}()
		n.mustCommit(1, blind(rowID(i+1), "1"))
		require.NoError(t, <-failed)
		f.Lift()
	}
	require.Len(t, n.versions(1), 201)
}

// partWrite returns a transaction that inserts a part, whose first row has an ID, into the default shard.
func (n *node) partWrite(id schema.Timestamp) Write {
	var ws mvcc.WriteSet
	p := part(uint64(id))
	ws.Begin(sh(1, 0), id-1)
	ws.Add(mvcc.Pack, mvcc.None, p.RowKey, p.Part)
	return Write{Txn: n.ids.Next(), ReadTS: id - 1, WriteSet: ws.Bytes()}
}

// A coordinator that has given up on a commit no longer holds the horizon back, but its request may
// still arrive. Its part must not land among rows that were packed meanwhile, also at the next leader.
func TestLatePartIsRefused(t *testing.T) {
	n, oracle := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}}, newTestOracle()
	n.tick = 50 * time.Millisecond // nobody else leads when this process has to wait for its turn
	for id := uint64(1); id <= 3; id++ {
		n.start(t, store.MemFS(), oracle, id, 1, 2, 3)
		defer n.stop(id)
	}
	first, l := n.leader(t)
	l.openShards(0, 1)
	commit := func(w Write) error {
		_, err := l.g(1).Committer().Commit(ctx, CommitRequest{Write: w})
		return err
	}
	before, late, after := oracle.now(), l.partWrite(oracle.now()), oracle.now()
	require.NoError(t, commit(l.partWrite(before)))
	asOf, err := l.g(1).Committer().Commit(ctx, CommitRequest{Write: l.partWrite(after)})
	require.NoError(t, err)
	live := l.partWrite(oracle.now())

	f := l.g(1).Local().Fence(sh(1, 0), 0, uint64(asOf))
	ok, err := f.Repack(ctx, asOf, f.Bound(f.From), f.Bound(f.To), []Repacked{part(uint64(before))})
	f.Lift()
	require.NoError(t, err)
	require.True(t, ok)
	require.ErrorIs(t, commit(late), ErrTooOld)

	require.NoError(t, l.g(1).Transfer(ctx, first%3+1))
	_, l = n.leader(t)
	require.ErrorIs(t, commit(late), ErrTooOld)
	require.ErrorIs(t, l.g(1).Committer().Prepare(ctx, PrepareRequest{Write: late, Anchor: 1, Participants: []schema.GroupID{1}}), ErrTooOld)
	require.NoError(t, commit(live))
	n.equal(t)
}

// The same holds while the rewrite of an idle shard is on its way: either the part is refused, or
// the rewrite is skipped.
func TestLatePartRacesWithRepack(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(0, 1)
	late := n.partWrite(n.oracle.now())
	last := n.mustCommit(1, blind(rowID(1), "1"))
	local := n.g(1).Local()

	leave, err := local.enter(ctx, late.Txn)
	require.NoError(t, err)
	_, err = local.admit(ctx, &late)
	require.NoError(t, err)
	ok, err := local.Repack(ctx, sh(1, 0), last, nil, nil, []Repacked{part(1 << 8)})
	require.NoError(t, err)
	require.False(t, ok)
	n.g(1).committer.leave(leave)

	var pending rewrite
	pending.add(local, reshaped{id: sh(1, 0), last: last})
	require.Len(t, pending.shards, 1)
	_, err = n.g(1).Committer().Commit(ctx, CommitRequest{Write: late})
	require.ErrorIs(t, err, ErrTooOld)
}
