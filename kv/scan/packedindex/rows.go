package packedindex

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sort"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
)

const (
	// A rowSource keeps about maxSortedBytes of entries, of all shards together. The first pass over a shard
	// keeps firstSortedBytes, because most scans want few entries. Each further pass keeps sortedGrowth times as much.
	maxSortedBytes, firstSortedBytes, sortedGrowth = 32 << 20, 32 << 10, 16
)

// rowSource returns the entries of marked shards that have no valid list, by reading all their rows. It
// keeps what it has sorted, because a scan may come to a shard for many ranges, or for one range many times.
type rowSource struct {
	// readShard passes the entries of all visible rows of a shard to visit, in no order.
	readShard func(at place, visit func(*batch)) error
	// maxBytes is maxSortedBytes, except in tests.
	maxBytes int
	// keepsAllShards suits a scan that goes back and forth between shards. Others finish one shard at a time.
	keepsAllShards bool
	sorted         map[place]*sortedRange
	sortedBytes    int

	at         place
	entryRange // what is left to return
	want       int
}

// sortedRange has all entries of a shard in a range, in ascending order.
type sortedRange struct {
	entryRange
	entries  batch
	maxBytes int
}

func (s *sortedRange) bytes() int { return len(s.entries.arena) + pairOverhead*s.entries.len() }

// beginsWith reports whether s has the first entries of a range.
func (s *sortedRange) beginsWith(r *entryRange) bool {
	if r.isBackward {
		return bytes.Compare(s.low, r.high) < 0 && bytes.Compare(r.high, s.high) <= 0
	}
	return s.has(r.low)
}

func (s *sortedRange) countBelow(key []byte) int {
	return sort.Search(s.entries.len(), func(i int) bool { return bytes.Compare(s.entries.entry(i), key) >= 0 })
}

func (r *rowSource) begin(at place, wanted entryRange, firstBatch int) {
	if at != r.at && !r.keepsAllShards {
		r.sorted, r.sortedBytes = nil, 0
	}
	r.at, r.entryRange, r.want = at, wanted, firstBatch
}

// next is listSource.next.
func (r *rowSource) next(dst *batch) (more bool, err error) {
	s := r.sorted[r.at]
	if s == nil || !s.beginsWith(&r.entryRange) {
		if s, err = r.sort(s); err != nil {
			return false, err
		}
	}
	from, to := s.countBelow(r.low), s.countBelow(r.high)
	n := min(to-from, r.want)
	dst.reset()
	for i := range n {
		x := s.entries.spans[from+i]
		if r.isBackward {
			x = s.entries.spans[to-1-i]
		}
		dst.add(s.entries.entryAt(x), x.end-x.rowKey)
	}
	switch {
	case r.isBackward && n < to-from:
		r.high = s.entries.entry(to - n)
	case r.isBackward:
		r.high = s.low
	case n < to-from:
		r.low = s.entries.entry(from + n)
	default:
		r.low = s.high
	}
	r.want = min(2*r.want, pageEntries)
	return !r.isEmpty(), nil
}

// sort makes a pass over the rows of the current shard. old is the result of the pass before, or nil.
func (r *rowSource) sort(old *sortedRange) (*sortedRange, error) {
	w := window{entryRange: entryRange{bytes.Clone(r.low), bytes.Clone(r.high), r.isBackward}, maxBytes: firstSortedBytes}
	if old != nil {
		// The scan has come back, so it will probably also want entries beyond this range.
		if r.isBackward {
			w.low = nil
		} else {
			w.high = afterEntries
		}
		w.maxBytes = sortedGrowth * old.maxBytes
	}
	s := &sortedRange{}
	r.put(r.at, s)
	w.maxBytes = min(w.maxBytes, r.fairShare()/2) // a window holds up to twice its maxBytes
	s.maxBytes = w.maxBytes
	if err := r.readShard(r.at, func(b *batch) { w.add(b, 0) }); err != nil {
		return nil, err
	}
	for x := range w.take() {
		s.entries.add(x.entry, x.rowKeyLen)
	}
	s.entryRange = w.entryRange
	if r.sortedBytes += s.bytes(); r.sortedBytes > r.maxBytes {
		r.dropLargeRanges()
	}
	return s, nil
}

// put replaces the range of a shard by one that has no entries yet.
func (r *rowSource) put(at place, empty *sortedRange) {
	if old := r.sorted[at]; old != nil {
		r.sortedBytes -= old.bytes()
	}
	if r.sorted == nil {
		r.sorted = map[place]*sortedRange{}
	}
	r.sorted[at] = empty
}

// fairShare returns the bytes that a shard may keep if all shards so far keep as many.
func (r *rowSource) fairShare() int { return max(r.maxBytes/len(r.sorted), 2) }

// dropLargeRanges frees the ranges that were sorted while the scan had come to fewer shards. Those shards
// still count for the fair share. Otherwise they would displace each other for as long as the scan lasts.
func (r *rowSource) dropLargeRanges() {
	share := r.fairShare()
	for at, s := range r.sorted {
		if s.bytes() > share {
			r.put(at, &sortedRange{maxBytes: s.maxBytes})
		}
	}
}

// rowReader makes entries of the visible rows of shards.
type rowReader struct {
	*encoder
	ctx  context.Context
	read batch
}

// readShard is rowSource.readShard.
func (r *rowReader) readShard(at place, visit func(*batch)) (err error) {
	clear(r.columns) // they may point into the parts of the last pass
	from, to := keys.ShardBounds(at.group, at.shard)
	parts, err := mvcc.NewParts(r.View, r.At)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, parts.Close()) }()
	isOnlyParts, err := parts.Alone(from, to)
	if err != nil {
		return err
	}
	if !isOnlyParts {
		return r.eachMorsel(from, to, visit)
	}
	// Parts are decoded by column, which is several times faster than a scanner of rows.
	for parts.Seek(from, to); r.ctx.Err() == nil; visit(&r.read) {
		p, err := parts.Next(false)
		if p == nil || err != nil {
			return err
		}
		decode := func(ordinal int, out *vector.Vector) error { return p.Decode(r.Codec, ordinal, 0, p.Rows(), out) }
		if err := r.encodeRows(&r.read, p.Rows(), decode); err != nil {
			return err
		}
	}
	return context.Cause(r.ctx)
}

func (r *rowReader) eachMorsel(from, to []byte, visit func(*batch)) (err error) {
	rows, err := mvcc.NewScanner(r.View, r.Codec, r.At, true)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	rows.ReadOnly(r.ordinals)
	rows.Seek(from, to, nil)
	for morsel, more := new(mvcc.Morsel), true; more; visit(&r.read) {
		morsel.Reset()
		if more, err = rows.Fill(morsel); err == nil {
			err = r.encodeMorsel(&r.read, morsel)
		}
		if err := cmp.Or(err, context.Cause(r.ctx)); err != nil {
			return err
		}
	}
	return nil
}
