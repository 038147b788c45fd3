package build

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Temporary says where the temporary objects of the session are. The zero value is a
// session that has none.
type Temporary struct {
	// Namespace holds them; it exists when a statement makes one.
	Namespace string
	// Session is the number by which their tables know the session.
	Session uint64
	// First: the search path names pg_temp before any other namespace, so that new
	// objects are temporary whether or not they say it.
	First bool
}

// MadeTemporary is the temporary object that a statement makes.
type MadeTemporary struct {
	Name     string
	OnCommit ast.OnCommit
	// Exists: it is there already (IF NOT EXISTS), and nothing is made.
	Exists bool
}

// space resolves the alias pg_temp of the session's temporary namespace.
func (b *binder) space(namespace string) string {
	if namespace == "pg_temp" && b.o.Temporary.Namespace != "" {
		return b.o.Temporary.Namespace
	}
	return namespace
}

// spaces is the list of namespaces in which a name is looked up.
func (b *binder) spaces(parts []string) []string {
	if len(parts) > 1 {
		return []string{b.space(parts[len(parts)-2])}
	}
	return b.o.SearchPath
}

// foreignTemporary reports whether a namespace is that of another session.
func (b *binder) foreignTemporary(namespace string) bool {
	return schema.TemporaryNamespace(namespace) && namespace != b.o.Temporary.Namespace
}

func errForeignTemporary() error {
	return sqlerr.New(sqlerr.FeatureNotSupported, "cannot access temporary tables of other sessions")
}

// targetName is creationName for what may be temporary; temp says that the statement
// asks for it.
func (b *binder) targetName(n ast.Name, temp bool) (ns, name string, err error) {
	t, parts := b.o.Temporary, n.Parts
	if len(parts) == 1 && (temp || t.First) {
		if t.Namespace == "" {
			return "", "", sqlerr.NotSupported("temporary table")
		}
		return t.Namespace, parts[0], b.mayCreateTemporary()
	}
	if ns, name, err = b.creationName(n); err != nil {
		return "", "", err
	}
	switch {
	case b.foreignTemporary(ns):
		return "", "", sqlerr.New(sqlerr.InvalidTableDefinition, "cannot create relations in temporary schemas of other sessions").At(n.Pos)
	case temp && ns != t.Namespace:
		return "", "", sqlerr.New(sqlerr.InvalidTableDefinition, "cannot create temporary relation in non-temporary schema").At(n.Pos)
	case b.isTemporary(ns):
		return ns, name, b.mayCreateTemporary()
	}
	return ns, name, nil
}

// isTemporary reports whether a namespace is the session's temporary one.
func (b *binder) isTemporary(namespace string) bool {
	return namespace != "" && namespace == b.o.Temporary.Namespace
}

// temporary notes that st makes an object in a namespace.
func (b *binder) temporary(st *Statement, namespace, name string, on ast.OnCommit, exists bool) {
	if b.isTemporary(namespace) {
		st.Temporary = &MadeTemporary{Name: name, OnCommit: on, Exists: exists}
	}
}

// readsTemporary reports whether one of the dependencies is temporary.
func (b *binder) readsTemporary(depends []schema.Dependency) bool {
	return slices.ContainsFunc(depends, func(d schema.Dependency) bool {
		if t := b.view().TableByID(schema.TableID(d.ID)); t != nil {
			return schema.TemporaryNamespace(t.Namespace)
		}
		o := b.view().ObjectByID(d.ID)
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
	case *ast.CreateSequence:
		return wants(s.Temp, s.Name)
	case ast.Query:
		_, into := withoutInto(s)
		return into != nil && wants(into.Temp, into.Name)
	case *ast.Explain:
		return WantsTemporary(s.Stmt, first)
	}
	return false
}
