package rollup

import (
	"sync"

	"github.com/dejaq/fasti/meta/schema"
)

// A program may purge a table with one transaction for each row. Each of those looks like a correction, and so
// does the end of a test that removes its few rows. Only their number tells a purge.

const (
	// erodedTimes is how many of a table's oldest times must go in a row before further ones count as purged.
	erodedTimes = 32
	// maxErosions bounds an erosions, which forgets all tables when it is full.
	maxErosions = 4096
)

// erosions follows, for each table, the series of this node's transactions that have deleted only from its oldest bucket.
type erosions struct {
	mu     sync.Mutex
	tables map[schema.TableID]erosion
}

// erosion is such a series. oldest is the oldest time that its last transaction has found, and times counts those.
type erosion struct {
	oldest int64
	times  int
}

// note records a deletion from a table whose unfrozen rows began at oldest, and reports whether it is part of a purge.
func (e *erosions) note(table schema.TableID, oldest int64, isInOldestBucket bool) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.tables == nil || len(e.tables) >= maxErosions {
		e.tables = map[schema.TableID]erosion{}
	}
	series := e.tables[table]
	switch {
	case !isInOldestBucket:
		series = erosion{}
	case series.times == 0 || oldest < series.oldest: // the table has been filled again
		series = erosion{oldest, 1}
	case oldest > series.oldest:
		series = erosion{oldest, series.times + 1}
	}
	e.tables[table] = series
	return series.times > erodedTimes
}
