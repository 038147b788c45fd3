package fragment

import (
	"errors"
	"sync"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
)

// reader is the operator of one site's rows. Running.Close closes its stream.
type reader struct {
	stream  *stream
	q       *op.Context
	account *op.Account
	blocks  blocks
	rows    int64
}

func (r *reader) Open(q *op.Context) error {
	r.q, r.account = q, q.Memory.Child("exchange")
	return nil
}

func (r *reader) Next() (*vector.Batch, error) {
	if err := r.q.Check(); err != nil {
		return nil, err
	}
	for len(r.blocks.rest) == 0 {
		d, err := r.stream.next()
		if err != nil || d.rows == nil && d.notice == nil {
			return nil, r.q.Explain(err)
		}
		if err := r.accept(d); err != nil {
			return nil, err
		}
	}
	return r.decode()
}

// accept takes a delivery after the last one's rows were returned.
func (r *reader) accept(d delivery) error {
	if d.notice != nil && r.q.Notice != nil {
		r.q.Notice(d.notice)
	}
	r.blocks.rest = d.rows
	return r.account.Set(int64(len(d.rows)))
}

func (r *reader) decode() (*vector.Batch, error) {
	b, err := r.blocks.next()
	if err != nil {
		return nil, err
	}
	r.rows += int64(b.Len)
	return b, nil
}

func (r *reader) Close() error {
	r.account.Close()
	return nil
}

// union is the operator of the rows of all sites, in the order in which they arrive. One goroutine
// per site receives them, and the consumer decodes them.
type union struct {
	readers []*reader

	q         *op.Context
	receivers sync.WaitGroup // Running.Close waits for them
	arrivals  chan arrival
	closed    chan struct{}
	running   int     // streams whose end has not arrived
	current   *reader // has rows that are not returned yet; nil for none
}

type arrival struct {
	delivery
	from *reader
	err  error
}

func (u *union) Open(q *op.Context) error {
	u.q, u.arrivals, u.closed, u.running = q, make(chan arrival), make(chan struct{}), len(u.readers)
	for _, r := range u.readers {
		if err := r.Open(q); err != nil {
			return err
		}
		u.receivers.Go(func() { u.receive(r) })
	}
	return nil
}

func (u *union) receive(r *reader) {
	for {
		d, err := r.stream.next()
		select {
		case u.arrivals <- arrival{d, r, err}:
		case <-u.closed:
			return
		}
		if d.rows == nil && d.notice == nil {
			return
		}
	}
}

func (u *union) Next() (*vector.Batch, error) {
	if err := u.q.Check(); err != nil {
		return nil, err
	}
	for u.current == nil || len(u.current.blocks.rest) == 0 {
		if u.running == 0 {
			return nil, nil
		}
		// Cancelling the statement ends all streams, so this does not wait for ever.
		a := <-u.arrivals
		if a.err != nil {
			return nil, u.q.Explain(a.err)
		}
		if a.rows == nil && a.notice == nil {
			u.running--
		}
		u.current = a.from
		if err := a.from.accept(a.delivery); err != nil {
			return nil, err
		}
	}
	return u.current.decode()
}

func (u *union) Close() error {
	if u.closed != nil {
		close(u.closed)
	}
	var errs []error
	for _, r := range u.readers {
		errs = append(errs, r.Close())
	}
	return errors.Join(errs...)
}
