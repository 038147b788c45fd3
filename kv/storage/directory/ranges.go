package directory

import (
	"bytes"
	"errors"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// Each lease of a queue reads the first index entries of its bucket in every shard. In the store, that costs a seek
// in every level, and a step over each entry that was deleted since the last compaction. Deleting the leased
// entries then costs further seeks. So a shard that is too large to be loaded loads only the ranges of its index
// at which scans begin again and again. Such a range grows at its far end while the consumers empty it.

const (
	// A new range gets minRangeLoad entries, and an extension up to maxRangeLoad.
	minRangeLoad, maxRangeLoad = 32, 256
	// rangeEntryBytes is a guess at the memory of an entry. One load for each range takes 1/rangeShare of Options.Limit.
	rangeEntryBytes, rangeShare = 128, 16
	// A range is not extended while it has the entries of so many loads. Its readers evidently do not consume them.
	maxLoadsPerRange = 4
	// maxWantedRanges bounds the requests that wait in a shard.
	maxWantedRanges = 64
)

// loadedRange is a half-open range of index keys without suffixes. Readers at or above its floor find all of
// its entries in memory (J11).
type loadedRange struct {
	from, to []byte
	floor    schema.Timestamp
	// isUsed says that the range has been read since the last tick.
	isUsed atomic.Bool
	// isFull says that an extension was refused, and that no entry has left the range since.
	isFull atomic.Bool
}

// rangeDemand finds out which ranges the readers of a shard want. It is safe for concurrent use.
type rangeDemand struct {
	// starts is a hash table of the keys at which recent scans have begun.
	starts    [256]atomic.Uint32
	hasWanted atomic.Bool
	mu        sync.Mutex
	wanted    [][]byte
}

// rangeLoad is a range whose stored entries are being read. Only entries is accessed without the Journal's lock.
type rangeLoad struct {
	from, to []byte
	// deleted has the keys whose tombstones have left memory since the load began.
	deleted map[string]bool
	entries []storedVersion
}

// rangeAfter returns the position of the first loaded range that ends after a key, and whether it has that key.
func (s *Shard) rangeAfter(key []byte) (i int, isInside bool) {
	i = sort.Search(len(s.ranges), func(i int) bool { return bytes.Compare(s.ranges[i].to, key) > 0 })
	return i, i < len(s.ranges) && bytes.Compare(s.ranges[i].from, key) <= 0
}

// loadedUpTo returns the key before which memory has all entries that a forward scan needs next, or nil if
// the scan needs the store. In that case it considers loading those entries. mu is held for reading.
func (s *Shard) loadedUpTo(x *Range, q *Query) []byte {
	from := x.From[:len(x.From)-1]
	i, isInside := s.rangeAfter(from)
	switch {
	case isInside:
		if r := s.ranges[i]; min(q.At, q.Since) >= max(r.floor, s.floor) {
			r.isUsed.Store(true)
			return r.to
		}
	case s.complete || s.removed:
	case i > 0 && bytes.Equal(s.ranges[i-1].to, from):
		if !s.ranges[i-1].isFull.Load() { // each request takes the lock that commits need
			s.wantRange(from)
		}
	case !x.IsResumed:
		hash := hashKey(from)
		if s.demand.starts[hash%uint64(len(s.demand.starts))].Swap(uint32(hash>>32)) == uint32(hash>>32) {
			s.wantRange(from)
		}
	}
	return nil
}

// wantRange asks the background to load the entries from a key on.
func (s *Shard) wantRange(from []byte) {
	w := &s.demand
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.wanted) < maxWantedRanges && !slices.ContainsFunc(w.wanted, func(key []byte) bool { return bytes.Equal(key, from) }) {
		w.wanted = append(w.wanted, bytes.Clone(from))
		w.hasWanted.Store(true)
		background.Signal(s.j.d.wakeLoader)
	}
}

// take returns the oldest request, or nil.
func (w *rangeDemand) take() (from []byte) {
	if !w.hasWanted.Load() {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	from, w.wanted = w.wanted[0], w.wanted[1:]
	w.hasWanted.Store(len(w.wanted) > 0)
	return from
}

// loadWantedRange serves one request, and reports whether there was one. It takes the Journal's lock, but not while
// it reads, because it may have to step over many deleted entries. Only one goroutine calls it.
func (s *Shard) loadWantedRange() bool {
	from := s.demand.take()
	if from == nil {
		return false
	}
	if l, to, count := s.beginRangeLoad(from); l != nil {
		s.endRangeLoad(l, s.readRange(l, to, count))
	}
	return true
}

// beginRangeLoad returns a load of up to count entries in [from, to), or nil if it is not worth making.
func (s *Shard) beginRangeLoad(from []byte) (l *rangeLoad, to []byte, count int) {
	s.j.Lock()
	defer s.j.Unlock()
	i, isInside := s.rangeAfter(from)
	if isInside || s.complete || s.removed || s.damage != nil || s.appendOnly != nil {
		return nil, nil, 0
	}
	d := s.j.d
	count = int(d.opts.Limit / rangeShare / rangeEntryBytes / (d.ranges.Load() + 1))
	if i > 0 && bytes.Equal(s.ranges[i-1].to, from) {
		if count = min(max(count, minRangeLoad), maxRangeLoad); s.hasLiveEntries(s.ranges[i-1], maxLoadsPerRange*count) {
			s.ranges[i-1].isFull.Store(true)
			return nil, nil, 0
		}
	} else if count = min(count, minRangeLoad); count < minRangeLoad && d.ranges.Load() > 0 {
		return nil, nil, 0 // the directory has too many ranges
	}
	if to = s.spans[1].to[:len(s.spans[1].to)-1]; i < len(s.ranges) {
		to = s.ranges[i].from
	}
	s.rangeLoad = &rangeLoad{from: from, to: to, deleted: map[string]bool{}}
	return s.rangeLoad, to, max(count, 1)
}

// hasLiveEntries reports whether memory has at least so many entries of a range that does not end with the shard.
func (s *Shard) hasLiveEntries(r *loadedRange, count int) bool {
	return !s.entries.walk(s.entries.root, r.from, r.to, false, func(x ref) bool {
		if s.arena.record(x).valueLen() > 0 {
			count--
		}
		return count > 0
	})
}

// readRange reads about count stored entries of a load that ends at to. It returns the key before which it has
// read all, or nil after an error. The readers of those entries meet that error themselves.
func (s *Shard) readRange(l *rangeLoad, to []byte, count int) (end []byte) {
	it, err := s.j.d.iterBetween(keys.AppendEnd(bytes.Clone(l.from)), keys.AppendEnd(bytes.Clone(to)))
	if err != nil {
		return nil
	}
	l.entries, end, err = readNewest(it, count*(itemBytes+rangeEntryBytes/2))
	switch {
	case errors.Join(err, it.Close()) != nil:
		return nil
	case end == nil:
		return to
	}
	return end
}

// endRangeLoad adds the entries before end to memory, as far as they are still current.
func (s *Shard) endRangeLoad(l *rangeLoad, end []byte) {
	s.j.Lock()
	defer s.j.Unlock()
	if s.rangeLoad != l {
		return // the shard has lost its memory meanwhile
	}
	if s.rangeLoad = nil; bytes.Compare(l.to, end) < 0 {
		end = l.to
	}
	if bytes.Compare(l.from, end) >= 0 {
		return
	}
	defer s.plan()
	defer s.account()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range l.entries {
		if key := v.key(); bytes.Compare(key, end) < 0 && !l.deleted[string(key)] {
			s.addCopy(v)
		}
	}
	i, _ := s.rangeAfter(l.from)
	if i == 0 || !bytes.Equal(s.ranges[i-1].to, l.from) {
		s.ranges, i = slices.Insert(s.ranges, i, &loadedRange{from: l.from}), i+1
		s.j.d.ranges.Add(1)
	}
	// Older versions and tombstones were left out, also below the keys that memory had already.
	r := s.ranges[i-1]
	r.to, r.floor = end, s.newest
	r.isUsed.Store(true)
}

// noteDeleted is called when the tombstone of a key leaves memory. A running load may have read the key before that.
func (s *Shard) noteDeleted(key []byte) {
	if l := s.rangeLoad; l != nil && l.has(key) {
		l.deleted[string(key)] = true
	}
	if i, isInside := s.rangeAfter(key); isInside {
		s.ranges[i].isFull.Store(false)
	}
}

func (l *rangeLoad) has(key []byte) bool {
	return bytes.Compare(l.from, key) <= 0 && bytes.Compare(key, l.to) < 0
}

// noteEvicted ends the range that has a key, because the key leaves memory. The beginning of the range stays, so
// that its readers still skip the entries that they have consumed. mu is held.
func (s *Shard) noteEvicted(key []byte) {
	if l := s.rangeLoad; l != nil && l.has(key) {
		l.to = bytes.Clone(key)
	}
	if i, isInside := s.rangeAfter(key); isInside {
		s.ranges[i].to = bytes.Clone(key)
		s.ranges[i].isFull.Store(false)
		s.dropRanges(func(r *loadedRange) bool { return bytes.Equal(r.from, r.to) })
	}
}

// dropRanges forgets some ranges. Their entries stay in memory until the next eviction. mu is held.
func (s *Shard) dropRanges(isDropped func(*loadedRange) bool) {
	before := len(s.ranges)
	s.ranges = slices.DeleteFunc(s.ranges, isDropped)
	s.j.d.ranges.Add(int64(len(s.ranges) - before))
}

// dropAllRanges also abandons a running load. The Journal is locked, and mu is held.
func (s *Shard) dropAllRanges() {
	s.rangeLoad = nil
	s.dropRanges(func(*loadedRange) bool { return true })
}

// dropUnusedRanges forgets the ranges that have not been read since the last call.
func (s *Shard) dropUnusedRanges() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropRanges(func(r *loadedRange) bool { return !r.isUsed.Swap(false) })
}
