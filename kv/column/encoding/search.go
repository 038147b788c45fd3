package encoding

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"sort"

	"github.com/dejaq/fasti/kv/column/vector"
)

// Search returns which of rows [from, to), whose values do not decrease, are equal to d; if none is, first and end are
// where it would be. It is for integers and text without NULLs: else ok is false, and it returns all rows.
func (c *Chunk) Search(from, to int, d vector.Datum) (first, end int, ok bool) {
	if c.nulls != nil {
		return from, to, false
	}
	s := searched{&c.ints, c.least, c.step, 0}
	switch c.encoding {
	case constant:
		if c.least < d.I {
			from = to
		} else if c.least > d.I {
			to = from
		}
		return from, to, true
	case integers:
	case ramp:
		s.rise = c.step
	case dict:
		s.least, s.step, d.I = 0, 2, textKey(c.dict.Values, d.S)
	default:
		return from, to, false
	}
	first = s.lower(from, to, d.I)
	switch {
	case first == to || s.at(first) != d.I:
		return first, first, true
	case first+1 == to || s.at(first+1) != d.I:
		return first, first + 1, true
	case d.I == math.MaxInt64:
		return first, to, true
	}
	return first, s.lower(first+2, to, d.I+1), true
}

// Searcher searches ranges of rows whose values do not decrease. It represents each value by an integer
// key that compares like the value. It is valid as long as its Chunk.
type Searcher struct {
	ints searched // packed is nil if all values are equal
	dict *vector.Dictionary
}

// Searcher returns a Searcher for rows [from, to) of a chunk of integers or dictionary-encoded text. ok
// is false for other chunks, and if one of those rows is NULL.
func (c *Chunk) Searcher(from, to int) (s Searcher, ok bool) {
	s.ints = searched{&c.ints, c.least, c.step, 0}
	switch c.encoding {
	case constant:
		s.ints.packed = nil
	case integers:
	case ramp:
		s.ints.rise = c.step
	case dict:
		s.ints.least, s.ints.step, s.dict = 0, 2, c.dict
	default:
		return s, false
	}
	return s, !c.HasNulls(from, to)
}

// RunSearcher returns a Searcher for sorted rows of uuids or numerics, if their encoding allows one.
// Its keys only tell identical values from different ones, so its method Key must not be used.
func (c *Chunk) RunSearcher() (s Searcher, ok bool) {
	s.ints = searched{&c.ints, 0, 1, 0}
	if c.encoding == scaled {
		s.ints.least, s.ints.step = c.least, c.step
	}
	return s, c.encoding == scaled || c.encoding == wordDict
}

// HasNulls reports whether one of rows [from, to) is NULL.
func (c *Chunk) HasNulls(from, to int) bool {
	if c.nulls == nil {
		return false
	}
	c.words = grown(c.words, (to-from+63)/64)
	copyBits(c.words, c.nulls, from, to-from)
	return slices.ContainsFunc(c.words, func(w uint64) bool { return w != 0 })
}

// Key returns the key of a value. Text in the dictionary has twice its code as its key, so that other
// text gets the odd number between its neighbours.
func (s *Searcher) Key(d vector.Datum) int64 {
	if s.dict == nil {
		return d.I
	}
	return textKey(s.dict.Values, d.S)
}

func textKey(values *vector.Vector, text string) int64 {
	code := sort.Search(values.Len, func(i int) bool { return string(values.Bytes(i)) >= text })
	if code == values.Len || string(values.Bytes(code)) != text {
		return int64(2*code - 1)
	}
	return int64(2 * code)
}

// At returns the key of a row.
func (s *Searcher) At(row int) int64 {
	if s.ints.packed == nil {
		return s.ints.least
	}
	return s.ints.at(row)
}

// AtLeast returns the first of rows [from, to) whose key is at least key, or to. It reads only two
// rows if guess, which may be any number, is the result.
func (s *Searcher) AtLeast(from, to int, key int64, guess int) int {
	switch guess = min(max(guess, from), to); {
	case guess < to && s.At(guess) < key:
		if from = guess + 1; s.At(to-1) < key {
			return to
		}
	case guess > from && s.At(guess-1) >= key:
		if to = guess - 1; s.At(from) >= key {
			return from
		}
	default:
		return guess
	}
	return s.ints.lower(from, to, key) // the values differ, so they are packed
}

// Above is AtLeast for the first row whose key is greater than key.
func (s *Searcher) Above(from, to int, key int64, guess int) int {
	if key == math.MaxInt64 {
		return to
	}
	return s.AtLeast(from, to, key+1, guess)
}

// searched are the integers least + step · packed + rise · row.
type searched struct {
	*packed
	least, step, rise int64
}

func (s *searched) at(row int) int64 {
	return s.least + s.step*int64(s.packed.at(row)) + s.rise*int64(row)
}

// lower returns the first of rows [from, to) that is not below x. Without a rise the bases of the blocks
// that lie within them lead to the block: each is the first value of its own.
func (s *searched) lower(from, to int, x int64) int {
	for lo, hi := (from+blockLen-1)/blockLen, to/blockLen; lo < hi && s.rise == 0; {
		if b := (lo + hi) >> 1; s.least+s.step*int64(s.base(b)) < x {
			lo, from = b+1, b*blockLen+1
		} else {
			hi, to = b, b*blockLen
		}
	}
	for from < to {
		if mid := (from + to) >> 1; s.at(mid) < x {
			from = mid + 1
		} else {
			to = mid
		}
	}
	return from
}

// at returns value i.
func (p *packed) at(i int) uint64 {
	b := i / blockLen
	width := uint(p.widths[b])
	bit := uint(i) % blockLen * width
	at := uint(p.starts[b]) + bit/8
	from := (*[9]byte)(p.blocks[at : at+9])
	v := binary.LittleEndian.Uint64(from[:])>>(bit%8) | uint64(from[8])<<(64-bit%8)
	return p.base(b) + v&(1<<width-1)
}

// Bounds returns values between which those of rows [from, to) lie that are not NULL; ok is false
// where they are neither integers nor floats that are decimals.
func (c *Chunk) Bounds(from, to int) (lo, hi vector.Datum, ok bool) {
	if len(c.exceptions.within(from, to)) > 0 {
		return lo, hi, false
	}
	least, most := c.least, c.least
	switch c.encoding {
	case constant:
	case integers, ramp, decimal:
		low, high := ^uint64(0), uint64(0)
		for b := from / blockLen; b*blockLen < to; b++ {
			base := c.ints.base(b)
			top := base + (1<<c.ints.widths[b] - 1)
			if top < base || c.ints.widths[b] > 62 {
				return lo, hi, false
			}
			if c.encoding == ramp {
				base, top = base+uint64(max(from, b*blockLen)), top+uint64(min(to, (b+1)*blockLen)-1)
			}
			low, high = min(low, base), max(high, top)
		}
		var fits bool
		if most, fits = c.value(high); !fits {
			return lo, hi, false
		}
		least, _ = c.value(low)
	default:
		return lo, hi, false
	}
	if c.kind == vector.Float64 {
		by := vector.FloatUnits[c.exponent]
		return vector.FloatDatum(float64(least) / by), vector.FloatDatum(float64(most) / by), true
	}
	return vector.IntDatum(least), vector.IntDatum(most), true
}

// value returns least + step·packed; fits is false when that is no int64.
func (c *Chunk) value(packed uint64) (v int64, fits bool) {
	over, low := bits.Mul64(packed, uint64(c.step))
	v = c.least + int64(low)
	return v, over == 0 && low <= math.MaxInt64 && v >= c.least
}
