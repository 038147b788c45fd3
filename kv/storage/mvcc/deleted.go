package mvcc

import (
	"bytes"

	"github.com/dejaq/fasti/kv/column/keys"
)

// A range becomes a gap only after its tombstones have been collected, which takes about a tenth of a second. In
// that time a busy queue deletes thousands of index entries at its head, and each lease would pass them all. So
// a second gapSet has the ranges in which the newest version of every key is a tombstone. They are
// watched and cut like the others. They hide nothing from a read at or above their newest tombstone, and older
// reads ignore them.

// tombstoneRun counts the deleted entries that a Scanner has passed in a row, from a bound on.
type tombstoneRun struct {
	from  []byte
	count int
}

// passTombstone is pass for a deleted entry or row. It steps over a range that is known to be deleted.
func (s *Scanner) passTombstone() {
	if s.deleted.set == nil || s.it != s.stored {
		s.pass()
		return
	}
	s.edge = keys.AppendEnd(append(s.edge[:0], s.last...))
	if to := s.deleted.after(s.edge, s.at); !bytes.Equal(to, s.edge) {
		// The next run begins where this range ends, so that the two are joined.
		s.run.from, s.run.count = append(s.run.from[:0], to...), 1
		s.valid = s.stored.SeekGE(to)
		return
	}
	if s.run.count++; s.run.count == 1 {
		s.run.from = append(s.run.from[:0], s.edge...)
	}
	s.pass()
}

// endRun notes that the entry in last is live, and has a look taken at a long run of tombstones before it.
func (s *Scanner) endRun() {
	// Each deleted entry still has the version that its tombstone has replaced.
	if s.run.count > 1 && worthGap(2*s.run.count) {
		s.deleted.set.suspect(s.run.from, keys.AppendEnd(bytes.Clone(s.last)))
	}
	s.run.count = 0
}
