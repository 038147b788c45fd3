package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Lookups consult the filters of the last level only while those fit in the cache.
func TestLargeFiltersAreSkipped(t *testing.T) {
	cache := NewCache(64 << 10)
	defer cache.Close()
	s, err := Open(Options{Dir: "s", FS: MemFS(), Cache: cache, MemTableSize: 1 << 20})
	require.NoError(t, err)
	defer s.Close()
	filterUses := func(keys int) int64 {
		b := s.NewBatch()
		for i := range keys {
			require.NoError(t, b.Set(key(2*i), key(i), nil))
		}
		require.NoError(t, s.Apply(b))
		require.NoError(t, b.Close())
		require.NoError(t, s.Compact(t.Context(), key(0), key(2*keys)))
		s.measureFilters()

		before, snapshot := s.Metrics().Filter, s.NewSnapshot()
		defer snapshot.Close()
		for _, open := range []func(*IterOptions) (*Iterator, error){s.NewIter, s.Reader().NewIter, snapshot.NewIter, snapshot.NewLiveIter} {
			it, err := open(&IterOptions{UseL6Filters: true})
			require.NoError(t, err)
			require.False(t, it.SeekPrefixGE(key(7)))
			require.NoError(t, it.Close())
		}
		after := s.Metrics().Filter
		return after.Hits + after.Misses - before.Hits - before.Misses
	}
	require.EqualValues(t, 4, filterUses(20_000))
	require.Zero(t, filterUses(30_000))
}
