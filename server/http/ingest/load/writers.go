package load

import (
	"context"

	"golang.org/x/sync/semaphore"
)

const (
	// columnBytes estimates the memory that a session needs for each column that it writes, however few the rows are.
	// Most of it is the plan of an upsert, and its operators.
	columnBytes = 16 << 10
	// The limit on sessions bounds the memory of those that write up to narrowColumns.
	narrowColumns = 64
)

// Writers writes batches. It makes sessions wait that would together need too much memory for wide tables.
type Writers struct {
	memory *semaphore.Weighted
	limit  int64
}

// NewWriters returns Writers whose sessions may use so many bytes for wide tables.
func NewWriters(limit int64) *Writers { return &Writers{semaphore.NewWeighted(limit), limit} }

// admit takes the memory for one session that runs some transactions. Without wait, ok is false if there is none now.
func (w *Writers) admit(ctx context.Context, transactions [][]rowRange, wait bool) (release func(), ok bool) {
	columns := 0
	for _, ranges := range transactions {
		for _, r := range ranges {
			columns = max(columns, len(r.written))
		}
	}
	if columns <= narrowColumns {
		return func() {}, true
	}
	bytes := min(int64(columns)*columnBytes, w.limit)
	release = func() { w.memory.Release(bytes) }
	if wait {
		return release, w.memory.Acquire(ctx, bytes) == nil
	}
	return release, w.memory.TryAcquire(bytes)
}
