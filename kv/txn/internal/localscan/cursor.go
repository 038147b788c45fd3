package localscan

import (
	"fmt"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/packedindex"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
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

// keyScanner returns the keys of one range at a time, as mvcc.Scanner does.
type keyScanner interface {
	Seek(from, to []byte, own *mvcc.Overlay)
	SeekLast(from, to []byte, own *mvcc.Overlay)
	NextEntry() (key, value []byte, ok bool, err error)
	PrevEntry() (key, value []byte, ok bool, err error)
	SkipEntries(limit int, reject func(key []byte) bool) (skipped int)
	SkipTo(from []byte)
	Close() error
}

// newCursor returns a cursor over the scan's index. If it has none, the cursor merges its rows. Unless
// needsRowKeys is set, it may cut the entries short after their values.
func (s *Scan) newCursor(needsRowKeys bool) (cursor, error) {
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
	filter := newEntryFilter(s)
	entries, err := s.newKeyScanner(filter, needsRowKeys)
	if err != nil {
		return nil, err
	}
	if s.spec.Order.Merges() {
		return new(newMerge(s, entries, filter)), nil
	}
	return &rangeCursor{s, entries, filter}, nil
}

// newKeyScanner returns a scanner of the stored and the packed entries of the scan's index. It may leave
// out those that fail the filter, which may be nil.
func (s *Scan) newKeyScanner(filter *entryFilter, needsRowKeys bool) (keyScanner, error) {
	stored, err := s.newEntryScanner()
	if err != nil {
		return nil, err
	}
	stored.FilterTails(filter.tailFilter())
	x := s.index.index.Index
	if !packedindex.CanPack(s.spec.Table, x) {
		return stored, nil
	}
	all := packedindex.NewScanner(s.ctx, packedindex.Index{Table: s.spec.Table, Index: x, View: s.snap, At: s.at, Codec: s.codec}, stored)
	all.Host, all.IsMerging = s.env.Host, s.spec.Order.Merges()
	if s.env.Data.Cache().Allows(optimization.ConsumedEntries) {
		all.Consumed = &s.env.consumed
	}
	all.WantsOnlyValues = !needsRowKeys && filter == nil && !all.IsMerging
	return all, nil
}

func (s *Scan) newEntryScanner() (*mvcc.Scanner, error) {
	entries, err := mvcc.BorrowScanner(s.snap, s.codec, s.at, true)
	if err == nil {
		entries.ExpectDeletions()
	}
	return entries, err
}

// seekEntries moves a scanner to the index entries of a unit, including the transaction's own.
func (s *Scan) seekEntries(entries keyScanner, u *read.Unit) error {
	own, err := s.index.own[u.Group].Overlay(&s.cache, s.snap, u)
	if err == nil {
		entries.Seek(u.From, u.To, own)
	}
	return err
}

// rangeCursor reads the entries of one range at a time.
type rangeCursor struct {
	scan    *Scan
	entries keyScanner
	filter  *entryFilter // nil for none
}

func (c *rangeCursor) String() string { return "ranges" }

func (c *rangeCursor) seek(units []read.Unit) error { return c.scan.seekEntries(c.entries, &units[0]) }

func (c *rangeCursor) next() (key, value []byte, ok bool, err error) {
	return c.filter.next(c.entries, false)
}

func (c *rangeCursor) batchSize() int { return vector.MaxRows }

func (c *rangeCursor) close() error { return c.entries.Close() }
