package agg

import (
	"math"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// bitstring is bit_and, bit_or and bit_xor over bit: texts of 0 and 1, all of one
// length.
type bitstring struct {
	op    string // "and", "or", "xor"
	acc   []vector.Span
	some  []bool
	arena []byte
}

func (b *bitstring) resize(groups int) {
	b.acc = grow(b.acc, groups)
	b.some = grow(b.some, groups)
}

func (b *bitstring) update(gids []uint32, args []*vector.Vector, sel []uint16) error {
	for _, r := range sel {
		v, g := args[0].Bytes(int(r)), group(gids, r)
		s := b.acc[g]
		switch {
		case !b.some[g]:
			if len(b.arena)+len(v) > math.MaxUint32 {
				return vector.ErrTooLarge
			}
			b.acc[g], b.some[g] = vector.Span{Off: uint32(len(b.arena)), Len: uint32(len(v))}, true
			b.arena = append(b.arena, v...)
		case int(s.Len) != len(v):
			return sqlerr.New(sqlerr.StringDataLengthMismatch, "cannot %s bit strings of different sizes", strings.ToUpper(b.op))
		default:
			b.add(b.arena[s.Off:], v)
		}
	}
	return nil
}

func (b *bitstring) add(acc, v []byte) {
	for i, c := range v {
		switch b.op {
		case "and":
			acc[i] &= c
		case "or":
			acc[i] |= c
		default:
			acc[i] = '0' | (acc[i] ^ c)
		}
	}
}

func (b *bitstring) partials() []vector.Kind { return []vector.Kind{vector.Bytes} }

func (b *bitstring) partial(from, to int, out []column) { b.write(from, to, &out[0]) }

func (b *bitstring) merge(gids []uint32, in []*vector.Vector, sel []uint16) error {
	return mergeValues(b, gids, in, sel)
}

func (b *bitstring) final(from, to int, out *column) error {
	b.write(from, to, out)
	return nil
}

func (b *bitstring) write(from, to int, out *column) {
	for g := from; g < to; g++ {
		if !b.some[g] {
			out.setNull(g - from)
			continue
		}
		s := b.acc[g]
		out.setText(g-from, append(out.arena(), b.arena[s.Off:s.Off+s.Len]...))
	}
}

func (b *bitstring) bytes() int64 { return size(b.acc, 8) + size(b.some, 1) + size(b.arena, 1) }
