package values

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
)

// Append gives the rows of one input after the other. Inputs are opened when
// their turn comes.
type Append struct {
	inputs []op.Operator
	q      *op.Context
	opened int // inputs opened; the last of them is being read
	// wasClosed says that an earlier run has closed all inputs.
	wasClosed bool
	// sinks is the argument of Divert, for the inputs that are opened later.
	sinks op.Sinks
}

// NewAppend returns an Append over inputs of equal columns.
func NewAppend(inputs []op.Operator) *Append { return &Append{inputs: inputs} }

// Open remembers the context.
func (a *Append) Open(q *op.Context) error {
	a.q, a.sinks = q, nil
	return nil
}

// Next returns the next batch of the current input, or of the next one.
func (a *Append) Next() (*vector.Batch, error) {
	for {
		if a.opened > 0 {
			b, err := a.inputs[a.opened-1].Next()
			if b != nil || err != nil {
				return b, err
			}
		}
		if a.opened == len(a.inputs) {
			return nil, nil
		}
		a.opened++
		if err := a.inputs[a.opened-1].Open(a.q); err != nil {
			return nil, err
		}
		if a.sinks != nil {
			a.Divert(a.sinks)
		}
	}
}

// Divert implements op.Diverter.
func (a *Append) Divert(to op.Sinks) {
	if a.sinks = to; a.opened > 0 {
		op.Divert(a.inputs[a.opened-1], to)
	}
}

// Reusable reports whether all inputs are.
func (a *Append) Reusable() bool {
	return !slices.ContainsFunc(a.inputs, func(in op.Operator) bool { return !op.CanReuse(in) })
}

// Close closes the inputs, those that were never opened too. It closes none twice in a row.
func (a *Append) Close() error {
	var errs []error
	for i, in := range a.inputs {
		if i < a.opened || !a.wasClosed {
			errs = append(errs, in.Close())
		}
	}
	a.opened, a.wasClosed = 0, true
	return errors.Join(errs...)
}
