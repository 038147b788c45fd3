package ddl

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// alterViewDefault applies SET DEFAULT or DROP DEFAULT to a column of a view. The view itself depends on what the
// default names, so that drops and dumps treat those objects like the others that it needs.
func (b *binder) alterViewDefault(o *schema.Object, a *ast.AlterAction) error {
	if o.View == nil {
		return sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not a table or view", o.Name)
	}
	t := bind.ViewAsTable(o) // it shares the columns
	i := t.Column(a.Name)
	if i < 0 {
		return sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", a.Name, o.Name)
	}
	before := t.Columns[i].Depends
	if err := b.alterDefault(t, i, a.Expr); err != nil {
		return err
	}
	uses, err := bind.Analyzer{Options: b.Options}.Analyze(stored.OfView(o))
	if err != nil {
		return err
	}
	ofQuery := uses.Depends(b.View())
	o.Depends = slices.DeleteFunc(slices.Clone(o.Depends), func(d schema.Dependency) bool {
		on := b.View().ObjectByID(d.ID)
		isRead := slices.Contains(ofQuery, d) || slices.ContainsFunc(o.View.Refs, func(r schema.ViewRef) bool { return r.ID == d.ID })
		return slices.Contains(before, d) && !isRead && on != nil && (on.Sequence != nil || on.Function != nil)
	})
	dependOnDefaults(o)
	return nil
}

func dependOnDefaults(view *schema.Object) {
	for _, c := range view.View.Columns {
		for _, d := range c.Depends {
			if !slices.Contains(view.Depends, d) {
				view.Depends = append(view.Depends, d)
			}
		}
	}
}
