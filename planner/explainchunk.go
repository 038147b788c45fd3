package planner

import "github.com/dejaq/fasti/planner/physical"

// chunked prints a Chunked as the one operator that users know it as: a lookup join, or an aggregation or a
// window over ordered rows. The sort and the Chunk in its body are left out.
func (x *explainer) chunked(n *physical.Chunked) *block {
	core := n.Body
	for {
		if j, ok := core.(*physical.Join); ok {
			if j.Kind >= physical.Semi { // it tests the chunks against a whole subquery
				return x.chunkedAs(n, x.join(j), n.Input, j.Right)
			}
			return x.chunkedAs(n, x.lookupJoin(j), n.Input, j.Left)
		}
		if a, ok := core.(*physical.Aggregate); ok {
			b := x.aggregate(a)
			b.label, b.kind = "GroupAggregate", "GroupAggregate"
			return x.chunkedAs(n, b, n.Input)
		}
		if _, ok := core.(*physical.Window); ok {
			return x.chunkedAs(n, x.describe(core), n.Input)
		}
		core = core.Inputs()[0]
	}
}

// chunkedAs completes the block of n with its figures and inputs.
func (x *explainer) chunkedAs(n *physical.Chunked, b *block, inputs ...physical.Node) *block {
	if x.withEstimate(b, n); x.o.Actual != nil {
		b.ran, b.timing, b.actual = true, !x.o.NoTiming, x.o.Actual(n)
	}
	for _, in := range inputs {
		b.in = append(b.in, x.node(in))
	}
	return b
}

// lookupJoin prints the join that a lookup join runs for each chunk. Its right side has the outer rows.
func (x *explainer) lookupJoin(j *physical.Join) *block {
	kind := [...]physical.JoinKind{physical.AllRows: physical.Left, physical.Matched: physical.Semi, physical.Unmatched: physical.Anti}[j.Only]
	b := x.join(j)
	if b.label, b.kind = "Lookup "+joinTypes[kind]+" Join", "Lookup Join"; j.Kind == physical.Inner {
		b.label, kind = b.kind, physical.Inner
	}
	b.about = []prop{{name: "Join Type", text: joinTypes[kind]}}
	if len(j.LeftKeys) > 0 {
		b.props[0].name = "Lookup Cond"
	}
	return b
}

// findChunks records for each Chunk below n the node whose rows it has. input is that node for n.
func (d *deparser) findChunks(n, input physical.Node) {
	switch n := n.(type) {
	case *physical.Chunk:
		d.chunks[n] = input
	case *physical.Chunked:
		d.findChunks(n.Input, input)
		d.findChunks(n.Body, n.Input)
	default:
		for _, in := range n.Inputs() {
			d.findChunks(in, input)
		}
	}
}
