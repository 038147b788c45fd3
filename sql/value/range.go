package value

import (
	"bytes"
	"encoding/binary"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/ranges"
)

// rangeSpace are the characters that may surround a range's text.
const rangeSpace = " \t\n\r\v\f"

// The flags in the first byte of a range's wire form.
const (
	rangeEmpty = 1 << iota
	rangeLowerInclusive
	rangeUpperInclusive
	rangeNoLower
	rangeNoUpper
)

func rangeDatum(t types.ID, lower, upper ranges.Bound) (vector.Datum, error) {
	r, err := ranges.New(t, lower, upper)
	if err != nil {
		return vector.NullDatum, err
	}
	return vector.StringDatum(string(r.Append(nil))), nil
}

func emptyRange(t types.ID) vector.Datum {
	return vector.StringDatum(string(ranges.Range{Type: t, Empty: true}.Append(nil)))
}

func parseRange(t types.ID, text string, s *Settings) (vector.Datum, error) {
	malformed := func(detail string) (vector.Datum, error) {
		return vector.NullDatum, sqlerr.New(sqlerr.InvalidTextRepresentation, `malformed range literal: "%s"`, text).WithDetail("%s", detail)
	}
	const empty = "empty"
	rest := strings.TrimLeft(text, rangeSpace)
	switch {
	case len(rest) >= len(empty) && strings.EqualFold(rest[:len(empty)], empty):
		if strings.TrimLeft(rest[len(empty):], rangeSpace) != "" {
			return malformed(`Junk after "empty" key word.`)
		}
		return emptyRange(t), nil
	case rest == "" || rest[0] != '[' && rest[0] != '(':
		return malformed("Missing left parenthesis or bracket.")
	}
	// The syntax is checked whole before the bounds are read, so that its errors come first.
	var bounds [2]ranges.Bound
	var texts [2]string
	bounds[0].Inclusive = rest[0] == '['
	for i := range bounds {
		before := len(rest) - 1
		texts[i], rest = cutRangeBound(rest[1:])
		bounds[i].Finite = len(rest) < before
		switch {
		case rest == "":
			return malformed("Unexpected end of input.")
		case i == 0 && rest[0] != ',':
			return malformed("Missing comma after lower bound.")
		case i == 1 && rest[0] == ',':
			return malformed("Too many commas.")
		}
	}
	bounds[1].Inclusive = rest[0] == ']'
	if strings.TrimLeft(rest[1:], rangeSpace) != "" {
		return malformed("Junk after right parenthesis or bracket.")
	}
	for i := range bounds {
		if !bounds[i].Finite {
			continue
		}
		d, err := Parse(types.Of(t.Subtype()), texts[i], s)
		if err == nil {
			bounds[i].Value, err = ranges.ElementOf(t, d)
		}
		if err != nil {
			return vector.NullDatum, err
		}
	}
	return rangeDatum(t, bounds[0], bounds[1])
}

// cutRangeBound returns the bound at the start of text without its quotes and escapes. rest begins
// with the comma or bracket that ends the bound, and is empty if there is none.
func cutRangeBound(text string) (bound, rest string) {
	var out []byte
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c, last := text[i], i+1 == len(text); {
		case !quoted && (c == ',' || c == ')' || c == ']'):
			return string(out), text[i:]
		case !last && (c == '\\' || c == '"' && quoted && text[i+1] == '"'):
			i++
			out = append(out, text[i])
		case c == '"':
			quoted = !quoted
		default:
			out = append(out, c)
		}
	}
	return "", ""
}

func appendRange(dst []byte, t types.ID, encoded string, s *Settings) []byte {
	r, _ := ranges.Decode(t, []byte(encoded)) // a vector holds only what Append has made
	if r.Empty {
		return append(dst, "empty"...)
	}
	appendBound := func(dst []byte, b ranges.Bound) []byte {
		if !b.Finite {
			return dst
		}
		// Of the characters that need quotes, the built-in subtypes print only the space.
		text := Append(nil, types.Of(t.Subtype()), b.Value.Datum(t), s)
		if bytes.IndexByte(text, ' ') < 0 {
			return append(dst, text...)
		}
		return append(append(append(dst, '"'), text...), '"')
	}
	opening, closing := byte('('), byte(')')
	if r.Lower.Inclusive {
		opening = '['
	}
	if r.Upper.Inclusive {
		closing = ']'
	}
	dst = appendBound(append(dst, opening), r.Lower)
	return append(appendBound(append(dst, ','), r.Upper), closing)
}

func parseRangeBinary(t types.ID, b []byte) (vector.Datum, error) {
	if len(b) == 0 {
		return vector.NullDatum, errShort()
	}
	flags, b := b[0], b[1:]
	bounds := [2]ranges.Bound{
		{Finite: flags&(rangeEmpty|rangeNoLower) == 0, Inclusive: flags&rangeLowerInclusive != 0},
		{Finite: flags&(rangeEmpty|rangeNoUpper) == 0, Inclusive: flags&rangeUpperInclusive != 0},
	}
	for i := range bounds {
		if !bounds[i].Finite {
			continue
		}
		if len(b) < 4 || uint64(binary.BigEndian.Uint32(b)) > uint64(len(b)-4) {
			return vector.NullDatum, errShort()
		}
		end := 4 + int(binary.BigEndian.Uint32(b))
		d, err := ParseBinary(types.Of(t.Subtype()), b[4:end])
		if err == nil {
			bounds[i].Value, err = ranges.ElementOf(t, d)
		}
		if err != nil {
			return vector.NullDatum, err
		}
		b = b[end:]
	}
	switch {
	case len(b) > 0:
		return vector.NullDatum, errLong()
	case flags&rangeEmpty != 0:
		return emptyRange(t), nil
	}
	return rangeDatum(t, bounds[0], bounds[1])
}

func appendRangeBinary(dst []byte, t types.ID, encoded string) []byte {
	r, _ := ranges.Decode(t, []byte(encoded)) // a vector holds only what Append has made
	if r.Empty {
		return append(dst, rangeEmpty)
	}
	flags := len(dst)
	dst = append(dst, 0)
	for i, b := range [2]ranges.Bound{r.Lower, r.Upper} {
		if b.Inclusive {
			dst[flags] |= rangeLowerInclusive << i
		}
		if !b.Finite {
			dst[flags] |= rangeNoLower << i
			continue
		}
		at := len(dst)
		dst = AppendBinary(append(dst, 0, 0, 0, 0), types.Of(t.Subtype()), b.Value.Datum(t))
		binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	}
	return dst
}
