package keys

import (
	"bytes"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// Entry says where an entry of an index has a column of its table exactly as it is: it
// is key number place of the index or, with primary, of the primary key; ok is false when
// only the row has it.
func Entry(t *schema.Table, x *schema.Index, ordinal int) (place int, primary, ok bool) {
	place = slices.IndexFunc(x.Keys, func(k schema.IndexKey) bool { return k.Column == ordinal })
	if place < 0 {
		place, primary = slices.Index(t.Key, ordinal), true
	}
	return place, primary, ordinal >= 0 && place >= 0 && Lossless(t.Columns[ordinal].Type)
}

// markFirst stands for a NULL that sorts first, in a key of an index.
const markFirst byte = 0

// Order is how a key of an index sorts.
type Order struct{ Desc, NullsFirst bool }

// AppendIndexed appends row i of v as a key of an index.
func AppendIndexed(dst []byte, t types.Type, o Order, v *vector.Vector, i int) []byte {
	if v.IsNull(i) {
		return o.appendNull(dst)
	}
	at := len(dst) + 1
	return o.invert(AppendRow(append(dst, markValue), t, false, v, i), at)
}

// AppendIndexedDatum appends d as a key of an index.
func AppendIndexedDatum(dst []byte, t types.Type, o Order, d vector.Datum) []byte {
	if d.Null {
		return o.appendNull(dst)
	}
	at := len(dst) + 1
	return o.invert(Append(append(dst, markValue), t, d), at)
}

func (o Order) appendNull(dst []byte) []byte {
	if o.NullsFirst {
		return append(dst, markFirst)
	}
	return append(dst, markNull)
}

// invert turns the bytes of a descending value from at on around.
func (o Order) invert(b []byte, at int) []byte {
	if o.Desc {
		for i := at; i < len(b); i++ {
			b[i] = ^b[i]
		}
	}
	return b
}

// AppendNotNull appends what the keys before all (after: behind all) values that are
// not NULL begin with, as a bound.
func AppendNotNull(dst []byte, after bool) []byte {
	if after {
		return append(dst, markValue+1)
	}
	return append(dst, markValue)
}

// DecodeIndexed decodes the key of an index at the start of src and returns the bytes
// behind it. It returns a *FormatError when there is none.
func DecodeIndexed(src []byte, t types.Type, o Order) (d vector.Datum, rest []byte, err error) {
	if len(src) == 0 || src[0] > markNull {
		return d, nil, &FormatError{"no " + t.String(), src}
	}
	if src[0] != markValue {
		return vector.NullDatum, src[1:], nil
	}
	body := src[1:]
	if o.Desc {
		body = o.invert(append([]byte(nil), body...), 0)
	}
	d, rest, err = DecodeValue(body, t, false)
	if err != nil {
		return d, nil, err
	}
	return d, src[len(src)-len(rest):], nil
}

// Skipper steps over the encoded values of one key of an index. It looks at the type only once, which
// matters to scans that test millions of entries.
type Skipper struct {
	typ   types.Type
	order Order
	width int  // as Width returns it
	text  bool // values are encoded by AppendBytes, in ascending order
}

// NewSkipper returns a Skipper for values that AppendIndexed has encoded with this type and order.
func NewSkipper(t types.Type, o Order) Skipper {
	width := Width(t)
	return Skipper{typ: t, order: o, width: width, text: width == 0 && !o.Desc && t.ID != types.Numeric && !IsNested(t)}
}

// Len returns the length of the value at the start of src, or -1 if there is no valid value.
func (s *Skipper) Len(src []byte) int {
	if len(src) > s.width && src[0] == markValue {
		if s.width > 0 {
			return 1 + s.width
		}
		// The first escape byte ends the text, unless the text contains a zero byte.
		if n := bytes.IndexByte(src, escape); s.text && n > 0 && n+1 < len(src) && src[n+1] == escapedEnd {
			return n + 2
		}
	}
	_, rest, err := DecodeIndexed(src, s.typ, s.order)
	if err != nil {
		return -1
	}
	return len(src) - len(rest)
}
