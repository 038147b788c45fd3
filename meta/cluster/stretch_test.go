package cluster

import (
	"encoding/hex"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/meta/schema"
)

// daySlices returns the shards of a slice group of default slices.
func daySlices(table schema.TableID, day int64) (shards []schema.Shard) {
	const width = 15 * 60 * 1e6
	for i := range int64(runSlices) {
		start := (day*runSlices + i) * width
		shards = append(shards, schema.Shard{ID: schema.ShardID{Table: table, Start: start}, End: start + width, Group: 3, State: schema.ShardOpen})
	}
	return shards
}

// A slice group with gaps is one stretch, and its record has fixed bytes.
func TestSliceGroupRecord(t *testing.T) {
	shards := slices.Delete(daySlices(5, 1), 7, 20)
	require.Len(t, newShardList(shards), 1)
	require.Equal(t, "02018080bbdd830580d293ad0300000301ff80c0ffffffffffff01ffffffff0f0e181ffa", hex.EncodeToString(encodeRun(shards)))
}

// A decoded list of random shards answers as the plain shards do, also at the ends of time.
func TestShardListMatchesShards(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		origin := rapid.SampledFrom([]int64{math.MinInt64, -50, math.MaxInt64 - 1000}).Draw(t, "origin")
		width := rapid.SampledFrom([]int64{1, 3, math.MaxInt64 / 100}).Draw(t, "width")
		rare := rapid.SampledFrom([]uint16{0, 0, 0, 0, 0, 0, 1})
		shard := rapid.Custom(func(t *rapid.T) schema.Shard {
			start := origin + width*rapid.Int64Range(0, 300).Draw(t, "slice")
			return schema.Shard{
				ID:  schema.ShardID{Table: 5, Start: start, Partition: rare.Draw(t, "partition"), Sequence: rare.Draw(t, "sequence")},
				End: start + width, Group: 1 + schema.GroupID(rare.Draw(t, "group")), State: schema.ShardExpired * schema.ShardState(rare.Draw(t, "state")),
			}
		})
		shards := rapid.SliceOfNDistinct(shard, 1, 200, func(s schema.Shard) schema.ShardID { return s.ID }).Draw(t, "shards")
		slices.SortFunc(shards, compareShards)
		l, err := decodeRun(5, encodeRun(shards))
		require.NoError(t, err)
		require.Equal(t, shards, l.expand())
		check := func(got []schema.Shard, keep func(schema.Shard) bool) {
			want := slices.DeleteFunc(slices.Clone(shards), func(s schema.Shard) bool { return !keep(s) })
			require.True(t, slices.Equal(want, got), "want %v, got %v", want, got)
		}
		check(l.appendLive(nil), func(s schema.Shard) bool { return isLive(&s) })
		for _, x := range append(rapid.SliceOf(shard).Draw(t, "others"), shards...) {
			var found []schema.Shard
			if s, ok := l.find(x.ID); ok {
				found = append(found, s)
			}
			check(found, func(s schema.Shard) bool { return s.ID == x.ID })
			check(l.slice(x.ID.Start, 0), func(s schema.Shard) bool { return s.ID.Start == x.ID.Start && s.ID.Partition == 0 })
			lo, hi := x.ID.Start+1, x.End+9
			check(l.appendLiveIn(nil, lo, hi), func(s schema.Shard) bool { return isLive(&s) && s.ID.Start < hi && s.End > lo })
		}
	})
}
