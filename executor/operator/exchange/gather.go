// Package exchange moves batches between goroutines. Gather runs copies of one
// part of a plan on several workers, and Shared lets those workers read from one operator.
// Batches cross nodes in package fragment.
package exchange

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
)

// Chain is what the workers of a Gather run.
type Chain interface {
	// Open prepares what the workers share, and returns how many of them can
	// share the work, at least 1. It may be called again after Close.
	Open(q *op.Context) (workers int, err error)
	// Make returns one worker's operators over what is shared.
	Make() (op.Operator, error)
	// Close releases what is shared; all that Make returned is closed.
	Close() error
}

// Preparer is a Chain that has to read an input before it knows how many workers it can use. A Gather
// calls Prepare and starts its workers only when it is first asked for rows.
type Preparer interface {
	Prepare() (workers int, err error)
}

// queueLen bounds the batches between workers and consumer, per worker.
const queueLen = 2

// Gather gives the batches of several workers in any order. A worker copies its
// batches into memory of the Gather's, which goes round: at most queueLen+1
// batches per worker. With one worker it runs the operators in place.
type Gather struct {
	chain Chain
	first op.Operator // of the only worker, in place; or the first to start

	q       *op.Context
	workers *op.Context // their context, which ends when one fails or Close is called
	cancel  context.CancelCauseFunc
	running sync.WaitGroup
	left    atomic.Int32 // workers not done; the last one closes queue
	queue   chan *parcel // full ones
	spare   chan *parcel // empty ones
	out     *parcel      // what Next gave last
	all     []*parcel

	unprepared Preparer                 // the chain, until the first Next
	sinks      atomic.Pointer[op.Sinks] // nil unless the workers' batches are diverted

	mu  sync.Mutex // guards err and bug
	err error      // of the first worker that failed
	bug any        // what a worker panicked with; Next panics with it in its own goroutine
}

// parcel is a batch on its way from a worker to the consumer. It belongs to who has it.
type parcel struct {
	rows    *vector.Builder // nil before the first batch
	account *op.Account     // of rows
}

// fill makes p a copy of b. Memory that a large batch has left is not kept.
func (p *parcel) fill(q *op.Context, b *vector.Batch) error {
	if p.rows == nil || p.rows.Bytes() > 2*int64(q.TextBudget) {
		p.rows = vector.NewBuilder(vector.Kinds(b.Cols)...)
	}
	p.rows.Reset()
	if err := p.rows.Append(b); err != nil {
		return q.Explain(err)
	}
	return p.account.Set(p.rows.Bytes())
}

// errClosed ends workers whose Gather is closed.
var errClosed = errors.New("exchange: gather is closed")

// New returns a Gather; first is what chain.Make returned, for one worker.
func New(chain Chain, first op.Operator) *Gather { return &Gather{chain: chain, first: first} }

// Open starts the workers, or opens the only one's operators.
func (g *Gather) Open(q *op.Context) error {
	g.q = q
	n, err := g.chain.Open(q)
	if err != nil {
		return err
	}
	if p, ok := g.chain.(Preparer); ok {
		g.unprepared = p
		return nil
	}
	return g.start(n)
}

// start starts up to n workers.
func (g *Gather) start(n int) error {
	q := g.q
	if n = min(n, q.Workers); n <= 1 {
		return g.first.Open(q)
	}
	all := []op.Operator{g.first}
	for len(all) < n {
		o, err := g.chain.Make()
		if err != nil {
			for _, o := range all[1:] { // Close closes the first
				err = errors.Join(err, o.Close())
			}
			return err
		}
		all = append(all, o)
	}
	ctx, cancel := context.WithCancelCause(q.Go)
	g.cancel, g.workers = cancel, q.Child(ctx)
	g.queue = make(chan *parcel, queueLen*n)
	g.spare = make(chan *parcel, (queueLen+1)*n)
	for range (queueLen + 1) * n {
		p := &parcel{account: q.Memory.Child("exchange")}
		g.all = append(g.all, p)
		g.spare <- p
	}
	g.left.Store(int32(n))
	g.running.Add(n)
	q.StartWorkers(n, func(i int) { g.work(all[i]) })
	return nil
}

// work runs one worker's operators to their end.
func (g *Gather) work(o op.Operator) {
	defer g.running.Done()
	defer func() {
		if g.left.Add(-1) == 0 {
			close(g.queue)
		}
	}()
	defer func() {
		if p := recover(); p != nil {
			g.mu.Lock()
			g.bug = fmt.Sprintf("%v, in a worker:\n%s", p, debug.Stack())
			g.mu.Unlock()
			g.cancel(errClosed)
		}
	}()
	var err error
	defer func() { // also when run panics
		if e := o.Close(); err == nil {
			err = e
		}
		if err != nil {
			g.fail(err)
		}
	}()
	err = g.run(o)
}

func (g *Gather) run(o op.Operator) error {
	if err := o.Open(g.workers); err != nil {
		return err
	}
	done := g.workers.Go.Done()
	var sink op.Sink
	for {
		b, err := o.Next()
		if b == nil || err != nil {
			return err
		}
		if sinks := g.sinks.Load(); sinks != nil && sink == nil {
			if sink, err = (*sinks)(); err != nil {
				return err
			}
		}
		if sink != nil {
			if err := sink(g.workers, b); err != nil {
				return err
			}
			continue
		}
		var own *parcel
		select {
		case own = <-g.spare:
		case <-done:
			return g.workers.Cause()
		}
		if err := own.fill(g.workers, b); err != nil {
			return err
		}
		select {
		case g.queue <- own:
		case <-done:
			return g.workers.Cause()
		}
	}
}

// fail keeps the first error and stops the other workers.
func (g *Gather) fail(err error) {
	g.mu.Lock()
	if g.err == nil {
		g.err = err
	}
	g.mu.Unlock()
	g.cancel(err)
}

// Divert implements op.Diverter.
func (g *Gather) Divert(to op.Sinks) { g.sinks.Store(&to) }

// Next returns the next batch of any worker.
func (g *Gather) Next() (*vector.Batch, error) {
	if p := g.unprepared; p != nil {
		g.unprepared = nil
		n, err := p.Prepare()
		if err == nil {
			err = g.start(n)
		}
		if err != nil {
			return nil, err
		}
	}
	if g.queue == nil {
		return g.first.Next()
	}
	if err := g.q.Check(); err != nil {
		return nil, err
	}
	if g.out != nil {
		g.spare <- g.out // there is always room
		g.out = nil
	}
	b, ok := <-g.queue
	g.mu.Lock()
	err, bug := g.err, g.bug
	g.mu.Unlock()
	if bug != nil {
		panic(bug)
	}
	// The error of a row waits until the queue is empty. The workers have been told to stop.
	if !ok || err != nil && !op.IsRowError(err) {
		return nil, err
	}
	g.out = b
	return b.rows.Batch(), nil
}

// Reusable reports whether no worker was interrupted, and the operators of the first are reusable. Only those are
// kept, so that a plan holds as much between its runs however many workers it had.
func (g *Gather) Reusable() bool {
	return g.queue == nil && g.err == nil && g.bug == nil && op.CanReuse(g.first)
}

// Close stops the workers, waits for them, and releases what they shared.
func (g *Gather) Close() error {
	var err error
	if g.queue != nil {
		g.cancel(errClosed)
		g.running.Wait()
		g.workers.Close()
		for _, p := range g.all {
			p.account.Close()
		}
		g.workers, g.cancel, g.queue, g.spare, g.out, g.all = nil, nil, nil, nil, nil, nil
	} else {
		err = g.first.Close()
	}
	g.sinks.Store(nil)
	return errors.Join(err, g.chain.Close())
}
