package move

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/txn/cleanup"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// A table grows for three years, and merges as it goes. Its shards stay few, small and disjoint, the
// last day keeps its slices, and no row is copied often.
func TestMergePolicy(t *testing.T) {
	const day, days = 96, 3 * 365
	for rowsInSlice, maxShards := range map[int64]int{1: 130, 30: 140, 300: 260} {
		p := mergePolicy{
			table: &schema.Table{ID: 1, Width: 1, Origin: 1}, sizes: map[schema.ShardID]cleanup.ShardSize{},
			maxRows: maxMergedRows, isBusy: func(schema.ShardID) bool { return false },
		}
		var shards []schema.Shard
		copied := int64(0)
		for now := int64(1); now <= days*day; now++ {
			id := schema.ShardID{Table: 1, Start: now}
			shards, p.sizes[id] = append(shards, schema.Shard{ID: id, End: now + 1, State: schema.ShardOpen}), cleanup.ShardSize{Rows: rowsInSlice}
			if p.before = now - day; now%40 != 0 {
				continue
			}
			ranges, _ := p.plan(slices.Clone(shards))
			for _, r := range ranges {
				at := slices.Index(shards, r.sources[0])
				shards = slices.Replace(shards, at, at+len(r.sources), r.targets...)
				p.sizes[r.targets[0].ID], copied = cleanup.ShardSize{Rows: r.rows}, copied+r.rows
				require.LessOrEqual(t, r.rows, int64(maxMergedRows))
			}
		}
		require.LessOrEqual(t, len(shards), maxShards)
		require.LessOrEqual(t, copied, int64(schema.MaxTier)*rowsInSlice*days*day)
		require.Len(t, cluster.ShardsStartingIn(shards, p.before, p.before+day), day)
		for i, s := range shards[1:] {
			require.Equal(t, shards[i].End, s.ID.Start)
		}
	}
}

// After a dense table has lost most of its rows, its many narrow ranges merge in steps that etcd accepts.
func TestMergeOfManyRanges(t *testing.T) {
	p := mergePolicy{
		table: &schema.Table{ID: 1, Width: 1, Origin: 1}, before: 1 << 20,
		maxRows: maxMergedRows, isBusy: func(schema.ShardID) bool { return false },
	}
	var shards []schema.Shard
	for start := int64(1); start < schema.MaxTier.Slices(); start += 8 {
		shards = append(shards, schema.Shard{ID: schema.ShardID{Table: 1, Start: start, Tier: 1}, End: start + 8, State: schema.ShardOpen})
	}
	ranges, _ := p.plan(shards)
	m, _ := nextBatch(ranges, maxBatchRows)
	require.NotEmpty(t, m.Sources)
	require.Less(t, len(m.Sources), etcd.MaxTxnOps/2)
}

// A range that ends at instant 0 does not take in the shards that are too far away for any range.
func TestMergeLeavesFarShards(t *testing.T) {
	p := mergePolicy{
		table: &schema.Table{ID: 1, Width: 1}, before: 1 << 20,
		maxRows: maxMergedRows, isBusy: func(schema.ShardID) bool { return false },
	}
	var shards []schema.Shard
	for start := int64(-96); start < 0; start++ {
		shards = append(shards, schema.Shard{ID: schema.ShardID{Table: 1, Start: start}, End: start + 1, State: schema.ShardOpen})
	}
	far := schema.Shard{ID: schema.ShardID{Table: 1, Start: 1 << 60}, End: 1<<60 + 1, State: schema.ShardOpen}
	ranges, _ := p.plan(append(shards, far))
	require.Len(t, ranges, 1)
	require.Equal(t, shards, ranges[0].sources)
}

// A merge whose copy has missed a source does not go on to the switch.
func TestMergeProvesItsCopy(t *testing.T) {
	a, b := schema.ShardID{Table: 1, Start: 1}, schema.ShardID{Table: 1, Start: 2}
	x := merge{
		record: cluster.Merge{Sources: []schema.Shard{{ID: a}, {ID: b}}},
		sizes:  map[schema.ShardID]cleanup.ShardSize{a: {Rows: 5}, b: {Rows: 1}}, copiedRows: 5,
	}
	require.ErrorIs(t, x.proveCopy(), errWrongCopy)
	x.copiedRows++
	require.NoError(t, x.proveCopy())
}

// Sparse slices of the coming months merge too, but into narrower ranges than old ones, and not near the present.
func TestMergeOfFutureSlices(t *testing.T) {
	const day = 96
	p := mergePolicy{
		table: &schema.Table{ID: 1, Width: 1, Origin: 1}, before: 1 - day, after: 1 + day,
		maxRows: maxMergedRows, isBusy: func(schema.ShardID) bool { return false },
	}
	var shards []schema.Shard
	for start := int64(1); start <= 120*day; start++ {
		shards = append(shards, schema.Shard{ID: schema.ShardID{Table: 1, Start: start}, End: start + 1, State: schema.ShardOpen})
	}
	ranges, _ := p.plan(shards)
	require.Len(t, ranges, 7+14, "the rest of the first eight days, and then eight days each")
	require.Equal(t, p.after, ranges[0].sources[0].ID.Start)
}
