package piece

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
)

// Plan has the parts of one worker's physical.Pieces.
type Plan struct {
	Node *physical.Pieces
	// Budget must be filled in before Open.
	Budget *Budget
	// Input has the rows below the sort, and Scan knows their pieces.
	Input op.Operator
	Scan  read.PieceScan
	// Columns are the types of Input.
	Columns []types.Type
	// Sort returns the sort of one piece, and Steps the steps of one round.
	Sort  func(piece op.Operator, expectedRows int64) (op.Operator, error)
	Steps func(finished op.Operator) (op.Operator, error)
}

// Worker is the operator of a physical.Pieces.
type Worker struct {
	plan     Plan
	q        *op.Context
	input    input
	finished finishedRows
	steps    op.Operator // nil between two rounds

	nulls   []*vector.Vector // a constant for each column of the output
	loose   []*vector.Vector // the constants that make a row an unfinished edge row
	out     vector.Batch
	encoder vector.BlockEncoder
	block   []byte
}

// New returns the operator of p.
func New(p Plan) *Worker {
	w := &Worker{plan: p, input: input{rows: p.Input}}
	w.loose = []*vector.Vector{vector.ConstOf(vector.Int64, vector.IntDatum(0), 0), vector.ConstOf(vector.Bool, vector.BoolDatum(true), 0)}
	var kinds []vector.Kind
	for _, t := range slices.Concat(p.Columns, []types.Type{types.Of(types.Int8), types.Of(types.Bool), types.Of(types.Bytea)}) {
		kinds, w.nulls = append(kinds, vector.KindOf(t)), append(w.nulls, vector.ConstOf(vector.KindOf(t), vector.NullDatum, 0))
	}
	w.finished = finishedRows{plan: &w.plan, input: &w.input, edges: edgeRows{rows: vector.NewBuilder(kinds[:len(p.Columns)]...)}}
	return w
}

// Open opens the input.
func (w *Worker) Open(q *op.Context) error {
	f := &w.finished
	w.q, f.q, f.edges.account = q.Child(q.Go), q.Child(q.Go), q.Memory.Child("window functions")
	f.q.WorkMem = w.plan.Budget.sortMemory
	return w.plan.Input.Open(q)
}

// Next returns either edge rows or results of the steps.
func (w *Worker) Next() (*vector.Batch, error) {
	for {
		if w.steps != nil {
			b, err := w.steps.Next()
			if err != nil {
				return nil, err
			}
			if b != nil {
				return w.packed(b), nil
			}
			// A top-n of no rows ends without reading, and would do so in every round.
			if err := w.endRound(); err != nil || !w.finished.hasEnded {
				return nil, err
			}
		}
		if b := w.finished.edges.take(w.q.BatchRows); b != nil {
			return w.padded(nil, b, nil), nil
		}
		isInPiece, err := w.finished.enterPiece()
		if err != nil {
			return nil, err
		}
		if !isInPiece {
			return w.padded(nil, w.input.take(), w.loose), nil
		}
		if w.steps, err = w.plan.Steps(&w.finished); err != nil {
			return nil, err
		}
		if err := w.steps.Open(w.q); err != nil {
			return nil, err
		}
	}
}

// packed returns a batch of results as one row. With a column for each of theirs, every edge row would have to
// carry as many NULLs across the network.
func (w *Worker) packed(results *vector.Batch) *vector.Batch {
	w.block = w.encoder.Append(w.block[:0], results)
	value := &vector.Vector{Kind: vector.Bytes, Len: 1, Arena: w.block, Spans: []vector.Span{{Len: uint32(len(w.block))}}}
	return w.padded(w.nulls[:len(w.nulls)-1], &vector.Batch{Len: 1, Cols: []*vector.Vector{value}}, nil)
}

// padded returns the rows of b between some constants, with NULL in the remaining columns. b may be nil.
func (w *Worker) padded(before []*vector.Vector, b *vector.Batch, after []*vector.Vector) *vector.Batch {
	if b == nil {
		return nil
	}
	for _, constants := range [...][]*vector.Vector{w.nulls, w.loose} {
		for _, v := range constants {
			v.Len = b.Len
		}
	}
	cols := append(append(append(w.out.Cols[:0], before...), b.Cols...), after...)
	w.out = vector.Batch{Len: b.Len, Sel: b.Sel, Cols: append(cols, w.nulls[len(cols):]...)}
	return &w.out
}

func (w *Worker) endRound() error {
	steps := w.steps
	if w.steps = nil; steps == nil {
		return nil
	}
	defer w.q.Close()
	return steps.Close()
}

// Close closes all operators.
func (w *Worker) Close() error {
	w.finished.edges.account.Close()
	return errors.Join(w.endRound(), w.finished.leavePiece(), w.plan.Input.Close())
}
