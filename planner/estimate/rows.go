package estimate

import "github.com/dejaq/fasti/planner/physical"

// VisitRows calls visit with the estimated rows of every node, inputs first. It is much cheaper than
// Plan, because it computes no costs and keeps nothing.
func VisitRows(root physical.Node, tables Source, visit func(n physical.Node, rows float64)) {
	p := planEstimator{tables: tables, ctes: map[int]Relation{}}
	p.visitRows(root, visit)
}

func (p *planEstimator) visitRows(n physical.Node, visit func(physical.Node, float64)) Relation {
	in := make([]Node, 0, 2)
	for i, child := range n.Inputs() {
		in = append(in, Node{Relation: p.visitRows(child, visit)})
		if i == 0 {
			p.noteFirstInput(n, in[0].Relation)
		}
	}
	out := p.output(n, in)
	visit(n, out.Rows)
	return out
}
