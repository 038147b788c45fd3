package ddl

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// NotNullName returns the name of a column's NOT NULL constraint. Only a name that was given is stored. The default
// follows the present names of the table and the column.
func NotNullName(t *schema.Table, c *schema.Column) string {
	if c.NotNullName != "" {
		return c.NotNullName
	}
	if k := t.UnvalidatedNotNull(c.ID); k != nil && !c.NotNull {
		return k.Name
	}
	name := relationName(t.Name, c.Name, "not_null")
	// Long names are cut, and may then be equal. The later column adds its position.
	if i := t.Column(c.Name); i > 0 && len(name) < len(t.Name+"_"+c.Name+"_not_null") &&
		slices.ContainsFunc(t.Columns[:i], func(o schema.Column) bool { return relationName(t.Name, o.Name, "not_null") == name }) {
		name = relationName(t.Name, c.Name, "not_null"+strconv.Itoa(i))
	}
	return freeName(name, func(name string) bool { return HasConstraint(t, name) })
}

// setNotNull makes column i NOT NULL, which validates and replaces a NOT NULL that is NOT VALID. The
// constraint gets a name unless it has one.
func (b *binder) setNotNull(t *schema.Table, i int, name string) error {
	col := &t.Columns[i]
	if k := t.UnvalidatedNotNull(col.ID); k != nil {
		name = k.Name
		dropUnvalidatedNotNull(t, col.ID)
	}
	if name != "" && name != col.NotNullName && HasConstraint(t, name) {
		return constraintTaken(t, name)
	}
	if col.NotNullName = cmp.Or(col.NotNullName, name); !col.NotNull {
		col.NotNull = true
		b.altered.noNulls(i)
	}
	return nil
}

// markNotNull makes column i NOT NULL for a key or a hypertable. That replaces a NOT NULL that is NOT VALID, because a
// dump could not restore both. The caller checks the rows.
func markNotNull(t *schema.Table, i int) {
	col := &t.Columns[i]
	if k := t.UnvalidatedNotNull(col.ID); k != nil {
		col.NotNullName = cmp.Or(col.NotNullName, k.Name)
		dropUnvalidatedNotNull(t, col.ID)
	}
	col.NotNull = true
}

// declaresNotNull reports whether column i has a NOT NULL, which may be NOT VALID.
func declaresNotNull(t *schema.Table, i int) bool {
	return t.Columns[i].NotNull || t.UnvalidatedNotNull(t.Columns[i].ID) != nil
}

// hasOwnNotNull reports whether k is a NOT NULL … NOT VALID of parent, and the partition t has a NOT NULL of any name on that column.
func hasOwnNotNull(t, parent *schema.Table, k *schema.Check) bool {
	if !k.IsNotNull {
		return false
	}
	i := t.Column(parent.Columns[parent.ColumnByID(k.Columns[0])].Name)
	return i >= 0 && declaresNotNull(t, i)
}

func dropUnvalidatedNotNull(t *schema.Table, id schema.ColumnID) {
	t.Checks = slices.DeleteFunc(t.Checks, func(k schema.Check) bool { return k.IsNotNull && slices.Contains(k.Columns, id) })
}

// addUnvalidatedNotNull adds NOT NULL … NOT VALID. Plans rely on a column's NotNull, so it is stored with the checks.
func (b *binder) addUnvalidatedNotNull(t *schema.Table, k ast.Constraint) error {
	i := t.Column(k.Cols[0])
	if i < 0 {
		return sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", k.Cols[0], t.Name)
	}
	col := &t.Columns[i]
	name := NotNullName(t, col)
	if declaresNotNull(t, i) {
		if k.Name == "" || k.Name == name {
			return nil
		}
		return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "cannot create not-null constraint \"%s\" on column \"%s\" of table \"%s\"", k.Name, col.Name, t.Name).
			WithDetail("A not-null constraint named \"%s\" already exists for this column.", name)
	}
	k.Name, k.Expr = cmp.Or(k.Name, name), &ast.IsTest{X: &ast.ColumnRef{Parts: k.Cols}, What: "NULL", Not: true}
	if _, err := b.addCheck(t, k); err != nil {
		return err
	}
	added := &t.Checks[len(t.Checks)-1]
	added.NotValid, added.IsNotNull = true, true
	return b.RequireLevel(cluster.LevelUnvalidatedNotNull, "NOT NULL with NOT VALID")
}

// notNullNamed returns the column whose NOT NULL has a name, or -1. Only with orDefault does
// it find a constraint that was given no name.
func notNullNamed(t *schema.Table, name string, orDefault bool) int {
	return slices.IndexFunc(t.Columns, func(c schema.Column) bool {
		k := t.UnvalidatedNotNull(c.ID)
		return k != nil && k.Name == name && !c.NotNull || c.NotNull && (c.NotNullName == name || orDefault && name == NotNullName(t, &c))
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
