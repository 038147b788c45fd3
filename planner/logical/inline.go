package logical

import "github.com/dejaq/fasti/sql/expr"

// maxInlined is the number of nodes up to which an Inliner may repeat a definition.
const maxInlined = 1024

// Inliner moves expressions below a projection by replacing its columns with their definitions.
//
// It refuses to repeat a definition once its results have grown large. Otherwise a condition that
// passes through thirty projections of a + a AS a would have 2^30 nodes. The limit applies to all
// results of one Inliner together.
type Inliner struct {
	defs    map[int]expr.Expr
	used    Set // the columns whose definition is part of a result
	emitted int // the nodes of definitions in all results
}

// NewInliner returns an Inliner that replaces cols[i] with defs[i].
func NewInliner(cols []Col, defs []expr.Expr) *Inliner {
	in := &Inliner{defs: make(map[int]expr.Expr, len(cols)), used: Set{}}
	for i, c := range cols {
		in.defs[c.ID] = defs[i]
	}
	return in
}

// Definition returns the expression that defines a column, or nil.
func (in *Inliner) Definition(id int) expr.Expr { return in.defs[id] }

// Inline returns e with the definitions in place of their columns. It returns false if that would
// exceed the limit; the caller must then leave e above the projection.
func (in *Inliner) Inline(e expr.Expr) (expr.Expr, bool) {
	emitted, repeats := in.emitted, false
	tooLarge := expr.Any(e, func(x expr.Expr) bool {
		c, ok := x.(expr.Column)
		if !ok || in.defs[c.Index] == nil {
			return false
		}
		// A column or constant in place of a column adds nothing.
		if size := expr.Size(in.defs[c.Index]); size > 1 {
			emitted += size
			repeats = repeats || in.used.Has(c.Index)
			in.used.Add(c.Index)
		}
		return repeats && emitted > maxInlined
	})
	if tooLarge {
		return nil, false
	}
	in.emitted = emitted
	return Substitute(e, in.defs), true
}

// Substitute replaces the columns of e that are in defs. It sets no limit, so it suits
// definitions that are single nodes or are used once; see Inliner for the others.
func Substitute(e expr.Expr, defs map[int]expr.Expr) expr.Expr {
	return Rewrite(e, func(x expr.Expr) (expr.Expr, bool) {
		c, ok := x.(expr.Column)
		if !ok {
			return nil, false
		}
		if d, ok := defs[c.Index]; ok {
			return d, true
		}
		return x, true
	})
}
