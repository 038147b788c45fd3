package load

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/point"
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
	// mapped is the last result of tablesWithMeasurement for each database, by its ID.
	mapped sync.Map
}

// NewWriters returns Writers whose sessions may use so many bytes for wide tables.
func NewWriters(limit int64) *Writers {
	return &Writers{memory: semaphore.NewWeighted(limit), limit: limit}
}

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

// mappedTables has the tables with the option measurement, by their schema and that option.
type mappedTables struct {
	revision int64
	tables   map[[2]string][]*schema.Table
}

// tablesWithMeasurement returns the tables of a schema whose mapping names a measurement. It searches
// the catalog once after each change.
func (w *Writers) tablesWithMeasurement(view *catalog.View, namespace, measurement string) []*schema.Table {
	cached, _ := w.mapped.Load(view.DatabaseID())
	m, ok := cached.(*mappedTables)
	if !ok || m.revision != view.TablesRev() {
		m = &mappedTables{view.TablesRev(), map[[2]string][]*schema.Table{}}
		for _, t := range view.Tables() {
			if key := [2]string{t.Namespace, t.Mapping.Measurement}; key[1] != "" {
				// A table under its usual name comes first, so that an old one which returns beside it takes no points.
				at := len(m.tables[key])
				if t.Name == point.Shorten(t.Mapping.Origin+"."+key[1]) || t.Name == schema.Folded(key[1]) {
					at = 0
				}
				m.tables[key] = slices.Insert(m.tables[key], at, t)
			}
		}
		w.mapped.Store(view.DatabaseID(), m)
	}
	return m.tables[[2]string{namespace, measurement}]
}
