package ddl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

const refreshTag = "REFRESH " + materializedView

// refresh binds REFRESH MATERIALIZED VIEW. Every form changes the view's descriptor, so that the
// session locks the view and refreshes run one after another.
func (b *binder) refresh(s *ast.Refresh) (*bound.Statement, error) {
	r, err := b.LookupRelation(s.Name)
	switch {
	case err != nil:
		return nil, resolve.WithoutPosition(err)
	case r.Object.Rollup() != nil:
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "operation not supported on continuous aggregate").
			WithDetail("A continuous aggregate does not support REFRESH MATERIALIZED VIEW, and is always current without it.").
			WithHint("Use \"refresh_continuous_aggregate\" to store its rows now.")
	case r.Table == nil:
		return nil, sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not a table or materialized view", r.Name())
	case b.CheckMaintain(r.Kind(), r.Name(), r.Table) != nil:
		return nil, b.CheckMaintain(r.Kind(), r.Name(), r.Table)
	case r.Table.Materialized == nil:
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "\"%s\" is not a materialized view", r.Name())
	case s.Concurrently && !r.Table.Materialized.Populated:
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "CONCURRENTLY cannot be used when the materialized view is not populated")
	case s.Concurrently && !s.WithData:
		return nil, sqlerr.New(sqlerr.SyntaxError, "CONCURRENTLY and WITH NO DATA options cannot be used together")
	}
	c := bound.NewChange(b.View())
	t := c.Table(r.Table)
	t.Materialized.Populated = s.WithData
	if s.Concurrently {
		return b.refreshConcurrently(c, r.Table)
	}

	// The new rows go to a new storage, which replaces the old one when the transaction commits.
	w, err := b.rewrite(&alterRows{old: r.Table, table: t})
	if err != nil {
		return nil, err
	}
	w.Input = &physical.Values{Out: w.Input.Fields()}
	c.Plan.Rewrites = []physical.Rewrite{w}
	if !s.WithData {
		return c.Statement(refreshTag), nil
	}
	st, err := b.RefreshQuery(r.Table, "", "")
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	return asRefresh(st, c, &c.Plan.Rewrites[0].Input), nil
}

// asRefresh turns a bound query into the statement of change c, which runs the query's plan at input.
func asRefresh(st *bound.Statement, c *bound.Change, input *physical.Node) *bound.Statement {
	st.Plan, st.Input, st.Tag, st.Rows, st.Writes = &c.Plan, input, refreshTag, false, true
	return st
}

// refreshConcurrently deletes and inserts only the rows that differ. The view keeps its storage, so
// running queries, cursors and older snapshots go on reading the old rows.
func (b *binder) refreshConcurrently(c *bound.Change, t *schema.Table) (*bound.Statement, error) {
	name := format.Ident(t.Namespace) + "." + format.Ident(t.Name)
	i := slices.IndexFunc(t.Indexes, func(x schema.Index) bool {
		return x.Unique && x.State != schema.IndexBuilding && x.Predicate == "" &&
			!slices.ContainsFunc(x.Keys, func(k schema.IndexKey) bool { return k.Column < 0 })
	})
	if i < 0 {
		return nil, sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "cannot refresh materialized view \"%s\" concurrently", name).
			WithHint("Create a unique index with no WHERE clause on one or more columns of the materialized view.")
	}
	prefix, suffix := differenceQuery(t, name, &t.Indexes[i])
	st, err := b.RefreshQuery(t, prefix, suffix)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	c.Plan.Checks = []physical.RowCheck{{RowError: physical.RowError{
		Code:    sqlerr.CardinalityViolation,
		Message: "new data for materialized view \"" + t.Name + "\" contains duplicate rows without any null columns",
	}}}
	return asRefresh(st, c, &c.Plan.Checks[0].Input), nil
}

// differenceQuery returns the text before and after the query of t that makes the stored rows equal
// to the query's rows. name is t's quoted name, and key is a unique index. If the query has two
// identical rows, the statement writes nothing and returns a row, because both would match one
// stored row and the index would not notice them.
func differenceQuery(t *schema.Table, name string, key *schema.Index) (prefix, suffix string) {
	var columns, present, images, same []string
	for _, k := range key.Keys {
		column := format.Ident(t.Columns[k.Column].Name)
		same = append(same, "stored."+column+" = fresh."+column)
	}
	for i := range t.Columns {
		column := format.Ident(t.Columns[i].Name)
		columns, present = append(columns, column), append(present, "fresh."+column+" IS NOT NULL")
		for _, cast := range imageCasts(t.Columns[i].Type) {
			images = append(images, "fresh."+column+cast)
			same = append(same, "stored."+column+cast+" IS NOT DISTINCT FROM fresh."+column+cast)
		}
	}
	// The count of the deleted rows makes the INSERT wait for the DELETE, which frees their keys.
	const rest = `),
		twice AS MATERIALIZED (SELECT 1 FROM fresh WHERE %[3]s GROUP BY %[4]s HAVING count(*) > 1 LIMIT 1),
		deleted AS (
			DELETE FROM %[1]s AS stored
			WHERE NOT EXISTS (SELECT FROM twice) AND NOT EXISTS (SELECT FROM fresh WHERE %[2]s) RETURNING 1),
		inserted AS (
			INSERT INTO %[1]s SELECT * FROM fresh
			WHERE NOT EXISTS (SELECT FROM twice) AND (SELECT count(*) FROM deleted) >= 0
				AND NOT EXISTS (SELECT FROM %[1]s AS stored WHERE %[2]s))
		SELECT FROM twice`
	return "WITH fresh (" + strings.Join(columns, ", ") + ") AS MATERIALIZED (",
		fmt.Sprintf(rest, name, strings.Join(same, " AND "), strings.Join(present, " AND "), strings.Join(images, ", "))
}

// imageCasts returns the casts under which two values of a type must be equal to be identical.
// Equality alone is not enough for most types: 1.0 equals 1.00, and '1 day' equals '24 hours'. The
// text of a float alone is not enough either, because extra_float_digits may round it.
func imageCasts(t types.Type) []string {
	exact := []types.ID{
		types.Bool, types.Int2, types.Int4, types.Int8, types.Text, types.Varchar, types.Date, types.Timestamp, types.Timestamptz,
	}
	switch {
	case slices.Contains(exact, t.ID):
		return []string{""}
	case t.Elem().ID == types.Float4 || t.Elem().ID == types.Float8:
		return []string{"", "::text"}
	}
	return []string{"::text"}
}
