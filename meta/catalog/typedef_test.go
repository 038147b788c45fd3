package catalog

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// withTable returns a view that also has the nth table, with one column.
func withTable(t *testing.T, v *View, n int, column types.Type) *View {
	v, err := v.With(&schema.Change{Tables: []*schema.Table{{
		ID: FirstTableID + schema.TableID(n), Version: 1, Namespace: Public, Name: fmt.Sprint("t", n), Time: -1, Partitions: 1, Replicas: 1, MaxRows: 1000,
		Columns: []schema.Column{{ID: 1, Name: "c", Type: column}},
	}}})
	require.NoError(t, err)
	return v
}

// A new table does not make the view define the other tables' types again, as its allocations show.
func TestNewTableLeavesOthersAlone(t *testing.T) {
	const tables = 500
	v := &View{}
	for n := range tables {
		v = withTable(t, v, n, types.Of(types.Int4))
	}
	require.Less(t, testing.AllocsPerRun(3, func() { withTable(t, v, tables, types.Of(types.Int4)) }), float64(tables))
}

// A column gets the view's definition of its type, also if the type arrives after it or changes.
func TestLinkInAnyOrder(t *testing.T) {
	first := withTable(t, &View{}, 0, types.Of(types.Int4))
	row := first.TypeDef(Public, "t0").Type()
	inOrder := withTable(t, first, 1, row)
	reversed := withTable(t, withTable(t, &View{}, 1, row), 0, types.Of(types.Int4))
	for _, v := range []*View{inOrder, reversed, withTable(t, inOrder, 0, types.Of(types.Int8))} {
		require.Same(t, v.TypeDef(Public, "t0"), v.Table(Public, "t1").Columns[0].Type.Def)
	}
}
