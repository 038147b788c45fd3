package localscan

import (
	"bytes"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/indexkey"
)

// indexSource reads index entries a batch at a time, and looks up their rows.
type indexSource struct {
	rowLookup
	entries cursor
	more    bool // the cursor may have more entries
	// locators are those of the batch, of which the first done have been looked up. They point into arena.
	locators [][]byte
	done     int
	arena    []byte
}

func newIndexSource(s *Scan, origin *read.Origin) (read.Source, error) {
	rows, err := s.newRowReader(origin)
	if err != nil {
		return nil, err
	}
	entries, err := s.newCursor(true)
	if err != nil {
		return nil, errors.Join(err, rows.Close())
	}
	return &indexSource{rowLookup: rowLookup{rowReader: rows, scan: s}, entries: entries}, nil
}

func (x *indexSource) String() string { return "index over " + x.entries.String() }

func (x *indexSource) Seek(units []read.Unit) error {
	x.more, x.done = true, len(x.locators)
	return x.entries.seek(units)
}

func (x *indexSource) Next() (_ read.Morsel, err error) {
	rows := &x.morsel.rows
	for rows.Reset(); rows.Rows() == 0 && err == nil && (x.more || x.done < len(x.locators)); {
		if x.done == len(x.locators) {
			err = x.readBatch()
		}
		for n := 0; x.done < len(x.locators) && !rows.Full() && err == nil; x.done += n {
			n, err = x.lookUp(x.locators[x.done:])
		}
	}
	return x.morsel.orNil(err)
}

// presizedLocators bounds the locators for which an indexSource makes room in advance.
const presizedLocators = 256

// readBatch reads the locators of the next entries.
func (x *indexSource) readBatch() error {
	order := &x.scan.spec.Order
	x.arena, x.locators, x.done = x.arena[:0], x.locators[:0], 0
	for want := x.entries.batchSize(); len(x.locators) < want; {
		key, value, ok, err := x.entries.next()
		if x.more = ok; err != nil {
			return err
		} else if !ok {
			break
		}
		// With a LIMIT, a batch that has a second entry is likely to fill up.
		if len(x.locators) == 1 && order.Wanted > 0 {
			rest := min(want, presizedLocators) - 1
			x.arena, x.locators = slices.Grow(x.arena, rest*len(x.arena)), slices.Grow(x.locators, rest)
		}
		// If the arena grows, the earlier locators stay valid in its old memory.
		from := len(x.arena)
		if x.arena, err = indexkey.AppendLocator(x.arena, x.scan.view, key, value); err != nil {
			return err
		}
		x.locators = append(x.locators, slices.Clip(x.arena[from:]))
	}
	if !order.Merges() {
		slices.SortFunc(x.locators, bytes.Compare) // neighbouring rows are found faster
	}
	return nil
}

func (x *indexSource) Close() error { return errors.Join(x.entries.close(), x.rowReader.Close()) }
