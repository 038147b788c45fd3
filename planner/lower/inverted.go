package lower

import (
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// termShare is the part of the rows that the conditions on an inverted index are guessed to keep.
// It is above equalShare, because a search may turn out to have no terms, as with @> '{}'.
const termShare = 0.01

// invertedConds returns the conditions of a scan that an inverted index can look up.
func invertedConds(n *logical.Scan, x *schema.Index) (all []physical.KeyCond) {
	places, predicate := n.Table.Places(x)
	if !hasWantedRows(n, predicate) {
		return nil
	}
	filter := cheapFirst(n.Filter) // the order in the physical scan
	for i, place := range places {
		key, ok := keyExpr(n, x, i, place)
		if !ok {
			continue
		}
		for position, f := range filter {
			c, ok := key.termCond(f)
			if ok && (c.Op == physical.KeyContains || x.Keys[i].Class != schema.PathClass) {
				c.Key, c.Cond = i, position
				all = append(all, c)
			}
		}
	}
	return all
}

// termCond returns what one conjunct asks of a key of an inverted index.
func (k *indexKey) termCond(f expr.Expr) (c physical.KeyCond, ok bool) {
	call, ok := f.(expr.Call)
	if !ok || len(call.Args) != 2 {
		return c, false
	}
	sig := function.ByID(call.Func)
	if sig == nil || sig.Routine != 0 {
		return c, false
	}
	key, value := call.Args[0], call.Args[1]
	switch sig.Name {
	case "@>":
		c.Op = physical.KeyContains
	case "<@":
		c.Op, key, value = physical.KeyContains, value, key
	case "&&":
		if c.Op = physical.KeyOverlaps; !k.is(key) {
			key, value = value, key
		}
	case "?":
		c.Op = physical.KeyHasKey
	case "?|":
		c.Op = physical.KeyHasAnyKey
	case "?&":
		c.Op = physical.KeyHasAllKeys
	default:
		return c, false
	}
	// Elements of another type would be encoded differently, and so have other terms.
	sameType := k.t.ID == types.JSONB || value.Type().ID == k.t.ID
	c.Values = []expr.Expr{value}
	return c, k.is(key) && sameType && expr.IsConstant(value)
}
