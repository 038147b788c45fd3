package localscan

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/mvcc"
)

const (
	// MaxRangeTerms bounds the terms of one IndexRange of an inverted index. Each needs a scanner.
	MaxRangeTerms = 16
	// termSteps is how many entries a cursor passes one by one before it seeks.
	termSteps = 8
	// termWindow is how many matching rows a termReader collects at a time.
	termWindow = vector.MaxRows
	// rareTerm is a number of entries so low that counting those of other terms is not worth it.
	rareTerm = 128
)

// termReader is a cursor that finds the rows of one shard that match the ranges of a scan through an inverted index.
// It intersects the entries of the terms of each range, and unites the results. All entries of a
// term are sorted by row key, so it can work through the shard in windows of bounded size.
type termReader struct {
	scan    *Scan
	cursors []termCursor
	unit    *read.Unit

	// rows are the row keys of the window, and position is the first one not returned yet.
	rows     [][]byte
	position int
	// more means that the shard may have matches after the window.
	more       bool
	key, value []byte
}

// termCursor reads the entries of one term.
type termCursor struct {
	entries *mvcc.Scanner
	prefix  []byte
	// row is the row key of the current entry. It is valid until the cursor moves, and nil at the end.
	row []byte
	// moves counts the entries that the cursor has read.
	moves int64
}

// termPrefix returns what the store keys of a term's entries in a unit begin with.
func termPrefix(x *indexkey.Index, u *read.Unit, term vector.Datum) []byte {
	return x.AppendTerm(keys.AppendIndexPrefix(nil, u.Group, u.First), term.I)
}

func (c *termCursor) advance() error {
	c.moves++
	key, _, ok, err := c.entries.NextEntry()
	if c.row = nil; ok && err == nil {
		c.row = key[len(c.prefix):]
	}
	return err
}

// skipTo moves to the first entry whose row key is not below row.
func (c *termCursor) skipTo(row []byte) error {
	for steps := 0; c.row != nil && bytes.Compare(c.row, row) < 0; steps++ {
		if steps == termSteps {
			c.entries.SkipTo(keys.AppendEnd(slices.Concat(c.prefix, row)))
		}
		if err := c.advance(); err != nil {
			return err
		}
	}
	return nil
}

func (t *termReader) String() string { return "terms" }

func (t *termReader) batchSize() int { return vector.MaxRows }

func (t *termReader) seek(units []read.Unit) error {
	t.unit, t.rows, t.position, t.more = &units[0], t.rows[:0], 0, true
	return nil
}

// next returns an entry for the next matching row.
func (t *termReader) next() (key, value []byte, ok bool, err error) {
	if t.position == len(t.rows) && t.more {
		if err := t.fillWindow(); err != nil {
			return nil, nil, false, err
		}
	}
	if t.position == len(t.rows) {
		return nil, nil, false, nil
	}
	row := t.rows[t.position]
	t.position++
	t.key = append(append(t.key[:0], t.unit.From[:keys.RowOffset]...), row...)
	t.value = keys.AppendLocalValue(t.value[:0], len(row))
	return t.key, t.value, true, nil
}

// fillWindow collects the first termWindow matches after those of the last window.
func (t *termReader) fillWindow() error {
	var after, limit []byte
	if n := len(t.rows); n > 0 {
		after = t.rows[n-1]
	}
	t.rows, t.position = t.rows[:0], 0
	trim := func() {
		slices.SortFunc(t.rows, bytes.Compare)
		if t.rows = slices.CompactFunc(t.rows, bytes.Equal); len(t.rows) >= termWindow {
			t.rows = t.rows[:termWindow]
			limit = t.rows[termWindow-1]
		}
	}
	for i := range t.scan.spec.Ranges {
		if err := t.intersect(t.scan.spec.Ranges[i].Equal, after, limit); err != nil {
			return err
		}
		if len(t.rows) >= 2*termWindow {
			trim()
		}
	}
	trim()
	t.more = len(t.rows) == termWindow
	return nil
}

// intersect appends to t.rows at most termWindow row keys that have all the terms, from those
// above after and below limit. Either bound may be nil.
func (t *termReader) intersect(terms []vector.Datum, after, limit []byte) error {
	cursors, err := t.open(terms, after)
	if err != nil {
		return err
	}
	ctx, lead := t.scan.ctx, &cursors[0]
	for found := 0; found < termWindow && lead.row != nil && (limit == nil || bytes.Compare(lead.row, limit) < 0); {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		isMatch, err := alignTerms(cursors)
		if isMatch {
			if !bytes.Equal(lead.row, after) {
				t.rows = append(t.rows, bytes.Clone(lead.row))
				found++
			}
			err = lead.advance()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// alignTerms brings the other cursors to the first one's row, and reports whether all have it. If one of them
// passes that row or ends, the first follows.
func alignTerms(cursors []termCursor) (isMatch bool, err error) {
	lead := &cursors[0]
	for i := 1; i < len(cursors); i++ {
		c := &cursors[i]
		if err := c.skipTo(lead.row); err != nil || c.row == nil {
			lead.row = nil
			return false, err
		}
		if !bytes.Equal(c.row, lead.row) {
			return false, lead.skipTo(c.row)
		}
	}
	return true, nil
}

// open returns a cursor for each term, at its first entry whose row key is not below from.
func (t *termReader) open(terms []vector.Datum, from []byte) ([]termCursor, error) {
	s, u := t.scan, t.unit
	for len(t.cursors) < len(terms) {
		entries, err := s.newEntryScanner()
		if err != nil {
			return nil, err
		}
		t.cursors = append(t.cursors, termCursor{entries: entries})
	}
	for i, term := range terms {
		c := &t.cursors[i]
		c.prefix = termPrefix(s.index.index, u, term)
		rest := *u
		rest.From, rest.To = keys.AppendEnd(slices.Concat(c.prefix, from)), keys.AppendAfter(nil, c.prefix)
		if err := s.seekEntries(c.entries, &rest); err != nil {
			return nil, err
		}
		if err := c.advance(); err != nil {
			return nil, err
		}
	}
	return t.cursors[:len(terms)], nil
}

func (t *termReader) close() (err error) {
	for i := range t.cursors {
		err = errors.Join(err, t.cursors[i].entries.Close())
	}
	return err
}
