package bind

import (
	"errors"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// AsDefaultError words a type mismatch of a default as cookDefault does.
func AsDefaultError(err error) error {
	if e, ok := errors.AsType[*sqlerr.Error](err); ok && e.Code == sqlerr.DatatypeMismatch {
		e.Message = strings.Replace(e.Message, " but expression is", " but default expression is", 1)
	}
	return err
}

// TransformExpr binds the USING expression of ALTER COLUMN TYPE over the column ordinals of t.
func (b *Binder) TransformExpr(tree ast.Expr, t *schema.Table) (expr.Expr, error) {
	row := b.rowItem(t, "")
	e, err := b.withoutParams().bind(tree, &scope{items: []*item{row}, entries: []*item{row}, clause: inTransform})
	if err != nil {
		return nil, err
	}
	return overRow(clean(e, 0), row), nil
}

// GeneratedColumn binds the expression of generated column i over the column ordinals of t.
func (b *Binder) GeneratedColumn(tree ast.Expr, t *schema.Table, i int) (expr.Expr, error) {
	row := b.rowItem(t, "")
	e, err := b.generatedExpr(tree, t, i, row)
	if err != nil {
		return nil, err
	}
	return overRow(e, row), nil
}

// NewGeneratedColumn is GeneratedColumn for an expression that is not stored yet.
func (b *Binder) NewGeneratedColumn(tree ast.Expr, t *schema.Table, i int) (expr.Expr, error) {
	if err := refuseSubqueries(tree, inGenerated); err != nil {
		return nil, err
	}
	return b.GeneratedColumn(tree, t, i)
}

// NewCheck is CheckExpr for a condition that is not stored yet.
func (b *Binder) NewCheck(tree ast.Expr, t *schema.Table) (expr.Expr, error) {
	if err := refuseSubqueries(tree, inCheck); err != nil {
		return nil, err
	}
	return b.CheckExpr(tree, t)
}

// NewIndexKey binds a key expression of a new index over the column ordinals of t.
func (b *Binder) NewIndexKey(tree ast.Expr, t *schema.Table) (expr.Expr, error) {
	if err := refuseSubqueries(tree, inIndex); err != nil {
		return nil, err
	}
	row := b.rowItem(t, "")
	e, err := b.indexExpr(tree, row)
	if err != nil {
		return nil, err
	}
	return overRow(e, row), nil
}

// NewIndexPredicate binds the condition of a new partial index over the column ordinals of t.
func (b *Binder) NewIndexPredicate(tree ast.Expr, t *schema.Table) (expr.Expr, error) {
	if err := refuseSubqueries(tree, inPredicate); err != nil {
		return nil, err
	}
	row := b.rowItem(t, "")
	e, err := b.indexPredicate(tree, row)
	if err != nil {
		return nil, err
	}
	return overRow(e, row), nil
}

// ViewOutputs binds the query of a new view and returns its columns.
func (b *Binder) ViewOutputs(q ast.Query) ([]logical.Col, error) {
	b = b.inNewQuery()
	r, err := b.query(q, nil)
	if err == nil {
		err = b.textUnknowns(&r)
	}
	return r.cols, err
}

// ColumnCollation returns the explicit collation of a column that b has bound, or "".
func (b *Binder) ColumnCollation(id int) string { return b.collations[id] }

// WhyNotUpdatable returns why rows cannot be written through the view o, or "" if they can.
func WhyNotUpdatable(view *catalog.View, o *schema.Object) string {
	_, no := throughView(view, o)
	if no.view != o {
		return "" // A view below o may yet be replaced, or get a trigger.
	}
	return no.reason
}

// refuseSubqueries checks an expression that is about to be stored. Binding alone lets (SELECT
// column) pass, because it becomes the column itself, and must go on doing so for the expressions
// that earlier releases have stored.
func refuseSubqueries(tree ast.Expr, c clause) (err error) {
	ast.Walk(tree, func(n any) bool {
		if q, ok := n.(*ast.Subquery); ok && err == nil {
			err = c.checkSubqueryAllowed(q.Pos)
		}
		return err == nil
	})
	return err
}

// GroupsByKey reports whether the stored view o relies on the primary key of a table, because it
// groups by the key and selects other columns. It binds the view's text, because the views of
// earlier releases have no schema.View.GroupedKeys. A view that cannot be bound relies on nothing.
func GroupsByKey(options resolve.Options, o *schema.Object, table schema.TableID) bool {
	if !slices.ContainsFunc(o.View.Refs, func(r schema.ViewRef) bool { return r.ID == schema.ObjectID(table) }) {
		return false
	}
	list, err := parse.Parse(o.View.Text, parse.Options{})
	if err != nil || len(list) != 1 {
		return false
	}
	q, ok := list[0].AST.(ast.Query)
	if !ok {
		return false
	}
	b := New(options).inView(o)
	_, err = b.query(q, nil)
	return err == nil && slices.Contains(b.viewing.groupedKeys, table)
}
