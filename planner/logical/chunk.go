package logical

import (
	"slices"

	"github.com/dejaq/fasti/sql/expr"
)

type (
	// Chunked runs Body for one chunk of the rows of Input after the other; see physical.Chunked.
	Chunked struct {
		Input, Body Node
		Rows        int
		Groups      []expr.Expr
	}

	// Chunk returns the rows of the current chunk, with the column IDs of the Chunked's Input, and their
	// numbers.
	Chunk struct {
		Out    []Col
		Number Col
	}
)

// Cols returns those of the body.
func (n *Chunked) Cols() []Col { return n.Body.Cols() }

// Inputs implements Node.
func (n *Chunked) Inputs() []Node { return []Node{n.Input, n.Body} }

// With implements Node.
func (n *Chunked) With(in []Node) Node { c := *n; c.Input, c.Body = in[0], in[1]; return &c }

// Cols returns Out and then Number.
func (n *Chunk) Cols() []Col { return append(slices.Clip(n.Out), n.Number) }

// Inputs implements Node.
func (n *Chunk) Inputs() []Node { return nil }

// With implements Node.
func (n *Chunk) With([]Node) Node { return n }
