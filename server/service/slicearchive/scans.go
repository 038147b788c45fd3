package slicearchive

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// scanQueue divides the rows of some slices among workers. It scans one slice after the other, so that a piece
// can end after each. The workers share a large slice, and overlap on small ones.
type scanQueue struct {
	from    read.Scanner
	table   *schema.Table
	cluster *cluster.Cluster
	// No further scan begins after end, except the first.
	end time.Time

	mu sync.Mutex
	// rest has the starts of the slices whose scans have not begun.
	rest    []int64
	current *sharedScan
}

// sharedScan is the scan of some slices. It is closed when the queue and all workers have released it.
type sharedScan struct {
	read.Scan
	spec   read.Spec
	starts []int64
	users  int
}

// eachBatch calls f with the batches that fall to one worker, and with the slices that their scan is for.
func (q *scanQueue) eachBatch(ctx context.Context, f func(b *vector.Batch, starts []int64) error) error {
	var scan *sharedScan
	for {
		var err error
		if scan, err = q.next(ctx, scan); scan == nil {
			return err
		}
		if err := read.EachBatch(ctx, lentScan{scan, q}, scan.spec, func(b *vector.Batch) error { return f(b, scan.starts) }); err != nil {
			return err
		}
	}
}

// next returns a scan after the one in which a worker has found no more rows, or nil at the end.
func (q *scanQueue) next(ctx context.Context, exhausted *sharedScan) (*sharedScan, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.current == exhausted {
		if len(q.rest) == 0 || exhausted != nil && time.Now().After(q.end) {
			return nil, nil
		}
		if err := q.advance(ctx); err != nil {
			return nil, err
		}
	}
	q.current.users++
	return q.current, nil
}

// advance begins the next scan.
func (q *scanQueue) advance(ctx context.Context) error {
	// The slices of a merged shard are read together, because each scan reads the whole shard.
	n := 1
	if merged := q.cluster.View().Merged(q.table.Storage()).At(q.rest[0]); merged != nil {
		n, _ = slices.BinarySearch(q.rest, merged.End)
	}
	spec := read.Whole(q.table)
	spec.Lo, spec.Hi, spec.Nulls = q.rest[0], endOf(q.table, q.rest[:n]), false
	scan, err := q.from.Scan(ctx, spec)
	if err != nil {
		return err
	}
	former := q.current
	q.current, q.rest = &sharedScan{Scan: scan, spec: spec, starts: q.rest[:n], users: 1}, q.rest[n:]
	return former.release()
}

// close releases the last scan, after all workers have ended.
func (q *scanQueue) close() error { return q.current.release() }

func (s *sharedScan) release() error {
	if s == nil {
		return nil
	}
	if s.users--; s.users > 0 {
		return nil
	}
	return s.Close()
}

// lentScan is one worker's use of a sharedScan. As a read.Scanner, it returns itself instead of a new scan.
type lentScan struct {
	*sharedScan
	queue *scanQueue
}

func (l lentScan) Scan(context.Context, read.Spec) (read.Scan, error) { return l, nil }

func (l lentScan) Close() error {
	l.queue.mu.Lock()
	defer l.queue.mu.Unlock()
	return l.release()
}
