package bind

import (
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// This file binds INSERT, UPDATE and DELETE on a continuous aggregate, as writes to the table of its stored
// rows. The session refuses the rows that are not in frozen buckets.

// throughRollup describes a continuous aggregate as a view that selects the columns of its table.
func throughRollup(view *catalog.View, o *schema.Object) *through {
	rows := view.TableByID(o.Rollup().Rows)
	v := &through{
		view: o, table: rows, query: &ast.Select{},
		ref: &ast.TableRef{Name: ast.Name{Parts: []string{rows.Name}}}, shown: &schema.ViewRef{ID: schema.ObjectID(rows.ID)},
	}
	for i, c := range o.View.Columns {
		v.query.Targets = append(v.query.Targets, ast.Target{Expr: &ast.ColumnRef{Parts: []string{c.Name}}})
		v.shown.Columns, v.places = append(v.shown.Columns, schema.ViewColumn{ID: rows.Columns[i].ID, Name: c.Name}), append(v.places, i)
	}
	return v
}

func (b *Binder) noteRollupWrite(rows *schema.Table) {
	if id := rows.RollupID(); !slices.Contains(b.writtenRollups, id) {
		b.writtenRollups = append(b.writtenRollups, id)
	}
}

// readRollupRows replaces the scan of c by a read of the continuous aggregate. A statement that selects a row
// which is only computed can then fail, instead of passing over it.
func (b *Binder) readRollupRows(c *changed) error {
	t := c.table
	columns := append(slices.Clip(t.Columns), schema.Column{Name: c.locator.Name, Type: types.Of(types.Tid)})
	r, err := b.rollupQuery(b.View().ObjectByID(t.RollupID()), columns, &scope{})
	if err != nil {
		return err
	}
	p := &logical.Project{Input: r.node, Out: append(slices.Clone(c.scan.Out[1:len(columns)]), c.locator), Exprs: logical.Refs(r.cols)}
	c.node, c.bucket = p, make([]int, len(t.Columns))
	c.bucket[t.Time] = p.Out[t.Time].ID
	return nil
}
