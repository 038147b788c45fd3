package lower

import (
	"slices"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// lowerScan makes a Scan with its conditions, or a VirtualScan below a Filter.
func lowerScan(n *logical.Scan) rel {
	if early, late := splitEffects(n); len(late) > 0 {
		c := *n
		c.Filter, c.Groups = early, 0
		r := lowerScan(&c)
		r.node = &physical.Filter{Input: r.node, Conds: r.exprs(late)}
		return r
	}
	conds := cheapFirst(n.Filter)
	if n.Virtual {
		r := newRel(&physical.VirtualScan{Namespace: n.Table.Namespace, Name: n.Table.Name, Alias: n.Alias, Columns: n.Ordinals, Out: fields(n.Out)}, n.Out)
		if len(conds) > 0 {
			r.node = &physical.Filter{Input: r.node, Conds: r.exprs(conds)}
		}
		return r
	}
	s := &physical.Scan{Table: n.Table, Alias: n.Alias, Columns: n.Ordinals, Out: fields(n.Out), Sample: n.Sample, Series: n.Series}
	r := newRel(s, n.Out)
	s.Filter = r.exprs(conds)
	s.Bounds, s.Implied = bounds(n), implied(n, conds)
	if s.Key = keyPrefix(n); len(s.Key) < 2 { // a longer prefix of the primary key is more selective
		s.Lead = lead(n)
	}
	s.KeyBounds = keyBounds(n, len(s.Key))
	in := keyIn(n, len(s.Key))
	if whole := len(s.Key)+1 == len(n.Table.Key); in == nil || !whole {
		r.given = access(n, s)
		if s.Index != 0 || s.Order.By != physical.NoOrder {
			in = nil
		}
	}
	s.KeyIn, s.EntryConds = in, entryConds(n, s)
	s.Exact = len(s.Key) == len(n.Table.Key) && len(s.Key) == len(n.Filter) && !slices.ContainsFunc(s.Key, inexact)
	r.chain = s.Index == 0 && s.Order.By == physical.NoOrder && (len(s.Key) == 0 || len(s.Key) < len(n.Table.Key))
	return r
}

// inexact reports whether a value that fixes a column may be no value at all, or equal to
// one with another key.
func inexact(e expr.Expr) bool {
	switch e := e.(type) {
	case expr.Const, expr.Param:
		return !isInt(e.Type().ID)
	case expr.Call:
		return !WidensInteger(e) || inexact(e.Args[0])
	}
	return true
}

// WidensInteger reports whether c casts an integer to a larger integer type.
func WidensInteger(c expr.Call) bool {
	sig := function.ByID(c.Func)
	return sig != nil && sig.Kind == function.Cast && isInt(sig.Args[0]) && isInt(c.T.ID) && sig.Args[0] < c.T.ID
}

// cheapFirst orders conjuncts by their cost, and otherwise as they were written.
func cheapFirst(conds []expr.Expr) []expr.Expr {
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

// splitEffects separates the conditions with side effects from those that a scan may test on whole
// batches. They belong in a Filter, which the executor can run on demand.
func splitEffects(n *logical.Scan) (early, late []expr.Expr) {
	if !slices.ContainsFunc(n.Filter, expr.HasRowEffect) {
		return n.Filter, nil
	}
	// An index over a user-defined function can only serve conditions that stay in the scan.
	indexed := expr.EffectOf(n.Derived...) == expr.Raises
	for _, c := range n.Filter {
		// The cast in is_number(t) AND t::int > 0 has to stay after the function.
		guarded := len(late) > 0 && expr.Any(c, func(e expr.Expr) bool {
			call, ok := e.(expr.Call)
			sig := function.ByID(call.Func)
			return ok && sig != nil && !sig.Total && call.T.ID != types.Bool && !expr.IsConstant(call)
		})
		if guarded || expr.HasRowEffect(c) && (!indexed || expr.EffectOf(c) == expr.Acts) {
			late = append(late, c)
		} else {
			early = append(early, c)
		}
	}
	return early, late
}
