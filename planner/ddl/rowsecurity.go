package ddl

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// setRowSecurity applies ENABLE, DISABLE, FORCE or NO FORCE ROW LEVEL SECURITY to t.
func (b *binder) setRowSecurity(t *schema.Table, action string) error {
	if t.Materialized != nil {
		return sqlerr.New(sqlerr.WrongObjectType, "ALTER action %s cannot be performed on relation \"%s\"", action, t.Name).
			WithDetail("This operation is not supported for materialized views.")
	}
	switch action {
	case "DISABLE ROW LEVEL SECURITY":
		t.RowSecurity.Enabled = false
		return nil
	case "NO FORCE ROW LEVEL SECURITY":
		t.RowSecurity.Forced = false
		return nil
	case "FORCE ROW LEVEL SECURITY":
		t.RowSecurity.Forced = true
	default:
		for _, o := range b.View().Objects(schema.ViewObject) {
			if o.Rollup() != nil && slices.Contains(b.tablesOfView(o), t.ID) {
				return sqlerr.NotSupported("row level security on a table that continuous aggregate \"%s\" reads", o.Name)
			}
		}
		t.RowSecurity.Enabled = true
	}
	return nil
}

// checkNoRowSecurity refuses a continuous aggregate over a table with row level security. Its stored
// rows are computed in the background from all rows, so they would reveal the hidden ones.
func (b *binder) checkNoRowSecurity(rollup *schema.Object) error {
	for _, id := range b.tablesOfView(rollup) {
		if t := b.View().TableByID(id); t != nil && t.RowSecurity.Enabled {
			return sqlerr.NotSupported("a continuous aggregate over table \"%s\", which has row level security,", t.Name)
		}
	}
	return nil
}

// tablesOfView returns the tables that a view reads, directly or through other views.
func (b *binder) tablesOfView(view *schema.Object) (tables []schema.TableID) {
	views := []*schema.Object{view}
	for i := 0; i < len(views); i++ {
		for _, ref := range views[i].View.Refs {
			if o := b.View().ObjectByID(ref.ID); o == nil {
				tables = append(tables, schema.TableID(ref.ID))
			} else if o.View != nil && !slices.Contains(views, o) {
				views = append(views, o)
			}
		}
	}
	return tables
}
