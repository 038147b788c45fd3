package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

func TestDecodeGroupVersion1(t *testing.T) {
	record := schema.AppendRecord(nil, 1, func(b []byte) []byte { return appendUvarints(b, 0, 2, 2, 1, 1, 0, 2, 2, 1) })
	g, err := decodeGroup(3, record)
	require.NoError(t, err)
	require.Equal(t, &Group{ID: 3, Generation: 2, Replicas: []Replica{{ID: 1, Node: 1}, {ID: 2, Node: 2, Learner: true}}}, g)
}

func FuzzDecodeGroup(f *testing.F) {
	record := appendGroup(nil, &Group{Generation: 4, Replicas: []Replica{{ID: 1, Node: 1, Leaving: true}, {ID: 9, Node: 2, Learner: true, Replaces: 1}}})
	f.Add(record[1 : len(record)-4])
	f.Fuzz(func(t *testing.T, body []byte) {
		g, err := decodeGroup(1, schema.AppendRecord(nil, groupVersion, func(b []byte) []byte { return append(b, body...) }))
		if err != nil {
			require.ErrorIs(t, err, schema.ErrCorrupt)
			return
		}
		back, err := decodeGroup(1, appendGroup(nil, g))
		require.NoError(t, err)
		require.Equal(t, g, back)
	})
}

// Descriptors advance one generation at a time, and a removed group never comes back.
func TestSetAndRemoveGroups(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	learner := Replica{ID: schema.ReplicaID(2, 2), Node: 2, Learner: true, Replaces: 1}
	require.False(t, w.View().Struck(1, learner.ID), "the view is too old to know it")
	moving := &Group{ID: 1, Generation: 2, Replicas: []Replica{{ID: 1, Node: 1}, learner}}
	require.NoError(t, w.SetGroups(ctx, []*Group{moving, {ID: 2, Generation: 3}, {ID: 3, Generation: 1}}))
	require.Equal(t, moving, w.View().Group(1))
	require.Len(t, w.View().Group(2).Replicas, 1)
	require.Len(t, w.View().Group(3).Replicas, 1)
	require.False(t, w.View().Struck(1, 1))
	require.NoError(t, w.SetGroups(ctx, []*Group{{ID: 1, Generation: 3, Replicas: []Replica{{ID: learner.ID, Node: 2}}}}))
	require.True(t, w.View().Struck(1, 1))

	table := w.sliced(t, "t", 1)
	shard := schema.ShardID{Table: table.ID}
	_, err := w.CreateShards(ctx, table, []schema.ShardID{shard}, 4)
	require.NoError(t, err)
	require.NoError(t, w.ReportGroup(ctx, &GroupStatus{Group: 5, Leader: 1, Term: 1}))
	for _, id := range []schema.GroupID{4, 5, 8} {
		require.NoError(t, w.SetGroups(ctx, []*Group{{ID: id, State: GroupSealed, Generation: 2}}))
	}
	for id := schema.GroupID(4); id <= 8; id++ {
		require.NoError(t, w.RemoveGroup(ctx, id))
		require.Equal(t, id == 5, w.View().Group(id) == nil, "4 has a shard, 6 and 7 are open, 8 is the last: %d", id)
	}
	require.Nil(t, w.View().GroupStatus(5))
	require.True(t, w.View().Struck(5, 1))
	require.False(t, w.View().Struck(9, schema.ReplicaID(1, 1)))
	require.NoError(t, w.SetGroups(ctx, []*Group{{ID: 5, Generation: 1}, {ID: 9, Generation: 1}}))
	require.Nil(t, w.View().Group(5))
	require.NotNil(t, w.View().Group(9))
}
