// This test is outside package keys because it needs package store, which imports keys.
package keys_test

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// In a store, keys sort by group, kind, shard and row, newest version first, and
// each Bounds function takes in exactly its own keys.
func TestStoreOrder(t *testing.T) {
	var shards []schema.ShardID
	for _, table := range []schema.TableID{1, 255, 256} {
		for _, start := range []int64{math.MinInt64, -1, 0, 1, math.MaxInt64} {
			for _, p := range []uint16{0, math.MaxUint16} {
				for _, seq := range []uint16{0, 255, math.MaxUint16} {
					shards = append(shards, schema.ShardID{Table: table, Start: start, Partition: p, Sequence: seq})
				}
			}
		}
	}
	require.True(t, slices.IsSortedFunc(shards, schema.ShardID.Compare))
	s, err := store.Open(store.Options{Dir: "data", FS: store.MemFS()})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	var want []string
	b := s.NewBatch()
	add := func(k []byte) {
		want = append(want, string(k))
		require.NoError(t, b.Set(k, nil, nil))
	}
	groups := []schema.GroupID{0, 1, 255, 256, math.MaxUint32 - 1}
	for _, g := range groups {
		add(keys.Applied(g))
		for _, sh := range shards {
			for _, row := range []int64{-1, 0, 1} {
				for _, ts := range []schema.Timestamp{1<<64 - 1, 256, 1} {
					add(keys.AppendVersion(keys.AppendInt64(keys.AppendRowPrefix(nil, g, sh), row), ts))
				}
			}
		}
		for _, txn := range [][16]byte{{}, {15: 1}, {0xff, 0xff}} {
			for _, c := range []uint32{0, 1, 256} {
				add(keys.Chunk(g, txn, c))
			}
		}
		for _, sh := range shards {
			add(keys.ShardState(g, sh))
		}
		for _, txn := range [][16]byte{{}, {15: 1}, {0xff, 0xff}} {
			add(keys.Txn(g, txn))
		}
	}
	require.NoError(t, s.Apply(b))
	require.NoError(t, b.Close())
	collect := func(from, to []byte) (got []string) {
		it, err := s.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
		require.NoError(t, err)
		for ok := it.First(); ok; ok = it.Next() {
			got = append(got, string(it.Key()))
		}
		require.NoError(t, it.Close())
		return got
	}
	require.Equal(t, want, collect(nil, nil))
	check := func(name string, from, to []byte, in func(keys.Key) bool) {
		t.Helper()
		var some []string
		for _, k := range want {
			if parts, err := keys.Decode([]byte(k)); err != nil || in(parts) {
				require.NoError(t, err)
				some = append(some, k)
			}
		}
		require.NotEmpty(t, some)
		require.Equal(t, some, collect(from, to), name)
	}
	for _, g := range groups {
		from, to := keys.GroupBounds(g)
		check("group", from, to, func(k keys.Key) bool { return k.Group == g })
		for _, kind := range []keys.Kind{keys.KindApplied, keys.KindRow, keys.KindChunk, keys.KindShard, keys.KindTxn} {
			from, to = keys.KindBounds(g, kind)
			check("kind", from, to, func(k keys.Key) bool { return k.Group == g && k.Kind == kind })
		}
		for _, table := range []schema.TableID{1, 255} {
			for _, kind := range []keys.Kind{keys.KindRow, keys.KindShard} {
				from, to = keys.TableBounds(g, kind, table)
				check("table", from, to, func(k keys.Key) bool { return k.Group == g && k.Kind == kind && k.Shard.Table == table })
			}
		}
		from, to = keys.ChunkBounds(g, [16]byte{15: 1})
		check("chunks", from, to, func(k keys.Key) bool { return k.Group == g && k.Kind == keys.KindChunk && k.Txn == [16]byte{15: 1} })
	}
	for _, sh := range shards[:8] {
		from, to := keys.ShardBounds(255, sh)
		check("shard", from, to, func(k keys.Key) bool { return k.Group == 255 && k.Kind == keys.KindRow && k.Shard == sh })
	}
}
