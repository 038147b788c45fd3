package bind

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value"
)

// literalOrPlaceholder binds a literal, as a parameter if Options.Placeholders names it.
func (b *Binder) literalOrPlaceholder(e *ast.Const) (expr.Expr, error) {
	p := b.Options.Placeholders
	if p == nil {
		return b.constant(e)
	}
	slot, ok := p.Slots[e]
	if !ok {
		return b.constant(e)
	}
	x, err := b.constant(&p.Literals[slot])
	if err != nil {
		return nil, err
	}
	p.Bound = append(p.Bound, e)
	return usePlaceholder(p, resolve.FirstPlaceholder+slot, x.Type()), nil
}

// usePlaceholder returns placeholder n with a type. Unlike a parameter, it may have another type elsewhere.
func usePlaceholder(p *resolve.Placeholders, n int, t types.Type) expr.Param {
	use := expr.Param{N: n, T: t}
	if t.ID != types.Unknown && !slices.Contains(p.Uses, use) {
		p.Uses = append(p.Uses, use)
	}
	return use
}

// placeholderAs is NumberAs for a placeholder. ok is false for other expressions.
func placeholderAs(p *resolve.Placeholders, e expr.Expr, to types.Type) (_ expr.Expr, ok bool) {
	use, ok := e.(expr.Param)
	if !ok || p == nil || !slices.Contains(p.Uses, use) {
		return nil, false
	}
	from := use.T.ID
	fromInteger := from == types.Int2 || from == types.Int4 || from == types.Int8
	switch to.ID {
	case types.Float4, types.Float8:
		ok = fromInteger || from == types.Numeric
	case types.Int2, types.Int4, types.Int8, types.Numeric:
		ok = fromInteger
	default:
		ok = false
	}
	if !ok {
		return nil, false
	}
	return usePlaceholder(p, resolve.FirstConverted+slices.Index(p.Uses, use), to.Plain()), true
}

// LiteralAs returns the constant that the binder makes of a literal of type t. ok is false if the
// literal is invalid, or if it would not become a constant.
func LiteralAs(text string, t types.Type, values *value.Settings) (c expr.Const, ok bool) {
	if t.ID == types.Unknown || needsClock(text, t.ID) {
		return c, false
	}
	d, err := value.Parse(t, text, values)
	return expr.Const{Value: d, T: t}, err == nil
}
