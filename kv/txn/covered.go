package txn

import (
	"slices"
	"unsafe"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/vector"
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
		if o == Locator {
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

// entryRows are rows made of the entries of an index.
type entryRows struct {
	rows  *vector.Builder
	slots []vector.Scratch // by column, what Decode gives
	row   []vector.Datum
	keys  []vector.Datum // of the index, as far as they are needed
	find  bool           // the locator is needed
	keyed bool           // columns of the primary key are needed
	at    []byte
}

func newEntryRows(s *Scan) *entryRows {
	e := &entryRows{slots: make([]vector.Scratch, len(s.spec.Columns)), row: make([]vector.Datum, len(s.spec.Columns))}
	kinds := make([]vector.Kind, len(s.spec.Columns))
	for i, c := range s.index.cover {
		if c.in != inLocator {
			kinds[i] = vector.KindOf(s.spec.Table.Columns[s.spec.Columns[i]].Type)
		} else {
			kinds[i] = vector.Bytes
		}
		if c.in == inIndex {
			e.keys = slices.Grow(e.keys, c.place+1)[:max(len(e.keys), c.place+1)]
		}
		e.find, e.keyed = e.find || c.in != inIndex, e.keyed || c.in == inKey
	}
	e.rows = vector.RecycledBuilder(kinds...)
	return e
}

// fillFromIndex makes rows of the next entries; more is false at the end.
func (r *Reader) fillFromIndex() (more bool, err error) {
	want := vector.MaxRows
	if r.merge != nil {
		want = r.wanted()
	}
	e := r.m.entries
	for e.rows.Len() < want {
		key, value, ok, err := r.nextEntry()
		if !ok || err != nil {
			return false, err
		}
		if err := e.add(r.scan, key, value); err != nil {
			return false, err
		}
	}
	return true, nil
}

func (e *entryRows) add(s *Scan, key, value []byte) (err error) {
	rest := key[keys.RowOffset+4:]
	for i := range e.keys {
		k := &s.index.index.keys[i]
		if e.keys[i], rest, err = keys.DecodeIndexed(rest, k.typ, k.order); err != nil {
			return err
		}
	}
	var rowKey []vector.Datum
	if e.find {
		if e.at, err = appendLocator(e.at[:0], key, value); err != nil {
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
