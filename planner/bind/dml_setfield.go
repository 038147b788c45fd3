package bind

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// setPart binds the assignment of a value to a part of column i: to a field (c.f.g), to an element
// (c[1]) or to an element of a field (c.f[1]). It returns the column's new value, made from before.
func (b *Binder) setPart(a ast.Assignment, t *schema.Table, i int, before expr.Expr, sc *scope) (expr.Expr, error) {
	var fields []string
	if len(a.Cols) > 0 {
		fields = a.Cols[0].Parts[1:]
	}
	if len(fields) == 0 {
		return b.setElement(a, t, i, before, sc)
	}
	if err := updatable(t.Columns[i]); err != nil {
		return nil, err
	}
	if _, ok := a.Value.(*ast.Default); ok && a.Target == nil {
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "cannot set a subfield to DEFAULT").At(a.Pos)
	}
	return b.setField(a, t.Columns[i], fields, before, sc)
}

// setField returns the row before, a value of col, with the field at the end of path assigned.
func (b *Binder) setField(a ast.Assignment, col schema.Column, path []string, before expr.Expr, sc *scope) (expr.Expr, error) {
	k, field, err := fieldTarget(col, path[0], a.Pos)
	if err != nil {
		return nil, err
	}
	row := expr.Call{Func: rowConstructor, T: col.Type.Base()}
	for i := range col.Type.Def.Fields {
		row.Args = append(row.Args, fieldOf(before, i))
	}
	var value expr.Expr
	switch {
	case len(path) > 1:
		value, err = b.setField(a, field, path[1:], row.Args[k], sc)
	case a.Target != nil:
		value, err = b.setElement(a, &schema.Table{Columns: []schema.Column{field}}, 0, row.Args[k], sc)
	default:
		value, err = b.bindClean(a.Value, sc)
	}
	if err != nil {
		return nil, err
	}
	row.Args[k], err = b.fitField(value, field, loc(a.Value), a.Pos)
	return row, err
}

// fieldTarget returns the place of the named field in the type of col, and the field as a column.
func fieldTarget(col schema.Column, name string, pos int) (int, schema.Column, error) {
	if col.Type.ID != types.Record {
		return 0, col, sqlerr.New(sqlerr.DatatypeMismatch, "cannot assign to field \"%s\" of column \"%s\" because its type %s is not a composite type",
			name, col.Name, col.Type.Plain()).At(pos)
	}
	for k, f := range col.Type.Def.Fields {
		if f.Name == name {
			return k, schema.Column{Name: name, Type: f.Type}, nil
		}
	}
	return 0, col, sqlerr.New(sqlerr.UndefinedColumn, "cannot assign to field \"%s\" of column \"%s\" because there is no such column in data type %s",
		name, col.Name, col.Type).At(pos)
}

// fitField gives a value the type of the field that it is assigned to.
func (b *Binder) fitField(value expr.Expr, field schema.Column, valuePos, pos int) (expr.Expr, error) {
	v, ok, err := b.coerceField(value, field.Type, function.Assignment, valuePos)
	if err == nil && !ok {
		err = sqlerr.New(sqlerr.DatatypeMismatch, "subfield \"%s\" is of type %s but expression is of type %s",
			field.Name, field.Type.Plain(), value.Type().Plain()).WithHint("You will need to rewrite or cast the expression.").At(pos)
	}
	return v, err
}

// isSetPart reports whether e is a result of setPart for a column of type t, to which a further
// assignment may be added.
func isSetPart(e expr.Expr, t types.Type) bool {
	c, ok := e.(expr.Call)
	return isSetElement(e) || ok && c.Func == rowConstructor && c.T.Def == t.Def
}

// partOf returns the assignment to a part that the k-th target of an INSERT stands for, without its
// value. It returns nil if the target is a whole column.
func partOf(s *ast.Insert, k int) *ast.Assignment {
	if s.Cols == nil || len(s.Cols[k].Parts) == 1 && (s.Parts == nil || s.Parts[k] == nil) {
		return nil
	}
	a := &ast.Assignment{Pos: s.Cols[k].Pos, Cols: s.Cols[k : k+1]}
	if s.Parts != nil && s.Parts[k] != nil {
		a.Target = s.Parts[k]
	}
	return a
}

// partType is the type of what is assigned to a part of a column of type t: that of a field or an
// element, or for a slice and for jsonb that of the whole.
func partType(t types.Type, part *ast.Assignment) types.Type {
	for _, name := range part.Cols[0].Parts[1:] {
		_, field, _ := fieldTarget(schema.Column{Type: t}, name, -1) // insertColumns has checked the path
		t = field.Type
	}
	if sub, ok := part.Target.(*ast.Subscript); ok && t.ID.IsArray() && !bracketsOf(sub).slice {
		return t.Elem().Base()
	}
	return t.Base()
}

// checkFieldPath checks that a target such as c.f.g names fields of col.
func checkFieldPath(col schema.Column, n ast.Name) (err error) {
	for _, name := range n.Parts[1:] {
		if _, col, err = fieldTarget(col, name, n.Pos); err != nil {
			return err
		}
	}
	return nil
}

// checkAssembled adds the checks of their domains to the columns that an INSERT assembles from
// parts. cols are the statement's targets, and source has the values by ordinal.
func (b *Binder) checkAssembled(t *schema.Table, s *ast.Insert, cols []int, source []expr.Expr) (err error) {
	for k, i := range cols {
		if partOf(s, k) != nil && slices.Index(cols, i) == k {
			if source[i], err = b.checkDomains(source[i], t.Columns[i].Type, false); err != nil {
				return err
			}
		}
	}
	return nil
}
