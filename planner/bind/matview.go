package bind

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// AsView describes a materialized view as an ordinary view with the same ID, query and columns.
func AsView(t *schema.Table) *schema.Object {
	query := t.Materialized.Query
	query.Columns = t.Columns
	return &schema.Object{
		ID: schema.ObjectID(t.ID), Kind: schema.ViewObject, Namespace: t.Namespace, Name: t.Name, Owner: t.Owner,
		Depends: t.Depends, View: &query,
	}
}

// StoredQueries returns the views, and the materialized views through AsView, in the order of their
// creation. They are the objects that keep the tables and columns in their queries from changing.
func StoredQueries(v *catalog.View) []*schema.Object {
	return StoredQueriesAmong(v.Objects(schema.ViewObject), v.Tables())
}

// StoredQueriesAmong is StoredQueries for some views and some tables.
func StoredQueriesAmong(views []*schema.Object, tables []*schema.Table) []*schema.Object {
	list := slices.Clone(views)
	for _, t := range tables {
		if t.Materialized != nil {
			list = append(list, AsView(t))
		}
	}
	slices.SortFunc(list, func(a, b *schema.Object) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// RefreshQuery binds the query of the materialized view t as part of the query prefix + query +
// suffix, which may write to t. The whole statement has the privileges of t's owner.
func (b *Binder) RefreshQuery(t *schema.Table, prefix, suffix string) (*bound.Statement, error) {
	definition := &t.Materialized.Query
	list, err := parse.Parse(prefix+definition.Text+suffix, parse.Options{})
	if err != nil || len(list) != 1 {
		return nil, sqlerr.New(sqlerr.InternalError, "text of materialized view \"%s\": %v", t.Name, err)
	}
	query, ok := list[0].AST.(ast.Query)
	if !ok {
		return nil, sqlerr.New(sqlerr.InternalError, "text of materialized view \"%s\" is not a query", t.Name)
	}
	refs := slices.Clone(definition.Refs)
	for i := range refs {
		refs[i].Pos += len(prefix)
	}
	owner := cmp.Or(t.Owner, schema.BootstrapRole)
	st, err := b.inRefresh(t, owner, refs).SelectStatement(query)
	if err != nil {
		return nil, err
	}
	rows := result{node: st.Root, cols: st.Out}
	if err := b.keepStoredTypes(&rows, t.Columns); err != nil {
		return nil, err
	}
	st.Root, st.Out = rows.node, rows.cols
	// The owner needs no privileges on the view itself, even after revoking them.
	needed := b.Access[:0]
	for _, a := range b.Access {
		if a.Relation != schema.ObjectID(t.ID) {
			a.As = cmp.Or(a.As, owner)
			needed = append(needed, a)
		}
	}
	b.Access, st.RunAs = needed, owner
	return st, nil
}
