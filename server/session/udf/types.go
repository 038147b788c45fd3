package udf

import (
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// castKey is what a cached cast depends on besides the catalog, whose changes empty the cache.
type castKey struct {
	settings     *settings.Values
	hasTemporary bool
}

// Cast implements routine.Runtime.
func (f *Frame) Cast(v routine.Value, to types.Type) (vector.Datum, error) {
	from := v.Type
	if from.ID == types.Unknown {
		from = types.Of(types.Text)
	}
	// SameType compares only the fields of rows, so it cannot tell a domain from its base row type.
	if from == to || to.Domain == nil &&
		(v.Datum.Null || from.ID == to.ID && to.Def == nil && (to.Mod < 0 || to.Mod == from.Mod) || routine.SameType(from, to)) {
		return v.Datum, nil
	}
	if to.ID == types.Void {
		return vector.StringDatum(""), nil
	}
	if from.ID == types.Record && to.ID == types.Record && to.Def != nil {
		d, err := f.castRow(v, to.Def.Fields)
		if err != nil || to.Domain == nil {
			return d, err
		}
		v.Datum, from = d, to.Base()
	}
	r, key := f.r, [2]types.Type{from, to}
	cache := r.routines()
	x := cache.casts[key]
	current := castKey{r.vars.Values(), r.session.Status().HasTemporary}
	if x == nil || x.key != current {
		e, err := planner.AssignmentCast(from.Base(), to, r.session.PlanOptions(r.session.Values()))
		if err != nil {
			return vector.Datum{}, withoutPosition(err)
		}
		if cache.casts == nil || len(cache.casts) >= maxCached {
			cache.casts = map[[2]types.Type]*expressions{}
		}
		x = &expressions{list: []expr.Expr{e}, key: current}
		cache.casts[key] = x
	}
	f.args = append(f.args[:0], v.Datum)
	var one [1]vector.Datum
	row, err := f.compute(x, one[:0])
	if err != nil {
		return vector.Datum{}, f.r.session.DetachError(f.ctx, err)
	}
	return row[0], nil
}

// castRow converts a row field by field. As in PL/pgSQL, surplus fields are dropped and missing
// ones are NULL.
func (f *Frame) castRow(v routine.Value, to []types.Field) (vector.Datum, error) {
	if v.Datum.Null {
		return v.Datum, nil
	}
	from, fields, err := routine.Fields(v)
	if err != nil {
		return vector.Datum{}, err
	}
	row := make([]vector.Datum, len(to))
	for i := range to {
		field := routine.Null(to[i].Type.Base())
		if i < len(from) {
			field = routine.Value{Datum: fields[i], Type: from[i].Type}
		}
		if row[i], err = f.Cast(field, to[i].Type); err != nil {
			return vector.Datum{}, err
		}
	}
	return routine.Row(to, row), nil
}

// typeKey is the name of a type, with the settings that say what it means.
type typeKey struct {
	name, searchPath, role string
	isRow                  bool
}

// cachedType returns the type that find has last returned for a name. A function declares its variables in each call.
func (f *Frame) cachedType(name string, isRow bool, find func() (types.Type, error)) (types.Type, error) {
	searchPath, _ := f.r.session.Setting("search_path")
	cache, key := f.r.routines(), typeKey{name, searchPath, f.r.vars.Values().CurrentUser(), isRow}
	if t, ok := cache.types[key]; ok {
		return t, nil
	}
	t, err := find()
	if err != nil {
		return t, err
	}
	if cache.types == nil || len(cache.types) == maxCached {
		cache.types = map[typeKey]types.Type{}
	}
	cache.types[key] = t
	return t, nil
}

// Type implements routine.Runtime.
func (f *Frame) Type(name string) (types.Type, error) {
	return f.cachedType(name, false, func() (types.Type, error) { return f.parseType(name) })
}

func (f *Frame) parseType(name string) (types.Type, error) {
	list, err := parse.Parse("SELECT CAST(NULL AS "+name+"\n)", f.r.session.ParseOptions())
	if err != nil {
		return types.Type{}, withoutPosition(err)
	}
	if query, ok := list[0].AST.(*ast.Select); ok && len(list) == 1 && len(query.Targets) == 1 {
		if cast, ok := query.Targets[0].Expr.(*ast.Cast); ok {
			return f.lookupType(cast.Type)
		}
	}
	return types.Type{}, sqlerr.New(sqlerr.SyntaxError, "invalid type name \"%s\"", name)
}

func (f *Frame) lookupType(name ast.TypeName) (types.Type, error) {
	r := f.r
	t, err := planner.Type(name, r.session.PlanOptions(nil))
	return t, withoutPosition(err)
}

// RowType implements routine.Runtime.
func (f *Frame) RowType(name []string) (types.Type, error) {
	return f.cachedType(strings.Join(name, "\x00"), true, func() (types.Type, error) { return f.lookupRowType(name) })
}

func (f *Frame) lookupRowType(name []string) (types.Type, error) {
	t, err := f.lookupType(ast.TypeName{Name: ast.Name{Parts: name}})
	if err == nil && t.ID == types.Record && t.Def != nil {
		return t, nil
	}
	// A system table has no type of its own, and a missing table gets its usual error this way.
	r := f.r
	all := &ast.Select{Targets: []ast.Target{{Expr: &ast.Star{}}}, From: []ast.TableExpr{&ast.TableRef{Name: ast.Name{Parts: name}}}}
	p, err := planner.Plan(all, r.session.PlanOptions(r.session.Values()))
	if err != nil {
		return types.Type{}, withoutPosition(err)
	}
	return routine.RecordType(ResultFields(p)), nil
}
