package bind

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// withVersions returns the scope of a RETURNING list with the rows before and after the change,
// under the names that the list may use for them. A nil item is a version that never exists. hidden
// has the further columns from which the two are computed.
func (b *Binder) withVersions(sc *scope, names ast.RowVersions, before, after *item, hidden ...itemCol) (*scope, error) {
	if names == (ast.RowVersions{}) {
		return sc, nil
	}
	never := itemCol{t: expr.Bool, value: expr.Const{Value: vector.NullDatum, T: expr.Bool}}
	if before == nil {
		before = whenPresent(after, never)
	} else if after == nil {
		after = whenPresent(before, never)
	}
	inner := *sc
	inner.items = append(slices.Clone(sc.items), &item{cols: hidden})
	for _, v := range []struct {
		name, standard string
		row            *item
	}{{names.Old, "old", before}, {names.New, "new", after}} {
		name := v.name
		if name == "" {
			name = v.standard
		}
		isTaken := slices.ContainsFunc(inner.items, func(it *item) bool { return it.relSeen && it.name == name })
		if isTaken && v.name != "" {
			return nil, sqlerr.New(sqlerr.DuplicateAlias, "table name \"%s\" specified more than once", name)
		}
		// A standard name yields to everything else, such as the variable NEW of a trigger function.
		if v.name == "" && (isTaken || name == names.Old || name == names.New || b.isVariable(name)) {
			continue
		}
		row := *v.row
		row.name, row.namespace, row.relSeen, row.colsSeen, row.isVersion = name, "", true, false, true
		if row.system = nil; row.table == "" {
			row.table = v.row.name
		}
		inner.items = append(inner.items, &row)
	}
	return &inner, nil
}

// isVariable reports whether the function whose statement is being bound has a variable or parameter of that name.
func (b *Binder) isVariable(name string) bool {
	if b.body != nil && b.body.object != nil {
		return slices.ContainsFunc(b.body.object.Function.Inputs(), func(p schema.Param) bool { return p.Name == name })
	}
	if b.Options.Variables == nil {
		return false
	}
	_, found, _ := b.Options.Variables.Lookup([]string{name})
	return found
}

// whenPresent returns a copy of a row that is NULL, with all its columns, where marker is NULL.
func whenPresent(it *item, marker itemCol) *item {
	row := *it
	row.cols, row.present = slices.Clone(it.cols), &marker
	for i := range row.cols {
		c := &row.cols[i]
		if c.present = &marker; c.value == nil {
			c.value = c.col().Ref()
		}
	}
	return &row
}
