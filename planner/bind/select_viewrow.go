package bind

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// A view sees the columns that a relation had when the view was created, with one exception: a
// whole row, as in to_jsonb(t), has the columns that the relation has now. The view's text still
// names the fields of such a row by their old names, so the binder keeps both.

// rowField is a field of a record under the name that the SQL text uses for it.
type rowField struct {
	name  string
	index int // in types.Def.Fields
}

// noteCreationFields remembers which fields of def, the type of the whole rows of it, existed when
// the view was created, and under which names.
func (b *Binder) noteCreationFields(def *types.Def, it *item) {
	if b.creationFields == nil {
		b.creationFields = map[*types.Def][]rowField{}
	}
	b.creationFields[def] = it.creationFields
}

// visibleFields returns the fields that (x).* stands for, where x has the type def.
func (b *Binder) visibleFields(def *types.Def) []rowField {
	if fields, ok := b.creationFields[def]; ok && b.viewing != nil && !b.viewing.record {
		return fields
	}
	fields := make([]rowField, len(def.Fields))
	for i, f := range def.Fields {
		fields[i] = rowField{f.Name, i}
	}
	return fields
}

// fieldIndex returns the place of the field that (x).name stands for, or -1.
func (b *Binder) fieldIndex(def *types.Def, name string) int {
	for _, f := range b.visibleFields(def) {
		if f.name == name {
			return f.index
		}
	}
	return slices.IndexFunc(def.Fields, func(f types.Field) bool { return f.Name == name })
}

// spellFields returns (x).a, (x).b, … for the target (x).* of a view that is being created, so
// that the view keeps its columns when x gains a field. If it cannot, it returns the target.
func (b *Binder) spellFields(t ast.Target, star *ast.Star, sc *scope) []ast.Target {
	undo := sc.checkpoint()
	fields, err := b.expand(star, sc)
	undo()
	if err != nil { // binding the target reports it
		return []ast.Target{t}
	}
	var out []ast.Target
	for _, f := range fields {
		if slices.ContainsFunc(out, func(o ast.Target) bool { return o.Alias == f.name }) {
			return []ast.Target{t}
		}
		out = append(out, ast.Target{Pos: t.Pos, Alias: f.name, Expr: &ast.Field{Node: star.Node, X: star.Of, Name: f.name}})
	}
	return out
}
