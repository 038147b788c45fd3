package store

import (
	"context"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/column/vector"
)

// Proving that a series is new takes a seek at a random place of the index, which misses the block
// cache once there are many series. A node that creates many series therefore remembers which hashes exist.

const (
	// filterBits makes a filter take 4 MiB. With a million series, 3 % of the new ones still need a seek.
	filterBits = 1 << 25
	// A filter is built once the node has created minFilterSeries series under one token, and at least
	// 1/filterShare of all. Their seeks have then cost about as much as reading all hashes.
	minFilterSeries, filterShare = 2000, 16
)

// tenure identifies a period in which only this node adds to the table of series.
type tenure struct {
	token      int64
	generation uint64
}

// hashFilter has a bit for the hash of each series, apart from those that a request has claimed.
// It is safe for concurrent use.
type hashFilter struct {
	tenure
	bits []atomic.Uint32
	// isLoaded says that the series from before the filter was created have their bits.
	isLoaded atomic.Bool
}

func (f *hashFilter) add(hash int64) { f.bits[uint32(hash)%filterBits/32].Or(1 << (hash & 31)) }

// excludes reports whether certainly no series has a hash. f may be nil.
func (f *hashFilter) excludes(hash int64) bool {
	return f != nil && f.isLoaded.Load() && f.bits[uint32(hash)%filterBits/32].Load()&(1<<(hash&31)) == 0
}

// filter returns nil if the writer's tenure has no filter.
func (w *writer) filter() *hashFilter {
	if f := w.db.filter.Load(); f != nil && f.tenure == w.tenure {
		return f
	}
	return nil
}

// loadFilter builds the filter if that is worthwhile for a table with so many series.
func (w *writer) loadFilter(ctx context.Context, series int64) error {
	var f *hashFilter
	w.db.mu.Lock()
	if w.db.createdIn != w.tenure {
		w.db.createdIn, w.db.created = w.tenure, 0
		w.db.filter.Store(nil)
	}
	if w.filter() == nil && w.db.created >= max(minFilterSeries, series/filterShare) {
		f = &hashFilter{tenure: w.tenure, bits: make([]atomic.Uint32, filterBits/32)}
		w.db.filter.Store(f)
		w.db.created = 0 // a scan that fails is not repeated at once
	}
	w.db.created += w.created
	w.db.mu.Unlock()
	if f == nil {
		return nil
	}
	// The scan sees the requests that have committed by now, and all later ones see the filter.
	err := w.conn.Scan(ctx, "SELECT hash FROM prometheus.series", nil, func(columns []*vector.Vector) error {
		for i := range columns[0].Len {
			f.add(columns[0].Int(i))
		}
		return nil
	})
	if f.isLoaded.Store(err == nil); err != nil {
		w.db.filter.CompareAndSwap(f, nil)
	}
	return err
}

// addToFilter must run after the commit, and before the claim ends.
func (w *writer) addToFilter() {
	if f := w.filter(); f != nil {
		for _, hash := range w.createdHashes {
			f.add(int64(hash))
		}
	}
}
