package executor

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/scan"
	"github.com/dejaq/fasti/executor/operator/write"
	"github.com/dejaq/fasti/planner/partition"
	"github.com/dejaq/fasti/planner/physical"
)

// prunedAppend reads the partitions, or other branches, that match the parameters of one run. It builds their
// operators only when it is opened, so the others cost nothing.
type prunedAppend struct {
	op.Operator
	builder *builder
	node    *physical.Append
	// switches is nil if the node has a Pruning.
	switches *switches
	// chosen are the partitions of Operator.
	chosen []physical.Node
}

// Open chooses the partitions.
func (p *prunedAppend) Open(q *op.Context) error {
	chosen, err := p.choose(q)
	if err != nil {
		return err
	}
	if p.chosen != nil && slices.Equal(chosen, p.chosen) && op.CanReuse(p.Operator) {
		return p.Operator.Open(q)
	}
	inputs, err := p.builder.all(chosen)
	if err != nil {
		return err
	}
	all, err := concatenate(inputs, p.node)
	if err != nil {
		return err
	}
	p.Operator, p.chosen = all, chosen
	return all.Open(q)
}

func (p *prunedAppend) choose(q *op.Context) (chosen []physical.Node, _ error) {
	if p.switches != nil {
		return p.switches.branchesOn(q)
	}
	p.node.Pruning.EachMatch(new(scan.NewEvaluator(q)), func(leaf *physical.PartitionTree) {
		if leaf.Leaf != partition.None {
			chosen = append(chosen, p.node.All[leaf.Leaf])
		}
	})
	return chosen, nil
}

// Reusable reports whether the operators of the last run are. A run that needs other partitions builds its own.
func (p *prunedAppend) Reusable() bool { return op.CanReuse(p.Operator) }

// routingOf returns the Routing of a write or a Conflict, or nil.
func routingOf(n physical.Node) *physical.Routing {
	switch n := n.(type) {
	case *physical.Insert:
		return n.Routing
	case *physical.Conflict:
		return n.Routing
	case *physical.Upsert:
		return n.Routing
	case *physical.Update:
		return n.Routing
	case *physical.Delete:
		return n.Routing
	}
	return nil
}

// routed makes the operator of a node that has a Routing.
func (b *builder) routed(n physical.Node) (op.Operator, error) {
	in, err := b.build(n.Inputs()[0])
	if err != nil {
		return nil, err
	}
	if b.partitions == nil {
		b.partitions = &write.Partitions{Store: b.env.Txn, Keys: b.env.Keys, Triggers: b.env.Triggers}
	}
	if c, ok := n.(*physical.Conflict); ok {
		return b.partitions.NewConflict(in, c, b.checks)
	}
	return b.partitions.NewWriter(in, inputTypes(n), n, b.checks, joins(n))
}
