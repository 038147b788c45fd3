package physical

import (
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/partition"
	"github.com/dejaq/fasti/sql/expr"
)

// PartitionTree is a partitioned table with its partitions, or a leaf that stores rows.
type PartitionTree struct {
	Table *schema.Table
	// Leaf is the position of a leaf in Routing.Leaves or Append.All, or partition.None if it has
	// been pruned.
	Leaf int
	// Keys are over the ordinals of the tree's root.
	Keys []expr.Expr
	// Conds are what a scan's conditions say about Keys.
	Conds    []KeyCond
	Bounds   partition.Bounds
	Children []PartitionTree
}

// Routing says how a write to a partitioned table reaches its partitions. The write's own Triggers
// and Checks are those that concern the statement: statement triggers, policies and check options.
type Routing struct {
	Tree   PartitionTree
	Leaves []LeafWrite
	// KeepsOrder says that the statement returns its rows, which must stay in the order of the input.
	KeepsOrder bool
	// ChecksProposed says that a Conflict applies the checks of the leaves.
	ChecksProposed bool
}

// LeafWrite is what a write needs to know about one partition. All ordinals are the partition's.
type LeafWrite struct {
	Table   *schema.Table
	Derived []expr.Expr
	Checks  []Check
	// Triggers has only row triggers.
	Triggers *Triggers
	Arbiters []schema.TableID
}

// EachMatch visits the leaves whose rows may fulfil the Conds, in the order of their bounds.
func (t *PartitionTree) EachMatch(eval *Evaluator, visit func(leaf *PartitionTree)) {
	if t.Table.Partitioning == nil {
		visit(t)
		return
	}
	restrictions := make([]partition.Restriction, len(t.Keys))
	for i := range t.Conds {
		key := t.Conds[i].Key
		t.Conds[i].restrict(&restrictions[key], t.Keys[key].Type(), eval)
	}
	matches := make([]bool, len(t.Children))
	t.Bounds.Prune(restrictions, func(position int) { matches[position] = true })
	for i, isMatch := range matches {
		if isMatch {
			t.Children[i].EachMatch(eval, visit)
		}
	}
}

// Walk visits t and everything below it.
func (t *PartitionTree) Walk(visit func(*PartitionTree)) {
	visit(t)
	for i := range t.Children {
		t.Children[i].Walk(visit)
	}
}

// restrict adds the condition to r, if its values are known.
func (c *KeyCond) restrict(r *partition.Restriction, key types.Type, eval *Evaluator) {
	switch {
	case c.Op.Fixes():
		if values, isKnown := eval.Values(nil, c, key); isKnown {
			r.IsFixed, r.Values = true, values
		}
	case c.Op <= KeyGreater:
		switch b, isKnown := eval.Bound(c, key); {
		case !isKnown:
		case b == nil: // nothing is less or greater than NULL
			r.IsFixed, r.Values = true, nil
		case c.Op > KeyEqual:
			r.Lower = append(r.Lower, partition.Limit{Value: b.Value, IsExclusive: b.Strict})
		default:
			r.Upper = append(r.Upper, partition.Limit{Value: b.Value, IsExclusive: b.Strict})
		}
	}
}
