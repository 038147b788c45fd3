package mvcc

import (
	"bytes"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/store"
)

// This file merges the versions in the directory with those in the store.

// A scan reads firstBatch versions from the directory, and then twice as many each time.
const firstBatch, largestBatch = 16, 512

// cursor is the position of a Scanner: a store.Iterator or a mergedCursor.
type cursor interface {
	Key() []byte
	ValueAndErr() ([]byte, error)
	Next() bool
	NextPrefix() bool
	Prev() bool
	Error() error
}

// openStore makes sure that s.stored is an iterator for the shards outside the directory.
func (s *Scanner) openStore() (err error) {
	if s.stored == nil {
		s.stored, err = s.reader.NewIter(&filtered)
	}
	return err
}

// useStore moves the Scanner to the store. If that fails, its range ends with the error.
func (s *Scanner) useStore() bool {
	if err := s.openStore(); err != nil {
		s.endWith(err)
		return false
	}
	s.it = s.stored
	return true
}

// endWith ends the current range with an error.
func (s *Scanner) endWith(err error) { s.merged.err, s.it, s.valid = err, &s.merged, false }

// dropStaleIterators closes the iterators that may lack the rows of a shard which has left the directory.
func (s *Scanner) dropStaleIterators() {
	if s.packed == nil && s.dir.Changed() {
		_ = s.closeStore() // their errors have been returned by the reads that met them
	}
}

// isMerged reports whether the current range is read through the mergedCursor.
func (s *Scanner) isMerged() bool { return s.it == &s.merged }

// insideDirectory reports whether a range lies within one shard of the directory, and so has no parts.
func (s *Scanner) insideDirectory(from, to []byte) bool {
	shard, start, end := s.dir.Overlap(from, to, false)
	s.dropStaleIterators()
	return shard != nil && bytes.Equal(start, from) && bytes.Equal(end, to)
}

// seekMerged begins a range, unless none of its shards is in the directory.
func (s *Scanner) seekMerged(from, to []byte, backward bool) bool {
	shard, _, _ := s.dir.Overlap(from, to, backward)
	if s.dropStaleIterators(); shard == nil {
		s.missed(from)
		return false
	}
	c := &s.merged
	c.reset()
	c.from, c.to, c.rest.Backward = from, to, backward
	s.it, s.valid = c, c.position()
	return true
}

// seekDirectoryKey begins the range of one key, unless its shard is not in the directory.
func (s *Scanner) seekDirectoryKey(key []byte) bool {
	a, err := s.dir.Get(key, &s.query)
	switch c := &s.merged; {
	case err != nil:
		s.endWith(err)
	case !a.InDirectory:
		s.dropStaleIterators()
		s.missed(key)
		return false
	case a.Stored != nil:
		a.Stored.SetBounds(nil, nil)
		s.it, s.valid = a.Stored, s.dir.SeekStored(key, s.at)
	default:
		c.reset()
		c.batch = append(c.batch, a.Version)
		s.it, s.valid = c, a.Version.TS() != 0
	}
	return true
}

// missed reports to the directory a seek in the store, and the steps since the previous one. Reads
// count only for regular tables. The shards of the others are better off as columns.
func (s *Scanner) missed(key []byte) {
	if d := s.dir.Directory(); d != nil && s.codec != nil && !s.codec.table.Sliced() && len(key) >= keys.RowOffset {
		s.reportSteps()
		s.missedShard = append(s.missedShard[:0], key[:keys.RowOffset]...)
		d.Missed(key, directory.SeekWork, false)
	}
}

func (s *Scanner) reportSteps() {
	if s.stored == nil || len(s.missedShard) == 0 {
		return
	}
	stats := s.stored.Stats()
	steps := stats.ForwardStepCount[store.InternalIterCall] + stats.ReverseStepCount[store.InternalIterCall]
	if steps-s.reportedSteps >= directory.SeekWork {
		s.dir.Directory().Missed(s.missedShard, steps-s.reportedSteps, false)
		s.reportedSteps = steps
	}
}

// mergedCursor is a cursor in a range with shards of the directory. It has only the version that
// decides each key. It reads the range in windows: a batch of versions from memory, and the stored
// versions between the same bounds if they are needed. Other shards are windows without a batch.
type mergedCursor struct {
	scanner  *Scanner
	from, to []byte          // the part of the range beyond the current shard
	rest     directory.Range // the part of the current shard beyond the window

	batch []directory.Version
	next  int // the position in batch
	size  int // of the next batch

	below   *Scanner // reads the stored versions, with an iterator that it does not own
	merging bool     // below has not reached the end of the window
	// Going forward, below reads on to the end of the shard's range, because a seek for each window would search
	// all levels of the store again. windowEnd is nil in the last window. belowAsOf is the Range.StoredAsOf
	// with which below can go on, or 0.
	windowEnd []byte
	belowAsOf uint64

	onStore bool   // the cursor is at the version of below
	steps   int    // of below in this window
	passed  int    // the stored keys of the whole range
	key     []byte // that version's store key, when reading backward
	err     error
}

func (c *mergedCursor) reset() {
	c.from, c.to, c.rest.Done = nil, nil, true
	c.batch, c.next, c.size = c.batch[:0], 0, firstBatch
	c.merging, c.onStore, c.passed, c.err = false, false, 0, nil
}

// position moves the cursor to the next key of either source, and reports whether there is one.
func (c *mergedCursor) position() bool {
	for {
		key := c.peekStored()
		switch c.onStore = key != nil; {
		case c.err != nil:
			return false
		case c.next < len(c.batch) && key != nil:
			own := c.batch[c.next].Key()
			order := bytes.Compare(key, own[:len(own)-keys.VersionLen])
			if c.onStore = order != 0 && order < 0 != c.rest.Backward; order == 0 {
				c.passStored() // memory has the newer version
			}
			return true
		case c.next < len(c.batch) || key != nil:
			return true
		case !c.nextWindow():
			return false
		}
	}
}

// peekStored returns the window's next stored key without its suffix, or nil.
func (c *mergedCursor) peekStored() []byte {
	if !c.merging {
		return nil
	}
	b := c.below
	if c.rest.Backward {
		if c.merging, c.err = b.prevRow(); c.merging {
			c.key = keys.AppendVersion(append(c.key[:0], b.last...), max(b.at, 1))
			return b.last
		}
	} else if c.merging, c.err = b.nextRow(); c.merging {
		key := b.stored.Key()
		key = key[:len(key)-keys.VersionLen]
		if c.merging = c.windowEnd == nil || bytes.Compare(key, c.windowEnd) < 0; c.merging {
			return key
		}
	}
	return nil
}

func (c *mergedCursor) passStored() {
	b := c.below
	if c.steps++; c.steps%largestBatch == 0 {
		c.reportWork(largestBatch)
	}
	if b.held = false; !c.rest.Backward {
		key := b.stored.Key()
		if c.passed++; c.passed < largestBatch && c.rest.Shard != nil { // a long scan would only replace its own notes
			c.scanner.dir.NoteScanned(key)
		}
		b.last = append(b.last[:0], key[:len(key)-keys.VersionLen]...)
		b.pass()
	}
}

// reportWork counts work in the store towards loading the current shard.
func (c *mergedCursor) reportWork(work int) {
	if c.rest.Shard != nil {
		c.scanner.dir.Directory().Missed(c.rest.From, work, false)
	}
}

// nextWindow reports false at the end of the range.
func (c *mergedCursor) nextWindow() bool {
	s, r := c.scanner, &c.rest
	if c.batch, c.next, c.windowEnd = c.batch[:0], 0, nil; r.Done {
		c.belowAsOf = 0
		if bytes.Compare(c.from, c.to) >= 0 {
			return false
		}
		if c.nextShard(); r.Shard == nil {
			if c.err = s.openStore(); c.err == nil {
				c.mergeStored(s.stored, r.From, r.To)
			}
			return true
		}
	}
	from, to := r.From, r.To
	var stored *store.Iterator
	c.batch, stored, c.err = s.dir.Read(c.batch, r, &s.query, c.size)
	if c.size = min(2*c.size, largestBatch); stored == nil || c.err != nil {
		c.belowAsOf = 0
		return true
	}
	if !r.Done && r.Backward {
		from = r.To
	} else if !r.Done {
		c.windowEnd = r.From[:len(r.From)-1]
	}
	if !r.Backward && c.belowAsOf == r.StoredAsOf {
		c.merging = true
		return true
	}
	c.belowAsOf = r.StoredAsOf
	c.reportWork(directory.SeekWork)
	c.mergeStored(stored, from, to)
	return true
}

// nextShard moves the next shard of the directory from the range into rest, or else the keys before it.
func (c *mergedCursor) nextShard() {
	s, r := c.scanner, &c.rest
	r.Shard, r.From, r.To = s.dir.Overlap(c.from, c.to, r.Backward)
	r.IsResumed = false
	switch s.dropStaleIterators(); {
	case r.Shard == nil:
		r.From, r.To = c.from, c.to
	case r.Backward && !bytes.Equal(r.To, c.to):
		r.Shard, r.From, r.To = nil, r.To, c.to
	case !r.Backward && !bytes.Equal(r.From, c.from):
		r.Shard, r.From, r.To = nil, c.from, r.From
	}
	if r.Done = r.Shard == nil; r.Backward {
		c.to = r.From
	} else {
		c.from = r.To
	}
}

func (c *mergedCursor) mergeStored(it *store.Iterator, from, to []byte) {
	if c.below == nil {
		c.below = &Scanner{at: c.scanner.at}
	}
	c.below.stored, c.below.gaps, c.below.deleted, c.merging = it, c.scanner.gaps, c.scanner.deleted, true
	if c.rest.Shard != nil && c.rest.HasLeft {
		// Its rows were stored after the reader's snapshot, and may have been packed since. The gaps from
		// before and from now could then both cover them.
		c.below.gaps, c.below.deleted = knownGaps{}, knownGaps{}
	}
	if c.rest.Backward {
		c.below.SeekLast(from, to, nil)
	} else {
		c.below.seek(from, to, nil)
	}
}

func (c *mergedCursor) Key() []byte {
	switch {
	case !c.onStore:
		return c.batch[c.next].Key()
	case c.rest.Backward:
		return c.key
	}
	return c.below.stored.Key()
}

func (c *mergedCursor) ValueAndErr() ([]byte, error) {
	switch {
	case !c.onStore:
		s, v := c.scanner, &c.batch[c.next]
		if head, whole := v.Head(); !whole {
			if value := s.heads.shortened(s.codec, head); value != nil {
				return value, nil
			}
		}
		return s.dir.Value(v)
	case c.rest.Backward:
		return c.below.found, nil
	}
	return c.below.stored.ValueAndErr()
}

func (c *mergedCursor) NextPrefix() bool { return c.Next() }
func (c *mergedCursor) Prev() bool       { return c.Next() }
func (c *mergedCursor) Error() error     { return c.err }

func (c *mergedCursor) Next() bool {
	if c.onStore {
		c.passStored()
	} else if c.next++; c.next < len(c.batch) && !c.merging {
		return true
	}
	return c.position()
}
