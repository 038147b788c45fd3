package segment

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Whoever reads through the cache finds what is in the state of the store that he sees, though others
// see segments of the same name and generation, and few chunks have room.
func TestCache(t *testing.T) {
	s, r := openStore(t), rand.New(rand.NewPCG(5, 1))
	id := ID{3, 7, 0}
	type state struct {
		snap *store.Snapshot
		rows [][]vector.Datum
	}
	var states []state
	for range 3 {
		_, rows := write(t, s, id, r, 40000)
		states = append(states, state{s.NewSnapshot(), rows})
		require.NoError(t, Delete(s, applyTo(s), id))
	}
	c := NewCache(s)
	c.most = 200 << 10
	kept := 0
	for range 2000 {
		x := states[r.IntN(len(states))]
		reader, err := NewReader(x.snap)
		require.NoError(t, err)
		h, err := c.Find(reader, id)
		require.NoError(t, err)
		row, col := r.IntN(len(x.rows)), r.IntN(5)
		group, first := h.Group(row)
		var chunk encoding.Chunk
		require.NoError(t, c.Chunk(reader, id, h, table.Columns[col].ID, group, &chunk))
		var v vector.Vector
		chunk.Decode(row-first, row-first+1, &v)
		require.Equal(t, x.rows[row][col], vector.At(&v, 0))
		require.NoError(t, reader.Close())
		require.LessOrEqual(t, c.size, c.most)
		kept = max(kept, len(c.chunks))
	}
	require.Greater(t, kept, 1)
	reader, err := NewReader(s.Reader())
	require.NoError(t, err)
	_, err = c.Find(reader, id)
	require.ErrorIs(t, err, ErrCorrupt)
	require.NoError(t, reader.Close())
	for _, x := range states {
		require.NoError(t, x.snap.Close())
	}
}

// TestCacheRemembersMissingSegment checks that each snapshot gets its own answer, in any order.
func TestCacheRemembersMissingSegment(t *testing.T) {
	s, id := openStore(t), ID{3, 7, 0}
	c, before := NewCache(s), s.NewSnapshot()
	find := func(snap *store.Snapshot) error {
		reader, err := NewReader(snap)
		require.NoError(t, err)
		defer func() { require.NoError(t, reader.Close()) }()
		_, err = c.Find(reader, id)
		return err
	}
	require.ErrorIs(t, find(before), ErrCorrupt)
	require.Equal(t, absentSize, c.size)
	require.ErrorIs(t, find(before), ErrCorrupt)
	require.Nil(t, c.LastSeen(id, schema.ShardID{}))
	write(t, s, id, rand.New(rand.NewPCG(5, 1)), 10)
	after := s.NewSnapshot()
	require.NoError(t, find(after))
	require.ErrorIs(t, find(before), ErrCorrupt)
	require.NoError(t, find(after))
	require.NoError(t, Delete(s, applyTo(s), id))
	deleted := s.NewSnapshot()
	require.ErrorIs(t, find(deleted), ErrCorrupt)
	require.Nil(t, c.headers[id].Header, "the next scan need not ask the store")
	require.NoError(t, find(after))
	require.NoError(t, errors.Join(before.Close(), after.Close(), deleted.Close()))
}

// TestFullCacheAdmitsFew checks that a full cache still serves the chunks that it has, and takes in
// one in admitEvery of the others.
func TestFullCacheAdmitsFew(t *testing.T) {
	s, id := openStore(t), ID{3, 7, 0}
	write(t, s, id, rand.New(rand.NewPCG(5, 1)), 1000)
	c, cached, other := NewCache(s), table.Columns[0].ID, table.Columns[1].ID
	reader, err := NewReader(s.Reader())
	require.NoError(t, err)
	defer func() { require.NoError(t, reader.Close()) }()
	h, err := c.Find(reader, id)
	require.NoError(t, err)
	require.NoError(t, c.Chunk(reader, id, h, cached, 0, new(encoding.Chunk)))
	countAdmitted := func(col schema.ColumnID) (n int) {
		for range 2 * admitEvery {
			if c.Admits(id, h, col, 0) {
				n++
			}
		}
		return n
	}
	require.Equal(t, 2*admitEvery, countAdmitted(other))
	c.most = c.size + 1 // evictions never leave a cache exactly full
	require.Equal(t, 2*admitEvery, countAdmitted(cached))
	require.Equal(t, 2, countAdmitted(other))
}

// TestCacheKeepsChunksOnce reads a chunk under new copies of its header, as scans do while a segment
// grows. The cache must not keep a copy of the chunk for each.
func TestCacheKeepsChunksOnce(t *testing.T) {
	s, id := openStore(t), ID{3, 7, 0}
	write(t, s, id, rand.New(rand.NewPCG(5, 1)), 1000)
	c := NewCache(s)
	reader, err := NewReader(s.Reader())
	require.NoError(t, err)
	defer func() { require.NoError(t, reader.Close()) }()
	h, err := c.Find(reader, id)
	require.NoError(t, err)
	var chunk encoding.Chunk
	require.NoError(t, c.Chunk(reader, id, h, table.Columns[0].ID, 0, &chunk))
	size, next := c.size, *h
	require.NoError(t, c.Chunk(reader, id, &next, table.Columns[0].ID, 0, &chunk))
	require.Equal(t, size, c.size)
}
