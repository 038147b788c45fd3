package mvcc

import (
	"bytes"
	"encoding/binary"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
)

// SeekLast begins the range that Seek does at its end, for PrevEntry.
func (s *Scanner) SeekLast(from, to []byte, o *Overlay) {
	s.last, s.held = s.last[:0], false
	s.overlay, s.next = o, len(o.Entries())
	if s.seekMerged(from, to, true) || !s.useStore() {
		return
	}
	if to = s.gaps.before(to); bytes.Compare(from, to) > 0 {
		to = from
	}
	s.stored.SetBounds(from, to)
	var before int
	if s.gaps.set != nil {
		before = s.stored.Stats().ReverseStepCount[store.InternalIterCall]
	}
	if s.valid = s.stored.Last(); s.gaps.set != nil && worthGap(s.stored.Stats().ReverseStepCount[store.InternalIterCall]-before) {
		if s.valid {
			key := s.it.Key()
			from = keys.AppendAfter(nil, key[:len(key)-keys.VersionLen])
		}
		s.gaps.set.suspect(from, to)
	}
}

// PrevEntry is NextEntry from the end of the range to its beginning.
func (s *Scanner) PrevEntry() (key, value []byte, ok bool, err error) {
	for {
		stored, err := s.prevRow()
		if err != nil {
			return nil, nil, false, err
		}
		switch {
		case s.next > 0 && (!stored || bytes.Compare(s.overlay.entries[s.next-1].Key, s.last) >= 0):
			s.next--
			e := &s.overlay.entries[s.next]
			key, value = e.Key, e.Value
			if stored && bytes.Equal(key, s.last) {
				s.held = false
			}
		case stored:
			key, value = s.last, s.found
			s.held = false
		default:
			return nil, nil, false, nil
		}
		if len(value) > 0 {
			return key, value, true, nil
		}
	}
}

// prevRow holds the row before the one that was held last in last and found, until
// held is reset; ok is false when there is none.
func (s *Scanner) prevRow() (ok bool, err error) {
	for !s.held && s.valid {
		key := s.it.Key()
		n := len(key) - keys.VersionLen
		if n <= keys.RowOffset {
			return false, &CorruptError{0, "row key without version"}
		}
		s.last = append(s.last[:0], key[:n]...)
		// From the oldest version to the newest: the last one that counts decides.
		for s.valid {
			if key = s.it.Key(); len(key) != n+keys.VersionLen || !bytes.Equal(key[:n], s.last) {
				break
			}
			if binary.BigEndian.Uint64(key[n+1:]) <= uint64(s.at) {
				v, err := s.it.ValueAndErr()
				if err != nil {
					return false, err
				}
				s.found, s.held = append(s.found[:0], v...), true
			}
			s.valid = s.it.Prev()
		}
	}
	if s.held {
		return true, nil
	}
	return false, s.it.Error()
}

// Add appends a row that NextEntry or PrevEntry has returned to m, unless it is a
// stub.
func (s *Scanner) Add(m *Morsel, key, value []byte) error {
	m.scan(s.codec, s.keys)
	return s.add(m, key, value)
}
