package cluster

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/meta/schema"
)

// TestMerge takes a range of eight slices through merges, and checks what each state allows.
func TestMerge(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	tbl := w.sliced(t, "t", 1)
	slice := func(i int64) schema.ShardID {
		return schema.ShardID{Table: tbl.ID, Start: tbl.Origin + (96+i)*tbl.Width}
	}
	target := schema.Shard{ID: slice(0), End: slice(8).Start, Group: w.create(t, tbl, slice(1), slice(2)), State: schema.ShardOpen}
	target.ID.Tier = 1
	plan := func(id schema.Timestamp) *Merge {
		return &Merge{ID: id, Sources: w.View().AllShards(tbl.ID), Targets: []schema.Shard{target}}
	}
	require.NoError(t, w.BeginMerge(ctx, plan(10)))
	require.ErrorIs(t, w.BeginMerge(ctx, plan(20)), ErrCannotMove)
	w.create(t, tbl, slice(5))
	require.ErrorIs(t, w.SwitchMerge(ctx, tbl, 10), ErrSourcesChanged)
	require.NoError(t, w.RemoveMerge(ctx, 10))

	m := plan(30)
	require.NoError(t, w.BeginMerge(ctx, m))
	require.NoError(t, w.SwitchMerge(ctx, tbl, m.ID))
	require.NoError(t, w.UndoMerge(ctx, m.ID))
	require.Equal(t, MoveSwitched, w.View().Merge(m.ID).State, "the first outcome stands")
	require.Equal(t, m.Sources, w.View().PlacedAt(tbl.ID, 0).AllShards(tbl.ID))
	current, _ := w.View().CurrentShard(slice(2))
	require.Equal(t, target, current)

	// Slices still come and go, but they have no shards of their own.
	_, err := w.CreateShards(ctx, tbl, []schema.ShardID{slice(7)}, 0)
	require.NoError(t, err)
	_, err = w.SetShardState(ctx, []schema.ShardID{slice(1)}, schema.ShardExpired)
	require.NoError(t, err)
	require.Equal(t, []schema.ShardID{slice(1)}, w.View().ExpiredSlices(tbl.ID))
	_, err = w.RemoveShards(ctx, []schema.ShardID{slice(1), slice(2)}) // the second has not expired, and stays
	require.NoError(t, err)
	require.Empty(t, w.View().ExpiredSlices(tbl.ID))
	require.Equal(t, m.Targets, w.View().AllShards(tbl.ID))
	require.Len(t, w.View().Slices(tbl, math.MinInt64, math.MaxInt64), 3)
	require.Empty(t, w.View().Slices(tbl, math.MinInt64, slice(2).Start))

	require.NoError(t, w.RemoveMerge(ctx, m.ID))
	_, err = w.RemoveShards(ctx, []schema.ShardID{target.ID})
	require.NoError(t, err)
	require.Empty(t, w.View().Merged(tbl.ID))
}

func requireRoundTrip[T any](t require.TestingT, value T, encode func(T) []byte, decode func([]byte) (T, error)) {
	same, err := decode(encode(value))
	require.NoError(t, err)
	require.Equal(t, value, same)
}

func TestMergeRecords(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tier, width := schema.Tier(rapid.IntRange(1, int(schema.MaxTier)).Draw(t, "tier")), rapid.Int64Range(1, 1<<40).Draw(t, "width")
		start := rapid.Int64Range(-1<<59, 1<<59).Draw(t, "start")
		r := newMergedRange(start, start+tier.Slices()*width, tier)
		r.setBit(r.present, rapid.Int64Range(r.Start, r.End-1).Draw(t, "instant"), true)
		requireRoundTrip(t, r, (*MergedRange).encode, decodeMergedRange)
		r.expired = r.present
		requireRoundTrip(t, r, (*MergedRange).encode, decodeMergedRange)

		id := schema.ShardID{Table: 5, Start: start, Tier: tier, Partition: rapid.Uint16Max(schema.MaxPartitions-1).Draw(t, "partition")}
		requireRoundTrip(t, &Merge{Sources: daySlices(5, 0), Targets: []schema.Shard{{ID: id, End: r.End, Group: 2}}}, encodeMerge, decodeMerge)

		b, key := KeyBounds{Since: 7}, rapid.SliceOfN(rapid.Byte(), 1, 2*boundLen).Draw(t, "key")
		b.Add(key, start)
		require.True(t, b.Admit(7, key, start))
		require.False(t, b.Admit(7, key, start+1))
		requireRoundTrip(t, []KeyBounds{b, {}}, encodeKeyBounds, decodeKeyBounds)
	})
}

// FuzzMergeRecords checks that the records of merges, merged ranges and closed shards decode without a
// panic, and survive a round trip.
func FuzzMergeRecords(f *testing.F) {
	for _, record := range [][]byte{
		newMergedRange(8, 16, 1).encode(),
		encodeMerge(&Merge{Sources: daySlices(6, 0), Targets: daySlices(6, 0)[:1]}),
		encodeKeyBounds([]KeyBounds{{7, 1, 2, []byte("a"), []byte("b")}}),
	} {
		f.Add(record[1 : len(record)-4])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		record := schema.AppendRecord(nil, 1, func(b []byte) []byte { return append(b, body...) })
		if r, err := decodeMergedRange(record); err == nil {
			requireRoundTrip(t, r, (*MergedRange).encode, decodeMergedRange)
		}
		if m, err := decodeMerge(record); err == nil {
			requireRoundTrip(t, m, encodeMerge, decodeMerge)
		}
		if b, err := decodeKeyBounds(record); err == nil {
			requireRoundTrip(t, b, encodeKeyBounds, decodeKeyBounds)
		}
	})
}
