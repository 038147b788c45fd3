package cluster

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

// oneInEachRun returns the first shard of runs [from, to) of a table that world.sliced has made.
func oneInEachRun(t *schema.Table, from, to int) (ids []schema.ShardID) {
	for run := from; run < to; run++ {
		ids = append(ids, schema.ShardID{Table: t.ID, Start: int64(run) * runSlices * t.Width})
	}
	return ids
}

// groupChanges counts how often the group changes from one shard of a table to the next.
func groupChanges(v *View, t *schema.Table) (n int) {
	all := v.AllShards(t.ID)
	for i := 1; i < len(all); i++ {
		if all[i].Group != all[i-1].Group {
			n++
		}
	}
	return n
}

// A long sparse series takes few keys and lies in long ranges of several groups, whether it is loaded
// at once or run by run. Dense runs that follow get keys of their own again.
func TestSparseRunsShareKeys(t *testing.T) {
	w := newWorld(t)
	create := func(tbl *schema.Table, ids []schema.ShardID) (keys int) {
		_, err := w.CreateShards(t.Context(), tbl, ids, 0)
		require.NoError(t, err)
		return len(w.View().tables.get(tbl.ID).sliced)
	}
	const runs = 80 * maxSharedShards
	bulk := w.sliced(t, "bulk", 1)
	require.Equal(t, 80, create(bulk, oneInEachRun(bulk, -runs, 0)))
	require.Equal(t, runs, w.View().ShardCount(bulk.ID))
	require.InDelta(t, 60, groupChanges(w.View(), bulk), 20)

	var dense []schema.ShardID
	for slice := range int64(10 * runSlices) {
		dense = append(dense, schema.ShardID{Table: bulk.ID, Start: slice * bulk.Width})
	}
	require.Equal(t, 90, create(bulk, dense))

	single, keys := w.sliced(t, "single", 1), 0
	for run := range 300 {
		keys = create(single, oneInEachRun(single, run, run+1))
	}
	require.InDelta(t, minKeys*minSharedShards, keys, 10)
}

// A plan from a view that lacks a new key must not store one of that key's shards again.
func TestStalePlanIsRefused(t *testing.T) {
	w := newWorld(t)
	tbl := w.sliced(t, "t", 1)
	stale, _, err := planShards(w.View(), tbl, oneInEachRun(tbl, 1, 201), 0, testNow())
	require.NoError(t, err)
	_, err = w.CreateShards(t.Context(), tbl, oneInEachRun(tbl, 0, 200), 0)
	require.NoError(t, err)
	res, err := w.store.Txn(t.Context(), stale)
	require.NoError(t, err)
	require.False(t, res.OK)
}

// Random creations and removals of sparse and dense runs, in any order of time, keep each shard
// under one key and in its group, and keep shared keys small.
func TestKeysMatchModel(t *testing.T) {
	w := newWorld(t)
	tables := 0
	rapid.Check(t, func(rt *rapid.T) {
		tables++
		tbl := w.sliced(t, fmt.Sprint("t", tables), 40)
		model := map[schema.ShardID]schema.GroupID{}
		for range rapid.IntRange(1, 6).Draw(rt, "steps") {
			first := rapid.Int64Range(-300, 300).Draw(rt, "first run") * runSlices
			step := rapid.SampledFrom([]int64{1, 7, runSlices, 5 * runSlices}).Draw(rt, "step")
			partitions := rapid.SampledFrom([]uint16{1, 1, 1, 40}).Draw(rt, "partitions")
			var ids []schema.ShardID
			for i := range rapid.Int64Range(1, 2400/int64(max(partitions, 4))).Draw(rt, "slices") {
				for p := range partitions {
					ids = append(ids, schema.ShardID{Table: tbl.ID, Start: (first + i*step) * tbl.Width, Partition: p})
				}
			}
			ids = append(ids, rapid.SampledFrom([]schema.ShardID{
				ids[0],
				{Table: tbl.ID, Start: ids[0].Start, Sequence: 1},
				{Table: tbl.ID, Partition: schema.NullPartition},
				{Table: tbl.ID, Start: math.MinInt64},
				{Table: tbl.ID, Start: math.MaxInt64},
			}).Draw(rt, "extra"))
			if rapid.IntRange(0, 4).Draw(rt, "remove") == 1 {
				_, err := w.RemoveShards(t.Context(), ids)
				require.NoError(rt, err)
				for _, id := range ids {
					delete(model, id)
				}
				continue
			}
			_, err := w.CreateShards(t.Context(), tbl, ids, 0)
			require.NoError(rt, err)
			for _, id := range ids {
				s, ok := w.View().Shard(id)
				require.True(rt, ok)
				if _, old := model[id]; !old {
					model[id] = s.Group
				}
			}
		}
		kvs, rev, err := w.store.List(t.Context(), catalog.ShardsPrefix(tbl.ID))
		require.NoError(rt, err)
		reloaded, err := reset(kvs, rev)
		require.NoError(rt, err)
		all := w.View().AllShards(tbl.ID)
		require.True(rt, slices.Equal(all, reloaded.AllShards(tbl.ID)))
		groups := map[schema.ShardID]schema.GroupID{}
		for _, s := range all {
			groups[s.ID] = s.Group
		}
		require.Len(rt, all, len(model))
		require.True(rt, maps.Equal(model, groups))
		if ts := reloaded.tables.get(tbl.ID); ts != nil {
			require.True(rt, ts.ordered)
			for _, r := range ts.sliced {
				shards := r.shards.expand()
				first, last := runOf(tbl, shards[0].ID), runOf(tbl, shards[len(shards)-1].ID)
				require.Equal(rt, []runID{r.id, r.id}, []runID{ts.owner(first), ts.owner(last)})
				require.True(rt, first == last || len(shards) <= 2*maxSharedShards, "%d shards", len(shards))
			}
		}
		_, err = w.DropTable(t.Context(), tbl.ID)
		require.NoError(rt, err)
	})
}
