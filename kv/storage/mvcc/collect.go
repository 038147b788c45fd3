package mvcc

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Collector finds versions that no read at or above a timestamp can see: those older
// than the newest one at or below it, and that one too when it is a tombstone. It
// sees the store as it was when it was made. A tombstone over a row of a part stays until all
// rows of the part have versions: then the part goes, with its tombstones, unless a segment has the rows.
type Collector struct {
	// Yield, unless nil, is called by Range after every yieldVersions.
	Yield func()

	at     schema.Timestamp
	done   schema.Timestamp
	reader *View
	it     *store.Iterator
	key    []byte
	last   []byte // Range: the row of the version under the iterator

	parts *Parts
	// judged is the first row of the part that was looked at last.
	judged  []byte
	changed []uint16
}

// yieldVersions take about a tenth of a millisecond.
const yieldVersions = 128

// NewCollector returns a Collector over r for reads at or above at; what such reads at or above
// done do not need has gone before. The caller closes it.
func NewCollector(r *View, at, done schema.Timestamp) (*Collector, error) {
	it, err := r.NewIter(&filtered)
	if err != nil {
		return nil, err
	}
	parts, err := NewParts(r, at)
	if err != nil {
		return nil, errors.Join(err, it.Close())
	}
	return &Collector{at: at, done: done, reader: r, it: it, parts: parts}, nil
}

// SetDone replaces the done of NewCollector for the following keys.
func (c *Collector) SetDone(done schema.Timestamp) { c.done = done }

// Close releases the Collector.
func (c *Collector) Close() error { return errors.Join(c.parts.Close(), c.it.Close()) }

// Key adds to b the removal of what is dead of one key, a locator or the store key of
// an index's entry, and returns how many versions that are.
func (c *Collector) Key(b *store.Batch, key []byte) (removed int, err error) {
	c.it.SetBounds(nil, nil)
	c.key = keys.AppendVersion(append(c.key[:0], key...), max(c.at, 1))
	kept := false // a part keeps the newest version, a tombstone, and may have kept earlier ones
	// In a prefix's iteration the versions of this key alone follow.
	for ok, first := c.it.SeekPrefixGE(c.key), true; ok; ok, first = c.it.Next(), false {
		last := binary.BigEndian.Uint64(c.it.Key()[len(key)+1:]) <= uint64(c.done)
		n, err := c.judge(b, first)
		if removed += n; err == nil && first && n == 0 {
			var v []byte
			v, err = c.it.ValueAndErr()
			kept = len(v) == 0
		}
		if err != nil || last && !kept {
			// Behind it there are only removed versions, maybe thousands of them.
			return removed, err
		}
	}
	return removed, c.it.Error()
}

// judge removes the version under the iterator, which is at or below c.at, if it is dead:
// first, that it is the newest of those. It returns how many versions went.
func (c *Collector) judge(b *store.Batch, first bool) (removed int, err error) {
	key := c.it.Key()
	if first {
		part, err := c.partOf(key[:len(key)-keys.VersionLen])
		if err != nil {
			return 0, err
		}
		if part != nil {
			return c.judgePart(b, part)
		}
		if v, err := c.it.ValueAndErr(); err != nil || len(v) > 0 {
			return 0, err
		}
	}
	return 1, b.Delete(key, nil)
}

// partOf returns the part that has the row with a locator, nil if there is none.
func (c *Collector) partOf(locator []byte) (*Part, error) {
	if locator[kindOffset] != byte(keys.KindRow) {
		return nil, nil
	}
	// No new row gets an ID within the range of a part (M4), so the segment need not be searched.
	part, err := c.parts.around(locator)
	if part == nil || part.Sealed() && len(part.keyed.Columns) == 0 {
		return part, err
	}
	part, _, err = c.parts.Find(locator)
	return part, err
}

// judgePart removes a part and all tombstones of its rows if each row has a version that
// counts before it. Not one that a segment has: replicas collect at different times, and all must
// have it until the segment is written without its rows.
func (c *Collector) judgePart(b *store.Batch, part *Part) (removed int, err error) {
	if bytes.Equal(c.judged, part.Locator) {
		return 0, nil
	}
	c.judged = append(c.judged[:0], part.Locator...)
	if part.Sealed() {
		return 0, nil
	}
	if c.changed, err = c.parts.changed(c.changed[:0], part, true); err != nil || len(c.changed) < part.rows {
		return 0, err
	}
	if err := b.Delete(PartBound(keys.AppendEnd(bytes.Clone(part.Locator))), nil); err != nil {
		return 0, err
	}
	// Its rows that were removed need no tombstones any more, nor do those that were inserted again.
	c.parts.looked = nil
	v, to, row := c.parts.versions, part.end(), -1
	for ok := v.SeekGE(keys.AppendEnd(bytes.Clone(part.Locator))); ok && bytes.Compare(v.Key(), to) < 0; ok = v.Next() {
		key := v.Key()
		if n := len(key) - keys.VersionLen; binary.BigEndian.Uint64(key[n+1:]) > uint64(c.at) {
			continue
		} else if i, ok, err := part.lower(key[keys.RowOffset:n]); err != nil {
			return removed, err
		} else if !ok {
			continue
		} else if i != row {
			value, err := v.ValueAndErr()
			if err != nil {
				return removed, err
			}
			if row = i; len(value) > 0 {
				continue
			}
		}
		if err := b.Delete(key, nil); err != nil {
			return removed, err
		}
		removed++
	}
	return removed, v.Error()
}

// Range adds to b the removal of all that is dead in the half-open range [from, to) of
// store keys, which end as bounds do, looking at no more than so many versions. next is
// where to go on, nil at the end.
func (c *Collector) Range(b *store.Batch, from, to []byte, versions int) (next []byte, removed int, err error) {
	c.it.SetBounds(from, to)
	c.last = c.last[:0]
	decided := false // a version of the row in last was passed that hides the older ones
	for ok := c.it.First(); ok; ok = c.it.Next() {
		key := c.it.Key()
		n := len(key) - keys.VersionLen
		if n <= keys.RowOffset {
			return nil, removed, &CorruptError{0, "row key without version"}
		}
		if !bytes.Equal(c.last, key[:n]) {
			if versions <= 0 {
				return keys.AppendEnd(append([]byte(nil), key[:n]...)), removed, nil
			}
			c.last, decided = append(c.last[:0], key[:n]...), false
		}
		if versions--; versions%yieldVersions == 0 && c.Yield != nil {
			c.Yield()
		}
		if binary.BigEndian.Uint64(key[n+1:]) > uint64(c.at) {
			continue
		}
		dead, err := c.judge(b, !decided)
		if removed += dead; err != nil {
			return nil, removed, err
		}
		decided = true
	}
	return nil, removed, c.it.Error()
}
