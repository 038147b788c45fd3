package privilege

import (
	"cmp"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

// SeesShards reports whether a role may list the shards or chunks of a table. Their ranges and row
// counts reveal the values of the time column, so the role must be allowed to select that column
// (any column if there is none) in all rows, or be a member of pg_read_all_stats.
func SeesShards(v *catalog.View, role schema.ObjectID, t *schema.Table) bool {
	// The privileges on the tables of a continuous aggregate are those on its view.
	read := &Access{Relation: cmp.Or(t.RollupID(), schema.ObjectID(t.ID)), Need: schema.Select}
	if view := v.ObjectByID(t.RollupID()); view != nil && t.Time >= len(view.View.Columns) {
		read.Reads(SystemColumn) // the view does not show its bucket, so no grant on columns covers it
	} else if t.Sliced() {
		read.Reads(t.Columns[t.Time].ID)
	}
	return read.allowed(v, role) && !RowSecurityApplies(v, role, t) || Inherits(v, role, schema.ReadAllStats)
}

// SeesColumn reports whether a role may select a column of a table in all its rows.
func SeesColumn(v *catalog.View, role schema.ObjectID, t *schema.Table, ordinal int) bool {
	read := &Access{Relation: schema.ObjectID(t.ID), Need: schema.Select}
	read.Reads(t.Columns[ordinal].ID)
	return read.allowed(v, role) && !RowSecurityApplies(v, role, t)
}
