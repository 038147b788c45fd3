package hash

import (
	"bytes"

	"github.com/dejaq/fasti/kv/base/unicode15"
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value/json"
)

// Normalizes reports whether values of t, of kind Bytes, may be equal without being
// the same bytes: numerics of another scale, jsonb and ranges with such, char(n) with other
// blanks at the end, citext in another case, arrays and records.
func Normalizes(t types.Type) bool {
	return t.ID == types.Numeric || t.ID == types.JSONB || t.ID == types.NumRange || t.ID == types.Bpchar || t.ID == types.Citext || keys.IsNested(t)
}

// AppendNormal appends bytes that are equal, and ordered, as values of t are; t is a
// type that normalizes. When p has ended the work, what was appended means nothing.
func AppendNormal(dst []byte, t types.Type, value []byte, p json.Progress) []byte {
	switch {
	case t.ID == types.JSONB, t.ID == types.NumRange, keys.IsNested(t):
		return json.AppendKey(dst, t, value, p)
	case t.ID == types.Bpchar:
		return append(dst, bytes.TrimRight(value, " ")...)
	case t.ID == types.Citext:
		return append(dst, unicode15.LowerBytes(value)...)
	}
	d, err := decimal.Decode(value)
	if err != nil {
		panic(err) // a vector holds what Encode made
	}
	return d.EncodeKey(dst)
}
