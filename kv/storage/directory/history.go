package directory

import "github.com/dejaq/fasti/meta/schema"

// While an old snapshot holds the horizon back, superseded versions and tombstones cannot be trimmed.
// This history can leave memory only by being stored, and must later be deleted from the store again,
// which costs more than the commits themselves did. So it stays in memory while it does little harm.

const (
	// History stays in memory for at least minHistory, and for at most maxHistory.
	minHistory, maxHistory = 2 * second, 30 * second
	second                 = schema.Timestamp(1000) << schema.LogicalBits
	// storeWork is how many versions a reader can skip in the time that it takes to store and delete one.
	storeWork = 256
	// A lookup reports the versions that it skips if they are more than shortChain.
	shortChain = 16
	// defaultLongChain is the default of Directory.longChain.
	defaultLongChain = 256
)

// noteSkipped counts versions that a reader has stepped over, such as the tombstones at the head of a queue.
func (s *Shard) noteSkipped(versions int) {
	if versions > 0 {
		s.skipped.Add(int64(versions))
	}
}

// storeHistory moves the oldest history to the store, after an entry has added some versions. It does
// so if the history is too old, if memory is short, or as far as readers have lost the same time to it.
func (s *Shard) storeHistory(added int) error {
	d := s.j.d
	// Storing faster than versions are added is enough, and keeps each commit's wait short.
	for range 1 + 4*added/stepKeys {
		if len(s.untrimmed) == 0 || s.untrimmed[0].ts+minHistory > s.newest {
			s.skipped.Store(0)
			return nil
		}
		age := minHistory
		switch {
		case s.skipped.Load() >= storeWork*stepKeys:
			s.skipped.Add(-storeWork * stepKeys)
		case d.bytes.Load() <= d.loadLimit():
			age = maxHistory
		}
		if _, more, err := s.trimSome(s.newest-min(s.newest, age), storingHistory); err != nil || !more {
			return err
		}
	}
	return nil
}
