package store

import (
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"
)

// A scan of a small table does not load the long value of the table after it, whether that came in a batch
// or in an import, and also after a restart and a compaction of both.
func TestLongValueSparesNeighbours(t *testing.T) {
	rowOf := func(table, row byte) []byte { return []byte{0, 0, 0, 1, firstTableKind, 0, 0, 0, table, row, 0} }
	write := func(set func(key, value []byte) error) {
		require.NoError(t, set(rowOf(1, 1), []byte("short")))
		require.NoError(t, set(rowOf(2, 1), make([]byte, 2*longValue)))
		require.NoError(t, set(rowOf(3, 1), []byte("short")))
	}
	apply := func(s *Store, fill func(set func(key, value []byte) error)) {
		b := s.NewBatch()
		defer b.Close()
		fill(func(key, value []byte) error { return b.Set(key, value, nil) })
		require.NoError(t, s.Apply(b))
		require.NoError(t, s.Flush())
	}
	requireSpared := func(s *Store) {
		it, err := s.NewIter(&IterOptions{LowerBound: rowOf(1, 0), UpperBound: rowOf(1, 9)})
		require.NoError(t, err)
		defer it.Close()
		require.True(t, it.First())
		require.False(t, it.Next())
		require.Less(t, it.Stats().InternalStats.BlockBytes, uint64(4<<10))
	}
	for _, isImport := range []bool{false, true} {
		o := Options{Dir: "s", FS: MemFS(), MemTableSize: 16 << 20}
		s, err := Open(o)
		require.NoError(t, err)
		if isImport {
			i := s.NewImport()
			write(func(key, value []byte) error { return i.Set(key, scramble(value)) })
			require.NoError(t, s.Ingest([]*Import{i}))
		} else {
			apply(s, func(set func(key, value []byte) error) {
				write(func(key, value []byte) error { return set(key, scramble(value)) })
			})
		}
		requireSpared(s)
		require.NoError(t, s.Close())

		s, err = Open(o)
		require.NoError(t, err)
		apply(s, func(set func(key, value []byte) error) {
			require.NoError(t, set(rowOf(1, 1), nil))
			require.NoError(t, set(rowOf(3, 1), nil))
		})
		require.NoError(t, s.Compact(t.Context(), rowOf(0, 0), rowOf(9, 0)))
		requireSpared(s)
		require.NoError(t, s.Close())
	}
}

// scramble fills a value with bytes that do not compress.
func scramble(value []byte) []byte {
	_, _ = rand.Read(value)
	return value
}
