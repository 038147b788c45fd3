package join

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/bucket"
	"github.com/dejaq/fasti/kv/column/vector"
)

// This file returns from buckets to one hash table. A join does so if it has chosen buckets for speed, and its
// left side turns out not to fit in memory. Writing that side to files would cost more than buckets save.

// unite builds b.united from the buckets of the right side, unless an earlier round has.
func (b *Build) unite(q *op.Context) (err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.united == nil {
		// The workers of an earlier round may still be reading the buckets.
		isLastReader := len(b.rounds) == 1
		if b.united, err = NewBuild(b.parts.All(isLastReader), b.inBuckets()); err != nil {
			return err
		}
	}
	if err := b.united.Open(q); err != nil {
		return err
	}
	return b.united.Read(q)
}

// stream opens j.parted for a full round. It joins a share of the round's rows, and then the rest of j.left.
func (j *Join) stream(r *round, isDrained bool) error {
	left := &resumed{collected: r.tasks.Worker(func(t bucket.Task) (op.Operator, error) { return r.left.Rows(t), nil })}
	if !isDrained {
		left.rest = j.left
	}
	streaming, err := New(left, j.build.united, false, j.build.united.node)
	if err != nil {
		return err
	}
	j.parted = streaming
	return streaming.Open(j.q)
}

// resumed returns the collected rows, and then those of an open operator that it does not own, which may be nil.
type resumed struct {
	collected, rest op.Operator
	isPastCollected bool
}

func (r *resumed) Open(q *op.Context) error { return r.collected.Open(q) }

func (r *resumed) Next() (*vector.Batch, error) {
	if !r.isPastCollected {
		b, err := r.collected.Next()
		if r.isPastCollected = b == nil; b != nil || err != nil {
			return b, err
		}
	}
	if r.rest == nil {
		return nil, nil
	}
	return r.rest.Next()
}

func (r *resumed) Close() error { return r.collected.Close() }
