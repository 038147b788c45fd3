package ddl

import (
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file decides whether a column can get another type without a rewrite of its table.

// retyping has the circumstances in which a column changes its type.
type retyping struct {
	// mayChangeZone says that timestamp and timestamptz have the same values.
	mayChangeZone bool
}

// retypingOf returns the circumstances for column i of t.
func (b *binder) retypingOf(t *schema.Table, i int) retyping {
	id := t.Columns[i].Type.Base().ID
	if id != types.Timestamp && id != types.Timestamptz || !b.Options.Values.IsUTC() {
		return retyping{}
	}
	// An expression may have other results although the values stay, as a cast to text does. A rewrite
	// checks the constraints and computes the index entries again.
	var texts []stored.Text
	for k := range t.Checks {
		texts = append(texts, stored.OfCheck(t, &t.Checks[k]))
	}
	for k := range t.Indexes {
		texts = append(texts, stored.OfIndex(t, &t.Indexes[k])...)
	}
	isNamed, err := b.textsNameColumn(t.Columns[i].ID, texts...)
	return retyping{mayChangeZone: !isNamed && err == nil} // the rewrite reports an error that matters
}

// isUnchangedColumn reports whether e is a column under casts that can neither fail nor change a value.
func (r retyping) isUnchangedColumn(e expr.Expr, ordinal int) bool {
	if call, ok := e.(expr.Call); ok {
		sig := function.ByID(call.Func)
		return sig != nil && sig.Kind == function.Cast && len(call.Args) == 1 &&
			r.keepsValues(call.Args[0].Type(), call.T) && r.isUnchangedColumn(call.Args[0], ordinal)
	}
	column, ok := e.(expr.Column)
	return ok && column.Index == ordinal
}

// hasDomainConstraints reports whether a value of a domain's base type may not fit the domain.
func (b *binder) hasDomainConstraints(t types.Type) bool {
	e, _, _ := b.Coerce(expr.Column{T: t.Base()}, t, function.Assignment, -1)
	return !retyping{}.isUnchangedColumn(e, 0)
}

// keepsValues reports whether all stored values of one type, and the index entries over them, are
// also those of another. It ignores the constraints of domains.
func (r retyping) keepsValues(from, to types.Type) bool {
	const maxFractionDigits, precisionBits = 6, 0xffff
	switch from, to = from.Base(), to.Base(); {
	case !schema.StoredAlike(from, to) || from.Def != to.Def || schema.DiffersInZone(from, to) && !r.mayChangeZone:
		return false
	case from == to, to.Mod < 0:
		return true
	}
	switch to.ID {
	case types.Varchar, types.Varbit:
		return from.Mod >= 0 && from.Mod <= to.Mod
	case types.Timestamp, types.Timestamptz, types.Time, types.Timetz:
		return from.Mod >= 0 && from.Mod <= to.Mod || to.Mod == maxFractionDigits
	case types.Interval: // the other bits list the fields
		return from.Mod&^precisionBits == to.Mod&^precisionBits && from.Mod <= to.Mod
	case types.Numeric:
		digits, scale, isLimited := from.PrecisionScale()
		newDigits, newScale, _ := to.PrecisionScale()
		return isLimited && scale == newScale && digits <= newDigits
	default:
		return false
	}
}
