package ddl

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// temporary notes that st makes an object in a namespace.
func (b *binder) temporary(st *bound.Statement, namespace, name string, on ast.OnCommit, exists bool) {
	if b.IsTemporary(namespace) {
		st.Temporary = &bound.MadeTemporary{Name: name, OnCommit: on, Exists: exists}
	}
}

// readsTemporary reports whether one of the dependencies is temporary.
func (b *binder) readsTemporary(depends []schema.Dependency) bool {
	return slices.ContainsFunc(depends, func(d schema.Dependency) bool {
		if t := b.View().TableByID(schema.TableID(d.ID)); t != nil {
			return schema.TemporaryNamespace(t.Namespace)
		}
		o := b.View().ObjectByID(d.ID)
		return o != nil && schema.TemporaryNamespace(o.Namespace)
	})
}

// WantsTemporary reports whether a statement may make a temporary object: the session
// then needs its namespace before it is bound. first is as in Temporary.
func WantsTemporary(stmt ast.Stmt, first bool) bool {
	wants := func(temp bool, n ast.Name) bool {
		if len(n.Parts) == 1 {
			return temp || first
		}
		return temp || strings.HasPrefix(n.Parts[len(n.Parts)-2], "pg_temp")
	}
	switch s := stmt.(type) {
	case *ast.CreateTable:
		return wants(s.Temp, s.Name)
	case *ast.CreateView:
		return wants(s.Temp, s.Name)
	case *ast.CreateFunction:
		return wants(false, s.Name)
	case *ast.CreateAggregate:
		return wants(false, s.Name)
	case *ast.CreateType:
		return wants(false, s.Name)
	case *ast.CreateSequence:
		return wants(s.Temp, s.Name)
	case ast.Query:
		_, into := bind.WithoutInto(s)
		return into != nil && wants(into.Temp, into.Name)
	case *ast.Explain:
		return WantsTemporary(s.Stmt, first)
	}
	return false
}

// checkLasts refuses temporary types for the columns of something in a permanent namespace.
// PostgreSQL accepts them, and drops the columns with their data when the session ends.
func (b *binder) checkLasts(namespace string, columns ...schema.Column) error {
	for _, c := range columns {
		if d := cmp.Or(c.Type.Domain, c.Type.Def); d != nil && schema.TemporaryNamespace(d.Namespace) && !b.IsTemporary(namespace) {
			return sqlerr.NotSupported("a temporary type in a permanent object")
		}
	}
	return nil
}

// checkTemporaryTypes applies checkLasts to a whole change, and keeps types from moving between
// temporary and permanent namespaces.
func (b *binder) checkTemporaryTypes(change *schema.Change) (err error) {
	for _, t := range change.Tables {
		if t.Temporary == 0 {
			err = cmp.Or(err, b.checkLasts(t.Namespace, t.Columns...))
		}
	}
	for _, o := range change.Objects {
		switch old := b.View().ObjectByID(o.ID); {
		case o.Kind == schema.TypeObject && old != nil && schema.TemporaryNamespace(old.Namespace) != schema.TemporaryNamespace(o.Namespace):
			return sqlerr.New(sqlerr.FeatureNotSupported, "cannot move objects into or out of temporary schemas")
		case schema.TemporaryNamespace(o.Namespace):
		case o.Composite != nil:
			err = cmp.Or(err, b.checkLasts(o.Namespace, o.Composite.Columns...))
		case o.Domain != nil:
			err = cmp.Or(err, b.checkLasts(o.Namespace, o.Domain.Value))
		}
	}
	return err
}
