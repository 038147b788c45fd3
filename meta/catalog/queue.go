package catalog

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/meta/etcd"
)

// This file keeps concurrent changes from competing for one key. The callers of one node wait in a
// queue, and one of them stores the requests of all with one transaction. Nodes that get in each
// other's way take tickets. Both only decide who goes next: every transaction keeps its conditions.

const (
	ticketPrefix = "/turn/"
	// ticketPatience is how long a ticket may stay first in its line. Its node may have died.
	ticketPatience = 2 * time.Second
)

// job is one caller's request in a queue.
type job[T any] struct {
	request T
	// err is set before done is closed.
	err  error
	done chan struct{}
}

func (j *job[T]) finish(err error) {
	j.err = err
	close(j.done)
}

func (j *job[T]) isFinished() bool {
	select {
	case <-j.done:
		return true
	default:
		return false
	}
}

// queue gathers the requests that arrive while an earlier batch is being stored. It holds at most
// one for each goroutine that waits.
type queue[T any] struct {
	// ticketsKey is the prefix of the tickets that nodes take for this kind of request, and name is
	// the rest of this queue's ticket.
	ticketsKey, name string
	// turn holds a token while a caller serves a batch.
	turn chan struct{}

	mu      sync.Mutex
	waiting []*job[T]
}

func newQueue[T any](kind string) *queue[T] {
	return &queue[T]{ticketsKey: ticketPrefix + kind + "/", name: rand.Text(), turn: make(chan struct{}, 1)}
}

// await returns the result of a request. It may call serve with all waiting jobs, oldest first. The
// jobs that serve does not finish stay in the queue. ctx ends the wait only between two batches.
func (q *queue[T]) await(ctx context.Context, request T, serve func([]*job[T])) error {
	j := &job[T]{request: request, done: make(chan struct{})}
	q.mu.Lock()
	q.waiting = append(q.waiting, j)
	q.mu.Unlock()
	for cancelled := ctx.Done(); !j.isFinished(); {
		select {
		case <-j.done:
		case q.turn <- struct{}{}:
			q.takeTurn(ctx, j, serve)
		case <-cancelled:
			if q.withdraw(j) {
				return context.Cause(ctx)
			}
			cancelled = nil // another caller is storing the request
		}
	}
	return j.err
}

func (q *queue[T]) takeTurn(ctx context.Context, own *job[T], serve func([]*job[T])) {
	defer func() { <-q.turn }()
	if own.isFinished() {
		return
	}
	if ctx.Err() != nil {
		q.withdraw(own)
		own.finish(context.Cause(ctx))
		return
	}
	q.mu.Lock()
	batch := q.waiting
	q.waiting = nil
	q.mu.Unlock()
	defer func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.waiting = append(slices.DeleteFunc(batch, (*job[T]).isFinished), q.waiting...)
	}()
	serve(batch)
}

// withdraw removes a job from the queue. It returns false if the job is being served.
func (q *queue[T]) withdraw(j *job[T]) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(q.waiting, j)
	if i >= 0 {
		q.waiting = slices.Delete(q.waiting, i, i+1)
	}
	return i >= 0
}

// errOvertaken replaces etcd.ErrConflict within retryInTurn, because Store.Retry would give up on that.
var errOvertaken = errors.New("catalog: another node was faster")

// retryInTurn is etcd.Store.Retry for the caller that has the queue's turn. It never gives up because of
// conflicts. Instead it takes a ticket, and the other nodes then let it go first. attempt gets a view
// with all changes that were acknowledged before.
func (q *queue[T]) retryInTurn(ctx context.Context, c *Catalog, attempt func(context.Context, *View) error) error {
	line := ticketLine{catalog: c, prefix: q.ticketsKey, own: q.ticketsKey + q.name}
	defer line.leave()
	for isOvertaken := false; ; isOvertaken = true {
		err := c.store.Retry(ctx, func(ctx context.Context) error {
			v, err := line.await(ctx, isOvertaken)
			if err == nil {
				err = attempt(ctx, v)
			}
			if errors.Is(err, etcd.ErrConflict) {
				return errOvertaken
			}
			return err
		})
		if !errors.Is(err, errOvertaken) {
			return err
		}
	}
}

// ticketLine is one node's place among the nodes that want to change the same key.
type ticketLine struct {
	catalog     *Catalog
	prefix, own string
	hasTicket   bool
}

// await returns the newest view once no other node has an older ticket. While nobody has a ticket, it
// takes none either, unless wantsTicket is set.
func (l *ticketLine) await(ctx context.Context, wantsTicket bool) (*View, error) {
	c := l.catalog
	var first etcd.KV
	var firstSince time.Time
	for {
		tickets, rev, err := c.store.List(ctx, l.prefix)
		if err != nil {
			return nil, err
		}
		l.hasTicket = slices.ContainsFunc(tickets, func(kv etcd.KV) bool { return kv.Key == l.own })
		if !l.hasTicket && (wantsTicket || len(tickets) > 0) {
			l.hasTicket = true // also if the outcome is unknown
			if _, err := c.store.Txn(ctx, etcd.Txn{Then: []etcd.Op{etcd.Put(l.own, nil)}}); err != nil {
				// The attempt itself finds out whether the store is full or down.
				return c.mirror.Wait(ctx, rev)
			}
			continue
		}
		oldest := etcd.KV{Key: l.own, CreateRev: rev + 1}
		for _, kv := range tickets {
			if kv.CreateRev < oldest.CreateRev {
				oldest = kv
			}
		}
		if oldest.Key == l.own {
			return c.mirror.Wait(ctx, rev)
		}
		if oldest.CreateRev != first.CreateRev {
			first, firstSince = oldest, time.Now()
		}
		// Any write may be the deletion of that ticket.
		limited, cancel := context.WithDeadline(ctx, firstSince.Add(ticketPatience))
		_, err = c.mirror.Wait(limited, rev+1)
		isStale := limited.Err() != nil && ctx.Err() == nil
		cancel()
		if isStale {
			_, err = c.store.Txn(ctx, etcd.Txn{If: []etcd.Cond{{Key: first.Key, CreateRev: first.CreateRev}}, Then: []etcd.Op{etcd.Delete(first.Key)}})
		}
		if err != nil {
			return nil, err
		}
	}
}

// leave deletes the ticket. If that fails, the next node in the line does it.
func (l *ticketLine) leave() {
	if l.hasTicket {
		_, _ = l.catalog.store.Txn(l.catalog.halted, etcd.Txn{Then: []etcd.Op{etcd.Delete(l.own)}})
	}
}
