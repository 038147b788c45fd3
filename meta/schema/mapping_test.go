package schema

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/types"
)

// TestCommentsBecomeMapping stores a table with the comments of an earlier release, and then replaces them.
func TestCommentsBecomeMapping(t *testing.T) {
	stored := func(table *Table) *Table {
		decoded, err := DecodeTable(AppendTable(nil, table))
		require.NoError(t, err)
		return decoded
	}
	old := &Table{
		ID: 1, Version: 1, Namespace: "public", Name: "cpu", Time: -1, Partitions: 1, Replicas: 1, Comment: OriginComment + "live/week",
		Columns: []Column{{ID: 1, Name: "core", Type: types.Of(types.Int4), Comment: "from 0 [tag]"}},
	}
	table := stored(old)
	table.Comment, table.Columns[0].Comment = "ours", ""
	table = stored(table)
	require.Equal(t, Mapping{Origin: "live/week"}, table.Mapping)
	require.Equal(t, TagRole, table.Columns[0].Role)

	old.Mapping.IsRecorded = true
	table = stored(old)
	require.Equal(t, Mapping{IsRecorded: true}, table.Mapping)
	require.Equal(t, NoRole, table.Columns[0].Role)
}
