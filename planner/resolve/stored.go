package resolve

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/value"
)

// Stored describes the definition whose stored SQL is being bound. Inside such a text, no name
// depends on the session's search path, temporary objects or privileges on schemas.
type Stored struct {
	// ID, Owner and Namespace are those of the table or object that holds the text.
	ID, Owner schema.ObjectID
	Namespace string
	// Function is set if the text is the body of that function.
	Function *schema.Function
	// Depends lists the objects that the text names.
	Depends []schema.Dependency
	// MayBeCopy says that LIKE may have copied the text. Earlier releases did not copy Depends.
	MayBeCopy bool
}

// Callable returns the overloads of a function that the text can mean: those that it depends on.
func (s *Stored) Callable(overloads []*schema.Object) []*schema.Object {
	known := slices.DeleteFunc(slices.Clone(overloads), func(o *schema.Object) bool { return !s.dependsOn(o.ID) && o.ID != s.ID })
	if len(known) > 0 || !s.MayBeCopy {
		return known
	}
	// IDs increase, and the copy was made when its table was created.
	return slices.DeleteFunc(slices.Clone(overloads), func(o *schema.Object) bool { return o.ID > s.ID })
}

func (s *Stored) dependsOn(id schema.ObjectID) bool {
	return slices.ContainsFunc(s.Depends, func(d schema.Dependency) bool { return d.ID == id })
}

// homePath returns the schemas in which the text's author has most likely found unqualified names.
func (s *Stored) homePath() []string {
	var path []string
	if s.Function != nil {
		path, _ = DeclaredPath(s.Function)
	}
	return append(path, s.Namespace, "public")
}

// DeclaredPath returns the entries of a function's SET search_path clause.
func DeclaredPath(f *schema.Function) (path []string, ok bool) {
	for _, s := range f.Settings {
		if list, ok := strings.CutPrefix(s, "search_path="); ok {
			for name := range strings.SplitSeq(list, ",") {
				path = append(path, Identifier(name))
			}
			return path, true
		}
	}
	return nil, false
}

// UsablePath returns the schemas that a session of the current role searches for the entries of a
// search path. It replaces "$user", and leaves out the schemas that the role may not use.
func (r *Resolver) UsablePath(entries []string) []string {
	path := []string{}
	if temporary := r.Options.Temporary.Namespace; r.View().HoldsTables(temporary) && !slices.Contains(entries, "pg_temp") {
		path = append(path, temporary) // it comes first unless the path names it
	}
	for _, name := range entries {
		// The schema fasti belongs to the system, and not to the role of that name.
		if role := r.View().ObjectByID(r.User()); name == "$user" && role != nil && role.Name != catalog.Fasti {
			name = role.Name
		}
		if r.CheckSchemaPrivilege(name, schema.Usage) == nil {
			path = append(path, r.CanonicalNamespace(name))
		}
	}
	return path
}

// RelationName returns the name under which to look up a relation. That is n itself, except in stored
// SQL, where the result always has a schema. It fails if the meaning of a stored name is in doubt.
func (r *Resolver) RelationName(n ast.Name) (ast.Name, error) {
	s, name := r.Stored, n.Parts[len(n.Parts)-1]
	if s == nil {
		return n, nil
	}
	in := func(namespace string) ast.Name { return ast.Name{Pos: n.Pos, Parts: []string{namespace, name}} }
	if len(n.Parts) > 1 {
		// A function can outlive a temporary table, and a later session can get the same schema.
		if ns := r.SearchedNamespaces(n.Parts)[0]; s.Function != nil && schema.TemporaryNamespace(ns) && !s.dependsOn(r.View().Relation(ns, name)) {
			return in("pg_catalog"), nil
		}
		return n, nil
	}
	isSystem := func(ns string) bool { _, virtual := r.Options.Catalog.Table(ns, name); return virtual }
	if isSystem("pg_catalog") {
		return in("pg_catalog"), nil
	}
	if ns, err := r.homeOf(name, func(ns string) schema.ObjectID { return r.View().Relation(ns, name) }); ns != "" || err != nil {
		return in(ns), err
	}
	if all := r.View().Namespaces(); slices.ContainsFunc(all, isSystem) {
		return in(all[slices.IndexFunc(all, isSystem)]), nil
	}
	return in(s.Namespace), nil
}

// LookupStoredRelation is LookupRelation for a name that may be part of stored SQL.
func (r *Resolver) LookupStoredRelation(n ast.Name) (rel Relation, err error) {
	if n, err = r.RelationName(n); err != nil {
		return rel, err
	}
	return r.LookupRelation(n)
}

// storedTypeDef finds a type that a stored text names without its schema.
func (r *Resolver) storedTypeDef(name string) (*types.Def, error) {
	if t, err := BuiltinType(ast.TypeName{Name: ast.Name{Parts: []string{name}}}); err == nil && !t.ID.IsAnalytic() {
		return nil, nil
	}
	home, err := r.homeOf(name, func(ns string) schema.ObjectID {
		if d := r.View().TypeDef(ns, name); d != nil {
			return schema.ObjectID(d.OID)
		}
		return 0
	})
	if err != nil {
		return nil, err
	}
	return r.View().TypeDef(home, name), nil
}

// CatalogNames is a value.Names that can also work outside its session.
type CatalogNames interface {
	// Within returns the names of a catalog for a search path, without checks of privileges.
	Within(view *catalog.View, path []string) value.Names
}

// FixedValues returns the settings with which stored SQL writes its literals: UTC, ISO dates, and
// the qualified names that objects have in view.
func (r *Resolver) FixedValues(view *catalog.View) *value.Settings {
	values := *value.Default()
	values.Now, values.Names = r.Options.Values.Now, r.Options.Values.Names
	if names, ok := values.Names.(CatalogNames); ok {
		values.Names = names.Within(view, []string{"pg_catalog"})
	}
	return &values
}

// LiteralValues returns the settings by which a literal of the current text is read.
func (r *Resolver) LiteralValues() *value.Settings {
	if r.Stored == nil {
		return r.Options.Values
	}
	values := *r.Options.Values
	if r.Stored.Function != nil { // earlier releases stored the literals of a body as they were written
		values = *r.FixedValues(r.View())
		values.Zones = r.Options.Values.Zones
		applyTimeSettings(&values, r.authorSettings())
	}
	if names, ok := values.Names.(CatalogNames); ok {
		values.Names = storedNames{names.Within(r.View(), r.Stored.homePath()), r}
	}
	return &values
}

// storedNames reads the literals of regclass and its relatives in stored SQL.
type storedNames struct {
	value.Names
	r *Resolver
}

// NameOID implements value.Names.
func (n storedNames) NameOID(reg types.ID, text string) (uint32, error) {
	if parts := SplitName(text); reg == types.Regclass && len(parts) == 1 {
		name, err := n.r.RelationName(ast.Name{Parts: parts})
		if err != nil {
			return 0, err
		}
		if oid, err := n.Names.NameOID(reg, format.Name(name)); err == nil {
			return oid, nil
		}
	}
	return n.Names.NameOID(reg, text)
}
