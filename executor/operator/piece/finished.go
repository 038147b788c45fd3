package piece

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/window"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
)

// finishedRows is the input of the steps. It runs the window over the pieces, returns the finished rows
// and collects the edge rows. Each round opens it again, and continues where the last one has ended.
type finishedRows struct {
	plan  *Plan
	input *input
	q     *op.Context // of the sort and the window

	window   *window.Window // nil between two pieces
	edges    edgeRows
	seen     int64 // rows of all pieces
	hasEnded bool  // in this round
	sel      []uint16
	out      vector.Batch
}

func (f *finishedRows) Open(*op.Context) error {
	f.hasEnded = false
	return nil
}

func (f *finishedRows) Close() error { return nil }

func (f *finishedRows) Next() (*vector.Batch, error) {
	for !f.edges.isFull(f.q) {
		isInPiece, err := f.enterPiece()
		if err != nil {
			return nil, err
		}
		if !isInPiece {
			break
		}
		if b, err := f.nextOfPiece(); b != nil || err != nil {
			return b, err
		}
	}
	f.hasEnded = true
	return nil, nil
}

// enterPiece opens the window of the next piece, unless one is open. It reports false if the input has
// ended, or if its next batch is to be passed on.
func (f *finishedRows) enterPiece() (bool, error) {
	if f.window != nil {
		return true, nil
	}
	pays := f.plan.Node.IsForced || f.seen < f.plan.Node.Rows() || physical.PiecesPay(f.edges.total, f.seen)
	b, err := f.input.peek()
	if b == nil || err != nil || !pays {
		return false, err
	}
	rows, ok := f.plan.Scan.Piece(b.Seq)
	if !ok {
		return false, nil
	}
	sorted, err := f.plan.Sort(f.input, rows)
	if err != nil {
		return false, err
	}
	node, _, _ := f.plan.Node.Parts()
	if f.window, err = window.New(sorted, f.plan.Columns, node); err != nil {
		return false, err
	}
	return true, f.window.Open(f.q)
}

func (f *finishedRows) leavePiece() error {
	w := f.window
	if f.window = nil; w == nil {
		return nil
	}
	defer f.q.Close()
	return w.Close()
}

// nextOfPiece returns the finished rows of the window's next batch, or nil if it has none.
func (f *finishedRows) nextOfPiece() (*vector.Batch, error) {
	b, err := f.window.Next()
	if err != nil {
		return nil, err
	}
	if b == nil {
		return nil, f.leavePiece()
	}
	behind, ahead, all := f.plan.Node.Behind, f.plan.Node.Ahead, b.Rows().Selection()
	within := func(from, to int) []uint16 {
		from = min(max(from, 0), b.Len)
		return all[from:min(max(to, from), b.Len)]
	}
	f.sel, f.seen = f.sel[:0], f.seen+int64(b.Len)
	for from, to := range f.window.Partitions {
		f.sel = append(f.sel, within(from+behind, to-ahead)...)
		headEnd := min(from+behind+ahead, to)
		for _, rows := range [...][]uint16{within(from, headEnd), within(max(to-behind-ahead, headEnd), to)} {
			for _, r := range rows {
				f.edges.pick(r, int(r) < from+behind || int(r) >= to-ahead)
			}
		}
	}
	if err := f.edges.copyPicked(b); err != nil || len(f.sel) == 0 {
		return nil, f.q.Explain(err)
	}
	f.out = vector.Batch{Len: b.Len, Sel: f.sel, Cols: b.Cols}
	return &f.out, nil
}
