package stored

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// RowCastError says that a text casts a value to a row type, and cannot follow a change of its fields.
type RowCastError struct{ RowType *types.Def }

func (e RowCastError) Error() string { return "a cast lists the fields of " + e.RowType.Name }

// ReshapedIn returns a row type whose fields change and that t is or contains, or nil.
func (c *Change) ReshapedIn(t types.Type) *types.Def {
	if t.Def == nil || c.Reshapes(schema.ObjectID(t.Def.OID)) {
		return t.Def
	}
	for _, f := range t.Def.Fields {
		if def := c.ReshapedIn(f.Type); def != nil {
			return def
		}
	}
	return nil
}

// padRowCasts adds a NULL for each new column to the rows that the text casts to a row type, which is
// how PostgreSQL evaluates such a cast.
func (u *Uses) padRowCasts(c *Change) (err error) {
	each(u.Tree, func(cast *ast.Cast) {
		target := u.Types[&cast.Type]
		if target == nil || u.ShapelessCasts[cast] {
			return
		}
		if def := c.ReshapedIn(target.Type()); def != nil && (def != target || !u.padRow(c, cast.X, def)) {
			err = RowCastError{def}
		}
	})
	return err
}

// padRow extends a row of the type def, or an array of such rows. It returns false if it cannot.
func (u *Uses) padRow(c *Change, e ast.Expr, def *types.Def) bool {
	now := c.altered[schema.ObjectID(def.OID)]
	kept, added := len(now.oldColumns), len(now.columns)-len(now.oldColumns)
	onlyAdds := kept > 0 && added > 0 && sameShape(now.oldColumns, now.columns[:kept])
	switch e := e.(type) {
	case *ast.Cast:
		return u.Types[&e.Type] == def // it is then padded on its own
	case *ast.Array:
		return !slices.ContainsFunc(e.Elems, func(element ast.Expr) bool { return !u.padRow(c, element, def) })
	case *ast.Row:
		if !onlyAdds || len(e.Elems) != kept {
			return false
		}
		for range added {
			// A new definition stores a NULL in a row as text, so a restored dump has the same form.
			null := &ast.Cast{Node: ast.Node{Pos: -1}, X: &ast.Const{Node: ast.Node{Pos: -1}, Kind: ast.Null}}
			null.Type.Name = ast.Name{Pos: -1, Parts: []string{"text"}}
			e.Elems = append(e.Elems, null)
		}
		return true
	case *ast.Const:
		if fields, isRow := strings.CutSuffix(strings.TrimSpace(e.Raw), ")"); isRow && onlyAdds {
			e.Raw = fields + strings.Repeat(",", added) + ")"
			return true
		}
		return e.Kind == ast.Null || e.Raw == "{}"
	}
	return false
}
