package replica

import (
	"context"
	"encoding/hex"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Random histories of a few keys, collected at random timestamps, with restarts that
// forget the list of superseded keys, and with histories: reads at and
// above the horizon see what they saw before, those below are refused. So does who looks
// below it down to where the replica forgot. After a collection with nothing in between only
// live rows are left.
func TestCollect(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		fs, oracle := store.MemFS(), newTestOracle()
		epoch := uint64(1)
		n := openNode(t, fs, nodeOptions{groups: 1, oracle: oracle, epoch: epoch})
		defer func() { n.close() }()
		n.openShards(0, 1)
		type moment struct {
			ts   schema.Timestamp
			rows map[string]string
		}
		rows, history := map[string]string{}, []moment{}
		horizon := schema.Timestamp(0)
		check := func() {
			for _, m := range history {
				if err := n.g(1).ReadBarrier(context.Background(), m.ts); m.ts < horizon {
					require.ErrorIs(rt, err, ErrTooOld)
				} else {
					require.NoError(rt, err)
					require.GreaterOrEqual(rt, m.ts, n.g(1).Forgot(1))
				}
				if m.ts < n.g(1).Forgot(1) {
					continue
				}
				for k := range 4 {
					key := fmt.Sprint(k)
					require.Equal(rt, m.rows[key], n.peek(1, m.ts, key), "key %s at %d, horizon %d", key, m.ts, horizon)
				}
			}
		}
		for range rapid.IntRange(1, 40).Draw(rt, "steps") {
			switch rapid.IntRange(0, 11).Draw(rt, "step") {
			default:
				key, value := fmt.Sprint(rapid.IntRange(0, 3).Draw(rt, "key")), fmt.Sprint(len(history))
				switch _, live := rows[key]; {
				case !live:
					n.mustCommit(1, insert(key, value))
				case rapid.Bool().Draw(rt, "remove"):
					n.mustCommit(1, remove(key))
					value = ""
				default:
					n.mustCommit(1, update(key, value))
				}
				next := map[string]string{key: value}
				for k, v := range rows {
					if k != key {
						next[k] = v
					}
				}
				if value == "" {
					delete(next, key)
				}
				rows = next
				history = append(history, moment{oracle.now(), rows})
			case 7:
				if len(history) == 0 {
					continue
				}
				moment := func(name string) schema.Timestamp {
					return history[rapid.IntRange(0, len(history)-1).Draw(rt, name)].ts
				}
				h := Horizons{All: moment("at")}
				if rapid.Bool().Draw(rt, "keeps") {
					h.Kept = map[schema.TableID]schema.Timestamp{1: moment("kept")}
				}
				_, err := n.g(1).Collect(context.Background(), h)
				require.NoError(rt, err)
				horizon = n.g(1).Horizon()
				check()
			case 8:
				n.close()
				epoch++
				n = openNode(t, fs, nodeOptions{groups: 1, oracle: oracle, epoch: epoch})
			case 10:
				n.journalShard(1)
			case 11:
				n.removeShard(1)
			}
		}
		_, err := n.g(1).Collect(context.Background(), Horizons{All: oracle.now()})
		require.NoError(rt, err)
		require.Len(rt, n.versions(1), len(rows))
	})
}

// A transaction that read below the horizon cannot commit over a removal whose
// tombstone is gone.
func TestCollectedConflict(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(0, 1)
	n.mustCommit(1, insert("k", "1"))
	old := n.oracle.now()
	n.mustCommit(1, remove("k"))
	removed, err := n.g(1).Collect(t.Context(), Horizons{All: n.oracle.now()})
	require.NoError(t, err)
	require.Equal(t, 2, removed)
	_, err = n.commit(1, old, update("k", "2"))
	require.ErrorIs(t, err, ErrConflict)
}

// A storage that keeps a history has all of it in each replica, since the leader's entry says from
// when on. It goes when nobody keeps it any more.
func TestHistory(t *testing.T) { synctest.Test(t, testHistory) }

func testHistory(t *testing.T) {
	n, oracle := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}}, newTestOracle()
	disks := map[uint64]store.FS{}
	for id := uint64(1); id <= 3; id++ {
		disks[id] = store.MemFS()
		n.start(t, disks[id], oracle, id, 1, 2, 3)
	}
	_, l := n.leader(t)
	l.openShards(0, 1)
	l.mustCommit(1, insert("a", "0"))
	var middle, changed schema.Timestamp
	for i := range 10 {
		if i == 5 {
			middle = oracle.now()
		}
		changed = l.mustCommit(1, update("a", fmt.Sprint(i)))
	}
	left := func(want int, forgot schema.Timestamp) {
		for id, x := range n.nodes {
			eventually(t, fmt.Sprintf("%d versions at node %d", want, id), func() bool { return len(x.versions(1)) == want })
			require.LessOrEqual(t, x.g(1).Forgot(1), forgot)
		}
	}
	_, err := l.g(1).Collect(ctx, Horizons{All: oracle.now(), Kept: map[schema.TableID]schema.Timestamp{1: middle}})
	require.NoError(t, err)
	left(6, middle)
	lost, _ := n.leader(t)
	n.stop(lost)
	n.start(t, disks[lost], oracle, lost, 1, 2, 3)
	_, l = n.leader(t)
	_, err = l.g(1).Collect(ctx, Horizons{All: oracle.now()})
	require.NoError(t, err)
	left(1, changed)
	require.Equal(t, changed, l.g(1).Forgot(1))
	for id := range n.nodes {
		n.stop(id)
	}
}

// A new entry of an index is no row, and has nothing to collect; one in the place of another has.
func TestNewEntries(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(0, 1)
	for i, kind := range []mvcc.WriteKind{mvcc.Insert, mvcc.Replace} {
		var w mvcc.WriteSet
		w.Begin(sh(1, 0), n.oracle.now())
		w.AddEntry(kind, mvcc.None, []byte("k\x00"), []byte("v"))
		_, err := n.g(1).Committer().Commit(ctx, CommitRequest{Write: Write{Txn: n.ids.Next(), WriteSet: w.Bytes()}})
		require.NoError(t, err)
		removed, err := n.g(1).Collect(ctx, Horizons{All: n.oracle.now()})
		require.NoError(t, err)
		require.Equal(t, i, removed)
		require.Equal(t, i > 0, n.g(1).Horizon() > 0)
		st, _ := n.g(1).Shard(sh(1, 0))
		require.Zero(t, st.Rows)
	}
}

// What a group remembers of a table's past goes with it, also when its shards have gone before.
func TestForgotGoes(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(0, 1)
	n.mustCommit(1, insert("k", "1"))
	n.mustCommit(1, update("k", "2"))
	_, err := n.g(1).Collect(t.Context(), Horizons{All: n.oracle.now()})
	require.NoError(t, err)
	require.NoError(t, n.g(1).DropShards(t.Context(), []schema.ShardID{sh(1, 0)}))
	require.NotZero(t, n.g(1).Forgot(1))
	require.NoError(t, n.g(1).DropTable(t.Context(), 1))
	require.Zero(t, n.g(1).Forgot(1))
	require.NoError(t, n.g(1).m.rows.Install(func() error { return nil }))
	require.Zero(t, n.g(1).Forgot(1))
}

// A shard is not packed while a prepared transaction writes it.
func TestRepackPrepared(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(0, 1)
	last := n.mustCommit(1, insert("k", "1"))
	from, to := keys.ShardBounds(1, sh(1, 0))
	repack := func() bool {
		ok, err := n.g(1).Local().Repack(t.Context(), sh(1, 0), last, from, to, nil)
		require.NoError(t, err)
		return ok
	}
	txn := n.ids.Next()
	require.NoError(t, n.prepare(txn, 1, []int{1}, 1, insert("j", "1")))
	require.False(t, repack())
	_, err := n.g(1).Committer().Decide(t.Context(), txn, 0, false)
	require.NoError(t, err)
	require.True(t, repack())
}

// A shard is not packed while a commit that writes it is on its way, also when nobody waits
// for that any more.
func TestRepackDeciding(t *testing.T) { synctest.Test(t, testRepackDeciding) }

func testRepackDeciding(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	g := n.g(1)
	require.NoError(t, g.OpenShards(t.Context(), []ShardOpen{{sh(1, 0), 0}, {sh(1, 1), 0}}, 1))
	last := n.mustCommit(1, insert("k", "1"))
	repack := func(start int, last schema.Timestamp) bool {
		from, to := keys.ShardBounds(1, sh(1, start))
		ok, err := g.Local().Repack(t.Context(), sh(1, start), last, from, to, nil)
		require.NoError(t, err)
		return ok
	}
	g.committer.committing <- struct{}{} // as if the disk stood still
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	_, err := g.Committer().Commit(ctx, CommitRequest{Write: n.write(n.ids.Next(), blind("a", "1"))})
	require.ErrorIs(t, err, ErrUnknown)
	require.False(t, repack(0, last))
	require.True(t, repack(1, 0))
	<-g.committer.committing
	eventually(t, "the commit arrives", func() bool {
		s, _ := g.Shard(sh(1, 0))
		return s.LastTS > last && repack(0, s.LastTS)
	})
}

// The entry that lets replicas collect: horizon, and those of storages with a history. What was
// written before there were any is still read.
func TestHorizonsEncoding(t *testing.T) {
	for want, h := range map[string]Horizons{
		"0900000000000000": {All: 9},
		"0900000000000000" + "02" + "01000000" + "0700000000000000" + "00010000" + "0800000000000000": {
			All: 9, Kept: map[schema.TableID]schema.Timestamp{256: 8, 1: 7},
		},
	} {
		b := appendHorizons(nil, h)
		require.Equal(t, want, hex.EncodeToString(b))
		got, err := decodeHorizons(b)
		require.NoError(t, err)
		require.Equal(t, h, got)
	}
}
