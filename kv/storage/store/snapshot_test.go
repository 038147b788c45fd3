package store

import (
	"context"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// Replacing one group fails the readers of that group and leaves the snapshots of other groups
// exactly as they were, whether the groups share a memtable or a file.
func TestReplaceOneGroup(t *testing.T) {
	const rows = 2000
	bound := func(g uint32) []byte { return append(binary.BigEndian.AppendUint32(nil, g), 0) }
	key := func(g uint32, i int) []byte {
		return fmt.Appendf(binary.BigEndian.AppendUint32(nil, g), "k%05d\x00", i)
	}
	count := func(r Reader, g uint32, value string) (n int) {
		it, err := r.NewIter(&IterOptions{LowerBound: bound(g), UpperBound: bound(g + 1)})
		require.NoError(t, err)
		for ok := it.First(); ok; ok = it.Next() {
			if string(it.Value()) == value {
				n++
			}
		}
		require.NoError(t, it.Close())
		return n
	}
	for _, c := range []struct{ flushed, imported bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		s, err := Open(Options{Dir: "d", FS: MemFS()})
		require.NoError(t, err)
		write := func(value string) {
			b := s.NewBatch()
			for i := range 3 * rows {
				require.NoError(t, b.Set(key(uint32(1+i/rows), i), []byte(value), nil))
			}
			require.NoError(t, s.Apply(b))
			require.NoError(t, b.Close())
		}
		write("old")
		if c.flushed {
			require.NoError(t, s.Flush())
		}
		mark := s.Mark()
		second := func(g schema.GroupID) bool { return g == 2 }
		others, own := mark.NewSnapshot(func(g schema.GroupID) bool { return g != 2 }), mark.NewSnapshot(second)
		write("new")
		if c.imported {
			i := s.NewImport()
			require.NoError(t, i.Set(key(2, 0), []byte("imported")))
			require.NoError(t, i.Install(context.Background(), bound(2), bound(3)))
		} else {
			require.NoError(t, s.Clear(bound(2), bound(3)))
		}
		require.NoError(t, s.Compact(context.Background(), bound(0), bound(9)))

		require.Equal(t, rows, count(others, 1, "old"))
		require.Equal(t, rows, count(others, 3, "old"))
		require.Zero(t, count(own.snap, 2, "old"), "Pebble removes the range from open snapshots")
		require.Zero(t, count(s.Reader(), 2, "new"))
		late := mark.NewSnapshot(second)
		for _, snap := range []*Snapshot{own, late} {
			_, err = snap.NewIter(nil)
			require.ErrorIs(t, err, ErrReplaced)
			require.NoError(t, snap.Close())
		}
		require.ErrorIs(t, mark.Check(second), ErrReplaced)
		require.NoError(t, s.Mark().Check(second))
		require.Error(t, s.Clear(bound(1), bound(3)), "two groups")
		require.NoError(t, others.Close())
		require.NoError(t, s.Close())
	}
}
