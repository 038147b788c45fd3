package ddl

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// materializedView is the kind of a materialized view in statements.
const materializedView = "MATERIALIZED VIEW"

// createMaterializedView binds CREATE MATERIALIZED VIEW. The view is a regular table that CREATE
// TABLE AS fills, and whose descriptor also holds the query.
func (b *binder) createMaterializedView(s *ast.CreateMaterializedView) (*bound.Statement, error) {
	const tag = "CREATE " + materializedView
	if isContinuous(s) {
		return b.createRollup(s, false)
	}
	if s.Replace {
		return nil, sqlerr.NotSupported("CREATE OR REPLACE of a materialized view that is not a continuous aggregate")
	}
	definition, err := b.materializedQuery(s.Query)
	if err != nil {
		return nil, err
	}
	if err := checkMaterializedOptions(s.Options); err != nil {
		return nil, err
	}
	// Without this option, a timestamp column would cut a small summary into a great many slices.
	regular := ast.Option{Pos: s.Pos, Name: "time_column", Value: &ast.Const{Kind: ast.String}}
	st, err := b.createTableAs(&ast.CreateTable{
		Pos: s.Pos, Name: s.Name, IfNotExists: s.IfNotExists, Options: append(slices.Clone(s.Options), regular),
		As: s.Query, AsCols: s.Cols, WithData: s.WithData,
	})
	if err != nil {
		return nil, err
	}
	if st.Into == nil || !s.WithData { // the query does not run, so it needs no privileges
		st.Tag, b.Access = tag, nil
	}
	if st.Into == nil { // IF NOT EXISTS has found the name taken
		return st, nil
	}
	t := st.Into.Table
	if t.Temporary != 0 {
		return nil, sqlerr.NotSupported("a materialized view in a temporary schema").At(s.Name.Pos)
	}
	if !slices.ContainsFunc(s.Options, func(o ast.Option) bool { return o.Name == "gc_ttl" }) {
		t.History = 0 // fasti.default_gc_ttl is not for rows that can be computed again
	}
	definition.View.Columns = nil
	t.Materialized, t.Depends = &schema.Materialized{Query: *definition.View, Populated: s.WithData}, definition.Depends
	return st, nil
}

// materializedQuery checks the query of a new materialized view. It returns a view with the stored
// form of the query and its dependencies.
func (b *binder) materializedQuery(q ast.Query) (*schema.Object, error) {
	if _, into := bind.WithoutInto(q); into != nil {
		return nil, sqlerr.New(sqlerr.SyntaxError, "SELECT ... INTO is not allowed here").At(into.Name.Pos)
	}
	if s, ok := q.(*ast.Select); ok && s.AsOf != nil {
		return nil, sqlerr.NotSupported("AS OF SYSTEM TIME in a materialized view")
	}
	// The query is bound several times here. A binder of its own keeps the WITH queries and the
	// privileges of these attempts out of the statement's plan.
	recorder := bind.New(b.Options)
	cols, err := recorder.ViewOutputs(q)
	if err != nil {
		return nil, err
	}
	if recorder.HasWritingCTEs() {
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "materialized views must not use data-modifying statements in WITH")
	}
	o := &schema.Object{Kind: schema.ViewObject, View: &schema.View{}}
	for _, c := range cols {
		o.View.Columns = append(o.View.Columns, schema.Column{Type: c.T})
	}
	if err := recorder.RecordView(o, q); err != nil {
		return nil, err
	}
	if b.readsTemporary(o.Depends) {
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "materialized views must not use temporary tables or views")
	}
	return o, nil
}

// checkMaterializedOptions accepts only PostgreSQL's storage parameters, which have no effect.
func checkMaterializedOptions(options []ast.Option) error {
	for _, o := range options {
		if !tunesHeap(o.Name) {
			return sqlerr.New(sqlerr.InvalidParameterValue, "unrecognized parameter \"%s\"", o.Name)
		}
	}
	return nil
}

// checkMaterializedActions refuses the actions of ALTER that a materialized view does not have.
func checkMaterializedActions(t *schema.Table, actions []ast.AlterAction) error {
	for i := range actions {
		name := actions[i].Kind
		switch name {
		case "RENAME", "RENAME COLUMN", "RENAME CONSTRAINT", "OWNER", "SET SCHEMA", "TUNE COLUMN", "CLUSTER ON", "REPLICA IDENTITY",
			"SET WITHOUT CLUSTER", "SET TABLESPACE", "SET ACCESS METHOD":
			continue
		case "SET", "RESET":
			if err := checkMaterializedOptions(actions[i].Options); err != nil {
				return err
			}
			continue
		case "ALTER TYPE":
			name = "ALTER COLUMN ... SET DATA TYPE"
		case "SET DEFAULT", "DROP DEFAULT":
			name = "ALTER COLUMN ... SET DEFAULT"
		case "SET NOT NULL", "DROP NOT NULL", "ADD IDENTITY", "DROP IDENTITY", "DROP EXPRESSION":
			name = "ALTER COLUMN ... " + name
		}
		return sqlerr.New(sqlerr.WrongObjectType, "ALTER action %s cannot be performed on relation \"%s\"", name, t.Name).
			WithDetail("This operation is not supported for %ss.", strings.ToLower(materializedView))
	}
	return nil
}
