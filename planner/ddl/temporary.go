package ddl

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/sql/ast"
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
