package cluster

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// TestCreationTimes creates and removes slices under a clock, and reads their times from the store.
func TestCreationTimes(t *testing.T) {
	w := newWorld(t)
	tbl := w.sliced(t, "t", 2).Clone()
	create := func(now, start int64, partition uint16) schema.ShardID {
		w.opts.Now = func() time.Time { return time.UnixMicro(now) }
		id := schema.ShardID{Table: tbl.ID, Start: start, Partition: partition}
		_, err := w.CreateShards(t.Context(), tbl, []schema.ShardID{id}, 0)
		require.NoError(t, err)
		return id
	}
	remove := func(ids ...schema.ShardID) {
		_, err := w.RemoveShards(t.Context(), ids)
		require.NoError(t, err)
	}
	stored := func() CreationTimes {
		times, err := w.CreationTimes(t.Context(), tbl)
		require.NoError(t, err)
		return times
	}
	unrecorded := create(1, 20, 0)
	tbl.FixedOrigin = true
	require.Equal(t, Creation{0, math.MaxInt64}, stored().Of(20))
	first, second := create(2, 10, 0), create(3, 10, 1)
	remove(create(4, 30, 0))
	again := create(5, 30, 0)
	require.Equal(t, CreationTimes{{10, Creation{2, 2}}, {20, Creation{0, 2}}, {30, Creation{5, 5}}}, stored())
	_, body, err := schema.OpenRecord(stored().encode(), 1)
	require.NoError(t, err)
	require.Equal(t, []byte{20, 4, 0, 20, 3, 4, 20, 10, 0}, body)

	remove(unrecorded, first, second, again)
	require.Empty(t, stored())
	create(6, 10, 0)
	_, err = w.DropTable(t.Context(), tbl.ID)
	require.NoError(t, err)
	require.Empty(t, stored())
}

// TestCreationTimesAreBounded adds more slices than a record has steps, in a seeded random order. The
// bounds of each slice must still hold its true time.
func TestCreationTimesAreBounded(t *testing.T) {
	random, truth := rand.New(rand.NewPCG(1, 2)), map[int64]int64{}
	var times CreationTimes
	for batch := range slices.Chunk(random.Perm(3*maxCreationSteps), 100) {
		existing, now := slices.Sorted(maps.Keys(truth)), random.Int64N(1e15)
		var added []int64
		for _, start := range batch {
			added, truth[int64(start)] = append(added, int64(start)), now
		}
		var err error
		times, err = decodeCreationTimes(times.with(existing, added, now).encode())
		require.NoError(t, err)
		require.LessOrEqual(t, len(times), maxCreationSteps)
		for start, at := range truth {
			got := times.Of(start)
			if got.Earliest > at || got.Latest < at || len(truth) <= maxCreationSteps && got.Earliest != got.Latest {
				t.Fatalf("slice %d was created at %d, got %v", start, at, got)
			}
		}
	}
}

// FuzzCreationTimes checks that whatever decodes survives another encoding.
func FuzzCreationTimes(f *testing.F) {
	f.Add([]byte{20, 4, 0, 20, 3, 4})
	f.Fuzz(func(t *testing.T, body []byte) {
		times, err := decodeCreationTimes(schema.AppendRecord(nil, 1, func(b []byte) []byte { return append(b, body...) }))
		if err == nil {
			again, err := decodeCreationTimes(times.encode())
			require.NoError(t, err)
			require.Equal(t, times, again)
		}
	})
}
