package bind

import (
	"strconv"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Many SQL constructs read an operand more than once: NULLIF(a, b) is CASE WHEN a = b THEN NULL
// ELSE a END. If the binder copied the operand each time, n nested constructs would give 2^n
// nodes. It therefore copies only small operands, which the rules can still match with indexes
// and time bounds, and evaluates a large operand once. Where sharing is impossible, the copies
// count against a limit for the whole statement.
const (
	// maxCopiedOperand is the size, in nodes, of the largest operand that is copied.
	maxCopiedOperand = 64
	// maxCopiedQuery is the size, in syntax nodes, of the largest subquery that is bound twice.
	maxCopiedQuery = 128
	// maxCopiedNodes limits the expression nodes and record fields that cannot be shared.
	maxCopiedNodes = 1 << 18
	// maxNestedViews limits how often a statement expands a view inside another view.
	maxNestedViews = 4096
)

// letFunc completes an expression that reads shared operands by wrapping it in a function.Let.
type letFunc func(expr.Expr) expr.Expr

func noLet(e expr.Expr) expr.Expr { return e }

// newLet returns the placeholder for x and the function that binds it.
func newLet(x expr.Expr) (operand expr.Expr, let letFunc) {
	null := expr.Const{Value: vector.NullDatum, T: x.Type()}
	return expr.Call{Func: function.Operand, Args: []expr.Expr{null}, T: x.Type()}, func(e expr.Expr) expr.Expr {
		return expr.Call{Func: function.Let, Args: []expr.Expr{e, x}, T: e.Type()}
	}
}

// evaluateOnce prepares x, which may be nil, for a construct that reads it several times but must
// see one value, as CASE x WHEN and NULLIF do.
func evaluateOnce(x expr.Expr) (operand expr.Expr, let letFunc) {
	if x == nil || !expr.Larger(x, maxCopiedOperand) && expr.VolatilityOf(x) != function.Volatile {
		return x, noLet
	}
	return newLet(x)
}

// shareLarge replaces the large expressions in operands by placeholders. The caller may then read
// each operand several times and must pass its result through let. A placeholder refers to the
// nearest Let, so the caller must not use one inside a second shareLarge.
func (b *Binder) shareLarge(operands []expr.Expr) (let letFunc) {
	var places []int
	var names []string
	var large []expr.Expr
	for i, x := range operands {
		if expr.Larger(x, maxCopiedOperand) {
			places, names, large = append(places, i), append(names, strconv.Itoa(i)), append(large, x)
		}
	}
	switch len(large) {
	case 0:
		return noLet
	case 1:
		operands[places[0]], let = newLet(large[0])
		return let
	}
	// A Let binds one value, so several operands travel as the fields of a record.
	record, let := newLet(b.record("", names, large))
	for field, i := range places {
		operands[i] = fieldOf(record, field)
	}
	return let
}

// countCopies charges the statement for n further copies of x.
func (b *Binder) countCopies(x expr.Expr, n int) {
	if size := expr.Size(x); size > 1 {
		b.copiedNodes += size * n
	}
}

// countNestedFields charges the statement for the records inside a new record type. Types such as
// ROW(r, r) double with each level, and comparing expressions walks their types.
func (b *Binder) countNestedFields(d *types.Def) {
	for _, f := range d.Fields {
		if inner := f.Type.Def; inner != nil && b.copiedNodes <= maxCopiedNodes {
			b.copiedNodes += len(inner.Fields)
			b.countNestedFields(inner)
		}
	}
}

// checkCopies fails when the statement has exceeded maxCopiedNodes.
func (b *Binder) checkCopies() error {
	if b.copiedNodes <= maxCopiedNodes {
		return nil
	}
	return sqlerr.New(sqlerr.StatementTooComplex, "statement is too complex").
		WithDetail("Expanding its rows and view columns repeats more than %d expression nodes.", maxCopiedNodes)
}

// countView fails when views that read other views expand to too many queries, as when each of
// thirty views joins the previous one to itself.
func (b *Binder) countView() error {
	if b.ViewOwner == 0 && b.Stored == nil {
		return nil
	}
	if b.nestedViews++; b.nestedViews > maxNestedViews {
		return sqlerr.New(sqlerr.StatementTooComplex, "statement is too complex").
			WithDetail("Its views refer to other views more than %d times.", maxNestedViews)
	}
	return nil
}
