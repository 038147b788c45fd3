package localscan

import (
	"slices"
	"unsafe"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// covered is where an entry has a column: in key number place of the index, in that of
// the primary key, or as its locator.
type covered struct {
	in    coveredIn
	place int
}

type coveredIn uint8

const (
	inIndex coveredIn = iota
	inKey
	inLocator
)

// cover says where entries have the columns, nil when they lack one.
func cover(t *schema.Table, x *schema.Index, columns []int) []covered {
	all := make([]covered, len(columns))
	for i, o := range columns {
		if o == read.Locator {
			all[i].in = inLocator
			continue
		}
		place, primary, ok := keys.Entry(t, x, o)
		if !ok {
			return nil
		}
		if all[i].place = place; primary {
			all[i].in = inKey
		}
	}
	return all
}

// coveringSource makes rows of the entries of an index that has all wanted columns.
type coveringSource struct {
	scan    *Scan
	origin  *read.Origin
	entries cursor
	more    bool // the cursor may have more entries
	rows    *vector.Builder
	morsel  read.BatchMorsel

	row   []vector.Datum
	keys  []vector.Datum // of the index, as far as they are needed
	find  bool           // the locator is needed
	keyed bool           // columns of the primary key are needed
	at    []byte
}

func newCoveringSource(s *Scan, origin *read.Origin) (read.Source, error) {
	entries, err := s.newCursor(slices.ContainsFunc(s.index.cover, func(c covered) bool { return c.in != inIndex }))
	if err != nil {
		return nil, err
	}
	e := &coveringSource{scan: s, origin: origin, entries: entries, row: make([]vector.Datum, len(s.spec.Columns))}
	for _, c := range s.index.cover {
		if c.in == inIndex {
			e.keys = slices.Grow(e.keys, c.place+1)[:max(len(e.keys), c.place+1)]
		}
		e.find, e.keyed = e.find || c.in != inIndex, e.keyed || c.in == inKey
	}
	e.rows = vector.RecycledBuilder(read.KindsOf(s.spec.Table, s.spec.Columns)...)
	return e, nil
}

func (e *coveringSource) String() string { return "covering index over " + e.entries.String() }

func (e *coveringSource) Seek(units []read.Unit) error {
	e.more = true
	return e.entries.seek(units)
}

func (e *coveringSource) Next() (read.Morsel, error) {
	e.rows.Reset()
	for want := e.entries.batchSize(); e.more && e.rows.Len() < want; {
		key, value, ok, err := e.entries.next()
		if e.more = ok; ok && err == nil {
			err = e.add(key, value)
		}
		if err != nil {
			return nil, err
		}
	}
	if e.rows.Len() == 0 {
		return nil, nil
	}
	b := e.rows.Batch()
	b.Seq = e.origin.Seq()
	e.morsel.Reset(b)
	return &e.morsel, nil
}

func (e *coveringSource) Close() error {
	e.rows.Recycle()
	return e.entries.close()
}

// add appends the row of an entry.
func (e *coveringSource) add(key, value []byte) (err error) {
	s := e.scan
	rest := key[keys.RowOffset+4:]
	for i := range e.keys {
		k := &s.index.index.Fields[i]
		if e.keys[i], rest, err = keys.DecodeIndexed(rest, k.Type, k.Order); err != nil {
			return err
		}
	}
	var rowKey []vector.Datum
	if e.find {
		if e.at, err = indexkey.AppendLocator(e.at[:0], s.view, key, value); err != nil {
			return err
		}
		if e.keyed {
			_, _, b, err := mvcc.SplitLocator(e.at)
			if err != nil {
				return err
			}
			if rowKey, err = s.codec.DecodeKey(b); err != nil {
				return err
			}
		}
	}
	for i, c := range s.index.cover {
		switch c.in {
		case inIndex:
			e.row[i] = e.keys[c.place]
		case inKey:
			e.row[i] = rowKey[c.place]
		case inLocator:
			e.row[i] = vector.StringDatum(unsafe.String(unsafe.SliceData(e.at), len(e.at))) // AppendDatums copies it
		}
	}
	return e.rows.AppendDatums(e.row)
}
