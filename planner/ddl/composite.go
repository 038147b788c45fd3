package ddl

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// defineComposite gives the new type o its attributes.
func (b *binder) defineComposite(o *schema.Object, attributes []ast.ColumnDef) error {
	if b.relationExists(o.Namespace, o.Name) { // a composite type is in pg_class too
		return relationTaken(o.Name)
	}
	o.Composite = &schema.Composite{}
	for _, d := range attributes {
		if attribute(o, d.Name) >= 0 {
			return sqlerr.New(sqlerr.DuplicateColumn, "column \"%s\" specified more than once", d.Name)
		}
		if err := b.addAttribute(o, d); err != nil {
			return err
		}
	}
	return nil
}

// attribute returns the place of the named attribute of a composite type, or -1.
func attribute(o *schema.Object, name string) int {
	return slices.IndexFunc(o.Composite.Columns, func(c schema.Column) bool { return c.Name == name })
}

// valueDef resolves the type and collation of an attribute or a domain.
func (b *binder) valueDef(d ast.ColumnDef) (schema.Column, error) {
	if _, serial := serialType(d.Type); serial {
		return schema.Column{}, sqlerr.New(sqlerr.UndefinedObject, "type \"%s\" does not exist", d.Type.Name.Parts[0])
	}
	// Unlike a column, an attribute may have the name of a system column.
	name := d.Name
	if resolve.IsSystemColumn(name) {
		name = ""
	}
	c, err := b.columnDef(&schema.Table{}, ast.ColumnDef{Name: name, Type: d.Type, Collation: d.Collation})
	c.Name = d.Name
	return c, resolve.WithoutPosition(err)
}

func (b *binder) addAttribute(o *schema.Object, d ast.ColumnDef) error {
	cols := o.Composite.Columns
	if len(cols) >= maxTableColumns {
		return sqlerr.New(sqlerr.TooManyColumns, "tables can have at most %d columns", maxTableColumns)
	}
	c, err := b.valueDef(d)
	if err != nil {
		return err
	}
	if c.ID = 1; len(cols) > 0 {
		c.ID = cols[len(cols)-1].ID + 1
	}
	o.Composite.Columns = append(cols, c)
	return nil
}

// alterAttributes applies the actions of ALTER TYPE to o, the copy that the change stores.
// checkRowTypes then refuses a change that would leave stored values or texts unreadable.
func (b *binder) alterAttributes(st *bound.Statement, o *schema.Object, actions []ast.AlterAction) error {
	for _, a := range actions {
		cols, i := o.Composite.Columns, attribute(o, a.Name)
		var err error
		switch {
		case a.Kind == "RENAME ATTRIBUTE":
			err = renameColumn(cols, o.Name, a.Name, a.To)
		case a.Kind == "ADD ATTRIBUTE" && i >= 0:
			err = sqlerr.New(sqlerr.DuplicateColumn, "column \"%s\" of relation \"%s\" already exists", a.Name, o.Name)
		case a.Kind == "ADD ATTRIBUTE":
			err = b.addAttribute(o, *a.Column)
		case i < 0 && a.IfExists:
			st.Notice("column \"%s\" of relation \"%s\" does not exist, skipping", a.Name, o.Name)
		case i < 0:
			err = sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", a.Name, o.Name)
		case a.Kind == "DROP ATTRIBUTE":
			o.Composite.Columns = slices.Delete(cols, i, i+1)
		default:
			var c schema.Column
			c, err = b.valueDef(*a.Column)
			cols[i].Type, cols[i].Collation = c.Type, c.Collation
		}
		if err != nil {
			return err
		}
	}
	return nil
}
