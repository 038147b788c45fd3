package mvcc

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/schema"
)

// A range becomes a gap only after its tombstones have been collected, which takes about a tenth of a second. In
// that time a busy queue deletes thousands of index entries at its head, and each lease would pass them all. So
// a second set of Gaps has the ranges in which the newest version of every key is a tombstone. They are
// watched and cut like the others. They hide nothing from a read at or above their newest tombstone, and older
// reads ignore them.

// TrackDeleted makes g also know ranges of deleted keys, and returns those. look is as for NewGaps.
// It must be called before g is used.
func (g *Gaps) TrackDeleted(look func(from, to []byte)) *Gaps {
	g.deleted = NewGaps(look)
	return g.deleted
}

// FindDeleted returns how far the keys from the start of a range are deleted, and the timestamp of their newest
// tombstone. After an error, end is from.
func FindDeleted(r store.Reader, from, to []byte) (end []byte, since schema.Timestamp, _ error) {
	it, err := r.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return from, 0, err
	}
	end = to
	for ok := it.First(); ok; ok = it.NextPrefix() {
		key := it.Key()
		n := len(key) - keys.VersionLen
		var value []byte
		if value, err = it.ValueAndErr(); err != nil || len(value) > 0 {
			end = keys.AppendEnd(bytes.Clone(key[:n]))
			break
		}
		since = max(since, schema.Timestamp(binary.BigEndian.Uint64(key[n+1:])))
	}
	if err = errors.Join(err, it.Close()); err != nil {
		return from, 0, err
	}
	return end, since, nil
}

// tombstoneRun counts the deleted entries that a Scanner has passed in a row, from a bound on.
type tombstoneRun struct {
	from  []byte
	count int
}

// passTombstone is pass for a deleted entry or row. It steps over a range that is known to be deleted.
func (s *Scanner) passTombstone() {
	if s.gaps == nil || s.gaps.deleted == nil || s.it != s.stored {
		s.pass()
		return
	}
	s.edge = keys.AppendEnd(append(s.edge[:0], s.last...))
	if to := s.gaps.deleted.afterAt(s.edge, s.at); !bytes.Equal(to, s.edge) {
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
		if to := keys.AppendEnd(bytes.Clone(s.last)); bytes.Compare(s.run.from, to) < 0 {
			s.gaps.deleted.look(bytes.Clone(s.run.from), to)
		}
	}
	s.run.count = 0
}
