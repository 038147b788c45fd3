package maintenance

import (
	"context"
	"maps"
	"time"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/internal/statement"
)

// A due index gets its entries back after recurringSearches costly searches, each within searchGap of the
// previous one. A single query of an operator must not make every later message dearer. A consumer
// is sure to come back, so one lease is enough.
const (
	recurringSearches = 3
	searchGap         = 5 * time.Minute
)

// ServeDueSearches builds the due indexes that this node's statements keep missing. It returns when ctx ends.
func ServeDueSearches(ctx context.Context, e *statement.Engine) {
	recent := recentSearches{}
	for {
		select {
		case <-ctx.Done():
			return
		case search := <-e.DueSearches:
			t := e.Catalog.Table(search.Table)
			if t == nil {
				continue
			}
			if d, ok := t.Due(); ok && d.Index.Unbuilt != "" && (search.IsLease || recent.recurs(t.ID, time.Now())) {
				warnOfDueIndex(ctx, e, t, buildDueIndex(ctx, e, txn.Locking{Timeout: dueLockPatience}, t.ID))
			}
		}
	}
}

// recentSearches has the times of fewer than recurringSearches for each table that was searched within searchGap.
type recentSearches map[schema.TableID][]time.Time

// recurs counts a search, and reports whether the table has had enough of them.
func (r recentSearches) recurs(id schema.TableID, now time.Time) bool {
	maps.DeleteFunc(r, func(_ schema.TableID, times []time.Time) bool { return now.Sub(times[len(times)-1]) > searchGap })
	if r[id] = append(r[id], now); len(r[id]) < recurringSearches {
		return false
	}
	delete(r, id)
	return true
}
