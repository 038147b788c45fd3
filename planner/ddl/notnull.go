package ddl

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// Since PostgreSQL 18, NOT NULL is a constraint with a name. Fasti keeps the name for ALTER TABLE only,
// because its catalogs are those of version 15.

// nameNotNull gives the NOT NULL of a column a name, unless it has one.
func nameNotNull(c *schema.Column, name string) {
	if c.NotNullName == "" {
		c.NotNullName = name
	}
}

// notNullNamed returns the column whose NOT NULL has a name, or -1. With orDefault, a constraint that
// was given no name has the one that PostgreSQL would choose.
func notNullNamed(t *schema.Table, name string, orDefault bool) int {
	if HasConstraint(t, name) {
		return -1
	}
	return slices.IndexFunc(t.Columns, func(c schema.Column) bool {
		return c.NotNull && (c.NotNullName == name || orDefault && c.NotNullName == "" && name == t.Name+"_"+c.Name+"_not_null")
	})
}

// onNotNull turns an action on a NOT NULL constraint into the same action on its column.
//
// IF EXISTS does not find a default name. Migrations for earlier versions give just that name to a
// temporary CHECK, and must not drop the NOT NULL when they run again.
func onNotNull(t *schema.Table, a ast.AlterAction) ast.AlterAction {
	kind := map[string]string{"DROP CONSTRAINT": "DROP NOT NULL", "VALIDATE CONSTRAINT": "SET NOT NULL"}[a.Kind]
	if i := notNullNamed(t, a.Name, !a.IfExists); kind != "" && i >= 0 {
		return ast.AlterAction{Pos: a.Pos, Kind: kind, Name: t.Columns[i].Name}
	}
	return a
}
