package rowenc

import (
	"encoding/binary"
	"sync"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/charset"
)

// rowMax is the longest DataRow: its length is a signed 32-bit number, and
// PostgreSQL holds a row in one allocation of less than 1 GiB.
const rowMax = 1<<30 - 1

// Encoder appends rows as DataRow messages.
type Encoder struct {
	fields  *Fields
	convert Conversion // to the client's encoding; nil for none
	scratch []byte
}

// New returns an encoder for columns of these types. formats has a code per
// column, one for all, or none for text. The settings are copied. Errors: 08P01,
// 22023, 0A000.
func New(ts []types.Type, formats []int16, s *value.Settings) (*Encoder, error) {
	e := spareEncoders.Get().(*Encoder) //nolint:errcheck // the pool holds only this type
	if err := e.fields.init(ts, formats, s); err != nil {
		return nil, err
	}
	return e, nil
}

// spareEncoders are released encoders. A new one would be the largest allocation of a short query.
var spareEncoders = sync.Pool{New: func() any { return &Encoder{fields: new(Fields)} }}

// maxSpareColumns is the most columns of an encoder that is kept.
const maxSpareColumns = 64

// Release lets New use the encoder's memory again. Calling it is optional, and ends the use of e.
func (e *Encoder) Release() {
	f := e.fields
	if cap(f.cols) > maxSpareColumns {
		return
	}
	clear(f.cols) // they refer to the last batch
	*f, *e = Fields{cols: f.cols[:0]}, Encoder{fields: f}
	spareEncoders.Put(e)
}

// SetEncoding makes the encoder write text in the client's encoding. nil stands for UTF-8.
func (e *Encoder) SetEncoding(client *charset.Encoding) {
	if e.convert = nil; client != nil {
		e.convert = client.Encode
	}
}

// convertRow replaces the values that follow dst[:at] by their converted form.
func (e *Encoder) convertRow(dst []byte, at int) (_ []byte, err error) {
	e.scratch = append(e.scratch[:0], dst[at:]...)
	dst, rest := dst[:at], e.scratch
	for i := 0; i < len(e.fields.cols) && err == nil; i++ {
		c := &e.fields.cols[i]
		dst, rest, err = e.convert.field(dst, c.typ, c.format, rest)
	}
	return dst, err
}

// AppendRows appends the selected rows of b, numbered [from, to) among the
// selected. A row of 1 GiB or more is refused with 54000, and the settings' Progress, asked before
// the first and within long values, may end them; dst then ends with the row before.
func (e *Encoder) AppendRows(dst []byte, b *vector.Batch, from, to int) ([]byte, error) {
	f := e.fields
	if f.settings.Progress != nil && f.settings.Progress(0) != nil {
		return dst, f.ended
	}
	f.Set(b)
	n := len(f.cols)
	for k := from; k < to; k++ {
		row := k
		if b.Sel != nil {
			row = int(b.Sel[k])
		}
		start := len(dst)
		dst = append(dst, 'D', 0, 0, 0, 0, byte(n>>8), byte(n))
		for j := range f.cols {
			c := &f.cols[j]
			i, null := c.index(row)
			if null {
				dst = append(dst, 0xff, 0xff, 0xff, 0xff)
				continue
			}
			at := len(dst)
			dst = append(dst, 0, 0, 0, 0)
			if c.code == rawBytes { // the most frequent, without a call
				s := c.spans[i]
				dst = append(dst, c.arena[s.Off:s.Off+s.Len]...)
			} else {
				dst = f.append(dst, c, i)
			}
			binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
		}
		if f.ended != nil {
			return dst[:start], f.ended
		}
		if e.convert != nil {
			var err error
			if dst, err = e.convertRow(dst, start+7); err != nil {
				return dst[:start], err
			}
		}
		size := len(dst) - start - 1
		if size > rowMax {
			return dst[:start], sqlerr.New(sqlerr.ProgramLimitExceeded, "row is too large: size %d, maximum size %d", size, rowMax)
		}
		binary.BigEndian.PutUint32(dst[start+1:], uint32(size))
	}
	return dst, nil
}
