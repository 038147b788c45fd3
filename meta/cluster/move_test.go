package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// TestMove takes one slice of three through a move, and checks what each state allows.
func TestMove(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	tbl := w.sliced(t, "t", 1)
	var ids []schema.ShardID
	for i := range int64(3) {
		ids = append(ids, schema.ShardID{Table: tbl.ID, Start: tbl.Origin + i*tbl.Width})
	}
	groupIn := func(v *View) schema.GroupID { s, _ := v.Shard(ids[1]); return s.Group }
	from := w.create(t, tbl, ids...)
	m := Move{ID: 7, From: from, To: from%2 + 1, Shards: ids[1:2]}
	require.NoError(t, w.BeginMove(ctx, &m))
	rival := m
	rival.ID++
	require.ErrorIs(t, w.BeginMove(ctx, &rival), ErrCannotMove)

	// The first outcome stands.
	for _, m.State = range []MoveState{MoveSwitched, MoveUndoing} {
		stored, err := w.UpdateMove(ctx, &m)
		require.NoError(t, err)
		require.Equal(t, MoveSwitched, stored.State)
	}
	v := w.View()
	require.Equal(t, from, groupIn(v.PlacedAt(tbl.ID, 0)))
	require.Equal(t, m.To, groupIn(v.PlacedAt(tbl.ID, v.PlacementRev())))
	require.Len(t, v.Units(tbl.ID), 2)

	// Its neighbours would draw a new shard of that name to the group with the old rows.
	_, err := w.RemoveShards(ctx, m.Shards)
	require.NoError(t, err)
	require.Equal(t, m.To, w.create(t, tbl, ids[1]))
	require.NoError(t, w.RemoveMove(ctx, m.ID))
	require.Empty(t, w.View().Moves())
}

// FuzzMove checks that the record of a move decodes without a panic, and survives a round trip.
func FuzzMove(f *testing.F) {
	f.Add([]byte{1, 2, 1, 0, 1, 9, 5, 1, 3, 0, 0})
	f.Fuzz(func(t *testing.T, body []byte) {
		if m, err := decodeMove(schema.AppendRecord(nil, moveVersion, func(b []byte) []byte { return append(b, body...) })); err == nil {
			same, err := decodeMove(encodeMove(m))
			require.NoError(t, err)
			require.Equal(t, m, same)
		}
	})
}
