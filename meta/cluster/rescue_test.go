package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// Storages are verified one by one. The repair of an earlier rescue changes nothing of a later one.
func TestUnverifiedStorages(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	begin := func(storages ...schema.TableID) []*Rescue {
		require.NoError(t, w.BeginRescue(ctx, w.View(), Rescue{Group: 1, Replica: w.View().Group(1).Replicas[0].ID, Unverified: storages}))
		return w.View().Rescues()
	}
	first := begin(7, 6, 5)
	require.NoError(t, w.MarkVerified(ctx, first, 5))
	require.NoError(t, w.MarkVerified(ctx, first, 6))
	require.False(t, w.View().IsUnverified(5))
	second := begin(5)
	require.NoError(t, w.MarkVerified(ctx, first, 7))
	require.NoError(t, w.EndRescues(ctx, first))
	require.Equal(t, []schema.TableID{5, 7}, w.View().Rescue(1).Unverified)
	require.NoError(t, w.EndRescues(ctx, second))
	require.False(t, w.View().IsUnverified(7))
}

// One wrong ID keeps all nodes alive, and a repeated one does no harm.
func TestAbandonAllOrNone(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	require.NoError(t, w.UpdateNode(ctx, 1, func(n *Node) { n.Down = true }))
	require.ErrorIs(t, w.AbandonNodes(ctx, 1, 9), ErrNoNode)
	require.Equal(t, NodeActive, w.View().Node(1).State)
	require.NoError(t, w.AbandonNodes(ctx, 1, 1))
	require.Equal(t, NodeDead, w.View().Node(1).State)
}
