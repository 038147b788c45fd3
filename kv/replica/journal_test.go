package replica

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/directory"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/schema"
)

// journalShard brings the first shard of a group into the directory.
func (n *node) journalShard(g int) {
	n.AllowJournals(func(schema.TableID) bool { return true })
	eventually(n.t, "the shard is in the directory", func() bool {
		n.Directory().Missed(keys.AppendRowPrefix(nil, schema.GroupID(g), sh(1, 0)), 1<<20, true)
		return n.g(g).InDirectory(sh(1, 0))
	})
}

// removeShard takes it out again.
func (n *node) removeShard(g int) {
	j := n.g(g).m.journal
	j.Lock()
	defer j.Unlock()
	require.NoError(n.t, j.Remove(sh(1, 0)))
}

// A follower loads a shard that only gets new rows, although it checks none of their keys.
func TestFollowerLoadsForInserts(t *testing.T) {
	const storedRows, rowBytes = 2000, 500
	n, oracle := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}}, newTestOracle()
	leader, follower := n.start(t, store.MemFS(), oracle, 1, 1), n.start(t, store.MemFS(), oracle, 2)
	defer n.stop(1)
	defer n.stop(2)
	require.NoError(t, leader.g(1).Change(ctx, Members{Voters: []uint64{1}, Learners: []uint64{2}}))
	leader.openShards(0, 1)
	add := func(prefix string, count int) {
		var rows []write
		for i := range count {
			rows = append(rows, insert(fmt.Sprintf("%s%04d", prefix, i), strings.Repeat("x", rowBytes)))
		}
		applied := func() bool { return follower.g(1).Info().Applied >= leader.g(1).Info().Applied }
		leader.mustCommit(1, rows...)
		eventually(t, "the follower has the rows", applied)
	}
	isLoaded := func() bool { _, size := follower.Directory().Usage(); return size >= storedRows*rowBytes }

	add("stored", storedRows)
	// This work is enough to admit the shard, but not to load it.
	follower.AllowJournals(func(schema.TableID) bool { return true })
	follower.Directory().Missed(keys.AppendRowPrefix(nil, 1, sh(1, 0)), 16*directory.SeekWork, true)
	eventually(t, "the shard is in the directory", func() bool { return follower.g(1).InDirectory(sh(1, 0)) })
	require.False(t, isLoaded())
	add("new", storedRows/10)
	eventually(t, "the follower has loaded the shard", isLoaded)
}

// Index entries are written without locks, so an entry's deletion can be applied before the
// two-phase commit that has created it is resolved. The entry must stay deleted, in memory and
// in the store, whatever has happened to the tombstone meanwhile.
func TestLateResolveInDirectory(t *testing.T) {
	for name, c := range map[string]struct {
		loadFirst bool
		meanwhile func(*node)
	}{
		"tombstone kept":         {true, func(*node) {}},
		"tombstone settled":      {true, func(n *node) { require.NoError(n.t, n.g(1).Settle(ctx, 0)) }},
		"tombstone never loaded": {false, func(n *node) { n.journalShard(1) }},
		"shard dropped": {true, func(n *node) {
			n.removeShard(1)
			n.mustCommit(1, insert("other", "1"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			n := openNode(t, store.MemFS(), nodeOptions{groups: 2})
			defer n.close()
			n.openShards(0, 1, 2)
			if c.loadFirst {
				n.journalShard(1)
			}
			txn := n.ids.Next()
			require.NoError(t, n.prepare(txn, 2, []int{1, 2}, 2, insert("row", "1")))
			require.NoError(t, n.prepare(txn, 2, []int{1, 2}, 1, blind("entry", "1")))
			o, err := n.g(2).Decide(ctx, txn, 0, true)
			require.NoError(t, err)
			n.mustCommit(1, write{kind: mvcc.Retract, check: mvcc.None, key: "entry"})
			c.meanwhile(n)
			require.NoError(t, n.g(1).Resolve(ctx, txn, o))

			at := n.oracle.now()
			seeker := mvcc.NewLiveSeeker(n.data, at)
			_, value, _, err := seeker.NewestAt(append(keys.AppendRowPrefix(nil, 1, sh(1, 0)), "entry\x00"...), at)
			cached := string(value)
			require.NoError(t, errors.Join(err, seeker.Close()))
			require.Empty(t, cached, "in memory")
			// The first horizon lies between the two commits.
			for _, horizon := range []schema.Timestamp{o.TS, at} {
				_, err = n.g(1).Collect(ctx, Horizons{All: horizon})
				require.NoError(t, err)
				require.Empty(t, n.get(1, at, "entry"), "in the store")
			}
			for _, k := range n.versions(1) {
				require.Equal(t, "other\x00", string(k.Row), "garbage is left")
			}
		})
	}
}

// A read of the past may begin below the horizon while a collection runs. If Forgot still allows
// that read, its snapshot must keep the versions that the collection was about to remove.
func TestSnapshotDuringCollection(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(0, 1)
	n.journalShard(1)
	g, key := n.g(1), append(keys.AppendRowPrefix(nil, 1, sh(1, 0)), "a\x00"...)
	past := n.mustCommit(1, insert("a", "old"))
	n.mustCommit(1, update("a", "new"))

	g.m.collector.forms.Lock() // stops the collection before its first step
	collected := make(chan error, 1)
	go func() {
		_, err := g.Collect(ctx, Horizons{All: n.oracle.now()})
		collected <- err
	}()
	eventually(t, "the collection has begun", func() bool { return g.Horizon() > past })
	snapshot := n.Directory().NewSnapshot(n.data.Mark(), nil, 1, past)
	forgot := g.Forgot(1)
	g.m.collector.forms.Unlock()
	require.NoError(t, <-collected)

	seeker, err := mvcc.NewSeeker(snapshot)
	require.NoError(t, err)
	_, value, _, err := seeker.NewestAt(key, past)
	got := string(value)
	require.NoError(t, errors.Join(err, seeker.Close(), snapshot.Close()))
	require.LessOrEqual(t, forgot, past)
	require.Equal(t, "old", got)
}

// A long collection in the store does not hold up the trimming of the directory.
func TestTrimBesideCollection(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(0, 1)
	n.mustCommit(1, insert("stored", "old"))
	n.mustCommit(1, update("stored", "new"))
	n.journalShard(1)
	n.mustCommit(1, insert("journaled", "old"))
	n.mustCommit(1, update("journaled", "new"))

	g := n.g(1)
	g.m.collector.turn <- struct{}{}
	removed, err := g.Trim(t.Context(), Horizons{All: n.oracle.now()})
	stored := len(n.versions(1))
	<-g.m.collector.turn
	require.NoError(t, err)
	require.Equal(t, 1, removed)
	require.Equal(t, 3, stored)
	eventually(t, "the collection in the store", func() bool { return len(n.versions(1)) == 2 })
}
