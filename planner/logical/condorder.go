package logical

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// CheapFirst orders conjuncts by their cost, and otherwise as they were written.
func CheapFirst(conds []expr.Expr) []expr.Expr {
	if len(conds) < 2 {
		return conds
	}
	out := slices.Clone(conds)
	slices.SortStableFunc(out, func(a, b expr.Expr) int { return cost(a) - cost(b) })
	return out
}

// The costs of conditions, in the order in which they are evaluated.
const (
	comparesNumbers = iota // one comparison of fixed-width values
	computesLittle         // arithmetic, or a comparison of text, which a dictionary often answers
	extractsValues         // builds text or searches a document for each row
	mayFail
)

// cost returns the highest of those costs that a part of e has.
func cost(e expr.Expr) int {
	worst, calls := comparesNumbers, 0
	expr.Walk(e, func(x expr.Expr) bool {
		switch x := x.(type) {
		case expr.Call:
			calls++
			switch s := function.ByID(x.Func); {
			case s == nil || !s.Total:
				worst = mayFail
			case worst < extractsValues && (wide(x) && s.Kind != function.Cast || slices.Contains(s.Args, types.JSONB)) &&
				slices.ContainsFunc(x.Args, isColumn):
				worst = extractsValues
			case calls > 1 || slices.ContainsFunc(x.Args, wide):
				worst = max(worst, computesLittle)
			}
		case expr.In:
			if wide(x.X) {
				worst = max(worst, computesLittle)
			}
		}
		return worst < mayFail
	})
	return worst
}

func isColumn(e expr.Expr) bool {
	_, ok := e.(expr.Column)
	return ok
}

// wide reports whether e is a value of bytes.
func wide(e expr.Expr) bool { return vector.KindOf(e.Type()) == vector.Bytes }

// quickSearches only compare bytes.
var quickSearches = []string{"~~", "!~~", "^@", "starts_with", "length", "octet_length"}

// SearchesValues reports whether a condition searches or converts the text or the document in a column. That takes many
// times as long as comparing it.
func SearchesValues(cond expr.Expr) bool {
	return expr.Any(cond, func(x expr.Expr) bool {
		call, ok := x.(expr.Call)
		if !ok || !slices.ContainsFunc(call.Args, func(arg expr.Expr) bool { return wide(arg) && !Constant(arg) }) {
			return false
		}
		sig := operatorOf(call)
		return sig != nil && sig.Kind != function.Cast && Commutator(sig.Name) == "" && !slices.Contains(quickSearches, sig.Name)
	})
}
