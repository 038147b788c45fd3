package vector

import (
	"encoding/binary"
	"math"

	"github.com/dejaq/fasti/kv/column/decimal"
)

// Numerics are bytes, whose first one is the scale. While those of a vector have one
// scale and coefficients of 64 bits, as a column numeric(p,s) has, Form Scaled holds the
// coefficients alone. Who does not know the form flattens it, as it does a dictionary.

// FloatScale is the largest scale of a Float64 vector in Form Scaled. Only who asked for it
// gets that form (kv/txn's Spec.Decimals, and its sealer).
const FloatScale = 6

// FloatUnits has what coefficients of each scale are divided by.
var FloatUnits = [FloatScale + 1]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6}

// Unscale sets dst to coefficients / 10^exp.
func Unscale(dst []float64, coefficients []int64, exp uint8) {
	// The bits of shift plus those of an integer below 2^51 are their sum: twice as fast as
	// the conversion.
	const shift = 3 << 51
	bits := math.Float64bits(shift)
	dst = dst[:len(coefficients)]
	if exp == 0 {
		for i, x := range coefficients {
			dst[i] = math.Float64frombits(bits+uint64(x)) - shift
		}
		return
	}
	by := FloatUnits[exp]
	for i, x := range coefficients {
		dst[i] = (math.Float64frombits(bits+uint64(x)) - shift) / by
	}
}

// Unpack makes v Scaled if it is Packed, and Flat or Dict if it is in Runs.
func (v *Vector) Unpack() {
	switch v.Form {
	case Packed:
		v.I64 = resize(v.I64, v.Len)
		v.Ints.Decode(v.I64)
		v.Form, v.Ints = Scaled, nil
	case Runs:
		v.expand()
	}
}

// Scale returns the numerics of src in Form Scaled; nil when they do not have one scale or one
// is too large. Rows that do not count are 0, unless src is Scaled. Const stays so, with the
// coefficient in I64[0] and the scale in Exp.
func (s *Scratch) Scale(src *Vector, rows Rows) *Vector {
	spans, arena := src.Spans, src.Arena
	switch src.Form {
	case Scaled:
		return src
	case Const:
		c, scale, ok := decimal.DecodeInt64(src.Bytes(0))
		if !ok || scale > decimal.ShortScale {
			return nil
		}
		s.v, s.own.I64 = *src, append(s.own.I64[:0], c)
		s.v.Exp, s.v.I64 = uint8(scale), s.own.I64
		return &s.v
	case Dict:
		spans, arena = src.Dict.Values.Spans, src.Dict.Values.Arena
	}
	s.own.I64 = resize(s.own.I64, src.Len)
	if rows.Sel != nil {
		clear(s.own.I64)
	}
	vals, scale := s.own.I64, -1
	for _, r := range rows.Selection() {
		at := uint32(r)
		if src.Form == Dict {
			if src.IsNull(int(r)) {
				vals[r] = 0
				continue
			}
			at = src.Codes[r]
		}
		p := spans[at]
		var first int
		// One load has the scale and a coefficient of up to 7 bytes.
		if p.Len-2 <= 6 && int(p.Off)+8 <= len(arena) {
			w := binary.BigEndian.Uint64(arena[p.Off:])
			first, vals[r] = int(w>>56), int64(w<<8)>>((72-8*p.Len)&63)
		} else {
			if p.Len == 0 { // under a NULL
				vals[r] = 0
				continue
			}
			var ok bool
			if vals[r], first, ok = decimal.DecodeInt64(arena[p.Off : p.Off+p.Len]); !ok {
				return nil
			}
		}
		if first != scale {
			if scale >= 0 || first > decimal.ShortScale {
				return nil
			}
			scale = first
		}
	}
	v := s.reset(src, src.Len)
	v.Form, v.Dict, v.Arena = Scaled, nil, nil
	v.Exp, v.I64, v.Nulls = uint8(max(scale, 0)), vals, src.Nulls
	return v
}

// appendNumerics appends the named rows of src, Scaled, to v as bytes.
func appendNumerics[I uint16 | uint32](v, src *Vector, rows []I) {
	v.Spans, v.Arena = reserve(v.Spans, len(rows)), reserve(v.Arena, len(rows)*decimal.SmallLen)
	for _, r := range rows {
		if src.Nulls != nil && src.IsNull(int(r)) {
			v.Spans = append(v.Spans, Span{})
			continue
		}
		at := len(v.Arena)
		v.Arena = decimal.EncodeInt64(v.Arena, src.I64[r], int(src.Exp))
		v.Spans = append(v.Spans, Span{uint32(at), uint32(len(v.Arena) - at)})
	}
}

// RunValues returns a view of v that has one row for each run. If the form of v is not Runs, it returns v.
func (v *Vector) RunValues() *Vector {
	if v.Form != Runs {
		return v
	}
	values := &Vector{Kind: v.Kind, Len: len(v.Ends), I32: v.I32, I64: v.I64, Codes: v.Codes, Dict: v.Dict}
	if v.Dict != nil {
		values.Form = Dict
	}
	return values
}
