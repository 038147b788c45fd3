package head

import (
	"encoding/binary"
	"sync"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// sink takes rows that were committed at ts. If the table has no primary key, none has an ID below leastID.
type sink func(batch *vector.Batch, leastID uint64, ts schema.Timestamp) error

// decoder turns versions and parts into batches with the columns of a shape.
type decoder struct {
	shape *shape
	emit  sink

	// morsel collects versions of the commit ts. appendRow adds to it, and was made for codec.
	morsel    mvcc.Morsel
	ts        schema.Timestamp
	appendRow func(locator, value []byte) error
	codec     *mvcc.Codec

	part    mvcc.Part
	locator []byte
	columns []vector.Vector
	batch   vector.Batch
}

// decoders saves allocating a morsel for the one write that a scan typically finds in a tail.
var decoders = sync.Pool{New: func() any { return new(decoder) }}

// newDecoder returns a decoder, on which the caller calls flush and then release.
func newDecoder(s *shape, emit sink) *decoder {
	d := decoders.Get().(*decoder) //nolint:errcheck // the pool holds only this type
	if d.shape, d.emit = s, emit; d.codec != s.codec {
		d.codec, d.appendRow = s.codec, d.morsel.Appender(s.codec)
	}
	if len(d.columns) < len(s.ordinals) {
		d.columns = make([]vector.Vector, len(s.ordinals))
	}
	d.morsel.Reset()
	return d
}

func (d *decoder) release() {
	d.shape, d.emit = nil, nil
	decoders.Put(d)
}

// addVersion takes a version by its row key. It ignores tombstones and forwarding entries.
func (d *decoder) addVersion(key, value []byte, ts schema.Timestamp) error {
	if d.morsel.Full() || ts != d.ts {
		if err := d.flush(); err != nil {
			return err
		}
	}
	var prefix [keys.RowOffset]byte // decoding skips it
	d.locator, d.ts = append(append(d.locator[:0], prefix[:]...), key...), ts
	return d.appendRow(d.locator, value)
}

// flush emits the collected versions.
func (d *decoder) flush() error {
	m := &d.morsel
	if m.Rows() == 0 {
		return nil
	}
	defer m.Reset()
	leastID := ^uint64(0)
	for i := 0; i < m.Rows() && d.codec.RowID(); i++ {
		leastID = min(leastID, binary.BigEndian.Uint64(m.LocatorOf(i)[keys.RowOffset:]))
	}
	return d.decode(m.Rows(), leastID, d.ts, func(ordinal int, out *vector.Vector) error { return m.Decode(ordinal, 0, m.Rows(), out) })
}

// addPart emits rows [from, to) of a part, after the collected versions.
func (d *decoder) addPart(p *mvcc.Part, from, to int, ts schema.Timestamp) error {
	if err := d.flush(); err != nil || from == to {
		return err
	}
	var leastID uint64
	if d.codec.RowID() {
		leastID = uint64(p.IDs()[from])
	}
	return d.decode(to-from, leastID, ts, func(ordinal int, out *vector.Vector) error { return p.Decode(d.codec, ordinal, from, to, out) })
}

func (d *decoder) decode(rows int, leastID uint64, ts schema.Timestamp, column func(ordinal int, out *vector.Vector) error) error {
	d.batch = vector.Batch{Len: rows, Cols: d.batch.Cols[:0]}
	for i, o := range d.shape.ordinals {
		if err := column(o, &d.columns[i]); err != nil {
			return err
		}
		d.batch.Cols = append(d.batch.Cols, &d.columns[i])
	}
	return d.emit(&d.batch, leastID, ts)
}
