package op

import (
	"cmp"
	"fmt"
	"runtime/debug"
	"runtime/pprof"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/column/vector"
)

// Sink consumes batches on one goroutine. q is that goroutine's context.
type Sink func(q *Context, b *vector.Batch) error

// Sinks creates a Sink for each goroutine that needs one. It may be called concurrently.
type Sinks func() (Sink, error)

// Diverter is implemented by operators whose batches come from parallel workers. After Divert, the
// workers may pass batches to sinks instead of returning them through Next. The sinks are in use until
// Next has reported the end or Close has returned. Divert may be called at any time after Open.
type Diverter interface{ Divert(to Sinks) }

// Divert calls the method of an operator that is a Diverter.
func Divert(o Operator, to Sinks) {
	if d, ok := o.(Diverter); ok {
		d.Divert(to)
	}
}

// Drain passes the remaining rows of an open operator to sinks, in parallel if it has workers. After
// an error, the caller must close the operator before it releases what the sinks use.
func Drain(q *Context, o Operator, to Sinks) error {
	sink, err := to()
	if err != nil {
		return err
	}
	Divert(o, to)
	for {
		b, err := o.Next()
		if b == nil || err != nil {
			return err
		}
		if err := sink(q, b); err != nil {
			return err
		}
	}
}

// StartWorkers runs work on n new goroutines, as far as admission control has cores for them. The
// workers must take their work from a shared source, and must not wait for one that has not started.
// In a CPU profile, their samples have the label "executor=worker".
func (q *Context) StartWorkers(n int, work func(worker int)) {
	// When the first worker has ended, those that still wait for a core have little left to do.
	firstDone := make(chan struct{})
	labels := pprof.WithLabels(q.Go, pprof.Labels("executor", "worker"))
	for i := range n {
		go q.Task.RunWorker(i, firstDone, func() {
			if i == 0 {
				defer close(firstDone)
			}
			pprof.SetGoroutineLabels(labels)
			work(i)
		})
	}
}

// InParallel calls do for the items 0 to n-1 on up to q.Workers workers, and waits for them. After an
// error no further item is begun. A panic of a worker is repeated on the caller's goroutine.
func (q *Context) InParallel(n int, do func(worker, item int) error) error {
	var next atomic.Int64
	work := func(worker int) error {
		defer next.Store(int64(n))
		for item := int(next.Add(1)) - 1; item < n; item = int(next.Add(1)) - 1 {
			if err := do(worker, item); err != nil {
				return err
			}
		}
		return nil
	}
	workers := min(n, q.Workers)
	if workers <= 1 {
		return work(0)
	}
	errs, bugs := make([]error, workers), make([]string, workers)
	var running sync.WaitGroup
	running.Add(workers)
	q.StartWorkers(workers, func(i int) {
		defer running.Done()
		defer func() {
			if p := recover(); p != nil {
				bugs[i] = fmt.Sprintf("%v, in a worker:\n%s", p, debug.Stack())
			}
		}()
		errs[i] = work(i)
	})
	running.Wait()
	if bug := cmp.Or(bugs...); bug != "" {
		panic(bug)
	}
	return cmp.Or(errs...)
}
