package mvcc

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// A growth belongs to the next write alone, also behind a time hint. One without a write is corrupt.
func TestGrowth(t *testing.T) {
	var ws WriteSet
	ws.Begin(schema.ShardID{Table: 1}, 1)
	ws.HintTimes(4, TimeSpan{})
	want := []int64{1 << 40, 0, -3, 0}
	for _, growth := range want {
		ws.NoteGrowth(growth)
		ws.Add(Replace, Unchanged, []byte("key"), []byte("value"))
	}
	var got []int64
	it := ReadWrites(ws.Bytes())
	for it.Next() {
		require.Equal(t, "value", string(it.Write.Value))
		got = append(got, it.Write.Growth)
	}
	require.NoError(t, it.Err())
	require.Equal(t, want, got)

	ws.NoteGrowth(1)
	for it = ReadWrites(ws.Bytes()); it.Next(); {
		require.Equal(t, "key", string(it.Write.Key))
	}
	require.ErrorIs(t, it.Err(), ErrCorrupt)
}
