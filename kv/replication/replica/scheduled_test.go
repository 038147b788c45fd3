package replica

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// writeScheduled decides a transaction at a timestamp that the oracle has not reached, and writes its
// versions. In group 1 it updates the row "all". In group 2 it inserts rows into an empty shard.
func (n *node) writeScheduled() (TxnID, Outcome) {
	n.openShards(0, 1, 2)
	txn, ts := n.ids.Next(), n.mustCommit(1, insert("all", "old"))
	for chunk := range uint32(stepTestChunks) {
		name := strconv.Itoa(int(chunk))
		require.NoError(n.t, n.g(1).Stage(ctx, txn, chunk, set(sh(1, 0), ts, update("all", name))))
		require.NoError(n.t, n.g(2).Stage(ctx, txn, chunk, set(sh(1, 0), ts, insert(name, "v"))))
	}
	request := PrepareRequest{Write: Write{Txn: txn, Staged: stepTestChunks}, Anchor: 1, Participants: []schema.GroupID{1, 2}, IsScheduled: true}
	require.NoError(n.t, errors.Join(n.g(1).Committer().Prepare(ctx, request), n.g(2).Committer().Prepare(ctx, request)))
	booked := ts + 1<<30
	o, err := n.g(1).Committer().DecideWith(ctx, DecideRequest{Txn: txn, Commit: true, Booked: booked})
	require.NoError(n.t, err)
	require.Equal(n.t, booked, o.TS)
	for _, group := range []int{1, 2} {
		for left := uint32(1); left > 0; {
			left, err = n.g(group).WriteAhead(ctx, txn, o.TS)
			require.NoError(n.t, err)
		}
	}
	require.Equal(n.t, "v", n.peek(2, o.TS, "0"))
	return txn, o
}

// requireUnpublished checks that nothing tells of the transaction of writeScheduled, and that nobody waits for it.
func (n *node) requireUnpublished(o Outcome) {
	require.Equal(n.t, "old", n.get(1, n.oracle.now(), "all"))
	require.Empty(n.t, n.get(2, n.oracle.now(), "0"))
	stat, _ := n.g(2).Shard(sh(1, 0))
	require.Zero(n.t, stat.Rows)
	require.Zero(n.t, stat.LastTS)
	visible, _ := n.Visible()
	highest, _ := n.g(1).HighestCommit(n.g(1).Serving(), nil)
	require.Less(n.t, max(visible, highest), o.TS)

	before := n.oracle.now()
	n.mustCommit(1, insert(strconv.FormatUint(uint64(before), 10), "small")) // so that Lock looks at the row
	limited, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for strength, want := range map[Strength]Locked{rowlock.KeyShare: Held, Update: Skipped} {
		r := &LockRequest{Txn: n.ids.Next(), Strength: strength, Wait: SkipLocked, Keys: set(sh(1, 0), before, write{kind: mvcc.Lock, key: "all"})}
		got, _, err := n.g(1).Locks().Lock(limited, r, nil)
		require.NoError(n.t, err)
		require.Equal(n.t, []Locked{want}, got)
		n.g(1).Locks().Unlock(r.Txn, 0)
	}
}

// The versions of a scheduled commit stay hidden until its time, also after a restart, and then count once.
func TestScheduledCommit(t *testing.T) { synctest.Test(t, testScheduledCommit) }

func testScheduledCommit(t *testing.T) {
	options := nodeOptions{groups: 2, edit: func(o *Options) { o.SweepInterval, o.Gone = 1<<50, func(schema.NodeID, uint64) bool { return false } }}
	n := openNode(t, store.MemFS(), options)
	txn, o := n.writeScheduled()
	n.requireUnpublished(o)
	n.close()

	options.epoch, options.oracle = 2, n.oracle
	n = openNode(t, n.fs, options)
	defer n.close()
	var rereads atomic.Int32
	defer n.g(2).WatchIndexes(&IndexWatch{
		Moved: func(schema.TableID) { rereads.Add(1) }, Locks: func(schema.TableID) RowLocked { return nil },
	})()
	impatient, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, n.g(2).Committer().Resolve(impatient, txn, o), context.DeadlineExceeded)
	n.requireUnpublished(o)
	packed, err := n.g(2).m.rests(sh(1, 0), 0)
	require.NoError(t, err)
	require.False(t, packed, "packing would delete the unpublished versions")

	n.oracle.last.Store(uint64(o.TS))
	require.Equal(t, strconv.Itoa(stepTestChunks-1), n.get(1, n.oracle.now(), "all"))
	require.Equal(t, "v", n.get(2, n.oracle.now(), "0"))
	stat, _ := n.g(2).Shard(sh(1, 0))
	require.EqualValues(t, stepTestChunks, stat.Rows)
	require.Equal(t, o.TS, stat.LastTS)
	require.Positive(t, rereads.Load(), "the timers have not heard of the rows")
	visible, _ := n.Visible()
	require.GreaterOrEqual(t, visible, o.TS)
	_, err = n.commit(2, 0, insert("1", "again"))
	require.ErrorIs(t, err, ErrDuplicateKey)
	_, err = n.commit(1, o.TS-1, update("all", "stale"))
	require.ErrorIs(t, err, ErrConflict)
}

// A shard that is dropped and opened again during a scheduled commit does not inherit its rows.
func TestScheduledCommitInDroppedShard(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 2, edit: withoutSweeps})
	defer n.close()
	txn, o := n.writeScheduled()
	require.NoError(t, n.g(2).DropShards(ctx, []schema.ShardID{sh(1, 0)}))
	n.openShards(0, 2)
	n.oracle.last.Store(uint64(o.TS))
	require.NoError(t, n.g(2).Committer().Resolve(ctx, txn, o))
	stat, _ := n.g(2).Shard(sh(1, 0))
	require.Zero(t, stat.Rows)
}

// A small commit makes the leader search for its own rows, but hardly for the others of the shard.
func TestValidationSkipsUnchangedRows(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(0, 1)
	before := n.mustCommit(1, insert("7", "v"))
	n.mustCommit(1, update("7", "w"))
	m := n.g(1).m
	m.mu.Lock()
	changes := m.changesOf(sh(1, 0))
	m.mu.Unlock()
	var sought []int
	for i := range 1000 {
		if changes.MayInclude(&mvcc.Write{Shard: sh(1, 0), Key: []byte(strconv.Itoa(i) + "\x00"), CheckTS: before}) {
			sought = append(sought, i)
		}
	}
	require.Contains(t, sought, 7)
	require.Less(t, len(sought), 10)
}
