package mvcc

import (
	"bytes"
	"slices"
	"sort"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

const (
	// metMost bounds the parts that a reader remembers; metBytes is what each takes, about.
	metMost, metBytes = 1024, 400
	// metOften is how many rows of a part are asked for before one look for versions of any of them. That may be a
	// walk over those that were removed lately.
	metOften = 32
)

// met are the parts with a primary key that Find or Seek has met, in order. Rows that are checked or fetched
// by their keys go from part to part and back, and the store takes as long to find one as the part takes to find a row.
type met struct {
	parts []*metPart // those behind the length are used again
	near  *metPart   // found last, or nil
}

// metPart is all that a Part needs to be one of them.
type metPart struct {
	first, last []byte // locators
	ts          schema.Timestamp
	rows        int
	columns     []schema.ColumnID // of the key
	types       []types.ID
	sealed      sealedRows
	isSealed    bool // otherwise its rows have to be read from the store again
	asked       int  // by unchanged
	unchanged   bool // no row from first to last has a version
}

func (m *metPart) has(locator []byte) bool {
	return bytes.Compare(m.first, locator) <= 0 && bytes.Compare(locator, m.last) <= 0
}

// behind returns the number of the first part that begins behind a locator.
func (m *met) behind(locator []byte) int {
	return sort.Search(len(m.parts), func(i int) bool { return bytes.Compare(m.parts[i].first, locator) > 0 })
}

// around returns the part between whose first and last rows a locator lies, nil if none was met.
func (m *met) around(locator []byte) *metPart {
	if m.near == nil || !m.near.has(locator) {
		m.near = nil
		if i := m.behind(locator); i > 0 && bytes.Compare(locator, m.parts[i-1].last) <= 0 {
			m.near = m.parts[i-1]
		}
	}
	return m.near
}

// add remembers a part if it is such a one.
func (m *met) add(p *Part) {
	if len(p.keyed.Columns) == 0 || m.around(p.Locator) != nil {
		return
	}
	if len(m.parts) == metMost {
		m.reset()
	}
	n := len(m.parts)
	x := slices.Grow(m.parts, 1)[:n+1][n]
	if x == nil {
		x = new(metPart)
	}
	*x = metPart{
		first: append(x.first[:0], p.Locator...), last: append(x.last[:0], p.last()...), columns: append(x.columns[:0], p.keyed.Columns...),
		types: append(x.types[:0], p.keyed.Types...), ts: p.TS, rows: p.rows, sealed: p.sealed, isSealed: p.Sealed(),
	}
	x.sealed.rows, x.sealed.places, x.sealed.order = nil, nil, nil // memory of p
	m.parts, m.near = slices.Insert(m.parts, m.behind(p.Locator), x), x
}

// reset forgets all.
func (m *met) reset() {
	for _, x := range m.parts {
		x.sealed = sealedRows{} // its header is the cache's
	}
	m.parts, m.near = m.parts[:0], nil
}

// become makes p a part that was met.
func (p *Part) become(m *metPart) {
	p.Locator, p.TS, p.rows, p.n, p.sealed = append(p.Locator[:0], m.first...), m.ts, m.rows, 0, m.sealed
	p.isCopy = false
	p.keyed.take(&PartKey{m.columns, m.last[keys.RowOffset:], m.types})
}

// unchanged reports whether an iterator without bounds, always the same one, is known to have no version of the
// row with a locator. It may move it.
func (p *Parts) unchanged(versions *store.Iterator, locator []byte) bool {
	m := p.met.around(locator)
	if m == nil {
		return false
	}
	if m.asked++; m.asked == metOften {
		versions.SetBounds(keys.AppendEnd(bytes.Clone(m.first)), keys.AppendAfter(nil, m.last))
		m.unchanged = !versions.First() && versions.Error() == nil // who needs a damaged row meets the error
		versions.SetBounds(nil, nil)
	}
	return m.unchanged
}
