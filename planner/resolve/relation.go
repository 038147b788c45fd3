package resolve

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// LookupNamespace finds a namespace by its name.
func (r *Resolver) LookupNamespace(name string, pos int) (*schema.Object, error) {
	if o := r.View().Object(schema.NamespaceObject, "", name); o != nil {
		return o, nil
	}
	return nil, sqlerr.New(sqlerr.InvalidSchemaName, "schema \"%s\" does not exist", name).At(pos)
}

// Relation is what a name of a table, view or sequence stands for: one field is
// set.
type Relation struct {
	Table   *schema.Table
	Virtual bool
	Object  *schema.Object
}

// Name returns the unqualified name of the relation.
func (r Relation) Name() string {
	if r.Object != nil {
		return r.Object.Name
	}
	return r.Table.Name
}

// Kind returns "table", "materialized view", "view" or "sequence".
func (r Relation) Kind() string {
	if r.Object != nil {
		return r.Object.Kind.String()
	}
	return r.Table.Kind()
}

// Is reports whether a statement may call the relation by a kind that Kind returns. As in
// TimescaleDB, a continuous aggregate is both a view and a materialized view.
func (r Relation) Is(kind string) bool {
	return r.Kind() == kind || kind == "materialized view" && r.Object.Rollup() != nil
}

// LookupRelation finds a table, view or sequence; the error is that of LookupTable.
func (r *Resolver) LookupRelation(n ast.Name) (Relation, error) {
	if err := r.CheckSchemaUsage(n); err != nil {
		return Relation{}, err
	}
	if o := r.FindObject(n, schema.ViewObject, schema.SequenceObject); o != nil {
		return Relation{Object: o}, nil
	}
	t, virtual, err := r.LookupTable(n)
	return Relation{Table: t, Virtual: virtual}, err
}

// FindObject finds an object of one of the kinds by a possibly qualified name,
// nil if there is none; a table before it in the search path hides it.
func (r *Resolver) FindObject(n ast.Name, kinds ...schema.ObjectKind) *schema.Object {
	parts := n.Parts
	name := parts[len(parts)-1]
	for _, ns := range r.SearchedNamespaces(parts) {
		for _, k := range kinds {
			if o := r.View().Object(k, ns, name); o != nil {
				return o
			}
		}
		if t, _ := r.Options.Catalog.Table(ns, name); t != nil && kinds[0].Relation() {
			return nil
		}
	}
	return nil
}

// DisplayName is a name as PostgreSQL's messages print it: qualified unless the search
// path finds the relation.
func (r *Resolver) DisplayName(namespace, name string) string {
	for _, ns := range r.Options.SearchPath {
		if ns == namespace {
			return format.Ident(name)
		}
		if t, _ := r.Options.Catalog.Table(ns, name); t != nil || r.View().Relation(ns, name) != 0 {
			break
		}
	}
	return format.Ident(namespace) + "." + format.Ident(name)
}

// CreationName resolves the name of a new table.
func (r *Resolver) CreationName(n ast.Name) (ns, name string, err error) {
	parts := n.Parts
	name = parts[len(parts)-1]
	switch {
	case len(parts) == 1:
		for _, p := range r.Options.SearchPath {
			if r.View().HoldsTables(p) && !schema.TemporaryNamespace(p) {
				return p, name, r.CheckSchemaPrivilege(p, schema.Create)
			}
		}
		return "", "", sqlerr.New(sqlerr.InvalidSchemaName, "no schema has been selected to create in").At(n.Pos)
	case len(parts) == 3 && r.Options.Database != "" && parts[0] != r.Options.Database:
		return "", "", sqlerr.New(sqlerr.FeatureNotSupported, "cross-database references are not implemented: \"%s\"", JoinName(parts)).At(n.Pos)
	case len(parts) > 3:
		return "", "", sqlerr.New(sqlerr.SyntaxError, "improper qualified name (too many dotted names): %s", JoinName(parts)).At(n.Pos)
	}
	ns = r.CanonicalNamespace(parts[len(parts)-2])
	switch {
	case r.View().HoldsTables(ns):
		return ns, name, r.CheckSchemaPrivilege(ns, schema.Create)
	case r.NamespaceExists(ns):
		return "", "", sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied to create \"%s.%s\"", ns, name).
			WithDetail("System catalog modifications are currently disallowed.")
	case ns == "pg_temp":
		return "", "", sqlerr.NotSupported("temporary table")
	}
	return "", "", sqlerr.New(sqlerr.InvalidSchemaName, "schema \"%s\" does not exist", ns).At(n.Pos)
}

// IsSystemColumn reports whether PostgreSQL reserves the name for a system column.
func IsSystemColumn(name string) bool {
	return slices.Contains([]string{"ctid", "xmin", "cmin", "xmax", "cmax", "tableoid"}, name)
}

// NamespaceExists reports whether a namespace exists, virtual ones too.
func (r *Resolver) NamespaceExists(ns string) bool {
	_, ok := r.View().Namespace(r.CanonicalNamespace(ns))
	return ok
}

// DescribeTable names a table as messages about dependencies do, as in "table app.users".
func (r *Resolver) DescribeTable(t *schema.Table) string {
	return t.Kind() + " " + r.DisplayName(t.Namespace, t.Name)
}

// DescribeObject is DescribeTable for the other objects.
func (r *Resolver) DescribeObject(o *schema.Object) string {
	if t := r.View().TableByID(schema.TableID(o.ID)); t != nil { // a materialized view
		return r.DescribeTable(t)
	}
	if o.Function != nil {
		return r.describeFunction(o)
	}
	if o.Kind.Global() {
		return o.Kind.String() + " " + format.Ident(o.Name)
	}
	return o.Kind.String() + " " + r.DisplayName(o.Namespace, o.Name)
}

// LookupTable finds a table by a possibly qualified name.
func (r *Resolver) LookupTable(n ast.Name) (t *schema.Table, virtual bool, err error) {
	if err := r.CheckSchemaUsage(n); err != nil {
		return nil, false, err
	}
	parts := n.Parts
	if len(parts) == 3 {
		if r.Options.Database != "" && parts[0] != r.Options.Database {
			return nil, false, sqlerr.New(sqlerr.FeatureNotSupported, "cross-database references are not implemented: \"%s\"", JoinName(parts)).At(n.Pos)
		}
		parts = parts[1:]
	}
	if len(parts) > 3 {
		return nil, false, sqlerr.New(sqlerr.SyntaxError, "improper qualified name (too many dotted names): %s", JoinName(parts)).At(n.Pos)
	}
	if len(parts) == 2 {
		ns := r.CanonicalNamespace(parts[0])
		if t, virtual = r.Options.Catalog.Table(ns, parts[1]); t != nil && r.foreignTemporary(ns) {
			return nil, false, errForeignTemporary()
		}
		if t != nil {
			return t, virtual, nil
		}
	} else {
		path := r.Options.SearchPath
		if !slices.Contains(path, "pg_catalog") {
			path = append([]string{"pg_catalog"}, path...)
		}
		for _, ns := range path {
			if t, virtual = r.Options.Catalog.Table(ns, parts[0]); t != nil && t.Kept == nil { // pg_kept is on no search path
				return t, virtual, nil
			}
		}
	}
	return nil, false, sqlerr.New(sqlerr.UndefinedTable, "relation \"%s\" does not exist", JoinName(n.Parts)).At(n.Pos)
}

// SystemTableOfView returns the table that a name in stored SQL stands for when there is no reference
// for it, nil outside stored SQL. What its reader has made of that name does not count.
func (r *Resolver) SystemTableOfView(n ast.Name) *schema.Table {
	if r.Stored == nil {
		return nil
	}
	spaces := r.SearchedNamespaces(n.Parts)
	if len(n.Parts) == 1 {
		spaces = slices.Concat([]string{"pg_catalog"}, spaces, []string{"information_schema", "fasti"})
	}
	for _, ns := range spaces {
		if t, virtual := r.Options.Catalog.Table(ns, n.Parts[len(n.Parts)-1]); virtual {
			return t
		}
	}
	return nil
}

// SplitName splits the text of a regclass at its dots.
func SplitName(s string) []string {
	var out []string
	for p := range strings.SplitSeq(s, ".") {
		out = append(out, Identifier(p))
	}
	return out
}

// LookupWritableTable finds the table that a statement changes.
func (r *Resolver) LookupWritableTable(n ast.Name) (*schema.Table, error) {
	if err := r.CheckSchemaUsage(n); err != nil {
		return nil, WithPosition(err, n.Pos)
	}
	if o := r.FindObject(n, schema.ViewObject, schema.SequenceObject); o != nil && o.Kind == schema.ViewObject {
		return nil, sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not a table", o.Name)
	} else if o != nil {
		return nil, sqlerr.New(sqlerr.WrongObjectType, "cannot change %s \"%s\"", o.Kind, o.Name)
	}
	t, virtual, err := r.LookupTable(n)
	if err == nil && virtual {
		err = SystemTableError(t.Name)
	}
	if err == nil && t.Materialized != nil && t.ID != r.Refreshing {
		err = sqlerr.New(sqlerr.WrongObjectType, "cannot change materialized view \"%s\"", t.Name)
	}
	return t, err
}

// Identifier folds a name as SQL does: quoted as it stands, else lower case.
func Identifier(s string) string {
	s = strings.TrimSpace(s)
	if len(s) >= 2 && s[0] == '"' && s[len(s)-1] == '"' {
		return strings.ReplaceAll(s[1:len(s)-1], `""`, `"`)
	}
	return strings.ToLower(s)
}
