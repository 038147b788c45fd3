package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
)

// Every way of changing a segment header gives a new version, and writes of rows do not.
func TestHeaderVersion(t *testing.T) {
	s, err := Open(Options{Dir: "d", FS: MemFS()})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	version := func() uint64 {
		snap := s.NewSnapshot()
		defer func() { require.NoError(t, snap.Close()) }()
		return HeaderVersion(snap)
	}
	header := keys.Segment(1, 2, 3)
	rows, rowsEnd := keys.TableBounds(1, keys.KindRow, 2)
	_, columnsEnd := keys.TableBounds(1, keys.KindColumn, 2)
	for _, c := range []struct {
		name    string
		changes bool
		write   func(*Batch) error
	}{
		{"delete rows", false, func(b *Batch) error { return b.DeleteRange(rows, rowsEnd, nil) }},
		{"set", true, func(b *Batch) error { return b.Set(header, nil, nil) }},
		{"delete", true, func(b *Batch) error { return b.Delete(header, nil) }},
		{"delete across kinds", true, func(b *Batch) error { return b.DeleteRange(rows, columnsEnd, nil) }},
		{"clear", true, func(*Batch) error { return s.Clear(rows, columnsEnd) }},
		{"ingest", true, func(*Batch) error {
			i := s.NewImport()
			require.NoError(t, i.Set(header, nil))
			return s.Ingest([]*Import{i})
		}},
	} {
		before, b := version(), s.NewBatch()
		require.NoError(t, b.Set(rows, nil, nil))
		require.NoError(t, c.write(b))
		require.NoError(t, s.Apply(b))
		require.NoError(t, b.Close())
		require.NotZero(t, version())
		require.Equal(t, c.changes, version() != before, c.name)
	}
	require.Zero(t, HeaderVersion(s.Reader()), "the live store can change")
	require.NoError(t, s.headers.count(func() error {
		require.Zero(t, version(), "the snapshot may or may not see this write")
		return nil
	}))
}
