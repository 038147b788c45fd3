package resolve

import (
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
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

// CanonicalNamespace resolves the alias pg_temp of the session's temporary namespace.
func (r *Resolver) CanonicalNamespace(namespace string) string {
	if namespace == "pg_temp" && r.Options.Temporary.Namespace != "" {
		return r.Options.Temporary.Namespace
	}
	return namespace
}

// SearchedNamespaces is the list of namespaces in which a name is looked up.
func (r *Resolver) SearchedNamespaces(parts []string) []string {
	if len(parts) > 1 {
		return []string{r.CanonicalNamespace(parts[len(parts)-2])}
	}
	return r.Options.SearchPath
}

// foreignTemporary reports whether a namespace is that of another session.
func (r *Resolver) foreignTemporary(namespace string) bool {
	return schema.TemporaryNamespace(namespace) && namespace != r.Options.Temporary.Namespace
}

func errForeignTemporary() error {
	return sqlerr.New(sqlerr.FeatureNotSupported, "cannot access temporary tables of other sessions")
}

// TargetName is CreationName for what may be temporary; temp says that the statement
// asks for it.
func (r *Resolver) TargetName(n ast.Name, temp bool) (ns, name string, err error) {
	t, parts := r.Options.Temporary, n.Parts
	if len(parts) == 1 && (temp || t.First) {
		if t.Namespace == "" {
			return "", "", sqlerr.NotSupported("temporary table")
		}
		return t.Namespace, parts[0], r.mayCreateTemporary()
	}
	if ns, name, err = r.CreationName(n); err != nil {
		return "", "", err
	}
	switch {
	case r.foreignTemporary(ns):
		return "", "", sqlerr.New(sqlerr.InvalidTableDefinition, "cannot create relations in temporary schemas of other sessions").At(n.Pos)
	case temp && ns != t.Namespace:
		return "", "", sqlerr.New(sqlerr.InvalidTableDefinition, "cannot create temporary relation in non-temporary schema").At(n.Pos)
	case r.IsTemporary(ns):
		return ns, name, r.mayCreateTemporary()
	}
	return ns, name, nil
}

// IsTemporary reports whether a namespace is the session's temporary one.
func (r *Resolver) IsTemporary(namespace string) bool {
	return namespace != "" && namespace == r.Options.Temporary.Namespace
}
