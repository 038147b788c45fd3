package demand

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// Analysis has the effects of a plan's nodes and the demands on them. Operators change the demands
// while they run, so an Analysis serves one tree of operators. The zero value stands for a plan
// without effects.
type Analysis struct {
	// effects includes the effects of a node's inputs. It lacks the pure nodes.
	effects map[physical.Node]expr.Effect
	demands map[physical.Node]*op.Demand
	// queries has the WITH queries by ID, and partlyRead those of which a reader may stop early.
	queries    map[int]physical.Node
	partlyRead map[int]bool
	// least is the effect that every node is taken to have.
	least expr.Effect
}

// MayEndEarly reports whether the consumer of a node in a plan may stop before its last row, even if the node is pure.
// isPartial says that of the plan's own consumer.
func MayEndEarly(plan, n physical.Node, isPartial bool) bool {
	a := Analysis{least: expr.Fails}
	a.findEffects(plan, false)
	a.assign(plan, newIf(isPartial))
	return a.On(n) != nil
}

// Analyze examines a plan. wanted is the demand of its consumer.
func Analyze(plan physical.Node, wanted *op.Demand) Analysis {
	var a Analysis
	if a.findEffects(plan, false); a.effects != nil {
		a.assign(plan, wanted)
	}
	return a
}

// Effect returns the greatest effect of n and its inputs.
func (a *Analysis) Effect(n physical.Node) expr.Effect { return a.effects[n] }

// On returns the demand for the rows of n. It is nil if n is pure or all its rows are read.
func (a *Analysis) On(n physical.Node) *op.Demand { return a.demands[n] }

// ForbidsReadAhead reports whether n must compute its rows only when it is asked for them.
func (a *Analysis) ForbidsReadAhead(n physical.Node) bool {
	return a.demands[n] != nil && a.effects[n] >= expr.Raises
}

func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

func (a *Analysis) findEffects(n physical.Node, inWithQuery bool) expr.Effect {
	effect := max(physical.OwnEffect(n), a.least)
	switch n := n.(type) {
	case *physical.With:
		put(&a.queries, n.ID, n.Query)
		effect = max(a.findEffects(n.Query, true), a.findEffects(n.Input, false))
	case *physical.Precompute:
		effect = max(a.findEffects(n.Input, inWithQuery), a.findEffects(n.Otherwise, inWithQuery))
	case *physical.CTEScan:
		effect = a.effects[a.queries[n.ID]]
	case *physical.Input:
		if inWithQuery { // the query of a physical.Check, whose next row does not exist yet
			effect = expr.Acts
		}
	default:
		for _, in := range n.Inputs() {
			effect = max(effect, a.findEffects(in, inWithQuery))
		}
	}
	if effect != expr.Pure {
		put(&a.effects, n, effect)
	}
	return effect
}

// assign records the demand d on n, and derives the demands on its inputs.
func (a *Analysis) assign(n physical.Node, d *op.Demand) {
	if a.effects[n] == expr.Pure {
		return
	}
	if d != nil {
		put(&a.demands, n, d)
	}
	partial := d != nil
	switch n := n.(type) {
	case *physical.With:
		a.assign(n.Input, d)
		a.assign(n.Query, newIf(a.partlyRead[n.ID] || physical.InputOf(n.Query) != nil))
	case *physical.CTEScan:
		if partial {
			put(&a.partlyRead, n.ID, true)
		}
	case *physical.Precompute:
		a.assign(n.Input, d)
		a.assign(n.Otherwise, d)
	case *physical.Limit:
		a.assign(n.Input, newIf(partial || n.Count != nil))
	case *physical.Apply:
		a.assign(n.Left, newIf(partial))
		a.assign(n.Right, newIf(partial && !n.PerRange || n.Kind >= physical.Semi))
	case *physical.Chunked:
		a.assign(n.Input, newIf(partial))
		a.assign(n.Body, d)
	case *physical.Join:
		a.assign(n.Left, newIf(partial))
		a.assign(n.Right, newIf(partial && n.Merge != physical.NotMerged))
	default:
		if !n.Traits().Has(physical.PassesDemand) {
			d = newIf(partial && n.Traits().Has(physical.ReadsOnDemand))
		}
		for _, in := range n.Inputs() {
			a.assign(in, d)
		}
	}
}

// newIf returns a demand for one row at a time, which a Limit or an Apply may raise, or else nil.
func newIf(partial bool) *op.Demand {
	if !partial {
		return nil
	}
	return new(op.Demand)
}
