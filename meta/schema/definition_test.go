package schema

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/types"
)

// The details of a definition that only the system catalogs show survive encoding.
func TestDefinitionDetailsRoundTrip(t *testing.T) {
	table := &Table{
		ID: 16385, Namespace: "public", Name: "t", Time: -1, Partitions: 1,
		Columns: []Column{{ID: 1, Name: "a", Type: types.Of(types.Text), Collation: "POSIX"}},
		Indexes: []Index{
			{ID: 16386, Name: "h", Hash: true, Keys: []IndexKey{{Class: "text_pattern_ops", Collation: "C"}}},
			{ID: 16387, Name: "u", Unique: true, Constraint: true, Keys: []IndexKey{{}}, Comment: "index", ConstraintComment: "constraint"},
		},
	}
	decodedTable, err := DecodeTable(AppendTable(nil, table))
	require.NoError(t, err)
	require.Equal(t, table, decodedTable)

	view := &Object{ID: 16388, Kind: ViewObject, Namespace: "public", Name: "v", View: &View{Text: "SELECT", GroupedKeys: []TableID{16385}}}
	decodedView, err := DecodeObject(AppendObject(nil, view))
	require.NoError(t, err)
	require.Equal(t, view, decodedView)
}
