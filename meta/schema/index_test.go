package schema

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/types"
)

// An index costs nothing where it says how the rows lie anyway: by time, or by the columns that
// they are sorted by and searched for, whatever its directions.
func TestImplies(t *testing.T) {
	on := func(columns ...int) (x Index) {
		for _, c := range columns {
			x.Keys = append(x.Keys, IndexKey{Column: c, Desc: true})
		}
		return x
	}
	unique, partial := on(0), on(0)
	unique.Unique, partial.Predicate = true, "value > 1"
	const ts, host, value = 0, 1, 2
	for _, c := range []struct {
		index                         Index
		plain, ordered, keyed, byJSON bool
	}{
		{index: on(ts), plain: true, ordered: true, byJSON: true},
		{index: on(host), ordered: true, keyed: true},
		{index: on(host, ts), ordered: true, keyed: true},
		{index: on(ts, host)},
		{index: on(host, ts, value)},
		{index: on(value)},
		{index: on(-1)},
		{index: unique},
		{index: partial},
	} {
		tbl := func(change func(*Table)) *Table {
			nt := &Table{Columns: []Column{{Type: types.Of(types.Timestamp)}, {Type: types.Of(types.Text)}, {Type: types.Of(types.Float8)}}, Time: ts}
			change(nt)
			return nt
		}
		require.Equal(t, c.plain, tbl(func(*Table) {}).Implies(&c.index), "%v", c.index)
		require.Equal(t, c.ordered, tbl(func(t *Table) { t.OrderBy = []int{host, ts} }).Implies(&c.index), "%v", c.index)
		require.Equal(t, c.keyed, tbl(func(t *Table) { t.Key = []int{host, ts} }).Implies(&c.index), "%v", c.index)
		require.Equal(t, c.byJSON, tbl(func(t *Table) { t.OrderBy, t.Columns[host].Type = []int{host, ts}, types.Of(types.JSONB) }).Implies(&c.index), "%v", c.index)
		require.Equal(t, c.ordered, tbl(func(t *Table) { t.OrderBy, t.Columns[host].Type = []int{host, ts}, types.Of(types.UUID) }).Implies(&c.index), "%v", c.index)
		require.False(t, tbl(func(t *Table) { t.Time = -1 }).Implies(&c.index), "%v", c.index)
	}
}
