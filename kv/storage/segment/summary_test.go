package segment

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

var summarizedTable = &schema.Table{Columns: []schema.Column{{Type: types.Of(types.Int8)}}, Key: []int{0}, Time: 1}

func encodedKey(v int64) []byte {
	format := keys.FormatOf(summarizedTable, nil)
	return format.AppendValue(nil, 0, vector.IntDatum(v))
}

func summaryOfMultiples(t require.TestingT, step, count int64) *Summary {
	b := NewSummaryBuilder(summarizedTable, nil)
	for i := range count {
		require.NoError(t, b.Add(encodedKey(i*step)))
	}
	return b.Finish()
}

// A stored summary admits all keys of its commit and few others, also while it is being replaced.
func TestStoredSummaries(t *testing.T) {
	s, id, shard := openStore(t), ID{Group: 1, Table: 2}, schema.ShardID{Table: 2}
	var old *Summary
	commit, oldStep, oldCount := schema.Timestamp(0), int64(0), int64(0)
	rapid.Check(t, func(t *rapid.T) {
		step, count := rapid.Int64Range(2, 9).Draw(t, "step"), rapid.SampledFrom([]int64{0, 1, 128, 129, 500}).Draw(t, "count")
		m, b := summaryOfMultiples(t, step, count), s.NewBatch()
		commit++
		m.Shard, m.Commit = shard, commit
		require.NoError(t, PutSummary(b, id, 0, m, old))
		require.NoError(t, s.Apply(b))
		require.NoError(t, b.Close())
		for i := range oldCount {
			require.True(t, old.PassesFilter(encodedKey(i*oldStep)))
		}
		block := NewCache(s).Summaries(id, 0, true)
		require.Nil(t, block.Find(shard, commit-1, new(int)))
		old, oldStep, oldCount = block.Find(shard, commit, new(int)), step, count
		require.Equal(t, m.Columns, old.Columns)
		if rapid.Bool().Draw(t, "tested") {
			inVain := 0
			for i := range count {
				if old.PassesFilter(encodedKey(i*step + 1)) {
					inVain++
				}
			}
			require.Less(t, inVain, 8)
		}
	})
	require.NoError(t, RemoveSummaries(s, applyTo(s), id.Group, id.Table, func(schema.ShardID) bool { return true }))
	for _, kind := range []keys.Kind{keys.KindSummary, keys.KindFilter} {
		_, _, err := s.Reader().Get(id.summaryKey(kind, SummaryID{Shard: shard}))
		require.Error(t, err)
	}
	require.Zero(t, summaryOfMultiples(t, 1, 500).filterLen, "consecutive numbers need no filter")
}

// Any bytes are refused, or are the encoding of what they decode to.
func FuzzSummary(f *testing.F) {
	f.Add(summaryOfMultiples(f, 3, 5).encode())
	f.Add(summaryOfMultiples(f, 3, 500).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if m := decodeSummary(b); m != nil {
			require.True(t, bytes.Equal(b, m.encode()))
		}
	})
}
