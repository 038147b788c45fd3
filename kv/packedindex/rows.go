package packedindex

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sort"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/vector"
)

const (
	// A rowSource keeps about maxSortedBytes of entries, of all shards together. The first pass over a shard
	// keeps firstSortedBytes, because most scans want few entries. Each further pass keeps sortedGrowth times as much.
	maxSortedBytes, firstSortedBytes, sortedGrowth = 32 << 20, 32 << 10, 16
)

// rowSource returns the entries of marked shards that have no valid list, by reading all their rows. It
// keeps what it has sorted, because a scan may come to a shard for many ranges, or for one range many times.
type rowSource struct {
	*encoder
	ctx context.Context
	// keepsAllShards suits a scan that goes back and forth between shards. Others finish one shard at a time.
	keepsAllShards bool
	sorted         map[place]*sortedRange
	sortedBytes    int

	at         place
	entryRange // what is left to return
	want       int
	read       batch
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
		w.maxBytes = max(firstSortedBytes, min(sortedGrowth*old.maxBytes, maxSortedBytes/2/len(r.sorted)))
		r.sortedBytes -= old.bytes()
		delete(r.sorted, r.at)
	}
	if err := r.eachBatch(func() { w.add(&r.read, 0) }); err != nil {
		return nil, err
	}
	s := &sortedRange{entryRange: w.entryRange, maxBytes: w.maxBytes}
	for x := range w.take() {
		s.entries.add(x.entry, x.rowKeyLen)
	}
	if r.sorted == nil || r.sortedBytes > maxSortedBytes {
		r.sorted, r.sortedBytes = map[place]*sortedRange{}, 0
	}
	r.sorted[r.at], r.sortedBytes = s, r.sortedBytes+s.bytes()
	return s, nil
}

// eachBatch puts the entries of all visible rows of the current shard into r.read, and calls visit after each batch.
func (r *rowSource) eachBatch(visit func()) (err error) {
	clear(r.columns) // they may point into the parts of the last pass
	from, to := keys.ShardBounds(r.at.group, r.at.shard)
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
	for parts.Seek(from, to); r.ctx.Err() == nil; visit() {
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

func (r *rowSource) eachMorsel(from, to []byte, visit func()) (err error) {
	rows, err := mvcc.NewScanner(r.View, r.Codec, r.At, true)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	rows.ReadOnly(r.ordinals)
	rows.Seek(from, to, nil)
	for morsel, more := new(mvcc.Morsel), true; more; visit() {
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
