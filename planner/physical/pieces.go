package physical

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
)

type (
	// Pieces runs a window over each time piece of a scan separately; see package executor/operator/piece. From the top,
	// Input consists of steps (see IsPieceStep), a Window, its Sort, filters and projections, and a Scan.
	//
	// The steps get the rows for which the piece has Behind earlier and Ahead later rows of the partition. The
	// node returns the edge rows, from which a second window computes all other rows. It also returns each
	// batch of the steps' results as one row, encoded as a block in a further column that Fields does not list.
	// The Repartition above its Gather sets those results aside for PieceResults.
	Pieces struct {
		Input         Node
		Behind, Ahead int
		// Edges estimates the number of edge rows in one piece.
		Edges int
		// IsForced asks for tiny pieces, whether they pay or not, for tests.
		IsForced bool
	}
	// PieceResults returns the rows of Input, and the results that the Repartition below has set aside.
	PieceResults struct{ Input Node }
)

// Rows returns the usual number of rows in a piece if there is enough memory. Larger pieces have a
// smaller share of edge rows, and smaller ones fit the processor's cache.
func (n *Pieces) Rows() int64 {
	const rowsPerEdge, least, most = 64, 64 << 10, 256 << 10
	return min(max(rowsPerEdge*int64(n.Edges), least), most)
}

// PiecesPay reports whether pieces with so many edge rows among their rows save work.
func PiecesPay(edges, rows int64) bool { return 5*edges <= rows }

// IsPieceStep reports whether n may stand between Pieces and its Window. A step that is not Rowwise must
// be the highest.
func IsPieceStep(n Node) bool {
	switch n.(type) {
	case *Filter, *Project, *Aggregate, *Sort:
		return n.Traits().Has(Divisible)
	}
	return false
}

// PiecesOf returns the Pieces that the workers of n run, or nil if n is no such Gather.
func PiecesOf(n Node) (p *Pieces) {
	if g, ok := n.(*Gather); ok {
		p, _ = g.Input.(*Pieces)
	}
	return p
}

// Parts returns the nodes below n that every Pieces has. scan is nil if the plan is malformed.
func (n *Pieces) Parts() (window *Window, sort *Sort, scan *Scan) {
	if !IsPieceStep(n.Input) {
		return nil, nil, nil
	}
	if window, _ = belowRowwise(n.Input.Inputs()[0]).(*Window); window != nil {
		sort, _ = window.Input.(*Sort)
	}
	if sort != nil {
		scan, _ = belowRowwise(sort.Input).(*Scan)
	}
	return window, sort, scan
}

func belowRowwise(n Node) Node {
	for n.Traits().Has(Rowwise) {
		n = n.Inputs()[0]
	}
	return n
}

// Fields returns the columns of an edge row: those of the window's input, a number that orders equal rows as
// the piece's window has seen them, and whether the second window has to return the row.
func (n *Pieces) Fields() []Field {
	_, sort, scan := n.Parts()
	if scan == nil {
		return nil
	}
	return append(slices.Clip(sort.Fields()), Field{Name: "edge_number", Type: types.Of(types.Int8)}, Field{Name: "is_unfinished", Type: types.Of(types.Bool)})
}

// Inputs implements Node.
func (n *Pieces) Inputs() []Node { return []Node{n.Input} }

// Traits implements Node.
func (n *Pieces) Traits() Traits { return RepeatsValues | Divisible }

// Fields implements Node.
func (n *PieceResults) Fields() []Field { return n.Input.Fields() }

// Inputs implements Node.
func (n *PieceResults) Inputs() []Node { return []Node{n.Input} }

// Traits implements Node.
func (n *PieceResults) Traits() Traits { return 0 }
