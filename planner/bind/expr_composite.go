package bind

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// rowConstructor is the function behind ROW(…).
const rowConstructor function.ID = "fasti_row(any...)"

// isNamedRow reports whether t is a composite type or the row type of a table or view.
func isNamedRow(t types.Type) bool { return t.ID == types.Record && t.Def != nil && t.Def.OID != 0 }

// coerceRow converts the record e to the row type to, field by field. As in PostgreSQL, one named
// row type does not convert to another.
func (b *Binder) coerceRow(e expr.Expr, to types.Type, ctx function.CastContext, pos int) (_ expr.Expr, ok bool, err error) {
	from := e.Type()
	if c, ok := e.(expr.Const); ok && c.Value.Null && !isNamedRow(from) {
		return expr.Const{Value: vector.NullDatum, T: to}, true, nil
	}
	switch {
	case isNamedRow(from) && isNamedRow(to):
		return nil, false, nil
	case from.Def == nil:
		// Only the values know their fields, so they are converted through their text.
		if e, err = b.cast(e, types.Of(types.Text), pos); err != nil {
			return nil, true, err
		}
		return b.Coerce(e, to, function.Explicit, pos)
	}
	cannotCast := func(detail string, args ...any) (expr.Expr, bool, error) {
		if !isNamedRow(to) {
			return nil, false, nil
		}
		return nil, true, sqlerr.New(sqlerr.CannotCoerce, "cannot cast type record to %s", to).WithDetail(detail, args...).At(pos)
	}
	switch have, want := len(from.Def.Fields), len(to.Def.Fields); {
	case have < want:
		return cannotCast("Input has too few columns.")
	case have > want:
		return cannotCast("Input has too many columns.")
	}
	call, isCall := e.(expr.Call)
	constructed, let := isCall && call.Func == rowConstructor, letFunc(noLet)
	if !constructed {
		e, let = evaluateOnce(e)
	}
	fields := make([]expr.Expr, len(to.Def.Fields))
	for i, f := range to.Def.Fields {
		x := fieldOf(e, i)
		if c, ok := x.(expr.Const); ok && c.T.ID == types.Text && constructed && !f.Type.IsString() {
			// ROW(…) has made an untyped literal text, because it did not know the field yet.
			x = expr.Const{Value: c.Value, T: types.Of(types.Unknown)}
		}
		if fields[i], ok, err = b.coerceField(x, f.Type, ctx, pos); err != nil {
			return nil, true, err
		} else if !ok {
			return cannotCast("Cannot cast type %s to %s in column %d.", x.Type().Plain(), f.Type.Plain(), i+1)
		}
	}
	var row expr.Expr = expr.Call{Func: rowConstructor, Args: fields, T: to}
	if !constructed { // a NULL record is not a row of NULLs
		isNull := expr.When{Cond: expr.IsNull{X: e}, Then: expr.Const{Value: vector.NullDatum, T: to}}
		row = expr.Case{Whens: []expr.When{isNull}, Else: row, T: to}
	}
	return let(row), true, nil
}

// coerceField is Coerce for the field of a row. A record stores the type of each field, so varchar
// cannot stand in for text as it does elsewhere.
func (b *Binder) coerceField(e expr.Expr, to types.Type, ctx function.CastContext, pos int) (_ expr.Expr, ok bool, err error) {
	if e, ok, err = b.Coerce(e, to, ctx, pos); err == nil && ok && e.Type().ID != to.ID {
		return b.Coerce(e, to.Base(), function.Explicit, pos)
	}
	return e, ok, err
}

// relationRow returns the whole row of an item as a value of its table's or view's row type. ok is
// false if the item is not a relation of the catalog. Aliases of columns do not rename the fields.
func (b *Binder) relationRow(it *item, fields []expr.Expr) (row expr.Expr, ok bool) {
	if it.relation == 0 {
		return nil, false
	}
	d := b.View().TypeDefByID(it.relation)
	if d == nil || len(d.Fields) != len(fields) {
		return nil, false
	}
	for i, f := range d.Fields {
		if have := fields[i].Type(); have.ID != f.Type.ID || have.Def != f.Type.Def {
			return nil, false
		}
	}
	return expr.Call{Func: rowConstructor, Args: fields, T: d.Type()}, true
}
