package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// RESTART deletes the old counter. A caller with the old descriptor must not start it again.
func TestCounterAfterRestart(t *testing.T) {
	s := openStore(t, t.TempDir())
	defer func() { require.NoError(t, s.Close()) }()
	c := newCatalog(t, s)
	made, err := c.Apply(t.Context(), &schema.Change{Objects: []*schema.Object{
		{ID: schema.NewID, Kind: schema.SequenceObject, Namespace: Public, Name: "q", Sequence: &schema.Sequence{}},
	}})
	require.NoError(t, err)
	old := made.Objects[0]
	next := func(now Counter, _ bool) (Counter, error) { return Counter{Last: now.Last + 1, Used: true}, nil }
	require.NoError(t, c.MoveCounter(t.Context(), old, next))

	restarted := old.Clone()
	restarted.Sequence.Epoch++
	_, err = c.Apply(t.Context(), &schema.Change{At: c.View().DefinitionsRev(), Objects: []*schema.Object{restarted}})
	require.NoError(t, err)
	require.ErrorIs(t, c.MoveCounter(t.Context(), old, next), ErrChanged)
	require.NoError(t, c.MoveCounter(t.Context(), c.Object(old.ID), next))
}
