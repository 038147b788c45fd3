package readset

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// maxReadSetBytes bounds the spans of one transaction. Beyond it, neighbouring spans are merged,
	// down to one span for the rows of each table and one for each index.
	maxReadSetBytes = 512 << 10
	// spanOverhead is the memory of a span without its keys.
	spanOverhead = 96
)

// readSpan is a range of row keys or index entries, in all shards of a table that may hold certain
// times. It names no shard, so it also covers the shards that are created after the read.
type readSpan struct {
	// index is 0 for row keys. A span of an index also covers the rows that its entries name.
	index schema.TableID
	// apart means that the entries may be stored in other shards than their rows.
	apart bool
	// from and to bound the store keys after their shard prefix. An empty bound is unlimited.
	from, to string
	// point means that the span is one complete row key.
	point bool
	times read.TimeRange
	nulls bool // the span includes rows whose time is NULL
}

// allTimes is the time range of a span that has no time bounds.
var allTimes = read.TimeRange{Lo: math.MinInt64, Hi: math.MaxInt64}

// wholeTable is the span of all rows of a table.
var wholeTable = readSpan{times: allTimes, nulls: true}

func (s *readSpan) size() int { return spanOverhead + len(s.from) + len(s.to) }

// rowKey returns the key of a point span.
func (s *readSpan) rowKey() []byte { return []byte(s.from[:len(s.from)-1]) }

// withBounds returns the span restricted to the store keys [from, to) of one shard.
func (s *readSpan) withBounds(from, to []byte) readSpan {
	bounded := *s
	bounded.from = string(from[keys.RowOffset:])
	// The bound after a key of only 0xff bytes lies in the next shard.
	if bytes.HasPrefix(to, from[:keys.RowOffset]) {
		bounded.to = string(to[keys.RowOffset:])
	}
	return bounded
}

// spanOfRow returns the span of one row key, in whichever shard the row is.
func spanOfRow(locator []byte) readSpan {
	s := wholeTable.withBounds(keys.Bounds(locator))
	s.point = true
	return s
}

// merge returns a span that covers s and next, which is of the same index and does not begin before s.
func (s *readSpan) merge(next *readSpan) readSpan {
	merged := readSpan{
		index: s.index, apart: s.apart, from: s.from, nulls: s.nulls || next.nulls,
		times: read.TimeRange{Lo: min(s.times.Lo, next.times.Lo), Hi: max(s.times.Hi, next.times.Hi)},
	}
	if s.to != "" && next.to != "" {
		merged.to = max(s.to, next.to)
	}
	return merged
}

// Set holds the spans that a transaction has read, by storage ID. It only grows: the client
// has seen the results of statements that it rolls back to a savepoint.
type Set struct {
	// mu lets the workers of one statement open scans concurrently.
	mu     sync.Mutex
	tables map[schema.TableID]map[readSpan]struct{}
	bytes  int
	// limit is the size at which the spans are merged next.
	limit int
}

// New returns an empty Set.
func New() *Set {
	return &Set{tables: map[schema.TableID]map[readSpan]struct{}{}, limit: maxReadSetBytes}
}

func (r *Set) add(storage schema.TableID, s readSpan) {
	r.mu.Lock()
	defer r.mu.Unlock()
	spans := r.tables[storage]
	if spans == nil {
		spans = map[readSpan]struct{}{}
		r.tables[storage] = spans
	}
	_, known := spans[s]
	if _, whole := spans[wholeTable]; known || whole {
		return
	}
	spans[s] = struct{}{}
	if r.bytes += s.size(); r.bytes > r.limit {
		r.coarsen()
	}
}

// coarsen merges pairs of neighbouring spans. It leaves tables with few spans precise if merging
// the others frees enough memory.
func (r *Set) coarsen() {
	largestFirst := slices.SortedFunc(maps.Keys(r.tables), func(a, b schema.TableID) int {
		return cmp.Or(len(r.tables[b])-len(r.tables[a]), cmp.Compare(a, b))
	})
	for _, storage := range largestFirst {
		if r.bytes <= maxReadSetBytes*3/4 {
			break
		}
		sorted, merged := sortedSpans(r.tables[storage]), map[readSpan]struct{}{}
		for i := range sorted {
			r.bytes -= sorted[i].size()
		}
		for ; len(sorted) > 0; sorted = sorted[1:] {
			s := sorted[0]
			if len(sorted) > 1 && sorted[1].index == s.index {
				s, sorted = s.merge(&sorted[1]), sorted[1:]
			}
			merged[s] = struct{}{}
		}
		for s := range merged {
			r.bytes += s.size()
		}
		r.tables[storage] = merged
	}
	// With thousands of tables there may be nothing to merge. The next span must not try again at once.
	r.limit = max(maxReadSetBytes, r.bytes+maxReadSetBytes/8)
}

func sortedSpans(spans map[readSpan]struct{}) []readSpan {
	return slices.SortedFunc(maps.Keys(spans), func(a, b readSpan) int {
		return cmp.Or(cmp.Compare(a.index, b.index), cmp.Compare(a.from, b.from), cmp.Compare(a.times.Lo, b.times.Lo),
			cmp.Compare(a.to, b.to), cmp.Compare(a.times.Hi, b.times.Hi))
	})
}

// tableReads is an immutable copy of the spans of one table.
type tableReads struct {
	storage schema.TableID
	spans   []readSpan
}

// list returns a copy of the set, which may be nil, in the order of the storage IDs.
func (r *Set) list() (all []tableReads) {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, storage := range slices.Sorted(maps.Keys(r.tables)) {
		spans := []readSpan{wholeTable}
		if _, whole := r.tables[storage][wholeTable]; !whole {
			spans = sortedSpans(r.tables[storage])
		}
		all = append(all, tableReads{storage, spans})
	}
	return all
}

// AddTimes records a read of all rows whose time is in a range or NULL.
func (r *Set) AddTimes(storage schema.TableID, times read.TimeRange) {
	r.add(storage, readSpan{times: times, nulls: true})
}

// AddRow records a read of one row.
func (r *Set) AddRow(storage schema.TableID, locator []byte) { r.add(storage, spanOfRow(locator)) }

// AddScan records the rows that a Spec asks for. A scan may return more rows than that, for
// example if reading them all is cheaper than using the index, but its caller discards them.
// since is the transaction's snapshot.
func (r *Set) AddScan(spec *read.Spec, since schema.Timestamp) {
	if spec.IsProbe {
		return
	}
	tbl := spec.Table
	lo, hi, nulls := spec.Times()
	base := readSpan{times: read.TimeRangeOf(tbl, lo, hi), nulls: nulls}
	if spec.Locators != nil {
		for _, l := range spec.Locators {
			if len(l) > keys.RowOffset {
				r.AddRow(tbl.Storage(), l)
			}
		}
		return
	}
	sp := layout.Of(tbl)
	if x := readableIndex(&sp, spec.Index, since); x != nil && len(spec.Ranges) > 0 {
		base.index, base.apart = x.ID, x.Placement != indexkey.WithRow
		for i := range spec.Ranges {
			if from, to, ok := localscan.RangeBounds(tbl, x.Index, &spec.Ranges[i]); ok {
				r.add(tbl.Storage(), base.withBounds(from, to))
			}
		}
		return
	}
	if !spec.HasKeys() {
		r.add(tbl.Storage(), base)
		return
	}
	for _, wanted := range spec.RangesOfKey() {
		s := base
		if len(wanted.Equal) == len(tbl.Key) {
			// A lookup ignores the time bounds. The time in the key still tells which groups to ask.
			s = wholeTable
			if i := slices.Index(tbl.Key, tbl.Time); tbl.Sliced() && i >= 0 {
				at := sp.Micros(wanted.Equal[i].I)
				s = readSpan{times: allTimes.Clip(mvcc.TimeSpan{First: at, Last: at})}
			}
			s.point = true
		}
		if from, to, ok := localscan.RangeBounds(tbl, nil, &wanted); ok {
			r.add(tbl.Storage(), s.withBounds(from, to))
		}
	}
}

// readableIndex returns an index that has had all its entries since the snapshot, or nil.
func readableIndex(sp *layout.Layout, id schema.TableID, since schema.Timestamp) *indexkey.Index {
	if id == 0 {
		return nil
	}
	for _, x := range indexkey.Of(sp) {
		if x.ID == id && x.State == schema.IndexReady && x.Since <= since {
			return &x
		}
	}
	return nil
}
