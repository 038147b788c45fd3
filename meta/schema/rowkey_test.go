package schema

import (
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/types"
)

// Each way of declaring a series gets the expected row key and indexes with entries, and keeps its declaration
// through the stored encoding.
func TestBestRowKey(t *testing.T) {
	const ts, device, id, optional, amount = 0, 1, 2, 3, 4
	series, timeFirst := []int{device, ts}, []int{ts, device}
	for name, c := range map[string]struct {
		primary, unique, index, partitionBy, want []int
		withEntries                               int
	}{
		"unique":                    {unique: series, want: series},
		"unique, time first":        {unique: timeFirst, index: series, want: series},
		"unique, index on the time": {unique: series, index: []int{ts}, want: series},
		"unique ID":                 {unique: []int{id, ts}, index: series, withEntries: 1},
		"unique without the time":   {unique: []int{device, id}, withEntries: 1},
		"nullable":                  {unique: []int{optional, ts}, withEntries: 1},
		"numeric":                   {unique: []int{amount, ts}, withEntries: 1},
		"other partition column":    {unique: series, partitionBy: []int{id}, withEntries: 1},
		"repeated key":              {primary: series, index: series, want: series},
		"time first":                {primary: timeFirst, want: timeFirst},
		"time first, indexed":       {primary: timeFirst, index: series, want: series},
		"time first, other index":   {primary: []int{ts, id}, index: series, want: []int{ts, id}, withEntries: 1},
	} {
		table := &Table{ID: 1, Namespace: "public", Name: "t", Key: c.primary, Time: ts, Width: 1, Partitions: 1, PartitionBy: c.partitionBy}
		for i, typ := range []types.ID{types.Timestamptz, types.UUID, types.Int8, types.Int4, types.Numeric} {
			table.Columns = append(table.Columns, Column{ID: ColumnID(i + 1), Name: strconv.Itoa(i), Type: types.Of(typ), NotNull: i != optional})
		}
		for i, columns := range [][]int{c.unique, c.index} {
			x := Index{ID: TableID(i + 2), Name: strconv.Itoa(i), Unique: i == 0, State: IndexReady}
			for _, o := range columns {
				x.Keys = append(x.Keys, IndexKey{Column: o})
			}
			if columns != nil {
				table.Indexes = append(table.Indexes, x)
			}
		}
		table.UseRowKey(table.BestRowKey())
		table.SettleIndexes()
		stored, err := DecodeTable(AppendTable(nil, table))
		require.NoError(t, err, name)
		require.NoError(t, stored.Validate(), name)
		require.Equal(t, c.want, stored.Key, name)
		require.Equal(t, c.primary, stored.PrimaryKey(), name)
		stored.Indexes = slices.DeleteFunc(stored.Indexes, func(x Index) bool { return x.State == IndexImplied })
		require.Len(t, stored.Indexes, c.withEntries, name)
		if c.primary == nil && c.want != nil {
			require.ErrorContains(t, stored.Validate(), "neither the primary key nor a unique index", name)
		}
	}
}
