package kernel

import (
	"unicode/utf8"
	"unsafe"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// ArrayAt opens the array in row i of v, which is not NULL.
func ArrayAt(v *vector.Vector, i int) (nested.Array, error) {
	a, err := nested.OpenArray(v.Bytes(i))
	if err != nil {
		return a, sqlerr.New(sqlerr.DataCorrupted, "corrupt array value")
	}
	return a, nil
}

// LentArrayAt is ArrayAt for a function whose argument may stand for an array in Context.Loans.
func (e *Env) LentArrayAt(v *vector.Vector, i int) (nested.Array, error) {
	if e.Q == nil { // constants are folded without a statement
		return ArrayAt(v, i)
	}
	a, err := e.Q.Loans.Open(v.Bytes(i))
	if err != nil {
		return a, sqlerr.New(sqlerr.DataCorrupted, "corrupt array value")
	}
	return a, nil
}

// Peek returns row i of v; its S aliases the vector.
func Peek(v *vector.Vector, i int) vector.Datum {
	if v.Kind != vector.Bytes || v.IsNull(i) {
		return vector.At(v, i)
	}
	return vector.StringDatum(StringView(v.Bytes(i)))
}

// AppendText appends the output of row i, which is not NULL.
func AppendText(dst []byte, t types.Type, v *vector.Vector, i int, s *value.Settings) []byte {
	switch t.ID {
	case types.Bool:
		return value.AppendBool(dst, v.Bool(i))
	case types.Numeric:
		return value.AppendNumeric(dst, v.Bytes(i))
	case types.Bytea:
		return value.AppendBytea(dst, v.Bytes(i), s.ByteaEscape)
	case types.JSONB:
		return value.AppendJSONB(dst, v.Bytes(i), s.Progress)
	case types.JSONPath:
		return value.AppendJSONPath(dst, string(v.Bytes(i)))
	case types.Tid:
		return value.AppendTid(dst, v.Bytes(i))
	default: // the other types are handled below
	}
	if v.Kind == vector.Bytes && t.ID != types.Inet && t.ID != types.Cidr && t.ID != types.Char && !t.ID.IsSummary() && !t.ID.IsRange() && !IsNested(t.ID) {
		return append(dst, v.Bytes(i)...)
	}
	var d vector.Datum
	switch v.Kind {
	case vector.Int32, vector.Int64:
		d.I = v.Int(i)
	case vector.Float64:
		d.F = v.Float(i)
	case vector.Word128:
		d.W = v.Word(i)
	default:
		d.S = StringView(v.Bytes(i))
	}
	return value.Append(dst, t, d, s)
}

// MaxNameLength is the longest name in bytes.
const MaxNameLength = 63

// Integer is the type of the values of an integer vector.
type Integer interface{ int32 | int64 }

// BoolToInt returns 1 for true and 0 for false.
func BoolToInt(b bool) int32 {
	if b {
		return 1
	}
	return 0
}

// Alias sets row i of out to part without copying it. out must share the arena of s, and part must
// lie in it.
func (s *Spans) Alias(out *vector.Vector, i int, part []byte) {
	if len(part) == 0 {
		out.Spans[i] = vector.Span{}
		return
	}
	off := uintptr(unsafe.Pointer(&part[0])) - uintptr(unsafe.Pointer(unsafe.SliceData(s.Arena)))
	out.Spans[i] = vector.Span{Off: uint32(off), Len: uint32(len(part))}
}

// StringView returns b as a string without copying it. The string is valid until b changes.
func StringView(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// Mask returns m such that the value of row i is in slot i&m: 0 for a Const vector, else all ones.
func Mask(v *vector.Vector) int {
	if v.Form == vector.Const {
		return 0
	}
	return -1
}

// Spans reads a Bytes argument, Flat or Const.
type Spans struct {
	Spans []vector.Span
	Arena []byte
	Mask  int
}

// SpansOf returns the reader of v.
func SpansOf(v *vector.Vector) Spans { return Spans{v.Spans, v.Arena, Mask(v)} }

// Get returns the bytes of row i, which alias the arena.
func (s *Spans) Get(i int) []byte {
	p := s.Spans[i&s.Mask]
	return s.Arena[p.Off : p.Off+p.Len : p.Off+p.Len]
}

// BoolWords reads a Bool argument a word at a time; a Const gives the same word.
type BoolWords struct {
	bits, nulls []uint64
	konst       bool
	t, n        uint64 // of a constant
}

// BoolWordsOf returns the reader of v.
func BoolWordsOf(v *vector.Vector) BoolWords {
	if v.Form != vector.Const {
		return BoolWords{bits: v.Bits, nulls: v.Nulls}
	}
	w := BoolWords{konst: true, t: -(v.Bits[0] & 1)}
	if v.Nulls != nil {
		w.n = -(v.Nulls[0] & 1)
	}
	w.t &^= w.n
	return w
}

// Get returns the TRUE and the NULL bits of word k.
func (w *BoolWords) Get(k int) (t, n uint64) {
	if w.konst {
		return w.t, w.n
	}
	if w.nulls != nil {
		n = w.nulls[k]
	}
	return w.bits[k] &^ n, n
}

// RecordAt opens the record in row i of v, which is not NULL.
func RecordAt(v *vector.Vector, i int) (nested.Record, error) {
	r, err := nested.OpenRecord(v.Bytes(i))
	if err != nil {
		return r, CorruptRecord()
	}
	return r, nil
}

// RuneLen returns the bytes of the character at the front of s, which is not
// empty.
func RuneLen(s []byte) int {
	if s[0] < utf8.RuneSelf {
		return 1
	}
	_, n := utf8.DecodeRune(s)
	return n
}
