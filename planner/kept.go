package planner

import (
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// protectKeptTables refuses a plan that does anything with a kept table but read, drop or reassign it. It looks at
// the finished plan, so that no kind of statement can be forgotten.
func protectKeptTables(p *Prepared, view *catalog.View) (err error) {
	for _, a := range p.Access {
		if a.IsKept && a.Need&^schema.Select != 0 {
			return resolve.KeptTableError(a.Name)
		}
	}
	if !p.DDL || view == nil {
		return nil
	}
	// A kept table is dropped without regard to other objects, so none may depend on it or on its types.
	checkNeed := func(d schema.Dependency) {
		if t := view.TableByID(schema.TableID(d.ID)); t != nil && t.Kept != nil {
			err = sqlerr.New(sqlerr.WrongObjectType, "no object can depend on kept table \"%s\"", t.Name).
				WithHint("Copy its rows with CREATE TABLE AS.")
		}
	}
	checkColumns := func(columns []schema.Column) {
		isPrivate := func(c schema.Column) bool { return c.Type.Def != nil && c.Type.Def.Namespace == schema.KeptNamespace }
		if i := slices.IndexFunc(columns, isPrivate); i >= 0 {
			err = sqlerr.New(sqlerr.WrongObjectType, "the type of column \"%s\" exists only within a kept table", columns[i].Name).
				WithHint("Cast the column to text.")
		}
	}
	change := definedBy(p.Plan)
	for _, t := range change.Tables {
		if t.Kept != nil {
			if old := view.TableByID(t.ID); old != nil && old.Kept != nil && old.Kept.Owner != t.Kept.Owner {
				continue // only REASSIGN OWNED changes that field
			}
			return resolve.KeptTableError(t.Name)
		}
		t.Needs(checkNeed)
		checkColumns(t.Columns)
	}
	for _, o := range change.Objects {
		o.Needs(checkNeed)
		checkColumns(o.TypedColumns())
	}
	return err
}

// definedBy returns the descriptors that a plan stores. TRUNCATE is missing, because it has an Access.
func definedBy(n physical.Node) *schema.Change {
	switch n := n.(type) {
	case *physical.Change:
		return n.Change
	case *physical.CreateTable:
		return &schema.Change{Tables: []*schema.Table{n.Table}}
	case *physical.CreateTableAs:
		return &schema.Change{Tables: []*schema.Table{n.Table}}
	case *physical.CreateIndex:
		return &schema.Change{Tables: []*schema.Table{n.Table}}
	}
	return &schema.Change{}
}
