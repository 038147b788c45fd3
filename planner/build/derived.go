package build

import (
	"slices"
	"strconv"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/parse"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// indexExpr binds an expression of an index over the ids of row.
func (b *binder) indexExpr(tree ast.Expr, row *item) (expr.Expr, error) {
	old := b.inDefault
	b.inDefault = true // no parameters
	defer func() { b.inDefault = old }()
	e, err := b.bind(tree, &scope{items: []*item{row}, entries: []*item{row}, clause: inIndex})
	if err != nil {
		return nil, err
	}
	if e.Type().ID == types.Unknown {
		if e, err = b.known(e, types.Of(types.Text), -1); err != nil {
			return nil, err
		}
	}
	return logical.Uncast(clean(e, 0)), nil
}

// indexPredicate binds the condition of a partial index over the ids of row.
func (b *binder) indexPredicate(tree ast.Expr, row *item) (expr.Expr, error) {
	old := b.inDefault
	b.inDefault = true
	defer func() { b.inDefault = old }()
	e, err := b.condition(tree, &scope{items: []*item{row}, entries: []*item{row}, clause: inPredicate}, "WHERE")
	if err != nil {
		return nil, err
	}
	return logical.Uncast(clean(e, 0)), nil
}

// immutable refuses what an index cannot store: e, its "expression" or "predicate", may
// change while the row does not.
func immutable(e expr.Expr, what string) error {
	if expr.VolatilityOf(e) != function.Immutable {
		return sqlerr.New(sqlerr.InvalidObjectDefinition, "functions in index %s must be marked IMMUTABLE", what)
	}
	return nil
}

// stillImmutable is immutable for what the indexes of t make of columns that have other types than in old.
func (b *binder) stillImmutable(t, old *schema.Table) error {
	var retyped []logical.Col // by ordinals
	for i, c := range t.Columns {
		if slices.ContainsFunc(old.Columns, func(o schema.Column) bool { return o.ID == c.ID && o.Type.ID != c.Type.ID }) {
			retyped = append(retyped, logical.Col{ID: i})
		}
	}
	if retyped == nil {
		return nil
	}
	all, err := b.derived(t)
	for i := range t.Indexes {
		keys, predicate := t.Places(&t.Indexes[i])
		for _, at := range append(keys[:len(keys):len(keys)], predicate) {
			what := "expression"
			if at == predicate {
				what = "predicate"
			}
			if at -= len(t.Columns); at >= 0 && err == nil && uses(all[at], retyped) {
				err = immutable(all[at], what)
			}
		}
	}
	return err
}

// derivedOf binds what schema.Table.Derived lists over the ids of row.
func (b *binder) derivedOf(t *schema.Table, row *item) ([]expr.Expr, error) {
	viewing := b.viewing
	b.viewing = nil // these texts are not the view's
	defer func() { b.viewing = viewing }()
	var all []expr.Expr
	for i := range t.Indexes {
		x := &t.Indexes[i]
		for _, k := range x.Keys {
			if k.Column >= 0 {
				continue
			}
			tree, err := parse.Expr(k.Expr)
			if err != nil {
				return nil, sqlerr.New(sqlerr.InternalError, "index \"%s\": %v", x.Name, err)
			}
			e, err := b.indexExpr(tree, row)
			if err != nil {
				return nil, err
			}
			all = append(all, e)
		}
		if x.Predicate == "" {
			continue
		}
		tree, err := parse.Expr(x.Predicate)
		if err != nil {
			return nil, sqlerr.New(sqlerr.InternalError, "index \"%s\": %v", x.Name, err)
		}
		e, err := b.indexPredicate(tree, row)
		if err != nil {
			return nil, err
		}
		all = append(all, e)
	}
	return all, nil
}

// derived binds what schema.Table.Derived lists over the ordinals of t.
func (b *binder) derived(t *schema.Table) ([]expr.Expr, error) {
	if len(t.Derived()) == 0 {
		return nil, nil
	}
	row := b.rowItem(t, "")
	all, err := b.derivedOf(t, row)
	for i := range all {
		all[i] = overRow(all[i], row)
	}
	return all, err
}

// storedKeyName is keyName of a stored text.
func storedKeyName(text string) string {
	if tree, err := parse.Expr(text); err == nil {
		return keyName(tree)
	}
	return "expr"
}

// another returns the name, or what it is with the first number that makes it another than those of names.
func another(names []string, name string) string {
	free := name
	for i := 1; slices.Contains(names, free); i++ {
		free = name + strconv.Itoa(i)
	}
	return free
}

// keyName is what an expression contributes to the name of its index.
func keyName(e ast.Expr) string {
	if name, _ := figureName(e); name != "" {
		return name
	}
	return "expr"
}
