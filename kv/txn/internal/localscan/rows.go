package localscan

import (
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
)

// versionMorsel is a read.Morsel of row versions.
type versionMorsel struct {
	read.NoSummary
	*read.Origin
	rows    mvcc.Morsel
	columns []int
	// inOrigin means that all rows are in the shards that the Origin names.
	inOrigin bool
	// decoded has the columns of Fetcher.Batch.
	decoded []vector.Vector
}

// morsels holds unused versionMorsels, with the memory that they have grown to.
var morsels = sync.Pool{New: func() any { return new(versionMorsel) }}

func newMorsel(origin *read.Origin, columns []int) *versionMorsel {
	m := morsels.Get().(*versionMorsel) //nolint:errcheck // the pool holds only *versionMorsel
	m.rows.Reset()
	m.Origin, m.columns = origin, columns
	return m
}

func (m *versionMorsel) release() {
	m.rows.Reset()
	clear(m.decoded)
	m.Origin, m.columns, m.inOrigin, m.decoded = nil, nil, false, m.decoded[:0]
	morsels.Put(m)
}

// orNil returns the result of a Next that has filled m.
func (m *versionMorsel) orNil(err error) (read.Morsel, error) {
	if err != nil || m.rows.Rows() == 0 {
		return nil, err
	}
	return m, nil
}

func (m *versionMorsel) Rows() int { return m.rows.Rows() }

func (m *versionMorsel) Times() (lo, hi int64, ok bool) {
	if !m.inOrigin {
		return 0, 0, false
	}
	return read.ShardTimes(m.Table, m.First, m.Last)
}

func (m *versionMorsel) Decode(col, from, to int, out *vector.Vector) error {
	return m.Explain(m.rows.Decode(m.columns[col], from, to, out))
}

func (m *versionMorsel) DecodeSel(col int, rows []uint16, out *vector.Vector) error {
	return m.Explain(m.rows.DecodeSel(m.columns[col], rows, out))
}

// rowReader is a scanner of rows and the morsel that it fills.
type rowReader struct {
	scanner *mvcc.Scanner
	morsel  *versionMorsel
}

func (s *Scan) newRowScanner() (*mvcc.Scanner, error) {
	withKeys := slices.ContainsFunc(s.spec.Columns, func(o int) bool { return o == read.Locator || s.codec.NeedsKey(o) })
	withKeys = withKeys || s.spec.Order.By == read.KeyOrder && s.codec.Packs() // see merge.readPacked
	rows, err := mvcc.BorrowScanner(s.snap, s.codec, s.at, withKeys)
	if err != nil {
		return nil, err
	}
	rows.ReadOnly(s.spec.Columns)
	if s.spec.Order.Merges() { // in other scans the gaps cost more than they save
		rows.ExpectDeletions()
	}
	return rows, nil
}

func (s *Scan) newRowReader(origin *read.Origin) (rowReader, error) {
	rows, err := s.newRowScanner()
	if err != nil {
		return rowReader{}, err
	}
	return rowReader{rows, newMorsel(origin, s.spec.Columns)}, nil
}

// add appends the row with a locator to the morsel, if there is such a row. own is what the
// transaction has written there.
func (r *rowReader) add(locator []byte, own writebuf.Version) error {
	r.scanner.SeekKey(locator, own.Overlay(locator))
	_, err := r.scanner.Fill(&r.morsel.rows)
	return err
}

// Close releases the scanner and the morsel.
func (r *rowReader) Close() error {
	r.morsel.release()
	return r.scanner.Close()
}

// rowLookup is a rowReader that finds rows of a scan by their locators.
type rowLookup struct {
	rowReader
	scan *Scan
	own  writebuf.RowFinder
}

// lookUp is rowReader.add with the scan's own writes. It deals with the first locator, and with those after
// it whose rows are cheaper to read together. It returns their number.
func (r *rowLookup) lookUp(locators [][]byte) (n int, err error) {
	s, locator := r.scan, locators[0]
	group, _, _, err := mvcc.SplitLocator(locator)
	if err != nil {
		return 0, err
	}
	if written := s.own[group]; written != nil {
		own, err := r.own.Find(written, &s.cache, s.snap, locator)
		if err != nil {
			return 0, err
		}
		return 1, r.add(locator, own)
	}
	if err := r.add(locator, writebuf.Version{}); err != nil {
		return 0, err
	}
	n, err = r.scanner.FillNeighbours(&r.morsel.rows, locators[1:])
	return 1 + n, err
}
