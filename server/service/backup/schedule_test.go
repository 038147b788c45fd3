package backup

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// ringCatalog returns n tables whose foreign keys form a ring. Each has its own role, schema and
// view. Every role and view refers to the next one, so the order of the IDs is the wrong one.
func ringCatalog(t *testing.T, n int) json.RawMessage {
	all := schema.Change{Objects: allObjects(&catalog.View{})}
	id := func(kind, i int) schema.ObjectID { return schema.ObjectID(100_000*kind + i%n) }
	for i := range n {
		name, key := fmt.Sprint("n", i), []schema.ColumnID{1}
		role := &schema.Object{ID: id(1, i), Kind: schema.RoleObject, Name: name, Role: &schema.Role{}}
		view := &schema.Object{ID: id(2, i), Kind: schema.ViewObject, Namespace: name, Name: "v", View: &schema.View{}, Depends: []schema.Dependency{{ID: id(4, i)}}}
		if i+1 < n {
			role.Role.Members = []schema.Member{{Role: id(1, i+1)}}
			view.Depends = append(view.Depends, schema.Dependency{ID: id(2, i+1)})
		}
		all.Objects = append(all.Objects, role, view, &schema.Object{ID: id(3, i), Kind: schema.NamespaceObject, Name: name, Owner: role.ID})
		all.Tables = append(all.Tables, &schema.Table{
			ID: schema.TableID(id(4, i)), Namespace: name, Name: "t", Owner: role.ID, Time: -1, Partitions: 1, Key: []int{0},
			Columns:     []schema.Column{{ID: 1, Name: "id", Type: types.Of(types.Int4)}},
			ForeignKeys: []schema.ForeignKey{{Name: "next", Columns: key, Referenced: key, Table: schema.TableID(id(4, i+1))}},
			Referrers:   []schema.TableID{schema.TableID(id(4, i+n-1))},
		})
	}
	encoded, err := json.Marshal(Catalog{Descriptors: schema.AppendChange(nil, &all)})
	require.NoError(t, err)
	return encoded
}

// TestEveryPartLeavesAConsistentCatalog applies the parts of a large restore, and then those of a
// second one that overwrites it. A restore may end after any part.
func TestEveryPartLeavesAConsistentCatalog(t *testing.T) {
	const tables = 1500
	def := Definition{Catalog: ringCatalog(t, tables), Overwrite: true}
	view := &catalog.View{}
	for _, firstID := range []schema.ObjectID{1 << 20, 2 << 20} {
		plan, err := PlanRestore(def, Target{Catalog: view.In(0), ReserveIDs: func(int) (schema.ObjectID, error) { return firstID, nil }})
		require.NoError(t, err)
		loaded := 0
		for _, part := range plan.Parts {
			require.NoError(t, part.Rebase(view))
			changed := descriptorsOf(part.Change.Tables, part.Change.Objects)
			for _, id := range part.Change.Drop {
				changed = append(changed, lookUp(view, id))
			}
			require.Less(t, cost(changed...), 1.0)
			view, err = view.With(&part.Change)
			require.NoError(t, err)
			requireConsistent(t, view)
			loaded += len(part.Tables)
		}
		require.Equal(t, tables, loaded)
		require.Len(t, view.Tables(), tables)
		for _, table := range view.Tables() {
			want := plan.Parts[0].Final.TableByID(table.ID).Clone()
			want.Version = table.Version
			require.True(t, descriptor{table: want}.equal(descriptor{table: table}), "%+v", table)
		}
	}
}

func requireConsistent(t *testing.T, view *catalog.View) {
	var broken []string
	for _, d := range descriptorsOf(view.Tables(), allObjects(view)) {
		ok := d.namespace() == "" || view.HoldsTables(d.namespace())
		d.eachID(func(id schema.ObjectID) { ok = ok && lookUp(view, id).exists() })
		for _, key := range d.foreignKeys() {
			ok = ok && slices.Contains(view.TableByID(key.Table).Referrers, d.table.ID)
		}
		if !ok {
			broken = append(broken, d.String())
		}
	}
	require.Empty(t, broken)
}
