package store

import (
	"crypto/rand"
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"
)

// A flush gives each journal of a busy table a file, except for the short journals of slices.
func TestJournalFiles(t *testing.T) {
	const journals = 20
	for name, c := range map[string]struct {
		start, position uint64
		files           int64
	}{
		"a regular table": {1 << 63, 1, journals},
		"long slices":     {1<<63 + 1, 2 << 20, journals},
		"short slices":    {1<<63 + 1, 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := Open(Options{Dir: "data", FS: MemFS(), MemTableSize: 8 << 20})
			require.NoError(t, err)
			defer func() { require.NoError(t, s.Close()) }()
			page := make([]byte, 100<<10)
			for partition := range uint32(journals) {
				key := binary.BigEndian.AppendUint64([]byte{0, 0, 0, 1, kindPage, 0, 0, 0, 1}, c.start)
				key = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(key, partition<<16), c.position)
				_, _ = rand.Read(page) // it never fails
				b := s.NewBatch()
				require.NoError(t, b.Set(append(key, 0), page, nil))
				require.NoError(t, s.Apply(b))
				require.NoError(t, b.Close())
			}
			require.NoError(t, s.Flush())
			require.Equal(t, c.files, s.Metrics().Levels[0].TablesCount)
		})
	}
}
