package encoding

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"
	"math/bits"
	"slices"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/column/vector"
)

// RowsMax is the most rows of a chunk.
const RowsMax = 1 << 16

// Padding is how many zero bytes follow a chunk.
const Padding = 64

const headerLen = 48

const magic = 0x4354 // "TC"

// ErrCorrupt is returned for bytes that are no chunk.
var ErrCorrupt = errors.New("encoding: damaged chunk")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// The encodings.
const (
	raw byte = iota
	constant
	integers
	decimal
	bitmap
	text
	dict
	scaled
	ramp
	repeat
	wordDict
)

// dictMax bounds the values of a dictionary; above, or when values hardly repeat,
// text is stored as it is.
const (
	dictMax    = 4096
	dictRepeat = 4
)

// Append appends the chunk of v as Encoder.Append does.
func Append(dst []byte, v *vector.Vector) []byte { return new(Encoder).Append(dst, v) }

// Encoder appends chunks, and uses its memory again for each. The zero value is ready.
type Encoder struct {
	// WordDictionaries allows a dictionary for Word128 values that repeat. Earlier releases cannot read it.
	WordDictionaries bool

	v           *vector.Vector
	nulls       bool
	encoding    byte
	exponent    byte
	least, step int64
	exceptions  []uint16 // rows of floats that are no decimals

	vals   []int64 // what is packed: own, or integers of v that need no change
	own    []int64
	bounds []bounds // of each block of them
	firsts []int32  // the rows where the values of a dictionary appear first
	words  []uint64 // what wordOf makes of them
	index  []int32  // finds them: their number + 1
}

// Append appends the chunk of v, a vector of 1 to RowsMax rows in Form Flat, Dict or Scaled, and Padding.
func (e *Encoder) Append(dst []byte, v *vector.Vector) []byte {
	e.v, e.nulls, e.exponent, e.least, e.step, e.exceptions = v, false, 0, 0, 0, e.exceptions[:0]
	start, notNull := len(dst), v.Len
	dst = append(dst, make([]byte, headerLen)...)
	if v.Nulls != nil {
		words := v.Nulls[:(v.Len+63)/64]
		for i, w := range words {
			if rest := v.Len - 64*i; rest < 64 {
				w &= 1<<rest - 1
			}
			notNull -= bits.OnesCount64(w)
		}
		if e.nulls = notNull < v.Len; e.nulls {
			for _, w := range words {
				dst = binary.LittleEndian.AppendUint64(dst, w)
			}
		}
	}
	payload := len(dst)
	dst = e.payload(dst)
	h := dst[start:]
	binary.LittleEndian.PutUint16(h, magic)
	h[2], h[3], h[4], h[6] = 1, byte(v.Kind), e.encoding, e.exponent
	if len(e.exceptions) > 0 {
		h[2] = 2
	} else if e.encoding == wordDict {
		h[2] = wordsVersion
	}
	if e.nulls {
		h[5] = 1
	}
	binary.LittleEndian.PutUint32(h[8:], uint32(v.Len))
	binary.LittleEndian.PutUint32(h[12:], uint32(notNull))
	binary.LittleEndian.PutUint32(h[16:], uint32(len(dst)-payload))
	binary.LittleEndian.PutUint32(h[20:], uint32(len(e.exceptions)))
	binary.LittleEndian.PutUint64(h[24:], uint64(e.least))
	binary.LittleEndian.PutUint64(h[32:], uint64(e.step))
	binary.LittleEndian.PutUint32(h[40:], checksum(h))
	e.v, e.vals = nil, nil
	return append(dst, make([]byte, Padding)...)
}

func checksum(chunk []byte) uint32 {
	c := crc32.Update(0, castagnoli, chunk[:40])
	return crc32.Update(c, castagnoli, chunk[44:])
}

// Codes returns a number for each row of v, a vector of texts, that compares as its value does,
// valid until the next call; nil when values hardly repeat.
func (e *Encoder) Codes(v *vector.Vector) []int64 {
	e.v, e.nulls = v, false
	e.makeVals()
	ok := e.dictionary()
	if e.v = nil; !ok {
		return nil
	}
	return e.vals
}

// makeVals gives vals a dirty slot of its own for each row.
func (e *Encoder) makeVals() {
	e.own = grown(e.own, e.v.Len)
	e.vals = e.own
}

// takeVals makes vals the integers of v.
func (e *Encoder) takeVals() {
	if e.nulls { // fill changes them
		copy(e.vals, e.v.I64)
	} else {
		e.vals = e.v.I64[:e.v.Len]
	}
}

func (e *Encoder) payload(dst []byte) []byte {
	v := e.v
	e.makeVals()
	if v.Form == vector.Scaled {
		e.exponent = v.Exp
		e.takeVals()
		if v.Kind == vector.Float64 {
			return e.integers(dst, decimal)
		}
		return e.integers(dst, scaled)
	}
	switch v.Kind {
	case vector.Bool:
		e.encoding = bitmap
		for _, w := range v.Bits[:(v.Len+63)/64] {
			dst = binary.LittleEndian.AppendUint64(dst, w)
		}
		if v.Len&63 != 0 { // bits past the end are zero
			last := dst[len(dst)-8:]
			binary.LittleEndian.PutUint64(last, binary.LittleEndian.Uint64(last)&(1<<(v.Len&63)-1))
		}
		return dst
	case vector.Int32:
		for i, x := range v.I32[:v.Len] {
			e.vals[i] = int64(x)
		}
		return e.integers(dst, integers)
	case vector.Int64:
		e.takeVals()
		return e.integers(dst, integers)
	case vector.Float64:
		return e.floats(dst)
	case vector.Word128:
		if e.WordDictionaries && e.numberWords() {
			return e.appendWords(dst)
		}
		e.encoding = raw
		for _, w := range v.W128[:v.Len] {
			dst = binary.LittleEndian.AppendUint64(dst, w[0])
			dst = binary.LittleEndian.AppendUint64(dst, w[1])
		}
		return dst
	}
	return e.text(dst)
}

// integers appends vals.
func (e *Encoder) integers(dst []byte, encoding byte) []byte {
	e.fill()
	lo, hi := e.measure()
	e.encoding, e.least, e.step = encoding, lo, 1
	if lo == hi && encoding == integers {
		e.encoding = constant
		return dst
	}
	if g := commonStep(e.vals); g > 1 && g <= math.MaxInt64 {
		e.step = int64(g)
	}
	if encoding == integers {
		e.ramp(hi)
	}
	return e.pack(dst, e.least, uint64(e.step))
}

// commonStep returns the greatest common divisor of all differences, 0 if there are none.
func commonStep(vals []int64) (g uint64) {
	last := uint64(0)
	for i := 1; i < len(vals) && g != 1; i++ {
		d := uint64(max(vals[i], vals[i-1])) - uint64(min(vals[i], vals[i-1]))
		if d != last && d != 0 {
			g, last = gcd(g, d), d
		}
	}
	return g
}

func gcd(a, b uint64) uint64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// ramp takes the row numbers off vals, up to hi, when most of them rise by one step from row to
// row, as row ids and the times of a sensor do: such blocks then have no width.
func (e *Encoder) ramp(hi int64) {
	if e.least < -1<<62 || hi > 1<<62 || e.step > 1<<40 {
		return // to be far from an overflow
	}
	vals, step, breaks := e.vals, e.step, 0
	for i := 1; i < len(vals); i++ {
		if vals[i]-vals[i-1] == step {
			continue
		}
		if breaks++; 4*breaks > len(vals) {
			return
		}
	}
	e.encoding = ramp
	own := e.own[:len(vals)]
	for i, x := range vals {
		own[i] = x - int64(i)*step
	}
	e.vals = own
	e.least, _ = e.measure()
}

// fill repeats in every slot of vals under NULL the value before it, in leading ones the first
// value there is.
func (e *Encoder) fill() {
	if !e.nulls {
		return
	}
	first := 0
	for first < e.v.Len && e.v.IsNull(first) {
		first++
	}
	if first == e.v.Len {
		return
	}
	for i := range e.vals {
		switch {
		case !e.v.IsNull(i):
		case i < first:
			e.vals[i] = e.vals[first]
		default:
			e.vals[i] = e.vals[i-1]
		}
	}
}

// floats appends floats as decimals when that is exact for all of them, or all but a few.
func (e *Encoder) floats(dst []byte) []byte {
	vals := e.v.F64[:e.v.Len]
	for exponent := range vector.FloatScale + 1 {
		if decimals(vals, e.vals, vector.FloatUnits[exponent]) {
			e.exponent = byte(exponent)
			return e.integers(dst, decimal)
		}
	}
	if e.except(vals) {
		for _, row := range e.exceptions {
			dst = binary.LittleEndian.AppendUint16(dst, row)
			dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(vals[row]))
		}
		return e.integers(dst, decimal)
	}
	e.encoding = raw
	for _, f := range vals {
		dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(f))
	}
	return dst
}

// decimals sets ints to vals · p, a power of ten, and reports whether dividing gives every
// value back, bit by bit.
func decimals(vals []float64, ints []int64, p float64) bool {
	// The sum of shift and a number below 2^51 has the nearest integer in its last bits.
	const shift = 3 << 51
	ints = ints[:len(vals)]
	for from := 0; from < len(vals); from += blockLen {
		to, bad := min(from+blockLen, len(vals)), uint64(0)
		out := ints[from:to]
		if simd && len(out) == blockLen {
			if !simdDecimals((*[blockLen]int64)(out), (*[blockLen]float64)(vals[from:]), p) {
				return false
			}
			continue
		}
		for i, f := range vals[from:to] {
			y := float64(f*p) + shift
			x := int64(math.Float64bits(y)) - int64(math.Float64bits(shift))
			out[i] = x // loses the sign of -0, which then is no decimal
			bad |= math.Float64bits((y-shift)/p) ^ math.Float64bits(f) | uint64(x+1<<51)>>52
		}
		if bad != 0 {
			return false
		}
	}
	return true
}

func (e *Encoder) text(dst []byte) []byte {
	v := e.v
	if e.dictionary() {
		e.encoding = dict
		codes := e.vals
		e.vals = make([]int64, len(e.firsts))
		for i, row := range e.firsts {
			e.vals[i] = int64(len(v.Bytes(int(row))))
		}
		dst = binary.LittleEndian.AppendUint32(dst, uint32(len(e.firsts)))
		dst = append(dst, 0, 0, 0, 0)
		at := len(dst)
		e.measure()
		dst = e.pack(dst, 0, 1)
		binary.LittleEndian.PutUint32(dst[at-4:], uint32(len(dst)-at))
		for _, row := range e.firsts {
			dst = append(dst, v.Bytes(int(row))...)
		}
		e.vals = codes
		e.measure()
		return e.pack(dst, 0, 1)
	}
	e.encoding = text
	for i := range e.vals {
		e.vals[i] = 0
		if !v.IsNull(i) {
			e.vals[i] = int64(len(v.Bytes(i)))
		}
	}
	e.measure()
	dst = e.pack(dst, 0, 1)
	for i := range v.Len {
		if !v.IsNull(i) {
			dst = append(dst, v.Bytes(i)...)
		}
	}
	return dst
}

// dictionary sets firsts to a row of every distinct value, in the order of the values, and vals
// to the codes of all rows; it returns false when a dictionary does not pay.
func (e *Encoder) dictionary() bool {
	v, most := e.v, min(dictMax, e.v.Len/dictRepeat)
	e.firsts, e.words = e.firsts[:0], e.words[:0]
	number := e.numberTexts
	if v.Form == vector.Dict {
		number = e.numberCodes
	}
	if !number(most) || len(e.firsts) == 0 {
		return false
	}
	e.sortCodes(func(a, b int32) int { return bytes.Compare(v.Bytes(int(a)), v.Bytes(int(b))) })
	e.fill()
	return true
}

// sortCodes sorts firsts by a comparison of rows, and renumbers vals so that codes compare like values.
func (e *Encoder) sortCodes(byValue func(a, b int32) int) {
	if !slices.IsSortedFunc(e.firsts, byValue) {
		slices.SortFunc(e.firsts, byValue)
		codes := e.index[:len(e.firsts)] // by number
		for code, row := range e.firsts {
			codes[e.vals[row]] = int32(code)
		}
		for i, n := range e.vals {
			e.vals[i] = int64(codes[n])
		}
	}
}

// emptyIndex returns an index of so many places.
func (e *Encoder) emptyIndex(size int) []int32 {
	e.index = slices.Grow(e.index[:0], size)[:size]
	clear(e.index)
	return e.index
}

// numberCodes sets vals to numbers of the values of a vector in Form Dict, in the order in which they appear, and
// firsts to where they do; it returns false when there are more than most.
func (e *Encoder) numberCodes(most int) bool {
	v, vals, index := e.v, e.vals, e.emptyIndex(e.v.Dict.Values.Len)
	for i, code := range v.Codes[:len(vals)] {
		if v.Nulls != nil && v.IsNull(i) {
			vals[i] = 0
			continue
		}
		if index[code] == 0 {
			if len(e.firsts) == most {
				return false
			}
			e.firsts = append(e.firsts, int32(i))
			index[code] = int32(len(e.firsts))
		}
		vals[i] = int64(index[code] - 1)
	}
	return true
}

// numberTexts is numberCodes of a vector in Form Flat.
func (e *Encoder) numberTexts(most int) bool {
	shift := 64 - bits.Len(uint(2*most|3))
	v, vals, arena, index := e.v, e.vals, e.v.Arena, e.emptyIndex(1<<(64-shift))
	last, number := ^uint64(0), int32(0) // of the row before
	for i, s := range v.Spans[:len(vals)] {
		if v.Nulls != nil && v.IsNull(i) {
			vals[i] = 0
			continue
		}
		var word uint64
		if s.Len <= wordLen && int(s.Off)+8 <= len(arena) {
			word = binary.LittleEndian.Uint64(arena[s.Off:])&(1<<(8*s.Len&63)-1) | uint64(s.Len)<<(8*wordLen)
		} else {
			word = wordOf(arena[s.Off:][:s.Len])
		}
		if word != last || s.Len > wordLen {
			at := word * 0x9e3779b97f4a7c15 >> (shift & 63)
			for number = index[at]; number > 0; number = index[at] {
				if k := number - 1; e.words[k] == word && (s.Len <= wordLen || bytes.Equal(v.Bytes(i), v.Bytes(int(e.firsts[k])))) {
					break
				}
				at = (at + 1) & uint64(len(index)-1)
			}
			if last = word; number == 0 {
				if len(e.firsts) == most {
					return false
				}
				e.firsts, e.words = append(e.firsts, int32(i)), append(e.words, word)
				number = int32(len(e.firsts))
				index[at] = number
			}
		}
		vals[i] = int64(number - 1)
	}
	return true
}

// wordLen is the length of texts that a word holds, with the length in its last byte.
const wordLen = 7

// wordOf returns a word that equal texts share, and no others if they fit into it.
func wordOf(b []byte) (word uint64) {
	if len(b) > wordLen {
		return xxhash.Sum64(b) | 0x80<<(8*wordLen)
	}
	for i, c := range b {
		word |= uint64(c) << (8 * i)
	}
	return word | uint64(len(b))<<(8*wordLen)
}

// dictionaries numbers dictionaries: their IDs are unique in the process.
var dictionaries atomic.Uint64

// NewDictionaryID returns the ID of a new vector.Dictionary.
func NewDictionaryID() uint64 { return dictionaries.Add(1) }
