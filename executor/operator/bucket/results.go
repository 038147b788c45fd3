package bucket

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// This file sets aside the results of a physical.Pieces, which arrive among its edge rows.

// resultShare is the part of work_mem that the results may fill.
const resultShare = 0.125

// pieceResults holds the results until the workers of the Repartition run.
type pieceResults struct {
	columns []types.Type
	store   *Store // nil if the input has no pieces
	queue   Queue
}

// ExpectResults gives the column types of the results that the input returns. It must be called before Fill.
func (r *Repartition) ExpectResults(columns []types.Type) { r.results.columns = columns }

// Results returns an operator over one worker's share of the results. It must be opened after Fill.
func (r *Repartition) Results() op.Operator {
	return r.results.queue.Worker(func(t Task) (op.Operator, error) { return r.results.store.Rows(t), nil })
}

// before returns a Sink that stores the results, and passes the other rows to edges. A row of results is alone
// in its batch, because neither a Gather nor a fragment combines batches.
func (p *pieceResults) before(edges op.Sink) op.Sink {
	if p.store == nil {
		return edges
	}
	w, decoder, to := p.store.Writer(), vector.NewBlockDecoder(p.store.kinds...), make([]uint8, vector.MaxRows)
	return func(q *op.Context, b *vector.Batch) error {
		last := len(b.Cols) - 1
		if b.Cols[last].IsNull(0) {
			return edges(q, &vector.Batch{Len: b.Len, Sel: b.Sel, Cols: b.Cols[:last]})
		}
		results, err := decoder.Decode(b.Cols[last].Bytes(0))
		if err != nil {
			return err
		}
		vector.Fill(to[:results.Len], to[0]+1) // any bucket will do, so the batches take turns
		return w.Add(q, results, to)
	}
}

func (p *pieceResults) finish(q *op.Context) error {
	if p.store == nil {
		return nil
	}
	err := p.store.Finish(q)
	p.queue.Init(q, p.store, Options{})
	return err
}
