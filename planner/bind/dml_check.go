package bind

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// CheckExpr binds a condition over one row of t, whose columns are its ordinals.
func (b *Binder) CheckExpr(tree ast.Expr, t *schema.Table) (expr.Expr, error) {
	row := b.rowItem(t, "")
	e, err := b.withoutParams().condition(tree, &scope{items: []*item{row}, entries: []*item{row}, clause: inCheck}, "CHECK")
	if err != nil {
		return nil, err
	}
	return overRow(clean(e, 0), row), nil
}

// overRow replaces the ids of row by ordinals.
func overRow(e expr.Expr, row *item) expr.Expr {
	return logical.Rewrite(e, func(x expr.Expr) (expr.Expr, bool) {
		c, ok := x.(expr.Column)
		if !ok {
			return nil, false
		}
		c.Index = slices.IndexFunc(row.cols, func(k itemCol) bool { return k.id == c.Index })
		return c, true
	})
}

// TableChecks binds the constraints that a write to t applies: the CHECK constraints, and then the
// bound of a partition. A partitioned table leaves its CHECK constraints to their copies in the partitions.
func (b *Binder) TableChecks(t *schema.Table) (list []physical.Check, err error) {
	if t.Partitioning == nil && len(t.Checks) > 0 {
		list, err = NewPartitions(b).ownChecks(t)
	}
	if t.PartitionOf == nil || err != nil {
		return list, err
	}
	cond, err := b.PartitionConstraint(t, t)
	return append(list, physical.Check{IsPartition: true, Cond: cond}), err
}

// generatedExpr binds the expression of generated column i over the ids of row.
func (b *Binder) generatedExpr(tree ast.Expr, t *schema.Table, i int, row *item) (expr.Expr, error) {
	e, err := b.withoutParams().bind(tree, &scope{items: []*item{row}, entries: []*item{row}, clause: inGenerated})
	if err != nil {
		return nil, err
	}
	if e, err = b.AssignTo(e, t, i, -1); err != nil {
		return nil, AsDefaultError(err)
	}
	return clean(e, 0), nil
}

// generate computes the generated columns of a row, of which p gives the others by
// the ids of row.
func (b *Binder) generate(p *logical.Project, t *schema.Table, row *item) (logical.Node, error) {
	if generatesLate(t) || !slices.ContainsFunc(t.Columns, func(c schema.Column) bool { return c.Generated }) {
		return p, nil
	}
	own := map[int]int{} // ordinals of generated columns by their ids
	for i, c := range t.Columns {
		if c.Generated {
			own[row.cols[i].id] = i
		}
	}
	base, out := &logical.Project{Input: p.Input}, &logical.Project{}
	for k, c := range p.Out {
		if _, ok := own[c.ID]; !ok {
			base.Exprs, base.Out = append(base.Exprs, p.Exprs[k]), append(base.Out, c)
			out.Exprs, out.Out = append(out.Exprs, c.Ref()), append(out.Out, c)
		}
	}
	out.Input = base
	for i, c := range t.Columns {
		if !c.Generated {
			continue
		}
		e, err := b.readExpr(stored.OfColumn(t, i), func(b *Binder, tree ast.Expr) (expr.Expr, error) { return b.generatedExpr(tree, t, i, row) })
		if err != nil {
			return nil, err
		}
		out.Exprs, out.Out = append(out.Exprs, e), append(out.Out, logical.Col{ID: row.cols[i].id, Name: c.Name, T: c.Type})
	}
	return out, nil
}

// explicit refuses a value that is written for a column which gives its own;
// overriding is the clause of INSERT.
func explicit(c schema.Column, overriding string) error {
	// This runs for each value of an INSERT, so the error is built only if it is needed.
	if !c.Generated && (c.Identity != schema.IdentityAlways || overriding != "") {
		return nil
	}
	e := sqlerr.New(sqlerr.GeneratedAlways, "cannot insert a non-DEFAULT value into column \"%s\"", c.Name)
	if c.Generated {
		return e.WithDetail("Column \"%s\" is a generated column.", c.Name)
	}
	return e.WithDetail("Column \"%s\" is an identity column defined as GENERATED ALWAYS.", c.Name).
		WithHint("Use OVERRIDING SYSTEM VALUE to override.")
}

// updatable refuses SET of a column which gives its own value.
func updatable(c schema.Column) error {
	e := sqlerr.New(sqlerr.GeneratedAlways, "column \"%s\" can only be updated to DEFAULT", c.Name)
	switch {
	case c.Generated:
		return e.WithDetail("Column \"%s\" is a generated column.", c.Name)
	case c.Identity == schema.IdentityAlways:
		return e.WithDetail("Column \"%s\" is an identity column defined as GENERATED ALWAYS.", c.Name)
	}
	return nil
}
