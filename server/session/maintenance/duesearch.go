package maintenance

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/session/statement"
)

// A due index gets its entries back after recurringSearches costly searches, each within searchGap of the
// previous one. A single query of an operator must not make every later message dearer. A consumer
// is sure to come back, so one lease is enough.
const (
	recurringSearches = 3
	searchGap         = 5 * time.Minute
)

// IndexJob is the name of the background jobs that build and drop indexes.
const IndexJob = "index_builds"

// DueSearchJob returns the job that builds the due indexes which this node's statements keep missing.
func DueSearchJob(e *statement.Engine) background.Job {
	recent := recentSearches{}
	var wanted sync.Map // has the IDs of tables as its keys
	watch := func(ctx context.Context) error {
		for {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case search := <-e.DueSearches:
				if lacksDueIndex(e.Catalog.Table(search.Table)) && (search.IsLease || recent.recurs(search.Table, time.Now())) {
					wanted.Store(search.Table, true)
					return nil
				}
			}
		}
	}
	build := func(ctx context.Context) {
		for id := range wanted.Range {
			wanted.Delete(id)
			if t := e.Catalog.Table(id.(schema.TableID)); lacksDueIndex(t) { //nolint:errcheck // the map has only such keys
				warnOfDueIndex(ctx, e, t, buildDueIndexInBackground(ctx, e, t.ID))
			}
		}
	}
	return background.Job{Name: IndexJob, Class: admission.Awaited, Watch: watch, Run: background.Do(build)}
}

func lacksDueIndex(t *schema.Table) bool {
	if t == nil {
		return false
	}
	d, ok := t.Due()
	return ok && d.Index.Unbuilt != ""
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
