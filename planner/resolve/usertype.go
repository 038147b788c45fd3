package resolve

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// standardDomains has the base types of the domains in information_schema, whose views use those too.
var standardDomains = map[string]string{
	"sql_identifier": "name", "character_data": "varchar", "yes_or_no": "varchar", "cardinal_number": "int4", "time_stamp": "timestamptz",
}

// LookupType resolves a type name to a built-in, user-defined or row type. For a name in the text of a
// view, stored is the type that it meant when the view was created; otherwise stored is nil.
func (r *Resolver) LookupType(n ast.TypeName, stored *types.Def) (types.Type, error) {
	parts := n.Name.Parts
	name := parts[len(parts)-1]
	if len(parts) == 1 || parts[len(parts)-2] == "pg_catalog" {
		// Users may have defined their own types with the names of those that PostgreSQL has in extensions.
		if id, ok := BuiltinTypeID(name); ok && id != types.Citext && !id.IsAnalytic() || len(parts) > 1 {
			return r.availableType(n)
		}
	}
	if base := standardDomains[name]; base != "" && len(parts) > 1 && parts[len(parts)-2] == "information_schema" {
		n.Name.Parts = []string{base}
		return BuiltinType(n)
	}
	if err := r.CheckSchemaUsage(n.Name); err != nil {
		return types.Type{}, WithPosition(err, n.Pos)
	}
	d, err := r.typeDef(n.Name)
	if d == nil {
		if elem, ok := strings.CutPrefix(name, "_"); ok { // pg_type.typname of an array
			of := n.Name
			of.Parts = append(slices.Clone(parts[:len(parts)-1]), elem)
			d, _ = r.typeDef(of)
			n.Dims++
		}
	}
	d = cmp.Or(stored, r.temporaryRowType(n.Name), d)
	switch {
	case d == nil && err != nil:
		return types.Type{}, err
	case d == nil && name == "citext": // in whichever schema its extension is said to be
		n.Name.Parts = []string{name}
		return BuiltinType(n)
	case d == nil && r.isRowType(n.Name):
		return types.Type{}, sqlerr.NotSupported("row type of system relation \"%s\"", name).At(n.Pos)
	case d == nil && len(parts) > 1 && parts[len(parts)-2] != "public":
		return types.Type{}, sqlerr.New(sqlerr.UndefinedObject, "type \"%s\" does not exist", JoinName(parts)).At(n.Pos)
	case d == nil:
		return r.availableType(n)
	case stored == nil && r.Stored == nil && r.foreignTemporary(d.Namespace):
		return types.Type{}, sqlerr.NotSupported("a temporary type of another session").At(n.Pos)
	case n.SetOf:
		return types.Type{}, sqlerr.NotSupported("SETOF").At(n.Pos)
	case len(n.Mods) > 0:
		return types.Type{}, sqlerr.New(sqlerr.SyntaxError, "type modifier is not allowed for type \"%s\"", JoinName(parts)).At(n.Pos)
	}
	t := d.Type()
	if n.Dims > 0 && t.ID.IsArray() {
		return types.Type{}, sqlerr.NotSupported("array of domain %s, whose base type is an array", t).At(n.Pos)
	}
	if n.Dims > 0 {
		t = t.Array()
	}
	return t, nil
}

// availableType is BuiltinType, but refuses a type that some nodes may not know yet.
func (r *Resolver) availableType(n ast.TypeName) (types.Type, error) {
	t, err := BuiltinType(n)
	if err == nil && t.ID.Elem().IsAnalytic() {
		err = r.RequireLevel(cluster.LevelAnalytics, "type "+t.String())
	}
	return t, err
}

// temporaryRowType returns the row type of the temporary table or view that n names, or nil.
func (r *Resolver) temporaryRowType(n ast.Name) *types.Def {
	rel, err := r.LookupStoredRelation(n)
	switch {
	case err != nil || rel.Virtual:
	case rel.Table != nil && schema.TemporaryNamespace(rel.Table.Namespace):
		return r.View().TypeDefByID(schema.ObjectID(rel.Table.ID))
	case rel.Object != nil && schema.TemporaryNamespace(rel.Object.Namespace):
		return r.View().TypeDefByID(rel.Object.ID)
	}
	return nil
}

// isRowType reports whether n names a table or a view.
func (r *Resolver) isRowType(n ast.Name) bool {
	rel, err := r.LookupRelation(n)
	return err == nil && (rel.Table != nil || rel.Object.View != nil)
}

// typeDef finds a type of the catalog, nil if there is none. The error says that
// the namespace does not exist.
func (r *Resolver) typeDef(n ast.Name) (*types.Def, error) {
	name := n.Parts[len(n.Parts)-1]
	if len(n.Parts) > 1 {
		ns := r.CanonicalNamespace(n.Parts[len(n.Parts)-2])
		if _, ok := r.View().Namespace(ns); !ok && ns != "public" {
			return nil, sqlerr.New(sqlerr.InvalidSchemaName, "schema \"%s\" does not exist", ns).At(n.Pos)
		}
		return r.View().TypeDef(ns, name), nil
	}
	if r.Stored != nil {
		return r.storedTypeDef(name)
	}
	for _, ns := range r.Options.SearchPath {
		if d := r.View().TypeDef(ns, name); d != nil {
			return d, nil
		}
	}
	return nil, nil
}

// LookupUserType finds the enum, composite type or domain that ALTER or DROP names. other returns
// the error for a built-in type or an array type.
func (r *Resolver) LookupUserType(n ast.Name, other func(t types.Type) error) (*schema.Object, error) {
	t, err := r.LookupType(ast.TypeName{Pos: n.Pos, Name: n}, nil)
	if err == nil {
		d := cmp.Or(t.Domain, t.Def)
		if d == nil || t != d.Type() {
			return nil, other(t)
		}
		if o := r.View().ObjectByID(schema.ObjectID(d.OID)); o != nil && o.Kind == schema.TypeObject {
			return o, nil
		}
	}
	if rel, e := r.LookupRelation(n); e == nil && (rel.Table != nil || rel.Object.View != nil) {
		return nil, RowTypeError{rel}
	}
	return nil, WithoutPosition(err)
}

// RowTypeError says that a type is that of a relation's rows.
type RowTypeError struct{ Relation }

func (e RowTypeError) Error() string { return e.Name() + " is a row type" }
