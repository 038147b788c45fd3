package schema

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/types"
)

// TestStoredAt rewrites a table twice in one transaction, and checks which storage each snapshot reads.
func TestStoredAt(t *testing.T) {
	old := &Table{ID: 1, Namespace: "public", Name: "t", Time: -1, Partitions: 1, Since: 10, Key: []int{1}, Columns: []Column{
		{ID: 1, Name: "added", Type: types.Of(types.Int4), Missing: []byte{7}}, {ID: 2, Name: "id", Type: types.Of(types.Int4)},
	}}
	rewrite := func(from *Table, storage TableID) *Table {
		to := from.Clone()
		to.KeepFormer(from)
		to.StorageID, to.Since, to.Key, to.Columns[0].Missing = storage, 0, nil, nil
		return to
	}
	now := rewrite(rewrite(old, 2), 3)
	now.SettleFormer(old)
	now.Since = 20
	require.Equal(t, Timestamp(20), maps.Collect(now.FormerStorages())[1])
	require.Nil(t, now.StoredAt(20))
	require.Nil(t, now.StoredAt(9))
	require.Equal(t, old, now.StoredAt(19))

	now.DropColumn(1)
	require.Nil(t, now.StoredAt(19), "the former storage needs its key")
	now.SettleFormer(now.Clone())
	require.Nil(t, now.Former, "TRUNCATE keeps no former storage")
}
