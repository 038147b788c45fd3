package sort

import (
	"encoding/binary"
	"math"
	"unsafe"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value/json"
)

// class is how a key column gives its words.
type class uint8

const (
	signed class = iota // Bool, Int32, Int64: one word
	unsigned
	floating
	halves // two words
	texts  // any number of words
)

// key is one item of ORDER BY.
type key struct {
	class      class
	t          types.ID
	typ        types.Type
	column     int // of the kept columns
	desc       bool
	nullsFirst bool

	text     []byte        // memory of rewritten values
	progress json.Progress // may end the rewriting of long ones; nil for nobody
	row      [1]vector.Datum
}

func newKey(t types.Type, desc, nullsFirst bool) key {
	k := key{t: t.ID, typ: t, desc: desc, nullsFirst: nullsFirst}
	switch vector.KindOf(t) {
	case vector.Int32:
		if t.ID.IsOID() {
			k.class = unsigned
		}
	case vector.Float64:
		k.class = floating
	case vector.Word128:
		k.class = halves
	case vector.Bytes:
		k.class = texts
	}
	return k
}

// watch has the rewriting of long values ask q.
func (k *key) watch(q *op.Context) {
	if k.t == types.JSONB || keys.IsNested(k.typ) {
		k.progress = func(int) error { return q.Check() }
	}
}

// normalizes reports whether the values must be rewritten to give words:
// intervals, numerics, jsonb, char(n), arrays and records are kept as a key
// column of their own.
func (k *key) normalizes() bool {
	return k.t == types.Interval || hash.Normalizes(k.typ)
}

// normalize appends the rewritten values of the rows in sel, one of v's each.
func (k *key) normalize(dst *vector.Builder, v *vector.Vector, sel []uint16) error {
	for _, r := range sel {
		switch {
		case v.IsNull(int(r)):
			k.row[0] = vector.NullDatum
		case k.t == types.Interval:
			w := hash.IntervalKey(v.Word(int(r)))
			w[0] ^= 1 << 63
			k.row[0] = vector.WordDatum(w)
		default:
			text := k.normal(v, int(r))
			k.row[0] = vector.StringDatum(unsafe.String(unsafe.SliceData(text), len(text))) // it is copied
		}
		if err := dst.AppendDatums(k.row[:]); err != nil {
			return err
		}
	}
	return nil
}

// normal returns the rewritten value of row r of v, of kind Bytes, until the next call.
func (k *key) normal(v *vector.Vector, r int) []byte {
	if v.Form == vector.Scaled {
		k.text = decimal.New(v.I64[r], int(v.Exp)).EncodeKey(k.text[:0])
	} else {
		k.text = hash.AppendNormal(k.text[:0], k.typ, v.Bytes(r), k.progress)
	}
	return k.text
}

// more reports whether values may differ in a further word than the one at depth; word is
// that of one of them, and differ has the bits that are not the same in all.
func (k *key) more(word, differ uint64, depth int) bool {
	switch k.class {
	case halves:
		return depth == 0
	case texts:
		return (word^k.flip()|differ)&8 != 0
	}
	return false
}

// flip is what a word is inverted by.
func (k *key) flip() uint64 {
	if k.desc {
		return ^uint64(0)
	}
	return 0
}

// fill sets words to those at a depth of the values in rows; those of NULLs are all the same.
func fill[I uint16 | uint32](k *key, words []uint64, rows []I, v *vector.Vector, depth int) {
	words = words[:len(rows)]
	flip := k.flip()
	switch {
	case v.Form == vector.Dict:
		values := v.Dict.Values
		for i, r := range rows {
			words[i] = textWord(values.Arena, values.Spans[v.Codes[r]], depth) ^ flip
		}
	case v.Kind == vector.Bool:
		for i, r := range rows {
			words[i] = v.Bits[r>>6]>>(r&63)&1 ^ flip
		}
	case k.class == unsigned:
		for i, r := range rows {
			words[i] = uint64(uint32(v.I32[r])) ^ flip
		}
	case v.Kind == vector.Int32:
		for i, r := range rows {
			words[i] = uint64(uint32(v.I32[r])^1<<31) ^ flip
		}
	case v.Kind == vector.Int64:
		flip ^= 1 << 63
		for i, r := range rows {
			words[i] = uint64(v.I64[r]) ^ flip
		}
	case v.Kind == vector.Float64:
		for i, r := range rows {
			words[i] = floatWord(v.F64[r]) ^ flip
		}
	case v.Kind == vector.Word128:
		for i, r := range rows {
			words[i] = v.W128[r][depth] ^ flip
		}
	default:
		for i, r := range rows {
			words[i] = textWord(v.Arena, v.Spans[r], depth) ^ flip
		}
	}
}

// floatWord returns the bits of x in the order of floats.
func floatWord(x float64) uint64 {
	if x != x {
		return math.MaxUint64
	}
	b := math.Float64bits(x + 0) // -0 is 0
	if b>>63 != 0 {
		return ^b
	}
	return b | 1<<63
}

// floatOf is the float of a word of floatWord.
func floatOf(word uint64) float64 {
	if word>>63 != 0 {
		return math.Float64frombits(word &^ (1 << 63))
	}
	return math.Float64frombits(^word)
}

// textWord returns 7 bytes of a value from 7·depth on, first byte highest, zero
// behind the end, and below them how many there are; 8 when more follow.
func textWord(arena []byte, s vector.Span, depth int) uint64 {
	skip := min(uint32(7*depth), s.Len)
	return headWord(arena, s.Off+skip, s.Len-skip)
}

// headWord is textWord of the n bytes at off, from the first one on.
func headWord(arena []byte, off, n uint32) uint64 {
	if int(off)+8 > len(arena) {
		return lastWord(arena, off, n)
	}
	return binary.BigEndian.Uint64(arena[off:])&^(math.MaxUint64>>(8*min(n, 7))) | uint64(min(n, 8))
}

// lastWord is headWord at the end of the arena: n is less than 8.
func lastWord(arena []byte, off, n uint32) uint64 {
	w := uint64(n)
	for i := range n {
		w |= uint64(arena[off+i]) << (56 - 8*i)
	}
	return w
}
