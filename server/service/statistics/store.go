package statistics

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/estimate"
)

const (
	// RefreshEvery is how often the owner of a Store should call Refresh.
	RefreshEvery = 10 * time.Second
	// sampleTimeout ends a background sample, which keeps old row versions from being removed.
	sampleTimeout = 30 * time.Second

	// A table is sampled again when its row count has changed by changedRows and a tenth, the defaults
	// of PostgreSQL's autovacuum. After any smaller change, it is sampled when its statistics reach maxAge.
	changedRows = 50
	maxAge      = 10 * time.Minute
)

// Store holds the statistics of one coordinator. It is safe for concurrent use.
type Store struct {
	db      *txn.DB
	catalog *catalog.Catalog
	cluster *cluster.Cluster
	log     *slog.Logger
	// dir is the directory of the files, or "" for none. saving is held while one is written.
	dir    string
	saving sync.Mutex

	entries sync.Map // *entry by storage ID, so that TRUNCATE and a rewrite discard the statistics
	version atomic.Uint64
	// asked has the storage IDs of the tables whose statistics were missing when a query needed them.
	asked sync.Map

	// fresh has the revisions of the catalog and of the reported sizes at freshAt, when Refresh last
	// found nothing to sample.
	fresh   [2]int64
	freshAt time.Time
}

// entry is the immutable result of the last attempt to sample a table.
type entry struct {
	stats  *estimate.Statistics // nil if no attempt has succeeded
	size   size                 // as reported at that time
	at     time.Time
	failed bool
}

// size is what the leaders report about a table.
type size struct{ rows, bytes int64 }

// New returns a Store with the statistics in a directory. If dir is "", they are kept in memory only.
func New(db *txn.DB, tables *catalog.Catalog, cl *cluster.Cluster, dir string, log *slog.Logger) *Store {
	s := &Store{db: db, catalog: tables, cluster: cl, dir: dir, log: log}
	s.load()
	return s
}

// ForPlan is Of for the planner. A table that has no statistics is the next to be sampled.
func (s *Store) ForPlan(t *schema.Table) *estimate.Statistics {
	stats := s.Of(t)
	if stats == nil && !s.wasAsked(t) {
		s.asked.Store(t.Storage(), true)
	}
	return stats
}

func (s *Store) wasAsked(t *schema.Table) bool {
	_, ok := s.asked.Load(t.Storage())
	return ok
}

// Of returns the statistics of t, or nil if it has not been sampled. It does no I/O.
func (s *Store) Of(t *schema.Table) *estimate.Statistics { return s.entry(t).stats }

// Version returns a number that changes whenever the statistics of a table do.
func (s *Store) Version() uint64 { return s.version.Load() }

var neverSampled entry

func (s *Store) entry(t *schema.Table) *entry {
	if e, ok := s.entries.Load(t.Storage()); ok {
		return e.(*entry) //nolint:errcheck // the map holds only *entry
	}
	return &neverSampled
}

func (s *Store) reportedSize(t *schema.Table) size {
	rows, bytes, _ := s.cluster.View().TableRows(t.Storage())
	return size{rows, bytes}
}

// isStale reports whether a table that has the given size now should be sampled again.
func (e *entry) isStale(now size, at time.Time) bool {
	old := at.Sub(e.at) > maxAge
	if e.failed {
		return old
	}
	change := max(now.rows-e.size.rows, e.size.rows-now.rows)
	return change > changedRows+e.size.rows/10 || e.stats != nil && now != e.size && old
}

// Refresh samples the tables whose statistics are stale. It begins with those that
// queries have missed, and then takes the longest waiting. It also forgets the tables that no longer exist. Only one goroutine at a time may call it.
func (s *Store) Refresh(ctx context.Context) {
	began := time.Now()
	// Without a change, statistics become stale only by their age.
	revisions := [2]int64{s.catalog.View().TablesRev(), s.cluster.View().StatusRev()}
	if revisions == s.fresh && began.Sub(s.freshAt) < maxAge/2 {
		return
	}
	exists := map[schema.TableID]bool{}
	var stale []*schema.Table
	for _, t := range s.catalog.View().Tables() {
		exists[t.Storage()] = true
		if !schema.TemporaryNamespace(t.Namespace) && s.entry(t).isStale(s.reportedSize(t), began) {
			stale = append(stale, t)
		}
	}
	s.entries.Range(func(id, e any) bool {
		// A recent entry may belong to a table whose transaction has not committed yet.
		if id := id.(schema.TableID); !exists[id] && began.Sub(e.(*entry).at) > maxAge { //nolint:errcheck // the map holds only these types
			s.forget(id)
		}
		return true
	})
	if len(stale) == 0 {
		s.fresh, s.freshAt = revisions, began
	}
	slices.SortStableFunc(stale, func(a, b *schema.Table) int { return s.entry(a).at.Compare(s.entry(b).at) })
	asked := slices.DeleteFunc(slices.Clone(stale), func(t *schema.Table) bool { return !s.wasAsked(t) })
	stale = append(asked, slices.DeleteFunc(stale, func(t *schema.Table) bool { return slices.Contains(asked, t) })...)
	s.asked.Clear()
	for _, t := range stale {
		if background.ShouldStop(ctx) {
			return
		}
		if err := s.analyzeCommitted(ctx, t); err != nil {
			// The table may just have been dropped. Other causes also fail the queries that read it.
			s.log.Debug("failed to sample a table", slog.String("table", t.Name), slog.Any("error", err))
			s.entries.Store(t.Storage(), &entry{stats: s.Of(t), at: time.Now(), failed: true})
		}
	}
}

func (s *Store) analyzeCommitted(ctx context.Context, t *schema.Table) error {
	// The snapshot holds garbage collection back, which slows a queue more than the sample does.
	defer admission.TaskOf(ctx).Promote()()
	timed, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	x := s.db.Begin(txn.ReadCommitted)
	err := x.Statement(timed)
	if err == nil {
		var p Pending
		err = s.Analyze(timed, x, t, &p)
		s.Publish(&p)
	}
	return errors.Join(err, x.Rollback(ctx))
}
