package sort

import (
	"math/bits"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// pack sets words to what tells the rows apart in the words of the keys from at on, in the
// same order, and returns the number of its bits and the place from which on rows that are
// equal in it may differ. spare is as long as words.
func (s *sorter) pack(rows []uint32, words, spare []uint64, at place) (next place, width int, err error) {
	all := 64 - bits.Len32(rows[len(rows)-1])
	enough := all
	if len(rows) >= radixMin {
		// Few rows are equal in that many bits, and each digit is a pass.
		digits := (bits.Len(uint(len(rows))) + 8 + digitBits - 1) / digitBits
		enough = min(all, digits*digitBits)
	}
	clear(words)
	for at.key < len(s.keys) && width < enough {
		if err := s.worked(len(rows)); err != nil {
			return at, 0, err
		}
		k := &s.keys[at.key]
		v := s.cols[k.column]
		room := enough
		if coded(v) {
			codeWords(spare, v.Codes, rows, k.flip())
		} else {
			fill(k, spare, rows, v, at.depth)
			if k.class == texts {
				room = all // texts use few of the values that their bits could have
			}
		}
		f := measure(spare, rows, v.Nulls)
		more := !coded(v) && f.some && k.more(f.one, f.differ, at.depth)
		if (more || width+f.width > room) && k.class == texts && len(rows) >= encodeMin {
			done, err := s.encode(at.key)
			if err != nil {
				return at, 0, err
			}
			if done {
				at.depth = 0
				continue
			}
		}
		if f.some && f.null && at.depth == 0 {
			addNulls(words, rows, v.Nulls, k.nullsFirst)
			width++
		}
		if width+f.width > room {
			f.cut(width + f.width - room)
			f.add(words, spare)
			return at, room, nil
		}
		f.add(words, spare)
		width += f.width
		if more {
			at.depth++
		} else {
			at = place{key: at.key + 1}
		}
	}
	return at, width, nil
}

// coded reports whether the codes of v are in the order of its values.
func coded(v *vector.Vector) bool { return v.Form == vector.Dict && v.Dict.Sorted }

// encodeMin is from how many rows on encode is worth it, and how many tell.
const encodeMin = 32 << 10

// encode gives the texts of key k a sorted dictionary, the first time, if each occurs several
// times: to look at all of them again and again, in another order than they lie in, costs more. It
// leaves them when there is no memory for that.
func (s *sorter) encode(k int) (done bool, err error) {
	column := s.keys[k].column
	v := s.cols[column]
	if v.Form != vector.Flat || k >= 64 || s.tried>>k&1 != 0 {
		return false, nil
	}
	s.tried |= 1 << k
	if s.codes == nil {
		s.codes = s.q.Memory.Child("sort")
	}
	if !s.codes.Grow(4 * int64(v.Len)) {
		return false, nil
	}
	table, taken := hash.NewNumbers([]types.Type{types.Of(types.Bytea)}), int64(0)
	codes := make([]uint32, v.Len)
	var first []uint32 // row of each value, and of NULL
	var part vector.Scratch
	for from := 0; from < v.Len; from += vector.MaxRows {
		if 4*table.Len() > max(from, encodeMin) {
			return false, nil
		}
		if err := s.worked(vector.MaxRows); err != nil {
			return false, err
		}
		to := min(from+vector.MaxRows, v.Len)
		if err := table.Map(codes[from:to], []*vector.Vector{part.Slice(v, from, to)}, vector.Rows{N: to - from}); err != nil {
			return false, err
		}
		for _, r := range table.Fresh() {
			first = append(first, uint32(from)+r)
		}
		more := table.Bytes() - taken
		if !s.codes.Grow(more) {
			return false, nil
		}
		taken += more
	}
	values := new(vector.Scratch).GatherAll(v, first)
	order := sorter{q: s.q, keys: []key{{class: texts}}, cols: []*vector.Vector{values}}
	rows, err := order.order(len(first))
	if err != nil {
		return false, err
	}
	places := make([]uint32, len(rows))
	for i, r := range rows {
		places[r] = uint32(i)
	}
	for i, c := range codes {
		codes[i] = places[c]
	}
	d := &vector.Dictionary{Values: new(vector.Scratch).GatherAll(values, rows), Sorted: true}
	s.cols[column] = &vector.Vector{Kind: v.Kind, Form: vector.Dict, Dict: d, Codes: codes, Len: v.Len, Nulls: v.Nulls}
	return true, nil
}

// codeWords sets words to the codes of a sorted dictionary: they are ordered as the values.
func codeWords(words []uint64, codes, rows []uint32, flip uint64) {
	for i, r := range rows {
		words[i] = uint64(codes[r]) ^ flip
	}
}

// addNulls puts a bit behind what words have, which sets NULLs apart.
func addNulls(words []uint64, rows []uint32, nulls []uint64, first bool) {
	flip := uint64(0)
	if first {
		flip = 1
	}
	for i, r := range rows {
		words[i] = words[i]<<1 | nulls[r>>6]>>(r&63)&1 ^ flip
	}
}

// field is what words of a key differ in: the difference to the least one, or the bits that are
// not the same in all, whichever is shorter.
type field struct {
	some, null bool   // there are values, there are NULLs
	one        uint64 // the word of a value
	differ     uint64 // bits that are not the same in all
	least      uint64
	width      int  // bits
	shift      uint // bits at the end that are left out
	gather     bool // differ decides, not least
	moves      [6]uint64
}

// measure returns the field of words, which are those of rows.
func measure(words []uint64, rows []uint32, nulls []uint64) (f field) {
	least, most, differ := ^uint64(0), uint64(0), uint64(0)
	if nulls == nil {
		f.some, f.one = true, words[0]
		for _, w := range words {
			least, most, differ = min(least, w), max(most, w), differ|(w^f.one)
		}
	} else {
		for i, r := range rows {
			w := words[i]
			switch {
			case nulls[r>>6]>>(r&63)&1 != 0:
				f.null = true
				continue
			case !f.some:
				f.some, f.one = true, w
			}
			least, most, differ = min(least, w), max(most, w), differ|(w^f.one)
		}
	}
	if differ == 0 {
		return f
	}
	f.least, f.differ, f.shift = least, differ, uint(bits.TrailingZeros64(differ))
	f.width = bits.Len64((most - least) >> f.shift)
	if n := bits.OnesCount64(differ); n < f.width {
		f.gather, f.width, f.shift, f.moves = true, n, 0, gatherMoves(differ)
	}
	return f
}

// cut leaves out n more bits.
func (f *field) cut(n int) {
	f.shift += uint(n)
	f.width -= n
}

// add puts the field of from behind what words have. What it puts there for NULLs is the
// same for all of them.
func (f *field) add(words, from []uint64) {
	if f.width == 0 {
		return
	}
	words = words[:len(from)]
	width, shift := uint(f.width&63), f.shift&63
	mask := uint64(1)<<width - 1
	if !f.gather {
		for i, w := range from {
			words[i] = words[i]<<width | (w-f.least)>>shift&mask
		}
		return
	}
	m := f.moves
	for i, w := range from {
		w &= f.differ
		t := w & m[0]
		w = w ^ t | t>>1
		t = w & m[1]
		w = w ^ t | t>>2
		t = w & m[2]
		w = w ^ t | t>>4
		t = w & m[3]
		w = w ^ t | t>>8
		t = w & m[4]
		w = w ^ t | t>>16
		t = w & m[5]
		w = w ^ t | t>>32
		words[i] = words[i]<<width | w>>shift&mask
	}
}

// gatherMoves returns which bits move by 1, 2, 4, 8, 16 and 32 so that those of mask
// come together at the low end (Warren, Hacker's Delight, 7-4).
func gatherMoves(mask uint64) (moves [6]uint64) {
	right := ^mask << 1 // where the number of gaps below counts
	for i := range moves {
		odd := right
		for s := 1; s < 64; s *= 2 {
			odd ^= odd << s
		}
		moves[i] = odd & mask
		mask = mask ^ moves[i] | moves[i]>>(1<<i)
		right &^= odd
	}
	return moves
}
