package txn

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// TestXIDsWhileTheLevelRises lets a node that knows the new level ask one that does not. A reader of an outbox
// relies on the answer: every XID below the snapshot's that is not listed must have ended, and none may come later.
func TestXIDsWhileTheLevelRises(t *testing.T) {
	db := newEnvAt(t, 1, cluster.Levels{Min: cluster.MinLevel, Max: levelSpacedXIDs - 1}, nil).db
	at, err := db.Now(t.Context())
	require.NoError(t, err)
	plain, err := db.NewXID(t.Context())
	require.NoError(t, err)
	defer plain.Release()
	require.Less(t, plain.id, SpacedXID(at))

	running, err := db.runningHere(t.Context(), at, true)
	require.NoError(t, err)
	require.Equal(t, []schema.Timestamp{plain.id}, running)
	spaced, err := db.NewXID(t.Context())
	require.NoError(t, err)
	defer spaced.Release()
	require.Greater(t, spaced.id, SpacedXID(at))
	require.Less(t, uint32(spaced.id), uint32(XIDLowLimit))
}

// The list of committed placeholders stays bounded, and still has a number for each snapshot that a commit follows.
func TestPlaceholdersAreMerged(t *testing.T) {
	var list []committedXID
	const commits = 5 * maxPlaceholders
	for id := schema.Timestamp(1); id <= commits; id++ {
		list = addPlaceholder(list, committedXID{id, id + 3})
	}
	require.LessOrEqual(t, len(list), maxPlaceholders)
	for id := schema.Timestamp(1); id <= commits; id += 97 {
		require.True(t, slices.ContainsFunc(list, func(c committedXID) bool { return c.id <= id && id+2 < c.at }), id)
	}
}
