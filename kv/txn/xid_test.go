package txn

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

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
