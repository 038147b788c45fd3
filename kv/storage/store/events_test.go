package store

import (
	"errors"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"
)

// corruptStore opens a store whose file of keys 1 to 4 has a corrupt footer, or else a corrupt data block.
func corruptStore(t *testing.T, footer bool) *Store {
	t.Helper()
	fs := MemFS()
	o := Options{Dir: "data", FS: fs, OnFatal: func(error) {}}
	s, err := Open(o)
	require.NoError(t, err)
	set(t, s, 1, 2, 3, 4)
	require.NoError(t, s.Close())
	names, err := fs.List("data")
	require.NoError(t, err)
	for _, name := range names {
		if strings.HasSuffix(name, ".sst") {
			f, err := fs.OpenReadWrite("data/"+name, "")
			require.NoError(t, err)
			info, err := f.Stat()
			require.NoError(t, err)
			var at int64
			if footer {
				at = info.Size() - 8
			}
			_, err = f.WriteAt([]byte("corrupt"), at)
			require.NoError(t, errors.Join(err, f.Close()))
		}
	}
	s, err = Open(o)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// A flush that has to read a corrupt file fails the store instead of blocking it.
func TestFlushMeetsCorruptFile(t *testing.T) {
	s := corruptStore(t, true)
	set(t, s, 2) // Pebble queues an excision that overlaps the memtable
	require.NoError(t, s.db.Excise(t.Context(), pebble.KeyRange{Start: key(2), End: key(3)}))
	require.ErrorContains(t, s.Flush(), "is damaged")
}

// An excision at a corrupt block returns the damage, and the keys around it do not silently vanish.
func TestExciseMeetsCorruptBlock(t *testing.T) {
	s := corruptStore(t, false)
	set(t, s, 2)
	require.NotNil(t, Damage(s.Clear(key(2), key(3))))
	require.NoError(t, s.Flush())
	require.Len(t, s.DamagedGroups(), 1)
}
