package packedindex

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"sort"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// This file encodes and searches one page of a position list. The package comment has the format.

const (
	pageFormat    = 1
	pageHeaderLen = 1 + 8 + 8
	blockEntries  = 64
	pageBlocks    = 16
	pageEntries   = pageBlocks * blockEntries
	// The unary code of a block's hints has one bit for each entry and one for each step.
	hintBytes = 32
	hintSteps = 8*hintBytes - blockEntries
	hintsFlag = 0x80
)

// corrupt returns the error for a list that cannot be right. It matches mvcc.ErrCorrupt.
func corrupt(reason string) error {
	return fmt.Errorf("%w: the position list of an index %s", mvcc.ErrCorrupt, reason)
}

// stamp says which state of a shard a list describes.
type stamp struct {
	// copied is the commit that the segment's header has for the shard.
	copied schema.Timestamp
	// exact is a commit at which the list had all entries of the shard and no others, or 0.
	exact schema.Timestamp
}

// hintScale maps the keys between two separators to hints, such that a greater key never has a smaller
// hint. It looks at the eight bytes after the separators' common prefix. Its steps are powers of two, so
// that neighbouring integers never share a step if there are enough steps.
type hintScale struct {
	prefix int
	shift  uint
	first  uint64
}

func scaleBetween(low, high []byte) hintScale {
	s := hintScale{prefix: commonPrefix(low, high)}
	first, last := s.digits(low), s.digits(high)
	s.shift = uint(max(0, bits.Len64(last-first)-8))
	for last>>s.shift-first>>s.shift >= hintSteps {
		s.shift++
	}
	s.first = first >> s.shift
	return s
}

// digits returns the eight bytes of a key after the prefix. A short key is padded with zeros.
func (s hintScale) digits(key []byte) uint64 {
	var padded [8]byte
	copy(padded[:], key[s.prefix:])
	return binary.BigEndian.Uint64(padded[:])
}

func (s hintScale) hint(digits uint64) int { return int(digits>>s.shift - s.first) }

func commonPrefix(a, b []byte) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// appendPage appends the page of up to pageEntries ascending entries, which have these positions.
func appendPage(dst []byte, at stamp, entries *batch, positions []uint32) []byte {
	n := len(positions)
	dst = binary.LittleEndian.AppendUint64(append(dst, pageFormat), uint64(at.copied))
	dst = binary.AppendUvarint(binary.LittleEndian.AppendUint64(dst, uint64(at.exact)), uint64(n))
	low := entries.entry(0)
	dst = appendSeparator(dst, nil, low)
	for from := 0; from < n; from += blockEntries {
		to := min(from+blockEntries, n)
		high := entries.entry(to - 1)
		if to < n {
			next := entries.entry(to)
			high = next[:commonPrefix(high, next)+1]
		}
		least := slices.Min(positions[from:to])
		width := bits.Len32(slices.Max(positions[from:to]) - least)
		flags := len(dst)
		dst = binary.AppendUvarint(append(dst, byte(width)), uint64(least))
		if !bytes.Equal(entries.values(from), entries.values(to-1)) {
			var unary [hintBytes]byte
			scale := scaleBetween(low, high)
			for i := from; i < to; i++ {
				bit := scale.hint(scale.digits(entries.entry(i))) + i - from
				unary[bit/8] |= 1 << (bit % 8)
			}
			dst[flags] |= hintsFlag
			dst = append(dst, unary[:]...)
		}
		dst = appendSeparator(appendBits(dst, positions[from:to], least, width), low, high)
		low = high
	}
	return dst
}

func appendSeparator(dst, previous, key []byte) []byte {
	shared := commonPrefix(previous, key)
	return append(binary.AppendUvarint(binary.AppendUvarint(dst, uint64(shared)), uint64(len(key)-shared)), key[shared:]...)
}

func appendBits(dst []byte, positions []uint32, least uint32, width int) []byte {
	pending, count := uint64(0), 0
	for _, position := range positions {
		pending |= uint64(position-least) << count
		for count += width; count >= 8; count -= 8 {
			dst, pending = append(dst, byte(pending)), pending>>8
		}
	}
	if count > 0 {
		dst = append(dst, byte(pending))
	}
	return dst
}

// page is a view of an encoded page. It can be opened again, and then reuses its memory.
type page struct {
	stamp
	count  int
	blocks []block
	// separators has the separator before each block, and then the last entry.
	separators batch
}

type block struct {
	width       int
	least       uint32
	hints, bits []byte // hints is nil if the block has none
}

// pageReader consumes an encoded page. After its first failure it returns zeros.
type pageReader struct {
	rest      []byte
	hasFailed bool
}

func (r *pageReader) uvarint(most uint64) uint64 {
	x, n := binary.Uvarint(r.rest)
	if n <= 0 || x > most {
		r.rest, r.hasFailed = nil, true
		return 0
	}
	r.rest = r.rest[n:]
	return x
}

func (r *pageReader) bytes(n int) (b []byte) {
	if n > len(r.rest) {
		r.rest, r.hasFailed = nil, true
		return nil
	}
	b, r.rest = r.rest[:n], r.rest[n:]
	return b
}

func decodeStamp(b []byte) (stamp, error) {
	if len(b) < pageHeaderLen || b[0] != pageFormat {
		return stamp{}, corrupt("has a page of an unknown format")
	}
	return stamp{schema.Timestamp(binary.LittleEndian.Uint64(b[1:])), schema.Timestamp(binary.LittleEndian.Uint64(b[9:]))}, nil
}

// open makes p the view of b, which must not change while p is used.
func (p *page) open(b []byte) (err error) {
	if p.stamp, err = decodeStamp(b); err != nil {
		return err
	}
	r := pageReader{rest: b[pageHeaderLen:]}
	p.count, p.blocks = int(r.uvarint(pageEntries)), p.blocks[:0]
	p.separators.reset()
	p.readSeparator(&r)
	for from := 0; from < p.count && len(r.rest) > 0; from += blockEntries {
		flags, n := r.bytes(1)[0], min(blockEntries, p.count-from)
		x := block{width: int(flags &^ hintsFlag), least: uint32(r.uvarint(math.MaxUint32))}
		if flags&hintsFlag != 0 {
			x.hints = r.bytes(hintBytes)
		}
		x.bits, r.hasFailed = r.bytes((n*x.width+7)/8), r.hasFailed || x.width > 32
		p.blocks = append(p.blocks, x)
		p.readSeparator(&r)
	}
	if r.hasFailed || len(r.rest) > 0 || p.count == 0 || len(p.blocks)*blockEntries < p.count {
		return corrupt("has a malformed page")
	}
	return nil
}

func (p *page) readSeparator(r *pageReader) {
	var previous []byte
	all := &p.separators
	if all.len() > 0 {
		previous = all.entry(all.len() - 1)
	}
	shared := r.uvarint(uint64(len(previous)))
	rest := r.bytes(int(r.uvarint(uint64(len(r.rest)))))
	start := len(all.arena)
	all.arena = append(append(all.arena, previous[:shared]...), rest...)
	all.spans = append(all.spans, span{start, len(all.arena), len(all.arena)})
	r.hasFailed = r.hasFailed || bytes.Compare(previous[shared:], rest) > 0
}

func (p *page) firstEntry() []byte { return p.separators.entry(0) }
func (p *page) lastEntry() []byte  { return p.separators.entry(len(p.blocks)) }

// position returns the position of entry i among the rows of its shard.
func (p *page) position(i int) uint32 {
	x := &p.blocks[i/blockEntries]
	bit := i % blockEntries * x.width
	var word [8]byte
	copy(word[:], x.bits[bit/8:])
	return x.least + uint32(binary.LittleEndian.Uint64(word[:])>>(bit%8)&(1<<x.width-1))
}

// bracket locates a key without reading any row. The entries before from are below the key, and those
// from to on are not. The page cannot tell for the entries in between.
func (p *page) bracket(key []byte) (from, to int) {
	after := sort.Search(p.separators.len(), func(i int) bool { return bytes.Compare(p.separators.entry(i), key) >= 0 })
	switch after {
	case 0:
		return 0, 0
	case p.separators.len():
		return p.count, p.count
	}
	x, start := &p.blocks[after-1], (after-1)*blockEntries
	n := min(blockEntries, p.count-start)
	if x.hints == nil {
		return start, start + n
	}
	scale := scaleBetween(p.separators.entry(after-1), p.separators.entry(after))
	digits := scale.digits(key)
	from = x.countHintsBelow(scale.hint(digits))
	// If the digits have the whole key, an entry with the same digits begins with the key and is not
	// below it. The bounds of a search for an integer then need no rows at all.
	if len(key) <= scale.prefix+8 && key[len(key)-1] != 0 {
		digits--
	}
	to = x.countHintsBelow(scale.hint(digits) + 1)
	return start + min(from, n), start + min(to, n)
}

// countHintsBelow returns how many entries of the block have a hint below limit.
func (x *block) countHintsBelow(limit int) (count int) {
	for at := 0; at < hintBytes; at += 8 {
		for word := binary.LittleEndian.Uint64(x.hints[at:]); word != 0; word &= word - 1 {
			if 8*at+bits.TrailingZeros64(word)-count >= limit {
				return count
			}
			count++
		}
	}
	return count
}
