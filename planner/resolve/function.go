package resolve

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// FunctionNamespaces returns the schemas in which a function's name is looked up, in order. As in
// PostgreSQL, the temporary schema is searched only if the name is qualified with it.
func (r *Resolver) FunctionNamespaces(n ast.Name) []string {
	spaces := r.SearchedNamespaces(n.Parts)
	if len(n.Parts) == 1 && slices.ContainsFunc(spaces, schema.TemporaryNamespace) {
		return slices.DeleteFunc(slices.Clone(spaces), schema.TemporaryNamespace)
	}
	return spaces
}

// VisibleFunctions returns the user-defined functions and procedures of a name, without those that
// a function with the same input types in an earlier schema hides.
func (r *Resolver) VisibleFunctions(n ast.Name) (list []*schema.Object) {
	for _, ns := range r.FunctionNamespaces(n) {
		for _, o := range r.View().Functions(ns, n.Parts[len(n.Parts)-1]) {
			if !slices.ContainsFunc(list, func(x *schema.Object) bool { return x.Overload() == o.Overload() }) {
				list = append(list, o)
			}
		}
	}
	return list
}

// FindFunction returns the user-defined function or procedure with exactly these input types, or nil.
func (r *Resolver) FindFunction(n ast.Name, args []types.Type) *schema.Object {
	for _, o := range r.VisibleFunctions(n) {
		if hasTypes(o.Function.Inputs(), args) {
			return o
		}
	}
	return nil
}

func hasTypes(params []schema.Param, list []types.Type) bool {
	return slices.EqualFunc(params, list, func(p schema.Param, t types.Type) bool { return p.Type.OID() == t.OID() })
}

// LookupFunction finds what DROP, ALTER, COMMENT or GRANT names. kind is "FUNCTION", "PROCEDURE",
// "ROUTINE" or "AGGREGATE".
func (r *Resolver) LookupFunction(kind string, ref ast.FunctionRef) (*schema.Object, error) {
	if parts := ref.Name.Parts; len(parts) > 1 && !r.NamespaceExists(parts[len(parts)-2]) {
		return nil, sqlerr.New(sqlerr.InvalidSchemaName, "schema \"%s\" does not exist", parts[len(parts)-2])
	}
	if err := r.CheckSchemaUsage(ref.Name); err != nil {
		return nil, err
	}
	word, name := strings.ToLower(kind), JoinName(ref.Name.Parts)
	wrongKind := func(o *schema.Object) bool { return kind != "ROUTINE" && o.Function.Procedure != (kind == "PROCEDURE") }
	missing := "function"
	if kind == "PROCEDURE" || kind == "AGGREGATE" {
		missing = word
	}
	list := r.VisibleFunctions(ref.Name)
	if !ref.HasParams {
		switch list = slices.DeleteFunc(list, wrongKind); len(list) {
		case 0:
			return nil, sqlerr.New(sqlerr.UndefinedFunction, "could not find a %s named \"%s\"", missing, name)
		case 1:
			return list[0], nil
		}
		return nil, sqlerr.New(sqlerr.AmbiguousFunction, "%s name \"%s\" is not unique", word, name).
			WithHint("Specify the argument list to select the %s unambiguously.", word)
	}
	var inputs []types.Type
	hasModes := false
	for _, p := range ref.Params {
		t, err := r.FunctionType(p.Type)
		if err != nil {
			return nil, WithoutPosition(err)
		}
		if hasModes = hasModes || p.Mode != ""; p.Mode != "OUT" {
			inputs = append(inputs, t)
		}
	}
	o := r.FindFunction(ref.Name, inputs)
	for _, x := range list {
		// Without modes, the list of a procedure may include its OUT parameters.
		if o == nil && !hasModes && x.Function.Procedure && hasTypes(x.Function.Params, inputs) {
			o = x
		}
	}
	switch {
	case o == nil && kind == "AGGREGATE" && len(inputs) == 0:
		return nil, sqlerr.New(sqlerr.UndefinedFunction, "aggregate %s(*) does not exist", name)
	case o != nil && kind == "AGGREGATE" && o.Function.Aggregate == nil:
		return nil, sqlerr.New(sqlerr.WrongObjectType, "function %s(%s) is not an aggregate", name, joinTypes(inputs, ", "))
	case o == nil:
		return nil, sqlerr.New(sqlerr.UndefinedFunction, "%s %s(%s) does not exist", missing, name, joinTypes(inputs, ", "))
	case wrongKind(o):
		return nil, sqlerr.New(sqlerr.WrongObjectType, "%s(%s) is not a %s", name, joinTypes(inputs, ", "), word)
	}
	return o, nil
}

// FunctionType resolves the type of a parameter or result, and ignores SETOF. The result has no
// modifier, because functions do not enforce any.
func (r *Resolver) FunctionType(n ast.FunctionType) (types.Type, error) {
	if n.OfColumn {
		return r.columnType(n.Name)
	}
	if parts := n.Name.Parts; n.Dims == 0 && (len(parts) == 1 || parts[0] == "pg_catalog") {
		for _, id := range []types.ID{
			types.Void, types.Record, types.Trigger, types.Anyelement, types.Anyarray, types.Anynonarray, types.Anyenum, types.Anyrange,
			types.Anycompatible, types.Anycompatiblearray, types.Anycompatiblenonarray,
		} {
			if t := types.Of(id); t.Udt() == parts[len(parts)-1] {
				return t, nil
			}
		}
	}
	n.SetOf = false
	t, err := r.LookupType(n.TypeName, nil)
	return withoutModifier(t), err
}

func withoutModifier(t types.Type) types.Type {
	if t.IsDomain() {
		return t // the modifier is part of the domain
	}
	return t.Plain()
}

// columnType resolves table.column%TYPE.
func (r *Resolver) columnType(n ast.Name) (types.Type, error) {
	last := len(n.Parts) - 1
	rel, err := r.LookupRelation(ast.Name{Pos: n.Pos, Parts: n.Parts[:last]})
	if err != nil {
		return types.Type{}, err
	}
	var columns []schema.Column
	if rel.Table != nil {
		columns = rel.Table.Columns
	} else if rel.Object.View != nil {
		columns = rel.Object.View.Columns
	}
	for _, c := range columns {
		if c.Name == n.Parts[last] {
			return withoutModifier(c.Type), nil
		}
	}
	return types.Type{}, sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", n.Parts[last], rel.Name())
}

// InputTypes returns the types of a function's input parameters, joined by separator.
func InputTypes(f *schema.Function, separator string) string {
	var list []types.Type
	for _, p := range f.Inputs() {
		list = append(list, p.Type)
	}
	return joinTypes(list, separator)
}

func joinTypes(list []types.Type, separator string) string {
	names := make([]string, len(list))
	for i, t := range list {
		names[i] = t.String()
	}
	return strings.Join(names, separator)
}

// describeFunction names a function as messages about dependencies do, as in "function f(integer)".
func (r *Resolver) describeFunction(o *schema.Object) string {
	name := format.Ident(o.Name)
	if !slices.Contains(r.VisibleFunctions(ast.Name{Parts: []string{o.Name}}), o) {
		name = format.Ident(o.Namespace) + "." + name
	}
	return "function " + name + "(" + InputTypes(o.Function, ",") + ")"
}
