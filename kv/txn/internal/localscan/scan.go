package localscan

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/colscan"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// Scan is a read.Scan that is divided into units. A Reader takes a task at a time: all units of a
// scan window if the scan has an order, and otherwise one unit.
type Scan struct {
	// ctx is the statement's. A scan can pass thousands of shards without returning a row to its caller.
	ctx   context.Context
	env   *Env
	spec  read.Spec
	codec *mvcc.Codec
	at    schema.Timestamp
	snap  *mvcc.View
	own   writebuf.Views
	cache writebuf.ChunkCache
	index *indexScan // nil if the scan uses no index
	// groups are the replicas that the units lie in or refer to. Only a scan in a cluster lists them.
	groups []*replica.Group
	// view has the groups of the shards, and moves the shards of which the store may have a second copy.
	view  *cluster.View
	moves replica.Moves
	// afterGap has the shards that follow a pruned shard in their group. Each begins a unit, because
	// a unit's key range would otherwise include that shard again.
	afterGap map[schema.ShardID]bool
	list     *shardList // see listMemory

	cutting sync.Mutex // guards the next three fields from the first Open on
	units   []read.Unit
	// windows has the first unit of each scan window. It is nil if the scan has neither an order nor pieces.
	windows []int
	// cutNext adds a window, and reports false if none is left. It is nil once all have been added.
	// demand is the rows that its reader still wants, as a multiple of those that it has found, or 0.
	cutNext  func(demand float64) bool
	nextTask atomic.Int64
	// pieceRows has the size of each window of a scan in pieces, or noPiece. It is nil for other scans.
	pieceRows []int64

	kept, known int
	skipped     atomic.Int64 // index entries that an entryFilter has passed over
	begun       atomic.Int64
	segments    colscan.Progress

	// first is the first Reader, and opened says that it is taken. Most scans have only one, which
	// thus needs no allocation.
	first  Reader
	opened atomic.Bool
	closed atomic.Bool
	// singleSlices keeps each window to one slice.
	singleSlices bool
	// lookedUp means that only rows in Spec.KeyRanges are read.
	lookedUp bool
	// wholeKeys means that the units are lists of locators.
	wholeKeys bool
	// isSeries means that Spec.Key is read like a lead, from segments and heads.
	isSeries bool
}

// newSource chooses how a Reader reads its units.
func (s *Scan) newSource(origin *read.Origin) (read.Source, error) {
	switch {
	case s.index != nil && s.index.cover != nil:
		return newCoveringSource(s, origin)
	case s.index != nil:
		return newIndexSource(s, origin)
	case s.spec.Order.Merges():
		return newMergeSource(s, origin)
	case s.wholeKeys:
		return newKeySource(s, origin)
	case s.readsColumns():
		return newColumnSource(s, origin)
	default:
		v := &versionSource{scan: s, origin: origin}
		return v, v.open()
	}
}

func (s *Scan) readsColumns() bool { return colscan.Serves(&s.spec, s.codec) }

// numbersWindows reports whether the caller tells the scan windows apart by Morsel.Seq.
func (s *Scan) numbersWindows() bool { return s.spec.Order.By == read.SliceOrder || s.pieceRows != nil }

// Open implements read.Scan.
func (s *Scan) Open() (read.Reader, error) {
	r, err := s.OpenReader()
	if err != nil {
		return nil, err
	}
	return r, nil
}

// OpenReader is Open with the concrete type.
func (s *Scan) OpenReader() (r *Reader, err error) {
	if r = &s.first; s.opened.Swap(true) {
		r = new(Reader)
	}
	r.worker, r.Narrower = s.newWorker(), ignoredHints{}
	if r.source, err = s.newSource(&r.origin); err != nil {
		return nil, err
	}
	if n, ok := r.source.(read.Narrower); ok {
		r.Narrower = n
	}
	return r, nil
}

func (s *Scan) reads(id schema.GroupID) bool {
	return slices.ContainsFunc(s.groups, func(g *replica.Group) bool { return g.ID() == id })
}

// Shards implements read.Scan.
func (s *Scan) Shards() (kept, known int) { return s.kept, s.known }

const (
	// ShardRows is how many rows are read within a shard in the time that it takes to come to one.
	ShardRows = 1000
	// narrowed is a guess: of so many rows one has the value that a scan asks for.
	narrowed = 64
)

// Small implements read.Scan.
func (s *Scan) Small(rows int64) bool {
	if s.cutNext != nil {
		return false
	}
	if len(s.units) == 1 && s.units[0].Count > 1 && !s.spec.Table.Sliced() {
		return true // a second reader would find no work
	}
	if s.index != nil && s.index.work > 0 {
		return s.index.work <= rows
	}
	series := max(s.spec.Series, narrowed)
	values := min(len(s.spec.Leads), series)
	if s.spec.HasKeys() || s.index != nil && len(s.spec.Ranges[0].Equal) > 0 {
		values = min(max(1, len(s.spec.KeyRanges)), series)
	}
	for i := range s.units {
		u := &s.units[i]
		if u.Keys != nil || u.Ranges != nil {
			if rows -= int64(u.Count) * s.env.LookupRows; rows < 0 {
				return false
			}
			continue
		}
		g := s.env.Host.Group(u.Group)
		if rows -= ShardRows + ShardRows/joinedShare*int64(u.Count-1); rows < 0 || u.Count > 1 && !s.readsOneSeries() || g == nil {
			return false
		}
		shards := u.Shards
		if u.Count == 1 {
			shards = []schema.ShardID{u.First}
		}
		for _, id := range shards {
			st, _ := g.Shard(id)
			if values > 0 {
				st.Rows = st.Rows * int64(values) / int64(series)
			}
			if rows -= st.Rows; rows < 0 {
				return false
			}
		}
	}
	return true
}

// Begun implements read.Scan.
func (s *Scan) Begun() int { return int(s.begun.Load()) }

// SkippedEntries returns how many index entries the Readers have examined without returning their rows.
func (s *Scan) SkippedEntries() int64 { return s.skipped.Load() }

// Segments returns how many shards were read from segments so far.
func (s *Scan) Segments() int { return s.segments.Shards() }

// LookedUp reports whether the scan returns only rows in Spec.KeyRanges, so that the
// caller need not test that again.
func (s *Scan) LookedUp() bool { return s.lookedUp }

// Close implements read.Scan.
func (s *Scan) Close() error {
	if s.closed.Swap(true) {
		return nil
	}
	if s.cache.Close(); s.list != nil {
		shardLists.Put(s.list)
	}
	return s.snap.Close()
}
