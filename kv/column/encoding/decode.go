package encoding

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"

	numeric "github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
)

// Chunk is a view of a chunk. Open makes it, and may make it anew over other bytes;
// it does not copy them.
type Chunk struct {
	kind     vector.Kind
	encoding byte
	exponent byte
	rows     int
	least    int64
	step     int64
	nulls    []byte
	payload  []byte
	ints     packed // integers, decimals, lengths or codes
	// exceptions are the floats among decimals that are none.
	exceptions exceptions
	// expanded is the size of the packed copy that payload refers to, for the repeat encoding.
	expanded int
	// top is at least the greatest packed value, if isSummarized is set.
	top          uint64
	isSummarized bool

	arena []byte
	ends  []uint32           // of text: where each value ends in arena
	dict  *vector.Dictionary // the last one seen
	// dictBytes is dict as it was stored: chunks that have the same share it.
	dictBytes []byte
	starts    []uint32
	temp      []int64
	words     []uint64
	sums      sums // of DecodeSums
	fetched   byte // by Prefetch, so that the compiler keeps its loads
}

// Open makes c the view of the chunk at the front of b, whose bytes must not change
// while c is used. verify recomputes the checksum. It returns ErrCorrupt for bytes
// that Append did not write.
func (c *Chunk) Open(b []byte, verify bool) error {
	if err := c.openHeader(b, verify); err != nil || !c.open() {
		return ErrCorrupt
	}
	return nil
}

// openHeader is Open without looking at the payload.
func (c *Chunk) openHeader(b []byte, verify bool) error {
	if len(b) < headerLen+Padding || binary.LittleEndian.Uint16(b) != magic || b[2] < 1 || b[2] > wordsVersion {
		return ErrCorrupt
	}
	*c = Chunk{kind: vector.Kind(b[3]), encoding: b[4], exponent: b[6], starts: c.starts, ends: c.ends[:0], temp: c.temp, words: c.words, dict: c.dict, dictBytes: c.dictBytes, sums: c.sums}
	rows, payload := binary.LittleEndian.Uint32(b[8:]), binary.LittleEndian.Uint32(b[16:])
	c.least, c.step = int64(binary.LittleEndian.Uint64(b[24:])), int64(binary.LittleEndian.Uint64(b[32:]))
	exponents := byte(vector.FloatScale)
	if c.encoding == scaled {
		exponents = numeric.ShortScale
	}
	if rows == 0 || rows > RowsMax || c.kind > vector.Bytes || c.exponent > exponents {
		return ErrCorrupt
	}
	c.rows = int(rows)
	at := headerLen
	if b[5]&1 != 0 {
		at += (c.rows + 63) / 64 * 8
	}
	end := int64(at) + int64(payload)
	if end+Padding != int64(len(b)) {
		return ErrCorrupt
	}
	if verify && checksum(b[:end]) != binary.LittleEndian.Uint32(b[40:]) {
		return ErrCorrupt
	}
	if b[5]&1 != 0 {
		c.nulls = b[headerLen:at]
	}
	size := exceptionLen * int64(binary.LittleEndian.Uint32(b[20:]))
	if size > int64(payload) || size > 0 && c.encoding != decimal {
		return ErrCorrupt
	}
	c.exceptions, c.payload = b[at:at+int(size)], b[at+int(size):end:len(b)]
	if !c.exceptions.valid(c.rows) {
		return ErrCorrupt
	}
	return nil
}

// Share makes c the view that of is, which must not be opened anew. Both may decode at once.
func (c *Chunk) Share(of *Chunk) {
	temp, words, sums := c.temp, c.words, c.sums
	*c = *of
	c.temp, c.words, c.sums = temp, words, sums
}

// Spare returns a Chunk that is the view of nothing, with the memory that c decodes in and never hands out.
func (c *Chunk) Spare() Chunk { return Chunk{temp: c.temp, sums: sums{totals: c.sums.totals}} }

// Memory returns how many bytes a chunk takes beside those that it was opened on, about.
func (c *Chunk) Memory() int {
	n := 4*(cap(c.ends)+cap(c.starts)) + c.expanded
	if c.dict != nil {
		n += int(c.dict.Values.Memory()) + len(c.dictBytes)
	}
	return n
}

// open checks the payload.
func (c *Chunk) open() (ok bool) {
	n, size := len(c.payload), 0
	switch c.encoding {
	case raw:
		return c.kind == vector.Float64 && n == 8*c.rows || c.kind == vector.Word128 && n == 16*c.rows
	case constant:
		return c.integer() && n == 0
	case integers, ramp:
		c.ints, size, ok = openPacked(c.payload, c.rows, c.starts)
		c.starts = c.ints.starts
		return ok && c.integer() && size == n
	case repeat:
		return c.openRepeats()
	case decimal:
		c.ints, size, ok = openPacked(c.payload, c.rows, c.starts)
		c.starts = c.ints.starts
		return ok && c.kind == vector.Float64 && size == n
	case scaled:
		c.ints, size, ok = openPacked(c.payload, c.rows, c.starts)
		c.starts = c.ints.starts
		return ok && c.kind == vector.Bytes && size == n
	case bitmap:
		return c.kind == vector.Bool && n == (c.rows+63)/64*8
	case text:
		c.ints, size, ok = openPacked(c.payload, c.rows, c.starts)
		c.starts = c.ints.starts
		return ok && c.kind == vector.Bytes && c.openText(c.rows, &c.ints, c.payload[size:])
	case dict:
		return c.kind == vector.Bytes && c.openDict()
	case wordDict:
		return c.kind == vector.Word128 && c.openWords()
	}
	return false
}

func (c *Chunk) integer() bool { return c.kind == vector.Int32 || c.kind == vector.Int64 }

// openText sums the lengths of n values, which must be all of b.
func (c *Chunk) openText(n int, lengths *packed, b []byte) bool {
	if cap(c.ends) < n {
		c.ends = make([]uint32, n)
	}
	c.ends = c.ends[:n]
	unpack(lengths, c.ends, 0, 0, 1, 0)
	sum := uint64(0)
	for i, l := range c.ends {
		if sum += uint64(l); sum > uint64(len(b)) {
			return false
		}
		c.ends[i] = uint32(sum)
	}
	c.arena = b
	return sum == uint64(len(b))
}

func (c *Chunk) openDict() bool {
	b := c.payload
	if len(b) < 8 {
		return false
	}
	values, size := binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:])
	b = b[8:]
	if values == 0 || values > dictMax || uint64(size) > uint64(len(b)) {
		return false
	}
	if c.dict == nil || c.dict.Values.Len != int(values) || !bytes.HasPrefix(b, c.dictBytes) {
		n := c.newDict(b, int(values), int(size))
		if n == 0 {
			return false
		}
		c.dictBytes = append(c.dictBytes[:0], b[:n]...)
	}
	b = b[len(c.dictBytes):]
	var n int
	var ok bool
	c.ints, n, ok = openPacked(b, c.rows, c.starts)
	c.starts = c.ints.starts
	return ok && n == len(b) && c.codesFit(values)
}

// newDict makes dict of so many values, whose lengths take size bytes at the front of b, and
// returns how many all of it takes; 0 when it is damaged.
func (c *Chunk) newDict(b []byte, values, size int) int {
	c.dict = nil
	lengths, n, ok := openPacked(b, values, nil)
	if !ok || n != size {
		return 0
	}
	ends := make([]uint32, values)
	unpack(&lengths, ends, 0, 0, 1, 0)
	b = b[size:]
	v := &vector.Vector{Kind: vector.Bytes, Len: values, Spans: make([]vector.Span, values)}
	at := uint64(0)
	for i, l := range ends {
		v.Spans[i] = vector.Span{Off: uint32(at), Len: l}
		if at += uint64(l); at > uint64(len(b)) {
			return 0
		}
	}
	v.Arena = append([]byte(nil), b[:at]...) // the dictionary outlives the chunk
	c.dict = &vector.Dictionary{ID: NewDictionaryID(), Values: v, Sorted: true}
	return size + int(at)
}

// codesFit reports whether every code is in a dictionary of so many values.
func (c *Chunk) codesFit(most uint32) bool {
	var codes [blockLen]uint32
	p := &c.ints
	for b, w := range p.widths {
		if w > 16 {
			return false
		}
		if base := p.base(b); base < uint64(most) && base+1<<(w&31) <= uint64(most) {
			continue // no code of the block can be too large
		}
		at := b * blockLen
		n := min(blockLen, c.rows-at)
		unpack(&c.ints, codes[:n], at, 0, 1, 0)
		for _, x := range codes[:n] {
			if x >= most {
				return false
			}
		}
	}
	return true
}

// Kind returns the kind of its vectors.
func (c *Chunk) Kind() vector.Kind { return c.kind }

// Rows returns the number of rows.
func (c *Chunk) Rows() int { return c.rows }

// Dictionary returns one that has the values of all rows, nil when there is none or some are NULL.
func (c *Chunk) Dictionary() *vector.Dictionary {
	if c.encoding != dict || c.nulls != nil {
		return nil
	}
	return c.dict
}

// Decode gives rows [from, to) in out, whose memory it uses again. Text aliases the
// bytes of the chunk, NULLs memory of c: they are valid until the next call.
func (c *Chunk) Decode(from, to int, out *vector.Vector) {
	n := to - from
	*out = vector.Vector{
		Kind: c.kind, Len: n, Bits: out.Bits, I32: out.I32, I64: out.I64, F64: out.F64, W128: out.W128,
		Spans: out.Spans, Codes: out.Codes,
	}
	switch c.encoding {
	case constant, integers, ramp:
		c.decodeIntegers(from, n, out)
	case decimal:
		out.F64 = grown(out.F64, n)
		c.decodeDecimals(out.F64, from)
		c.exceptions.patch(out.F64, from)
	case scaled:
		out.Form, out.Exp = vector.Scaled, c.exponent
		out.I64 = grown(out.I64, n)
		unpack(&c.ints, out.I64, from, c.least, c.step, 0)
	case raw:
		c.decodeRaw(from, n, out)
	case bitmap:
		out.Bits = grown(out.Bits, (n+63)/64)
		copyBits(out.Bits, c.payload, from, n)
	case text:
		out.Spans, out.Arena = grown(out.Spans, n), c.arena
		start := uint32(0)
		if from > 0 {
			start = c.ends[from-1]
		}
		for i, end := range c.ends[from:to] {
			out.Spans[i] = vector.Span{Off: start, Len: end - start}
			start = end
		}
	case dict:
		out.Form, out.Dict = vector.Dict, c.dict
		out.Codes = grown(out.Codes, n)
		unpack(&c.ints, out.Codes, from, 0, 1, 0)
	case wordDict:
		c.temp = grown(c.temp, n)
		unpack(&c.ints, c.temp, from, 0, 1, 0)
		c.lookUpWords(c.temp, out)
	}
	if c.nulls != nil {
		c.decodeNulls(from, n, out)
	}
}

// Prefetch has the processor fetch the packed value of a row. It waits for the memory of many chunks at once when
// the calls follow each other, and for one after the other when each is decoded in between.
func (c *Chunk) Prefetch(row int) {
	if p, b := &c.ints, uint(row)/blockLen; p.n > 0 {
		c.fetched = p.blocks[:cap(p.blocks)][uint(p.starts[b])+uint(row)%blockLen*uint(p.widths[b])/8]
	}
}

// sparse is how many rows a chunk unpacks in the time of a single one that it looks for.
const sparse = 16

// DecodeRows is Decode of single rows: from+rows[i], which rise, becomes row i of out. ok is false, and out as it
// was, when decoding all rows between the first and the last costs less.
func (c *Chunk) DecodeRows(from int, rows []uint16, out *vector.Vector) (ok bool) {
	n := len(rows)
	if n == 0 || sparse*n > int(rows[n-1]-rows[0]) || c.nulls != nil {
		return false
	}
	v := vector.Vector{
		Kind: c.kind, Len: n, Bits: out.Bits, I32: out.I32, I64: out.I64, F64: out.F64, W128: out.W128,
		Spans: out.Spans, Codes: out.Codes,
	}
	switch rise := c.step; c.encoding {
	case integers, ramp:
		if c.encoding == integers {
			rise = 0
		}
		if c.kind == vector.Int32 {
			v.I32 = grown(v.I32, n)
			pick(&c.ints, v.I32, from, rows, int32(c.least), int32(c.step), int32(rise))
		} else {
			v.I64 = grown(v.I64, n)
			pick(&c.ints, v.I64, from, rows, c.least, c.step, rise)
		}
	case decimal:
		c.temp, v.F64 = grown(c.temp, n), grown(v.F64, n)
		pick(&c.ints, c.temp, from, rows, c.least, c.step, 0)
		vector.Unscale(v.F64, c.temp, c.exponent)
		for i := 0; i < n && len(c.exceptions) > 0; i++ {
			c.exceptions.patch(v.F64[i:i+1], from+int(rows[i]))
		}
	case scaled:
		v.Form, v.Exp = vector.Scaled, c.exponent
		v.I64 = grown(v.I64, n)
		pick(&c.ints, v.I64, from, rows, c.least, c.step, 0)
	case dict:
		v.Form, v.Dict = vector.Dict, c.dict
		v.Codes = grown(v.Codes, n)
		pick(&c.ints, v.Codes, from, rows, 0, 1, 0)
	case wordDict:
		c.temp = grown(c.temp, n)
		pick(&c.ints, c.temp, from, rows, 0, 1, 0)
		c.lookUpWords(c.temp, &v)
	default:
		return false
	}
	*out = v
	return true
}

// DecodeDecimals is Decode, but that floats may come in Form Scaled.
func (c *Chunk) DecodeDecimals(from, to int, out *vector.Vector) {
	if !c.allDecimals(from, to) {
		c.Decode(from, to, out)
		return
	}
	c.encoding = scaled
	c.Decode(from, to, out)
	c.encoding = decimal
}

// allDecimals reports whether rows [from, to) are floats that integers stand for.
func (c *Chunk) allDecimals(from, to int) bool {
	return c.encoding == decimal && len(c.exceptions.within(from, to)) == 0
}

// decodeDecimals sets dst to the floats of rows from on.
func (c *Chunk) decodeDecimals(dst []float64, from int) {
	if len(dst) == 1 { // of a lookup
		dst[0] = float64(c.least+c.step*int64(c.ints.at(from))) / vector.FloatUnits[c.exponent]
		return
	}
	var ints [blockLen]int64
	for p := &c.ints; len(dst) > 0; {
		b, n := from/blockLen, min(blockLen-from%blockLen, len(dst))
		switch width := uint(p.widths[b]); {
		case n == blockLen && simd && width <= simdWidth:
			n *= simdFloats(&dst[0], p, b, min(b+len(dst)/blockLen, len(p.widths)), c.least, c.step, vector.FloatUnits[c.exponent]) - b
		case n == blockLen && c.step == 1 && width <= floatWidth:
			unpackFloats((*[blockLen]float64)(dst), p.blocks[p.starts[b]:cap(p.blocks)], width, c.least+int64(p.base(b)), c.exponent)
		default:
			unpack(p, ints[:n], from, c.least, c.step, 0)
			vector.Unscale(dst[:n], ints[:n], c.exponent)
		}
		dst, from = dst[n:], from+n
	}
}

// floatWidth is the most bits of which one load has four values, wherever they begin.
const floatWidth = 14

// unpackFloats is unpackBlock and vector.Unscale in one pass, which spares a third of the time of two.
func unpackFloats(dst *[blockLen]float64, b []byte, width uint, add int64, exponent uint8) {
	const shift = 3 << 51
	mask, bits, by := uint64(1)<<(width&63)-1, math.Float64bits(shift)+uint64(add), vector.FloatUnits[exponent]
	for i, bit := 0, uint(0); i < blockLen-3; i, bit = i+4, bit+4*width {
		at := bit >> 3
		x0 := binary.LittleEndian.Uint64(b[at:at+8:at+8]) >> (bit & 7)
		x1 := x0 >> (width & 63)
		x2 := x1 >> (width & 63)
		x3 := x2 >> (width & 63)
		f0, f1 := math.Float64frombits(bits+x0&mask)-shift, math.Float64frombits(bits+x1&mask)-shift
		f2, f3 := math.Float64frombits(bits+x2&mask)-shift, math.Float64frombits(bits+x3&mask)-shift
		if exponent > 0 {
			f0, f1, f2, f3 = f0/by, f1/by, f2/by, f3/by
		}
		dst[i], dst[i+1], dst[i+2], dst[i+3] = f0, f1, f2, f3
	}
}

func (c *Chunk) decodeIntegers(from, n int, out *vector.Vector) {
	if c.kind == vector.Int32 {
		out.I32 = grown(out.I32, n)
		decodeIntegers(c, out.I32, from)
		return
	}
	out.I64 = grown(out.I64, n)
	decodeIntegers(c, out.I64, from)
}

func decodeIntegers[T int32 | int64](c *Chunk, dst []T, from int) {
	switch least, step := T(c.least), T(c.step); c.encoding {
	case constant:
		vector.Fill(dst, least)
	case ramp:
		unpack(&c.ints, dst, from, least, step, step)
	default:
		unpack(&c.ints, dst, from, least, step, 0)
	}
}

func (c *Chunk) decodeRaw(from, n int, out *vector.Vector) {
	if c.kind == vector.Float64 {
		out.F64 = grown(out.F64, n)
		b := c.payload[8*from:]
		for i := range out.F64 {
			out.F64[i] = math.Float64frombits(binary.LittleEndian.Uint64(b[8*i:]))
		}
		return
	}
	out.W128 = grown(out.W128, n)
	b := c.payload[16*from:]
	for i := range out.W128 {
		out.W128[i] = [2]uint64{binary.LittleEndian.Uint64(b[16*i:]), binary.LittleEndian.Uint64(b[16*i+8:])}
	}
}

// decodeNulls sets the null bits, when there are any, and zeroes the slots under
// them.
func (c *Chunk) decodeNulls(from, n int, out *vector.Vector) {
	c.words = grown(c.words, (n+63)/64)
	copyBits(c.words, c.nulls, from, n)
	c.applyNulls(out)
}

// applyNulls is decodeNulls once words has the null bits of out.
func (c *Chunk) applyNulls(out *vector.Vector) {
	some := uint64(0)
	for _, w := range c.words {
		some |= w
	}
	if some == 0 {
		return
	}
	out.Nulls = c.words
	switch n := out.Len; {
	case out.Form == vector.Dict:
		zeroUnder(out.Codes[:n], c.words)
	case out.Form == vector.Scaled, out.Kind == vector.Int64:
		zeroUnder(out.I64[:n], c.words)
	case out.Kind == vector.Bool:
		for i, w := range c.words {
			out.Bits[i] &^= w
		}
	case out.Kind == vector.Int32:
		zeroUnder(out.I32[:n], c.words)
	case out.Kind == vector.Float64:
		zeroUnder(out.F64[:n], c.words)
	case out.Kind == vector.Word128:
		zeroUnder(out.W128[:n], c.words)
	default:
		zeroUnder(out.Spans[:n], c.words)
	}
}

// zeroUnder zeroes the values whose bits are set in nulls.
func zeroUnder[T any](values []T, nulls []uint64) {
	var zero T
	for n, w := range nulls {
		for ; w != 0; w &= w - 1 {
			if i := 64*n + bits.TrailingZeros64(w); i < len(values) {
				values[i] = zero
			}
		}
	}
}

// copyBits sets dst to n bits of src from bit from on, the rest of dst to zero.
func copyBits(dst []uint64, src []byte, from, n int) {
	word := func(i int) uint64 {
		if 8*i+8 > len(src) {
			return 0
		}
		return binary.LittleEndian.Uint64(src[8*i:])
	}
	at, shift := from/64, uint(from%64)
	for i := range dst {
		w := word(at+i) >> shift
		if shift > 0 {
			w |= word(at+i+1) << (64 - shift)
		}
		dst[i] = w
	}
	if n&63 != 0 {
		dst[len(dst)-1] &= 1<<(n&63) - 1
	}
}

// grown returns s with n elements, dirty.
func grown[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n, max(n, 2*cap(s)))
	}
	return s[:n]
}
