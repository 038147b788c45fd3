package rollup

import (
	"sync"

	"github.com/dejaq/fasti/meta/schema"
)

// A program may purge a table with one transaction for each row. Its first transaction is exactly what a
// correction of the oldest row would be. The next one shows that the oldest rows go one after the other.

// maxErosions bounds an erosions, which forgets all tables when it is full.
const maxErosions = 4096

// erosions has the tables in which this node's last deletion stayed within the oldest bucket, with the oldest time then.
type erosions struct {
	mu     sync.Mutex
	oldest map[schema.TableID]int64
}

// note records a deletion from a table whose unfrozen rows began at oldest. It reports whether the deletion
// before it has taken the oldest rows.
func (e *erosions) note(table schema.TableID, oldest int64, isInOldestBucket bool) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.oldest == nil || len(e.oldest) >= maxErosions {
		e.oldest = map[schema.TableID]int64{}
	}
	last, isKnown := e.oldest[table]
	if e.oldest[table] = oldest; !isInOldestBucket {
		delete(e.oldest, table)
	}
	return isKnown && isInOldestBucket && oldest > last
}
