package ranges

import (
	"encoding/binary"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	tagEmpty    = 0
	tagNotEmpty = 1

	tagNoLower = 0
	tagFinite  = 1
	tagNoUpper = 2

	// scalesSize is the length of the scales at the end of a numrange.
	scalesSize = 4
)

// Append appends the encoding of r.
func (r Range) Append(dst []byte) []byte {
	if r.Empty {
		dst = append(dst, tagEmpty)
	} else {
		dst = r.appendBound(append(dst, tagNotEmpty), r.Lower, tagNoLower)
		dst = r.appendBound(dst, r.Upper, tagNoUpper)
	}
	if r.Type == types.NumRange {
		dst = binary.BigEndian.AppendUint16(dst, uint16(r.Lower.Value.Numeric.Scale()))
		dst = binary.BigEndian.AppendUint16(dst, uint16(r.Upper.Value.Numeric.Scale()))
	}
	return dst
}

func (r Range) appendBound(dst []byte, b Bound, unbounded byte) []byte {
	switch {
	case !b.Finite:
		return append(dst, unbounded)
	case r.Type == types.NumRange:
		dst = b.Value.Numeric.EncodeKey(append(dst, tagFinite))
	default:
		dst = keys.AppendInt64(append(dst, tagFinite), b.Value.Int)
	}
	if b.Inclusive == (unbounded == tagNoUpper) {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// Key returns the part of an encoded range of type t that decides its order and its equality.
func Key(t types.ID, encoded []byte) []byte {
	if t == types.NumRange {
		return encoded[:max(0, len(encoded)-scalesSize)]
	}
	return encoded
}

// Decode reads an encoded range of type t. It returns XX001 (data_corrupted) for other bytes.
func Decode(t types.ID, encoded []byte) (Range, error) {
	d := decoder{rest: Key(t, encoded)}
	d.scales = encoded[len(d.rest):]
	r := Range{Type: t}
	switch d.next() {
	case tagEmpty:
		r.Empty = true
	case tagNotEmpty:
		r.Lower = d.bound(t, tagNoLower)
		r.Upper = d.bound(t, tagNoUpper)
	default:
		d.failed = true
	}
	if d.failed || len(d.rest) > 0 {
		return Range{Type: t, Empty: true}, sqlerr.New(sqlerr.DataCorrupted, "corrupt value of type %s", types.Of(t))
	}
	return r, nil
}

type decoder struct {
	rest, scales []byte
	failed       bool
}

func (d *decoder) next() byte {
	if len(d.rest) == 0 {
		d.failed = true
		return 0
	}
	b := d.rest[0]
	d.rest = d.rest[1:]
	return b
}

func (d *decoder) bound(t types.ID, unbounded byte) (b Bound) {
	upper := unbounded == tagNoUpper
	if tag := d.next(); tag != tagFinite {
		d.failed = d.failed || tag != unbounded
		return b
	}
	switch {
	case t == types.NumRange:
		scale := d.scales
		if upper {
			scale = scale[2:]
		}
		n, rest, err := decimal.DecodeKey(d.rest)
		if err == nil && n.IsFinite() {
			n, err = n.Round(int(binary.BigEndian.Uint16(scale)))
		}
		b.Value.Numeric, d.rest, d.failed = n, rest, d.failed || err != nil
	case len(d.rest) < 8:
		d.failed = true
	default:
		b.Value.Int, d.rest = int64(binary.BigEndian.Uint64(d.rest)^1<<63), d.rest[8:]
	}
	flag := d.next()
	b.Finite, b.Inclusive, d.failed = true, (flag == 1) == upper, d.failed || flag > 1
	return b
}
