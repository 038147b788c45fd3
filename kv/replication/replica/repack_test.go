package replica

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
)

// segmentBatch returns a batch that sets a value of so many bytes where segments have theirs.
func segmentBatch(t *testing.T, n *node, block int64, size int) *store.Batch {
	b := n.data.NewBatch()
	value := make([]byte, size)
	for i := range value {
		value[i] = byte(block) ^ byte(i>>10)
	}
	require.NoError(t, b.Set(keys.Segment(1, 1, block), value, nil))
	return b
}

// part is a part as mvcc.Pack writes it, as far as this package looks at it: one row with an id.
func part(id uint64) Repacked {
	return Repacked{RowKey: binary.BigEndian.AppendUint64(nil, id), Part: []byte{1, 1, 0, 0, 0}}
}

// What the leader does to the form of rows all replicas do: one that was away, and one that has not collected
// yet what the leader has. An old leader does nothing any more.
func TestRewrite(t *testing.T) {
	n, oracle := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}}, newTestOracle()
	n.tick = 50 * time.Millisecond // nobody else leads when this process has to wait for its turn
	disks := map[uint64]store.FS{}
	for id := uint64(1); id <= 3; id++ {
		disks[id] = store.MemFS()
		n.start(t, disks[id], oracle, id, 1, 2, 3)
	}
	first, l := n.leader(t)
	l.openShards(0, 1)
	old := l.g(1).Local()
	away := first%3 + 1
	n.stop(away)
	for range 3 {
		l.mustCommit(1, insert("a", "1"), insert("b", "1"))
		l.mustCommit(1, remove("a"), remove("b"))
	}
	last := l.mustCommit(1, insert("c", "1"))
	_, err := l.g(1).Collect(ctx, Horizons{All: oracle.now()}) // the others will some time
	require.NoError(t, err)
	b := segmentBatch(t, l, 1, 3*MaxInline+1)
	require.NoError(t, old.Apply(b))
	require.NoError(t, b.Close())
	x := []Exchange{{ID: sh(1, 0), Last: last, In: []Repacked{part(5), part(9)}}, {ID: sh(1, 7), Last: last}}
	require.NoError(t, old.Exchange(ctx, x))
	require.True(t, x[0].Done)
	require.False(t, x[1].Done, "there is no such shard")
	n.start(t, disks[away], oracle, away, 1, 2, 3)
	n.equal(t)
	require.Empty(t, l.versions(1))

	require.NoError(t, l.g(1).Transfer(ctx, away))
	_, l = n.leader(t)
	l.ids = NewTxnIDs(2, 1)
	from, to := keys.ShardBounds(1, sh(1, 0))
	_, err = old.Repack(ctx, sh(1, 0), last, from, to, nil)
	require.ErrorIs(t, err, ErrNotLeader)
	last = l.mustCommit(1, insert("d", "1"))
	ok, err := l.g(1).Local().Repack(ctx, sh(1, 0), last-1, from, to, nil)
	require.NoError(t, err)
	require.False(t, ok, "there is a newer commit")
	ok, err = l.g(1).Local().Repack(ctx, sh(1, 0), last, from, to, []Repacked{part(5)})
	require.NoError(t, err)
	require.True(t, ok)
	n.equal(t)
	for id := range disks {
		n.stop(id)
	}
}

// A replica without others writes beside its log. Who joins it has the same, also when the first one
// loses what was not synced.
func TestRewriteAlone(t *testing.T) {
	n, oracle := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}}, newTestOracle()
	disk := store.NewCrashableMem()
	x := n.start(t, disk, oracle, 1, 1)
	x.openShards(0, 1)
	x.mustCommit(1, insert("a", "1"))
	before := x.g(1).Info().Last
	b := segmentBatch(t, x, 1, 100)
	require.NoError(t, x.g(1).Local().Apply(b))
	require.NoError(t, b.Close())
	require.Equal(t, before, x.g(1).Info().Last)
	y := n.start(t, store.MemFS(), oracle, 2)
	require.NoError(t, x.g(1).Change(ctx, Members{Voters: []uint64{1}, Learners: []uint64{2}}))
	n.equal(t)
	require.True(t, x.g(1).shared.Load())

	crashed := disk.CrashClone(store.CrashCloneCfg{RNG: rand.New(rand.NewPCG(1, 1))})
	n.stop(1)
	x = n.start(t, crashed, oracle, 1, 1)
	n.equal(t)
	b = segmentBatch(t, x, 2, 100)
	require.NoError(t, x.g(1).Local().Apply(b))
	require.NoError(t, b.Close())
	n.equal(t)
	v, c, err := y.data.Get(keys.Segment(1, 1, 2))
	require.NoError(t, err)
	require.Len(t, v, 100)
	require.NoError(t, c.Close())
	n.stop(1)
	n.stop(2)
}

// Rows of a table that has gone meanwhile leave no trace.
func TestRewriteOfDroppedTable(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(0, 1)
	last := n.mustCommit(1, insert("a", "1"))
	require.NoError(t, n.g(1).DropTable(ctx, 1))
	x := []Exchange{{ID: sh(1, 0), Last: last, In: []Repacked{part(5)}}}
	require.NoError(t, n.g(1).Local().Exchange(ctx, x))
	require.False(t, x[0].Done)
	const kindForgot = 0x06
	from, to := keys.KindBounds(1, kindForgot)
	it, err := n.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	require.NoError(t, err)
	require.False(t, it.First())
	require.NoError(t, it.Close())
}
