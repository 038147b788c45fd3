package store

import (
	"crypto/rand"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// The files of deleted pages and staged write sets leave level 0 without a compaction, but not while a
// snapshot or a crash could still show their keys.
func TestExciseConsumed(t *testing.T) {
	for name, prefix := range map[string][]byte{
		"journal": append([]byte{0, 0, 0, 1, kindPage}, make([]byte, 16)...),
		"staged":  append([]byte{0, 0, 0, 1, kindStaged}, make([]byte, 8)...),
	} {
		t.Run(name, func(t *testing.T) {
			s, err := Open(Options{Dir: "data", FS: MemFS()})
			require.NoError(t, err)
			defer func() { require.NoError(t, s.Close()) }()
			key := func(position uint64) []byte {
				return append(binary.BigEndian.AppendUint64(slices.Clone(prefix), position), 0)
			}
			apply := func(change func(*Batch) error) {
				b := s.NewBatch()
				defer b.Close()
				require.NoError(t, change(b))
				require.NoError(t, s.Apply(b))
			}
			filesLeft := func() int {
				s.snapshots.closeLingering()
				levels, err := s.db.SSTables()
				require.NoError(t, err)
				sortByFirstKey(levels[0])
				_, err = s.exciseConsumed(t.Context(), levels[0])
				require.NoError(t, err)
				return int(s.Metrics().Levels[0].TablesCount)
			}
			const written, deleted = 30, 20
			for position := range uint64(written) {
				apply(func(b *Batch) error { return b.Set(key(position), []byte(rand.Text()), nil) })
				require.NoError(t, s.Flush())
			}
			apply(func(b *Batch) error { return b.DeleteRange(key(0), key(deleted/2), nil) })
			require.NoError(t, s.Flush())
			snapshot := s.NewSnapshot()
			apply(func(b *Batch) error { return b.DeleteRange(key(deleted/2), key(deleted), nil) })
			require.NoError(t, snapshot.Close())
			require.Equal(t, written+1, filesLeft(), "a crash would undo the second deletion")

			apply(func(b *Batch) error { return b.Set(key(deleted/2), nil, nil) })
			snapshot = s.NewSnapshot()
			apply(func(b *Batch) error { return b.Delete(key(deleted/2), nil) })
			require.NoError(t, s.Flush())
			require.Equal(t, written+2, filesLeft(), "the snapshot has a key in the range")
			require.NoError(t, snapshot.Close())
			require.Equal(t, written-deleted, filesLeft())

			it, err := s.NewIter(nil)
			require.NoError(t, err)
			defer it.Close()
			position := uint64(deleted)
			for ok := it.First(); ok; ok, position = it.Next(), position+1 {
				require.Equal(t, key(position), it.Key())
			}
			require.EqualValues(t, written, position)
		})
	}
}
