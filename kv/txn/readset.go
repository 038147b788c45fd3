package txn

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// This file records what a serializable transaction reads; validate.go checks it at commit.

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
	times TimeRange
	nulls bool // the span includes rows whose time is NULL
}

// allTimes is the time range of a span that has no time bounds.
var allTimes = TimeRange{math.MinInt64, math.MaxInt64}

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
		times: TimeRange{min(s.times.Lo, next.times.Lo), max(s.times.Hi, next.times.Hi)},
	}
	if s.to != "" && next.to != "" {
		merged.to = max(s.to, next.to)
	}
	return merged
}

// readSet holds the spans that a transaction has read, by storage ID. It only grows: the client
// has seen the results of statements that it rolls back to a savepoint.
type readSet struct {
	// mu lets the workers of one statement open scans concurrently.
	mu     sync.Mutex
	tables map[schema.TableID]map[readSpan]struct{}
	bytes  int
	// limit is the size at which the spans are merged next.
	limit int
}

func newReadSet() *readSet {
	return &readSet{tables: map[schema.TableID]map[readSpan]struct{}{}, limit: maxReadSetBytes}
}

func (r *readSet) add(storage schema.TableID, s readSpan) {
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
func (r *readSet) coarsen() {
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
func (r *readSet) list() (all []tableReads) {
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

// recordsReads reports whether reads of a table have to be validated. No other transaction can write
// a storage that this one has created.
func (t *Txn) recordsReads(tbl *schema.Table) bool {
	return t.reads != nil && (!t.locks.Has(tbl.Storage(), tablelock.AccessExclusive) || t.db.opts.Table(tbl.Storage()) != nil)
}

// noteTimes records a read of all rows whose time is in a range or NULL.
func (t *Txn) noteTimes(tbl *schema.Table, times TimeRange) {
	if t.recordsReads(tbl) {
		t.reads.add(tbl.Storage(), readSpan{times: times, nulls: true})
	}
}

// noteRow records a read of one row.
func (t *Txn) noteRow(tbl *schema.Table, locator []byte) {
	if t.recordsReads(tbl) {
		t.reads.add(tbl.Storage(), spanOfRow(locator))
	}
}

// noteScan records the rows that a Spec asks for. A scan may return more rows than that, for
// example if reading them all is cheaper than using the index, but its caller discards them.
func (t *Txn) noteScan(spec *Spec) error {
	tbl := spec.Table
	if !t.recordsReads(tbl) {
		return nil
	}
	codec, err := t.db.codec(tbl)
	if err != nil {
		return err
	}
	lo, hi, nulls := spec.times()
	base := readSpan{times: boundsOf(tbl, lo, hi), nulls: nulls}
	// The scan's own code computes the key ranges, as units of an arbitrary shard.
	sc, anyShard, sp := &Scan{db: t.db, spec: *spec, codec: codec}, []schema.Shard{{}}, layout.Of(tbl)
	record := func(s readSpan) {
		for _, u := range sc.units {
			s.point = u.point
			t.reads.add(tbl.Storage(), s.withBounds(u.from, u.to))
		}
		sc.units = sc.units[:0]
	}
	if x := t.readableIndex(&sp, spec.Index); x != nil && len(spec.Ranges) > 0 {
		base.index, base.apart = x.ID, x.homing != entryLocal
		x.homing = entryLocal // otherwise cut would skip a shard to which the key does not hash
		for i := range spec.Ranges {
			x.cut(sc, &spec.Ranges[i], anyShard, &sp)
			record(base)
		}
		return nil
	}
	recordKey := func(key []vector.Datum) {
		sc.spec.Key = key
		sc.addUnits(anyShard, 1, 1)
		s := base
		if len(key) == len(tbl.Key) {
			// A lookup ignores the time bounds. The time in the key still tells which groups to ask.
			s = wholeTable
			if i := slices.Index(tbl.Key, tbl.Time); tbl.Sliced() && i >= 0 {
				at := sp.Micros(key[i].I)
				s = readSpan{times: allTimes.clip(mvcc.TimeSpan{First: at, Last: at})}
			}
		}
		record(s)
	}
	sc.spec.KeyLo, sc.spec.KeyHi = cmp.Or(spec.KeyLo, spec.FilterLo), cmp.Or(spec.KeyHi, spec.FilterHi)
	switch {
	case spec.KeyIn != nil:
		sc.spec.KeyLo, sc.spec.KeyHi = nil, nil // they bound the column that KeyIn fixes
		for _, v := range spec.KeyIn {
			recordKey(append(slices.Clip(spec.Key), v))
		}
	case len(spec.Key) > 0 || sc.spec.KeyLo != nil || sc.spec.KeyHi != nil:
		recordKey(spec.Key)
	default:
		t.reads.add(tbl.Storage(), base)
	}
	return nil
}

// readableIndex returns an index that has had all its entries since the snapshot, or nil.
func (t *Txn) readableIndex(sp *layout.Layout, id schema.TableID) *index {
	if id == 0 {
		return nil
	}
	for _, x := range newIndexes(sp) {
		if x.ID == id && x.State == schema.IndexReady && x.Since <= t.readsSince {
			return &x
		}
	}
	return nil
}
