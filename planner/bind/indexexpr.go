package bind

import (
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// indexExpr binds an expression of an index over the ids of row.
func (b *Binder) indexExpr(tree ast.Expr, row *item) (expr.Expr, error) {
	e, err := b.withoutParams().bind(tree, &scope{items: []*item{row}, entries: []*item{row}, clause: inIndex})
	if err != nil {
		return nil, err
	}
	if e.Type().ID == types.Unknown {
		if e, err = b.known(e, types.Of(types.Text), -1); err != nil {
			return nil, err
		}
	}
	return logical.Uncast(clean(e, 0)), nil
}

// indexPredicate binds the condition of a partial index over the ids of row.
func (b *Binder) indexPredicate(tree ast.Expr, row *item) (expr.Expr, error) {
	e, err := b.withoutParams().condition(tree, &scope{items: []*item{row}, entries: []*item{row}, clause: inPredicate}, "WHERE")
	if err != nil {
		return nil, err
	}
	return logical.Uncast(clean(e, 0)), nil
}

// derivedOf binds what schema.Table.Derived lists over the ids of row.
func (b *Binder) derivedOf(t *schema.Table, row *item) ([]expr.Expr, error) {
	var all []expr.Expr
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if x.Unbuilt != "" {
			continue
		}
		for _, text := range stored.OfIndex(t, x) {
			e, err := b.readExpr(text, func(b *Binder, tree ast.Expr) (expr.Expr, error) {
				if text.SQL == &x.Predicate {
					return b.indexPredicate(tree, row)
				}
				return b.indexExpr(tree, row)
			})
			if err != nil {
				return nil, err
			}
			all = append(all, StoredKey(x, e))
		}
	}
	return all, nil
}

// IndexExprs binds what schema.Table.Derived lists over the ordinals of t.
func (b *Binder) IndexExprs(t *schema.Table) ([]expr.Expr, error) {
	if len(t.Derived()) == 0 {
		return nil, nil
	}
	row := b.rowItem(t, "")
	all, err := b.derivedOf(t, row)
	for i := range all {
		all[i] = overRow(all[i], row)
	}
	return all, err
}

// StoredKey returns what x stores for its expression e. Equal jsonb values can have different bytes,
// so an ordered index stores a normal form. No query contains that, so none relies on its order.
func StoredKey(x *schema.Index, e expr.Expr) expr.Expr {
	if x.Inverted || e.Type().ID != types.JSONB {
		return e
	}
	return expr.Call{Func: function.JSONBKey, Args: []expr.Expr{e}, T: e.Type()}
}
