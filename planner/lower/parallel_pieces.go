package lower

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// piecewiseWindow is a window in buckets, most of whose rows can be computed within time pieces.
type piecewiseWindow struct {
	above, below *physical.Gather
	window       *physical.Window
	sort         *physical.Sort
	pieces       *physical.Pieces // still without an input
}

// considerPieces notes the window w below g if it can run over time pieces, and that is likely to pay.
func (p *parallelizer) considerPieces(g *physical.Gather, w *physical.Window, s *physical.Sort, buckets *physical.Repartition) {
	below, ok := buckets.Input.(*physical.Gather)
	if !ok || len(w.Order) == 0 {
		return
	}
	scan, pieces := scanOfTime(below.Input, w.Order[0].Expr), piecesFor(w)
	if scan == nil || pieces == nil || !p.isLarge(below) {
		return
	}
	partitions := estimate.Plan(below, p.Tables)[below].Groups(w.Partition)
	pieces.Edges = int(min(2*partitions*float64(pieces.Behind+pieces.Ahead), math.MaxInt32))
	// The hash partitions of a slice usually lie on several nodes, so that no site has a whole piece.
	pays := scan.Table.Partitions == 1 && physical.PiecesPay(int64(pieces.Edges), pieces.Rows())
	if pieces.IsForced = p.IsForced; pays || p.IsForced {
		p.piecewise = append(p.piecewise, piecewiseWindow{g, below, w, s, pieces})
	}
}

// scanOfTime returns the scan whose time column e is, if n only filters and projects its rows.
func scanOfTime(n physical.Node, e expr.Expr) *physical.Scan {
	column, ok := e.(expr.Column)
	if !ok {
		return nil
	}
	switch n := n.(type) {
	case *physical.Filter:
		return scanOfTime(n.Input, e)
	case *physical.Project:
		return scanOfTime(n.Input, n.Exprs[column.Index])
	case *physical.Scan:
		if n.Table.Sliced() && n.Columns[column.Index] == n.Table.Time && n.Order.By == physical.NoOrder {
			return n
		}
	}
	return nil
}

// piecesFor returns a Pieces with the reach of w, or nil if that is no fixed number of rows.
func piecesFor(w *physical.Window) *physical.Pieces {
	pieces := new(physical.Pieces)
	for _, c := range w.Calls {
		behind, ahead := new(logical.WindowCall(c)).Reach()
		name := function.ByID(c.Func).Name
		readsPeers := name != "lag" && name != "lead" && c.Frame.Mode != physical.RowsFrame
		if readsPeers || behind.IsUnlimited || ahead.IsUnlimited {
			return nil
		}
		pieces.Behind, pieces.Ahead = max(pieces.Behind, int(behind.Rows)), max(pieces.Ahead, int(ahead.Rows))
	}
	return pieces
}

// cut copies the window and the steps above it into the workers of the scan. The originals then get
// only the edge rows.
func (w piecewiseWindow) cut() {
	links := w.links()
	sort, window := *w.sort, *w.window
	sort.Input, window.Input = w.below.Input, &sort
	// top is the highest step that drops or combines rows. Without one, all rows would be stored as before.
	var top *physical.Node
	copied := physical.Node(&window)
	for _, link := range links[1:] {
		if !physical.IsPieceStep(*link) {
			break
		}
		copied = copyStep(*link, copied)
		if _, isProject := copied.(*physical.Project); !isProject {
			top, w.pieces.Input = link, copied
		}
	}
	if top == nil {
		return
	}
	w.below.Input = w.pieces
	*links[0] = w.overEdgeRows(window.Fields())
	*top = &physical.PieceResults{Input: *top}
}

// links returns the fields that point to the window and to each node above it that its workers run.
func (w piecewiseWindow) links() []*physical.Node {
	links := []*physical.Node{&w.above.Input}
	for *links[0] != w.window {
		input := inputOf(*links[0])
		switch n := (*links[0]).(type) {
		case *physical.Aggregate:
			input = &n.Input
		case *physical.Sort:
			input = &n.Input
		case *physical.PartitionTop:
			input = &n.Input
		case *physical.Join:
			input = &n.Left
		}
		links = slices.Insert(links, 0, input)
	}
	return links
}

// copyStep returns a node for which physical.IsPieceStep holds, over another input.
func copyStep(n, input physical.Node) physical.Node {
	switch n := n.(type) {
	case *physical.Filter:
		return &physical.Filter{Input: input, Conds: n.Conds}
	case *physical.Project:
		return &physical.Project{Input: input, Exprs: n.Exprs, Out: n.Out}
	case *physical.Sort:
		return &physical.Sort{Input: input, Keys: n.Keys, Limit: n.Limit}
	case *physical.Aggregate:
		c := *n
		c.Input = input
		return &c
	}
	panic("lower: a node that is no step of a piece")
}

// overEdgeRows adapts the window to the two further columns of edge rows. It returns the window's unfinished
// rows, with the columns that it had before.
func (w piecewiseWindow) overEdgeRows(out []physical.Field) physical.Node {
	var columns []expr.Expr
	for i, f := range w.window.Fields() {
		columns = append(columns, expr.Column{Index: i, T: f.Type})
	}
	width := len(out) - len(w.window.Out)
	w.sort.Keys = append(slices.Clip(w.sort.Keys), physical.SortKey{Expr: columns[width]})
	unfinished := &physical.Filter{Input: w.window, Conds: []expr.Expr{columns[width+1]}}
	return &physical.Project{Input: unfinished, Exprs: slices.Delete(columns, width, width+2), Out: out}
}
