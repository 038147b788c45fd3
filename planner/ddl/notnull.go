package ddl

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// NotNullName returns the name of a column's NOT NULL constraint. Only a name that was given is stored. The default
// follows the present names of the table and the column.
func NotNullName(t *schema.Table, c *schema.Column) string {
	if c.NotNullName != "" {
		return c.NotNullName
	}
	return freeName(relationName(t.Name, c.Name, "not_null"), func(name string) bool {
		return HasConstraint(t, name) || slices.ContainsFunc(t.Columns, func(other schema.Column) bool { return other.NotNullName == name })
	})
}

// nameNotNull gives the NOT NULL of a column a name, unless it has one.
func nameNotNull(c *schema.Column, name string) {
	if c.NotNullName == "" {
		c.NotNullName = name
	}
}

// notNullNamed returns the column whose NOT NULL has a name, or -1. Only with orDefault does
// it find a constraint that was given no name.
func notNullNamed(t *schema.Table, name string, orDefault bool) int {
	if HasConstraint(t, name) {
		return -1
	}
	return slices.IndexFunc(t.Columns, func(c schema.Column) bool {
		return c.NotNull && (c.NotNullName == name || orDefault && name == NotNullName(t, &c))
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
