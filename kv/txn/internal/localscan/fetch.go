package localscan

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

// ReadAheadRows is how many rows are read ahead at a time. It covers the usual lease of a queue.
const ReadAheadRows = 2 * PrefetchRows

// Fetcher collects rows by their locators, from the live store. The caller passes the barriers first.
type Fetcher struct {
	rowReader
	env *Env
	at  schema.Timestamp
	// values has what ReadAhead has found for the next calls of Add. An empty one has yet to be read.
	values [][]byte
}

// NewFetcher returns a Fetcher of some columns, which the caller closes.
func (e *Env) NewFetcher(codec *mvcc.Codec, at schema.Timestamp, columns []int) (Fetcher, error) {
	rows, err := mvcc.BorrowScanner(e.Host.Rows().Live(), codec, at, true)
	if err != nil {
		return Fetcher{}, err
	}
	rows.ReadOnly(columns)
	return Fetcher{rowReader: rowReader{rows, newMorsel(nil, columns)}, env: e, at: at}, nil
}

// Full reports whether the caller must not add more rows before a Reset.
func (f *Fetcher) Full() bool { return f.morsel.rows.Full() }

// ReadAhead announces the locators of the next calls of Add, in their order.
func (f *Fetcher) ReadAhead(locators [][]byte) {
	f.values = f.env.Host.Rows().ReadAhead(locators, f.at)
}

// Add adds the row with a locator, and reports whether it exists. own is what the transaction has
// written there.
func (f *Fetcher) Add(locator []byte, own writebuf.Version) (exists bool, err error) {
	before := f.morsel.Rows()
	if len(f.values) > 0 {
		if len(f.values[0]) > 0 && !own.Found {
			err = f.AddValue(locator, f.values[0]) // a forwarding entry adds no row
		}
		f.values = f.values[1:]
	}
	if err == nil && f.morsel.Rows() == before {
		err = f.add(locator, own)
	}
	return f.morsel.Rows() > before, err
}

// AddValue adds a row whose value the caller has already.
func (f *Fetcher) AddValue(locator, value []byte) error {
	return f.scanner.Add(&f.morsel.rows, locator, value)
}

// Batch decodes the rows that have been added. They are valid until the next call, Reset or Close.
func (f *Fetcher) Batch() (b vector.Batch, err error) {
	m := f.morsel
	if b.Len = m.Rows(); b.Len == 0 {
		return b, nil
	}
	m.decoded = slices.Grow(m.decoded[:0], len(m.columns))[:len(m.columns)]
	clear(m.decoded)
	b.Cols = make([]*vector.Vector, len(m.columns))
	for i, c := range m.columns {
		b.Cols[i] = &m.decoded[i]
		if err := m.rows.Decode(c, 0, b.Len, b.Cols[i]); err != nil {
			return b, err
		}
	}
	return b, nil
}

// Reset drops the rows that have been added.
func (f *Fetcher) Reset() { f.morsel.rows.Reset() }

// Fetch appends some columns of the rows with the selected locators to dst, and returns their
// number. Every row must exist. Unless all is set, it stops after one morsel.
func (sn *Snapshot) Fetch(ctx context.Context, codec *mvcc.Codec, columns []int, locators *vector.Vector, sel []uint16, dst *vector.Builder, all bool) (count int, err error) {
	tbl := codec.Table()
	written, err := sn.Owner.OwnWrites(ctx, tbl.Storage())
	if err != nil {
		return 0, err
	}
	own := &writebuf.Lookup{}
	for i, row := range sel {
		l := locators.Bytes(int(row))
		g, shard, key, err := mvcc.SplitLocator(l)
		if err != nil {
			return 0, err
		}
		if len(sel) == 1 {
			err = sn.KeyBarrier(ctx, g, shard, key)
		} else {
			err = sn.Barrier(ctx, g, shard.Table)
		}
		if err != nil {
			return 0, err
		}
		if len(written) > 0 {
			own.Want(l, i)
		}
	}
	if err := own.Fill(written); err != nil {
		return 0, err
	}
	f, err := sn.Env.NewFetcher(codec, sn.At, columns)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	memory := make([][]byte, min(ReadAheadRows, len(sel)))
	// ahead has the prefetched locators, from that of sel[count] on.
	var ahead [][]byte
	for count < len(sel) && (all || count == 0) {
		for f.Reset(); count < len(sel) && !f.Full(); {
			if len(ahead) == 0 {
				ahead = memory[:min(ReadAheadRows, len(sel)-count)]
				for i := range ahead {
					ahead[i] = locators.Bytes(int(sel[count+i]))
				}
				f.ReadAhead(ahead)
			}
			hasValues := len(f.values) > 0
			if exists, err := f.Add(ahead[0], own.Get(count)); err != nil {
				return 0, err
			} else if !exists {
				return 0, fmt.Errorf("txn: table %s has no row %x", tbl.Name, ahead[0])
			}
			neighbours := 0
			if len(written) == 0 && !hasValues {
				if neighbours, err = f.scanner.FillNeighbours(&f.morsel.rows, ahead[1:]); err != nil {
					return 0, err
				}
			}
			count, ahead = count+1+neighbours, ahead[1+neighbours:]
		}
		b, err := f.Batch()
		if err == nil {
			err = dst.Append(&b)
		}
		if err != nil {
			return 0, err
		}
	}
	return count, nil
}
