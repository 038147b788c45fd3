package batch

import (
	"context"
	"runtime"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
)

// A sender lets other goroutines run at most maxYields times. It stops after maxGathering, because
// each yield takes a whole time slice while long statements occupy all cores.
const maxYields, maxGathering = 4, 200 * time.Microsecond

// Queue forms batches of type T. The zero value is ready to use. It is safe for concurrent use, and
// holds at most one batch that has not left.
type Queue[T any] struct {
	mu       sync.Mutex
	next     *batch[T] // takes callers; nil if there are none
	inFlight int       // batches that have a sender
	// wasShared says that the last batch had several callers.
	wasShared bool
}

type batch[T any] struct {
	data T
	// Queue.mu guards callers and hasSender.
	callers   int
	hasSender bool
	// turn gets a token when the batch may leave, and done is closed when its call has returned.
	turn, done chan struct{}
}

// Do joins the next batch, and returns it when its call has ended. All its callers may then read it.
//
// add puts the caller's request into the batch, under the queue's lock. A batch that it reports as
// full leaves at once. send is called only if this caller is the one to make the call, and stores the
// results in the batch. The error is the cause of ctx, if that ends while the caller waits for others.
func (q *Queue[T]) Do(ctx context.Context, add func(*T) (isFull bool), send func(*T)) (*T, error) {
	b, isSender := q.join(add)
	for !isSender {
		admission.TaskOf(ctx).AwaitNode()
		select {
		case <-b.done:
			return &b.data, nil
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-b.turn:
			q.mu.Lock()
			isSender = q.claim(b)
			q.mu.Unlock()
		}
	}
	defer q.finish(b)
	q.gather(b)
	send(&b.data)
	return &b.data, nil
}

// join adds a caller to the next batch, and reports whether that caller has to send it.
func (q *Queue[T]) join(add func(*T) bool) (b *batch[T], isSender bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.next == nil {
		q.next = &batch[T]{turn: make(chan struct{}, 1), done: make(chan struct{})}
	}
	b = q.next
	b.callers++
	if add(&b.data) {
		q.next = nil
		return b, q.claim(b)
	}
	return b, q.inFlight == 0 && q.claim(b)
}

// claim makes the caller the sender of b, unless b has one. The caller holds q.mu.
func (q *Queue[T]) claim(b *batch[T]) bool {
	if b.hasSender {
		return false
	}
	b.hasSender = true
	q.inFlight++
	return true
}

// gather closes b to further callers. On a busy queue it first lets other goroutines run for as long as
// they join. Requests arrive from the network in bursts, and the first of a burst would otherwise leave alone.
func (q *Queue[T]) gather(b *batch[T]) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.wasShared || b.callers > 1 {
		began, before := time.Now(), 0
		for i := 0; i < maxYields && q.next == b && b.callers > before && time.Since(began) < maxGathering; i++ {
			before = b.callers
			q.mu.Unlock()
			runtime.Gosched()
			q.mu.Lock()
		}
	}
	q.wasShared = b.callers > 1
	if q.next == b {
		q.next = nil
	}
}

// finish wakes the other callers of b, and one caller of the next batch if that may leave now.
func (q *Queue[T]) finish(b *batch[T]) {
	q.mu.Lock()
	q.inFlight--
	if next := q.next; next != nil && !next.hasSender && q.inFlight == 0 {
		select {
		case next.turn <- struct{}{}:
		default: // it has a token already
		}
	}
	q.mu.Unlock()
	close(b.done)
}
