package exchange

import (
	"context"
	"sync"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
)

// Shared divides the batches of one operator among the workers of a Gather. Each batch goes to one
// of its readers.
type Shared struct {
	input  op.Operator
	q      *op.Context
	cancel context.CancelCauseFunc

	mu  sync.Mutex // held while the input runs and its batch is copied
	err error      // of the input, which must not be called after it
}

// NewShared returns a Shared over input, which it opens and closes.
func NewShared(input op.Operator) *Shared { return &Shared{input: input} }

// Open opens the input. It must be called before any reader is opened.
func (s *Shared) Open(q *op.Context) error {
	ctx, cancel := context.WithCancelCause(q.Go)
	s.q, s.cancel = q.Child(ctx), cancel
	return s.input.Open(s.q)
}

// Close closes the input. The readers must be closed already.
func (s *Shared) Close() error {
	err := s.input.Close()
	if s.q != nil {
		s.q.Close()
		s.cancel(errClosed)
	}
	return err
}

// Reader returns the operator of one worker.
func (s *Shared) Reader() op.Operator { return &sharedReader{shared: s} }

type sharedReader struct {
	shared *Shared
	q      *op.Context
	own    parcel
	detach func() bool
}

func (r *sharedReader) Open(q *op.Context) error {
	r.q, r.own.account = q, q.Memory.Child("exchange")
	// A Gather stops its workers by their context, and one of them may be waiting in the input.
	r.detach = context.AfterFunc(q.Go, func() { r.shared.cancel(context.Cause(q.Go)) })
	return nil
}

func (r *sharedReader) Next() (*vector.Batch, error) {
	s := r.shared
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return nil, s.err
	}
	b, err := s.input.Next()
	if s.err = err; b == nil || err != nil {
		return nil, err
	}
	if err := r.own.fill(r.q, b); err != nil {
		return nil, err
	}
	return r.own.rows.Batch(), nil
}

func (r *sharedReader) Close() error {
	if r.detach != nil {
		r.detach()
	}
	r.own.account.Close()
	return nil
}
