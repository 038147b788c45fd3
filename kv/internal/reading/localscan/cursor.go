package localscan

import (
	"fmt"

	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/vector"
)

// cursor returns the index entries of some units. A merge can also return their rows.
type cursor interface {
	fmt.Stringer
	// seek starts on units, as read.Source.Seek does.
	seek(units []read.Unit) error
	// next returns the next store key and its value, which are valid until the next call. ok is false
	// at the end.
	next() (key, value []byte, ok bool, err error)
	// batchSize returns how many keys the caller should take for its next morsel.
	batchSize() int
	close() error
}

// newCursor returns a cursor over the scan's index. If it has none, the cursor merges its rows.
func (s *Scan) newCursor() (cursor, error) {
	switch {
	case s.index == nil:
		rows, err := s.newRowScanner()
		if err != nil {
			return nil, err
		}
		return new(newMerge(s, rows, nil)), nil
	case s.index.index.Inverted:
		return &termReader{scan: s}, nil
	}
	entries, err := s.newEntryScanner()
	if err != nil {
		return nil, err
	}
	filter := newEntryFilter(s)
	entries.FilterTails(filter.tailFilter())
	if s.spec.Order.Merges() {
		return new(newMerge(s, entries, filter)), nil
	}
	return &rangeCursor{s, entries, filter}, nil
}

func (s *Scan) newEntryScanner() (*mvcc.Scanner, error) {
	entries, err := mvcc.NewScanner(s.snap, s.codec, s.at, true)
	if err == nil {
		entries.ExpectDeletions()
	}
	return entries, err
}

// seekEntries moves a scanner to the index entries of a unit, including the transaction's own.
func (s *Scan) seekEntries(entries *mvcc.Scanner, u *read.Unit) error {
	own, err := s.index.own[u.Group].Overlay(&s.cache, s.snap, u)
	if err == nil {
		entries.Seek(u.From, u.To, own)
	}
	return err
}

// rangeCursor reads the entries of one range at a time.
type rangeCursor struct {
	scan    *Scan
	entries *mvcc.Scanner
	filter  *entryFilter // nil for none
}

func (c *rangeCursor) String() string { return "ranges" }

func (c *rangeCursor) seek(units []read.Unit) error { return c.scan.seekEntries(c.entries, &units[0]) }

func (c *rangeCursor) next() (key, value []byte, ok bool, err error) {
	return c.filter.next(c.entries, false)
}

func (c *rangeCursor) batchSize() int { return vector.MaxRows }

func (c *rangeCursor) close() error { return c.entries.Close() }
