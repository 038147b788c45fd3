package replica

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// journalShard brings the first shard of a group into the directory.
func (n *node) journalShard(g int) {
	n.Rows().AllowJournals(func(schema.TableID) bool { return true })
	eventually(n.t, "the shard is in the directory", func() bool {
		n.Rows().CountSeeks(keys.AppendRowPrefix(nil, schema.GroupID(g), sh(1, 0)), 1<<14, true)
		return n.Rows().IsBusy(schema.GroupID(g), sh(1, 0))
	})
}

// removeShard takes it out again.
func (n *node) removeShard(g int) {
	snapshot, err := n.g(g).m.rows.Export([]schema.ShardID{sh(1, 0)})
	require.NoError(n.t, err)
	require.NoError(n.t, snapshot.Close())
}

// A follower loads a shard that only gets new rows, although it checks none of their keys.
func TestFollowerLoadsForInserts(t *testing.T) { synctest.Test(t, testFollowerLoadsForInserts) }

func testFollowerLoadsForInserts(t *testing.T) {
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
	isLoaded := func() bool { size, _ := follower.Rows().Usage(); return size >= storedRows*rowBytes }

	add("stored", storedRows)
	// This work is enough to admit the shard, but not to load it.
	follower.Rows().AllowJournals(func(schema.TableID) bool { return true })
	follower.Rows().CountSeeks(keys.AppendRowPrefix(nil, 1, sh(1, 0)), 16, true)
	eventually(t, "the shard is in the directory", func() bool { return follower.Rows().IsBusy(1, sh(1, 0)) })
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
			o, err := n.g(2).Committer().Decide(ctx, txn, 0, true)
			require.NoError(t, err)
			n.mustCommit(1, write{kind: mvcc.Retract, check: mvcc.None, key: "entry"})
			c.meanwhile(n)
			require.NoError(t, n.g(1).Committer().Resolve(ctx, txn, o))

			at := n.oracle.now()
			seeker := mvcc.NewSeeker(n.Rows().Live())
			version, err := seeker.Get(append(keys.AppendRowPrefix(nil, 1, sh(1, 0)), "entry\x00"...), mvcc.Query{At: at, Since: at})
			value := version.Value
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
