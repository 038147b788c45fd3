package rowstore

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Store has the rows of all groups in one data store. It is safe for concurrent use.
type Store struct {
	data   *store.Store
	dir    *directory.Directory
	source *mvcc.Source
	logger *slog.Logger
	groups sync.Map // from schema.GroupID to the open *Group
	// mayJournal is the argument of AllowJournals.
	mayJournal atomic.Pointer[func(schema.TableID) bool]
	jobs       sync.WaitGroup
	scanned    scanCounts
	recent     recentWrites
	// bypassBytes is the size from which a transaction bypasses the journals.
	bypassBytes int64
	// Tests switch caches off with these.
	noRowCache, noEnds, noTop, noGaps bool
}

// New returns a Store without groups. memoryBytes bounds the memory of the busy shards, unless it is 0.
func New(data *store.Store, memoryBytes int64, logger *slog.Logger) *Store {
	s := &Store{data: data, logger: logger, recent: newRecentWrites(data.CacheBytes())}
	s.bypassBytes = data.Cache().Limit(store.BusyShards) / bypassPart
	s.dir = directory.New(data, directory.Options{Limit: memoryBytes, Wanted: s.admit, Logger: logger})
	s.source = mvcc.NewSource(data, s.dir, s.schedule)
	return s
}

// Run maintains the busy shards until ctx ends or the data store fails.
func (s *Store) Run(ctx context.Context, jobs *background.Registry) error {
	return s.dir.Run(ctx, jobs)
}

// GarbageDebt says how full the longest list of superseded keys is. At 1 that list overflows, and
// finding its garbage takes a scan of whole shards.
func (s *Store) GarbageDebt() (debt float64) {
	for _, found := range s.groups.Range {
		if g, ok := found.(*Group); ok {
			g.mu.Lock()
			debt = max(debt, float64(g.collector.list.size())/supersededMax)
			g.mu.Unlock()
		}
	}
	return debt
}

// Close releases the Store after its groups have been closed.
func (s *Store) Close() {
	s.jobs.Wait()
	s.source.Close()
	s.dir.Close()
}

// AllowJournals sets the function that says whether the shards of a table may be kept in memory. The table
// must have a primary key, and all nodes must be able to read journals, because Raft snapshots carry them.
func (s *Store) AllowJournals(allowed func(schema.TableID) bool) { s.mayJournal.Store(&allowed) }

// Live is mvcc.Source.Live.
func (s *Store) Live() *mvcc.View { return s.source.Live() }

// Snapshot is mvcc.Source.Snapshot.
func (s *Store) Snapshot(mark store.Mark, reads func(schema.GroupID) bool, table schema.TableID, at schema.Timestamp) *mvcc.View {
	return s.source.Snapshot(mark, reads, table, at)
}

// PrefetchKeys is the number of keys that Prefetch searches for at a time.
const PrefetchKeys = directory.PrefetchKeys

// Prefetch makes lookups of some keys in busy shards faster, if they follow soon.
func (s *Store) Prefetch(wanted [][]byte) { s.dir.Prefetch(wanted) }

// IsBusy reports whether a shard is kept in memory, where lookups are cheap. Such a shard has no parts.
func (s *Store) IsBusy(g schema.GroupID, id schema.ShardID) bool {
	return s.dir.Has(directory.ID{Group: g, Shard: id})
}

// MayBeMarked reports whether a shard can have marks of package packedindex. If not, readers need not look for them.
func (s *Store) MayBeMarked(g schema.GroupID, id schema.ShardID) bool { return !s.IsBusy(g, id) }

// IsOnlyLookedUp reports whether a busy shard has had many lookups since the last call, and no scan of its rows.
func (s *Store) IsOnlyLookedUp(g schema.GroupID, id schema.ShardID) bool {
	return s.dir.IsOnlyLookedUp(directory.ID{Group: g, Shard: id})
}

// CountSeeks counts seeks in the data store towards making the shard of a key busy.
func (s *Store) CountSeeks(key []byte, seeks int, forWrite bool) {
	s.dir.Missed(key, seeks*directory.SeekWork, forWrite)
}

// Usage returns the bytes that busy shards take: in memory, and in append-only journals.
func (s *Store) Usage() (memory, appended int64) {
	_, memory = s.dir.Usage()
	return memory, s.dir.AppendedBytes()
}

// Forget drops what the Store knows of a closed group, whose keys have been deleted or will be opened again.
func (s *Store) Forget(id schema.GroupID) error {
	s.source.Replaced(keys.GroupBounds(id))
	return s.dir.ForgetGroup(id)
}

// group returns nil unless the group is open.
func (s *Store) group(id schema.GroupID) *Group {
	found, _ := s.groups.Load(id)
	g, _ := found.(*Group)
	return g
}

// admit offers a shard to the directory.
func (s *Store) admit(id directory.ID) {
	if g, allowed := s.group(id.Group), s.mayJournal.Load(); g != nil && allowed != nil {
		g.owner.BetweenEntries(func() {
			if _, ok := g.owner.Describe(id.Shard); ok && (*allowed)(id.Shard.Table) {
				g.Lock()
				defer g.Unlock()
				if !g.bypassed.has(id.Shard) {
					g.journal.Admit(id.Shard)
				}
			}
		})
	}
}

// schedule is an mvcc.Scheduler that runs one job at a time in each group.
func (s *Store) schedule(id schema.GroupID, begin func(), finish func() error) {
	g := s.group(id)
	if g == nil || s.noGaps || !g.hasJob.CompareAndSwap(false, true) {
		return
	}
	g.owner.BetweenEntries(func() {
		g.Lock() // the directory stores versions too
		defer g.Unlock()
		begin()
		s.jobs.Go(func() {
			defer g.hasJob.Store(false)
			if err := finish(); err != nil {
				s.logger.Warn("failed to scan for deleted key ranges", slog.Uint64("group", uint64(id)), slog.Any("error", err))
			}
		})
	})
}
