package shortcut

import (
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

func TestEveryFieldHasRow(t *testing.T) {
	var declared, listed []string
	for prefix, descriptor := range map[string]any{"": schema.Table{}, "Column.": schema.Column{}, "Index.": schema.Index{}} {
		for _, f := range reflect.VisibleFields(reflect.TypeOf(descriptor)) {
			declared = append(declared, prefix+f.Name)
		}
	}
	for _, f := range features {
		listed = append(listed, strings.Fields(f.fields)...)
		require.Equal(t, f.demands == 0, f.isIn == nil, f.fields)
	}
	require.ElementsMatch(t, declared, listed, "say in features what each field of the descriptor demands of a write")
}

func TestRefusedShortcuts(t *testing.T) {
	type table = schema.Table
	shortcuts := map[string]Demands{"direct": DirectInsert, "load": DraftLoad, "keys": LateKeyCheck, "provisional": Provisional}
	for i, c := range []struct {
		change  func(*table)
		refused string
	}{
		{func(*table) {}, ""},
		{func(t *table) { t.Checks = []schema.Check{{}} }, "direct"},
		{func(t *table) { t.Materialized = &schema.Materialized{} }, "direct"},
		{func(t *table) { t.Kept = &schema.Kept{} }, "direct"},
		{func(t *table) { t.Namespace = schema.RollupNamespace }, "direct"},
		{func(t *table) { t.Indexes[0].Predicate = "a > 0" }, "direct"},
		{func(t *table) { t.Columns[0].Type.Mod = 5 }, "direct"},
		{func(t *table) { t.Columns[0].Sequence = 1 }, "direct"},
		{func(t *table) { t.Columns[0].Default = "1" }, "direct"},
		{func(t *table) { t.RowSecurity.Enabled = true }, "direct"},
		{func(t *table) { t.Triggers = []schema.Trigger{{}} }, "direct load keys provisional"},
		{func(t *table) { t.ForeignKeys = []schema.ForeignKey{{}} }, "direct load keys"},
		{func(t *table) { t.Referrers = []schema.TableID{1} }, "provisional"},
		{func(t *table) { t.Partitioning = &schema.Partitioning{} }, "direct load keys provisional"},
		{func(t *table) { t.PartitionOf = &schema.PartitionBound{} }, "direct keys provisional"},
		{func(t *table) { t.Temporary = 1 }, "direct provisional"},
		{func(t *table) { t.History = 1 }, "load"},
		{func(t *table) { t.Feed.Publications = []schema.Published{{Operations: schema.OpInsert}} }, "load"},
		{func(t *table) { t.Indexes[0].State = schema.IndexBuilding }, "load"},
		{func(t *table) { t.Indexes[0].Purpose = schema.TTLIndex }, ""},
	} {
		tbl := &table{
			Columns: []schema.Column{{Type: types.Of(types.Int8)}},
			Indexes: []schema.Index{{Keys: []schema.IndexKey{{}}, State: schema.IndexReady}},
		}
		c.change(tbl)
		for name, s := range shortcuts {
			require.Equal(t, !strings.Contains(c.refused, name), s.Allows(tbl), "case %d, %s", i, name)
		}
	}
}
