package indexkey

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

func TestPlacement(t *testing.T) {
	sp := layout.Of(&schema.Table{
		Width: 10, Partitions: 1,
		Columns: []schema.Column{{ID: 1, Type: types.Of(types.Timestamp)}, {ID: 2, Type: types.Of(types.Int8)}},
		Indexes: []schema.Index{
			{Keys: []schema.IndexKey{{Column: 1}}},
			{Keys: []schema.IndexKey{{Column: 1}, {Column: 0}}, Unique: true},
			{Keys: []schema.IndexKey{{Column: 1}}, Unique: true},
			{Keys: []schema.IndexKey{{Column: 0}}, State: schema.IndexImplied},
		},
	})
	var got []Placement
	for _, x := range Of(&sp) {
		got = append(got, x.Placement)
	}
	require.Equal(t, []Placement{WithRow, InRowPlace, Hashed}, got)
}

// An entry gives back its values, and both forms of its value lead to its row.
func TestEntryRoundTrip(t *testing.T) {
	const rowKey = "row"
	x := Index{Index: &schema.Index{ID: 7}, Fields: []Field{{Type: types.Of(types.Int8)}}}
	shard := schema.ShardID{Table: 1, Start: 10}
	key, null := x.AppendKeys(keys.AppendIndexPrefix(nil, 2, shard), []*vector.Vector{{Kind: vector.Int64, Len: 1, I64: []int64{42}}}, 0)
	require.False(t, null)
	values, err := x.Decode(key[keys.RowOffset:])
	require.NoError(t, err)
	require.Equal(t, []vector.Datum{vector.IntDatum(42)}, values)

	key = append(key, rowKey...)
	for _, value := range [][]byte{keys.AppendLocalValue(nil, len(rowKey)), append(AppendRowShard(nil, 2, shard), rowKey...)} {
		locator, err := AppendLocator(nil, new(cluster.View), key, value)
		require.NoError(t, err)
		require.Equal(t, append(keys.AppendRowPrefix(nil, 2, shard), rowKey...), locator)
	}
	_, err = AppendLocator(nil, new(cluster.View), key, keys.AppendLocalValue(nil, len(key)))
	require.Error(t, err, "the row key would be longer than the entry")
}
