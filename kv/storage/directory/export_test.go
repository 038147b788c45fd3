package directory

import (
	"bytes"

	"github.com/dejaq/fasti/kv/column/keys"
)

// These methods let tests choose the maintenance that the policy would otherwise choose.

// Begin starts a sweep over a share of the journal in mode 0, 1 or 2, or a load in mode 3.
func (s *Shard) Begin(mode int, share float64) {
	if mode > int(evicting) {
		s.sweep, s.loading = nil, new(cursor)
		return
	}
	s.beginSweep(sweepMode(mode), s.first+uint64(share*float64(s.next-s.first)))
}

// Step does one step of maintenance, and reports whether there is more to do.
func (s *Shard) Step() (bool, error) {
	err := s.step()
	if s.appendOnly != nil {
		return s.appendOnly.isRebuilding, err
	}
	s.LoadWantedRanges()
	isBuilding := s.buildSome()
	return s.sweep != nil || s.loading != nil || isBuilding, err
}

// Tick lets ten seconds pass.
func (s *Shard) Tick() error { return s.tick() }

// Hurry makes the next commit store the shard's history, and makes the cleaner store short chains too.
func (s *Shard) Hurry() {
	s.noteSkipped(1 << 30)
	s.j.d.longChain = 3
}

// BeginFilter starts to build a filter that is large enough for any test.
func (s *Shard) BeginFilter() {
	s.dropFilters()
	for span := range s.stored {
		s.beginFilter(span, 256)
	}
}

// ReadForFilter lets the unfinished filter of the rows read all that the store has so far.
func (s *Shard) ReadForFilter() {
	b := s.stored[0].building
	_ = s.addStoredKeys(b)
	b.cursor = cursor{from: append(s.id.appendPrefix(nil, keys.KindRow), 0xff)}
}

// Sweep takes one step of the sweep.
func (s *Shard) Sweep() error { return s.sweepSome() }

// Searches returns how often the store has been searched for a key since the last call or eviction.
func (s *Shard) Searches() int { return int(s.missed.Swap(0) / SeekWork) }

// Limit returns the most bytes of all shards.
func (d *Directory) Limit() int64 { return d.opts.Limit }

// Evict starts the eviction that the policy would start.
func (s *Shard) Evict() { s.beginEviction() }

// SetSlack makes journals short, and checkpoints frequent.
func (d *Directory) SetSlack(bytes int64) { d.maxSlack = bytes }

// IsAppendOnly reports whether the shard has to be rebuilt before it can be read.
func (s *Shard) IsAppendOnly() bool { return s.appendOnly != nil }

// EndPauses lets the shard take part in checkpoints although it has just been rebuilt, or has had a late commit.
func (s *Shard) EndPauses() { s.policy.inMemoryUntil, s.policy.lateUntil = 0, 0 }

// IsSweeping reports whether pages are about to be deleted.
func (s *Shard) IsSweeping() bool { return s.sweep != nil }

// BeginRangeLoad reads about count entries from a key on, or from the end of the loaded range that has that key. The
// result adds them to memory.
func (s *Shard) BeginRangeLoad(from []byte, count int) (end func()) {
	if i, isInside := s.rangeAfter(from); isInside {
		from = s.ranges[i].to
	}
	if s.rangeLoad != nil || !bytes.HasPrefix(from, s.spans[1].from[:keys.RowOffset]) {
		return func() {}
	}
	l, to, _ := s.beginRangeLoad(from)
	if l == nil {
		return func() {}
	}
	reached := s.readRange(l, to, count)
	return func() { s.endRangeLoad(l, reached) }
}

// LoadWantedRanges serves the requests of readers.
func (s *Shard) LoadWantedRanges() {
	for more := true; more; {
		more = s.loadWantedRange()
	}
}

// Ranges returns the number of loaded ranges.
func (d *Directory) Ranges() int { return int(d.ranges.Load()) }

// KeptSlices is how many shards a Journal may have before empty slices have to leave.
const KeptSlices = keptSlices
