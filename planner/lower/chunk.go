package lower

import (
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
)

// lowerChunked lowers n, and gives its chunks only the columns that are used.
func lowerChunked(n *logical.Chunked, need logical.Set) rel {
	used := plus(need, n.Groups...)
	addUsedColumns(used, n.Body)
	var cols []logical.Col
	in := logical.Set{}
	for _, c := range n.Input.Cols() {
		if used.Has(c.ID) && !in.Has(c.ID) {
			in.Add(c.ID)
			cols = append(cols, c)
		}
	}
	input := exact(gather(lower(n.Input, in), in), cols)
	body := narrow(gather(lower(withChunkColumns(n.Body, cols), need), need), need)
	chunked := &physical.Chunked{Input: input, Body: body.node, Rows: n.Rows, Groups: newRel(input, cols).exprs(n.Groups)}
	return rel{node: chunked, pos: body.pos}
}

// addUsedColumns adds the columns that the expressions of n and of all nodes below it read.
func addUsedColumns(used logical.Set, n logical.Node) {
	logical.Exprs(n, used.AddExpr)
	for _, in := range n.Inputs() {
		addUsedColumns(used, in)
	}
}

// withChunkColumns returns the body of a Chunked with other columns in its Chunk.
func withChunkColumns(n logical.Node, cols []logical.Col) logical.Node {
	switch n := n.(type) {
	case *logical.Chunk:
		return &logical.Chunk{Out: cols, Number: n.Number}
	case *logical.Chunked: // its body has a Chunk of its own
		return n
	}
	return logical.MapInputs(n, func(in logical.Node) logical.Node { return withChunkColumns(in, cols) })
}
