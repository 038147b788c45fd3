package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

var withoutGroups = nodeOptions{edit: func(o *Options) { o.Groups = nil }}

// addSole adds a group whose only member is the replica here, and opens the default shard.
func (n *node) addSole(id int, replica uint64) *Group {
	n.t.Helper()
	g, err := n.Add(schema.GroupID(id), replica, []uint64{replica})
	require.NoError(n.t, err)
	eventually(n.t, "a leader", func() bool { return g.Serving() != 0 })
	n.openShards(0, id)
	return g
}

// A removal under load answers every caller, leaves nothing behind and does not disturb other groups.
func TestRemoveUnderLoad(t *testing.T) {
	fs := store.MemFS()
	n := openNode(t, fs, withoutGroups)
	require.Empty(t, n.Groups())
	n.addSole(2, 1)
	for round := range uint64(10) {
		replica := schema.ReplicaID(round, 1)
		g := n.addSole(1, replica)
		require.Empty(t, n.get(1, n.oracle.now(), "0"), "a row of the previous replica")
		var commits atomic.Int64
		var wg sync.WaitGroup
		errs := make([]error, 4)
		for w := range errs {
			wg.Go(func() {
				for errs[w] == nil {
					if _, errs[w] = g.Committer().Commit(ctx, CommitRequest{Write: n.write(n.ids.Next(), blind(fmt.Sprint(w), "x"))}); errs[w] == nil && w == 0 {
						_, errs[w] = g.Collect(ctx, Horizons{All: 1})
					}
					commits.Add(1)
				}
			})
		}
		eventually(t, "commits", func() bool { return commits.Load() > 20 })
		mark := n.data.Mark()
		require.NoError(t, n.Remove(1))
		wg.Wait()
		for _, err := range errs {
			require.True(t, errors.Is(err, ErrNotLeader) || errors.Is(err, ErrUnknown), "%v", err)
		}
		require.Nil(t, n.g(1))
		require.Empty(t, dump(t, n.data, 1))
		require.ErrorIs(t, g.ReadBarrier(ctx, n.oracle.now()), ErrNotLeader)
		require.False(t, g.Info().Leading)
		require.ErrorIs(t, mark.Check(func(id schema.GroupID) bool { return id == 1 }), store.ErrReplaced)
		require.NoError(t, mark.Check(func(id schema.GroupID) bool { return id == 2 }))
		_, err := n.Add(1, replica, nil)
		require.ErrorIs(t, err, ErrReplicaRemoved)
		n.mustCommit(2, insert(fmt.Sprint(round), "kept"))
	}
	n.close()

	n = openNode(t, fs, nodeOptions{oracle: n.oracle, edit: withoutGroups.edit})
	defer n.close()
	require.Equal(t, []*Group{n.g(2)}, n.Groups())
	require.Equal(t, "kept", n.get(2, n.oracle.now(), "9"))
}

// Open finishes a removal that a crash has interrupted, and removes replicas that were struck
// while the node was down.
func TestRemoveAtOpen(t *testing.T) {
	fs := store.NewCrashableMem()
	n := openNode(t, fs, withoutGroups)
	for id := 1; id <= 3; id++ {
		n.addSole(id, 1)
		n.mustCommit(id, insert("a", "1"))
	}
	require.NoError(t, n.Close())
	require.NoError(t, raftlog.Erase(n.log, 1, 1))
	groups, _, err := Check(n.log, n.data, func(err error) { t.Error(err) })
	require.NoError(t, err)
	require.Equal(t, []schema.GroupID{2, 3}, groups)
	n.close()

	n = openNode(t, fs, nodeOptions{oracle: n.oracle, edit: func(o *Options) {
		o.Groups, o.Struck = nil, func(g schema.GroupID, _ uint64) bool { return g == 2 }
	}})
	crashed := fs.CrashClone(store.CrashCloneCfg{RNG: rand.New(rand.NewPCG(1, 1))})
	n.close()
	n = openNode(t, crashed, nodeOptions{oracle: n.oracle, edit: withoutGroups.edit})
	defer n.close()
	require.Equal(t, []*Group{n.g(3)}, n.Groups())
	require.Empty(t, dump(t, n.data, 1))
	require.Empty(t, dump(t, n.data, 2))
	require.Equal(t, "1", n.get(3, n.oracle.now(), "a"))
}

// A node that has lost its replica gets a new one under another ID, filled by a snapshot.
func TestReplicaReturns(t *testing.T) {
	n, oracle := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}}, newTestOracle()
	l, x := n.start(t, store.MemFS(), oracle, 1, 1), n.start(t, store.MemFS(), oracle, 2)
	defer l.close()
	defer x.close()
	l.openShards(0, 1)
	for generation := range uint64(3) {
		replica := schema.ReplicaID(generation, 2)
		n.mu.Lock()
		n.nodes[replica] = x
		n.mu.Unlock()
		l.mustCommit(1, insert(fmt.Sprint(generation), "x"))
		_, err := x.Add(1, replica, nil)
		require.NoError(t, err)
		require.NoError(t, l.g(1).Change(ctx, Members{Voters: []uint64{1}, Learners: []uint64{replica}}))
		n.equal(t)
		require.NoError(t, l.g(1).Change(ctx, Members{Voters: []uint64{1}}))
		require.NoError(t, x.Remove(1))
		require.Empty(t, dump(t, x.data, 1))
	}
}
