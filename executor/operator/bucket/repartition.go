package bucket

import (
	"errors"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// storeShare is the part of work_mem that a Repartition may fill with rows. Its tasks get the rest.
const storeShare = 0.75

// Repartition is what the workers above a physical.Repartition share. It can run once.
type Repartition struct {
	input   op.Operator
	columns []types.Type
	node    *physical.Repartition
	options Options

	q       *op.Context
	store   *Store
	queue   Queue
	results pieceResults
	figures []op.Figure
}

// NewRepartition returns the state of n over input. n decides o.IsOrdered.
func NewRepartition(input op.Operator, columns []types.Type, n *physical.Repartition, o Options) *Repartition {
	o.IsOrdered = n.IsOrdered
	return &Repartition{input: input, columns: columns, node: n, options: o}
}

// Open opens the input.
func (r *Repartition) Open(q *op.Context) error {
	r.q = q
	return r.input.Open(q)
}

// Fill reads the whole input into buckets, and returns how many workers can read them.
func (r *Repartition) Fill() (workers int, err error) {
	if physical.PiecesOf(r.node.Input) != nil {
		r.results.store = NewStore(r.q, r.results.columns, resultShare)
	}
	r.store = NewStore(r.q, r.columns, storeShare)
	if r.node.Range != nil {
		err = r.fillByRange()
	} else {
		err = r.fillByHash()
	}
	if err != nil {
		return 0, err
	}
	r.queue.Init(r.q, r.store, r.options)
	r.figures = r.store.Figures()
	if r.results.store != nil {
		r.figures = append(r.figures, r.results.store.Figures()...)
	}
	return max(r.queue.Workers(), r.results.queue.Workers()), nil
}

func (r *Repartition) fillByHash() error {
	keyTypes := expr.Types(r.node.Keys)
	err := op.Drain(r.q, r.input, func() (op.Sink, error) {
		w, hasher := r.store.Writer(), hash.NewHasher(keyTypes, 0)
		sink, err := WithKeys(r.node.Keys, r.columns, func(q *op.Context, b *vector.Batch, keys []*vector.Vector) error {
			return w.Add(q, b, hasher.Bytes(keys, b.Rows()))
		})
		return r.results.before(sink), err
	})
	if err == nil {
		err = r.results.finish(r.q)
	}
	if err != nil {
		return err
	}
	if !r.options.IsForced {
		r.store.uniteFewRows()
	}
	return r.store.Finish(r.q)
}

// WithKeys returns a Sink that computes keys over the columns of its batches, and passes both to add.
func WithKeys(keys []expr.Expr, columns []types.Type, add func(*op.Context, *vector.Batch, []*vector.Vector) error) (op.Sink, error) {
	program, err := compute.Compile(keys, columns)
	return func(q *op.Context, b *vector.Batch) error {
		for program.Feed(b); ; {
			part, values, err := program.Next(q)
			if part == nil || err != nil {
				return err
			}
			if err := add(q, part, values); err != nil {
				return err
			}
		}
	}, err
}

// Store returns the rows, after Fill.
func (r *Repartition) Store() *Store { return r.store }

// Worker is Queue.Worker. The operator must be opened after Fill.
func (r *Repartition) Worker(body Body) op.Operator { return r.queue.Worker(body) }

// Figures returns the memory and the disk space of the buckets.
func (r *Repartition) Figures() []op.Figure { return r.figures }

// Close closes the input, whose workers may still be writing, and then releases the rows.
func (r *Repartition) Close() error {
	return errors.Join(r.input.Close(), r.store.Close(), r.results.store.Close())
}
