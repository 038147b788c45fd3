package executor

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/piece"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/executor/operator/values"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file builds the operators of a window over time pieces; see package piece.

func (b *builder) pieces(n *physical.Pieces) (op.Operator, error) {
	window, order, scan := n.Parts()
	input, err := b.build(order.Input)
	if err != nil {
		return nil, err
	}
	// b.scans lacks the scan if sites run it without the window. Its rows then come in no pieces.
	plan := piece.Plan{Node: n, Budget: &b.pieceBudget, Input: input, Scan: b.scans[scan], Columns: inputTypes(order)}
	buffers := new(sort.Buffers)
	plan.Sort = func(rows op.Operator, expected int64) (op.Operator, error) {
		s, err := sort.New(rows, plan.Columns, order)
		if err != nil {
			return nil, err
		}
		s.UseBuffers(buffers, expected)
		return b.wrap(order, s), nil
	}
	plan.Steps = func(finished op.Operator) (op.Operator, error) {
		steps := &builder{env: b.env, placed: &placement{remote: window, rows: finished}}
		return steps.build(n.Input)
	}
	return piece.New(plan), nil
}

// openPieces is open for n. It first tells the scan how to cut its rows.
func (c *chain) openPieces(q *op.Context, n *physical.Pieces) (workers int, err error) {
	b := c.builder
	b.pieceBudget = piece.NewBudget(q, n)
	if _, _, scan := n.Parts(); b.scans[scan] != nil {
		b.scans[scan].AskForPieces(b.pieceBudget.Size)
	}
	workers, err = c.open(q, n.Input)
	return min(workers, b.pieceBudget.Workers), err
}

func (b *builder) pieceResults(n *physical.PieceResults) (op.Operator, error) {
	if b.buckets == nil { // lower.Parallelize leaves alone the plans that have to run without workers
		return nil, sqlerr.New(sqlerr.InternalError, "time pieces in a plan without workers")
	}
	input, err := b.build(n.Input)
	if err != nil {
		return nil, err
	}
	return values.NewAppend([]op.Operator{input, b.buckets.Results()}), nil
}
