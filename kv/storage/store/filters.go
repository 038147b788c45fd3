package store

import (
	"context"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dejaq/fasti/kv/base/background"
)

// A table's Bloom filter is one block of up to a few megabytes. It saves reading a data block of 8 KiB,
// so it pays only while it stays in the cache. The last level has most filters. Once those are too large,
// the store ignores IterOptions.UseL6Filters.

const (
	// filterCheckInterval is the least time between two measurements of the filters.
	filterCheckInterval = time.Minute
	// A measurement opens every table, which takes long in a large store.
	filterDutyCycle = 0.001
)

// checkFilters is the job that keeps skipsLastFilters current.
func (s *Store) checkFilters(ctx context.Context) {
	if !background.IsResting(ctx) {
		began := time.Now()
		s.measureFilters()
		background.Charge(ctx, time.Since(began))
	}
}

func (s *Store) measureFilters() {
	limit := (s.CacheBytes() - s.opts.Cache.total.Load()) / 2 // memtables and other blocks need the rest
	if levels := s.Metrics().Levels; levels[len(levels)-1].TablesSize <= limit {
		s.skipsLastFilters.Store(false)
		return
	}
	levels, err := s.db.SSTables(pebble.WithProperties())
	if err != nil {
		return // either setting gives the right answers
	}
	var size uint64
	for _, t := range levels[len(levels)-1] {
		size += t.Properties.NumEntries * filterBits / 8 // virtual tables have no FilterSize
	}
	s.skipsLastFilters.Store(size > uint64(limit))
}

// withUsefulFilters returns the options with which an iterator is opened. It does not change o.
func (s *Store) withUsefulFilters(o *IterOptions) *IterOptions {
	if o == nil || !o.UseL6Filters || !s.skipsLastFilters.Load() {
		return o
	}
	without := *o
	without.UseL6Filters = false
	return &without
}

// liveReader is the Reader of a store's changing state.
type liveReader struct {
	*pebble.DB
	s *Store
}

// NewIter implements Reader.
func (l *liveReader) NewIter(o *IterOptions) (*Iterator, error) {
	return l.DB.NewIter(l.s.withUsefulFilters(o))
}
