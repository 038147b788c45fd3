package json

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Builder makes a Value from events: the beginnings, members and ends of its
// containers, in order. Members of an object are a Key and a value. The zero
// Builder is ready, and again after Append.
type Builder struct {
	// Progress may end the building of a large value: Append returns its error.
	Progress Progress

	work    int    // values since it was asked
	arena   []byte // keys, and scalars and values in their binary form
	pending nodes  // members of the open containers, outermost first
	done    nodes  // members of the closed ones
	open    []frame
	order   []int32 // of distinct
	key     span    // of the next value, in an object
	err     error
}

// span is a piece of the arena.
type span struct{ from, to uint32 }

func (s span) size() uint32 { return s.to - s.from }

// node is a value: bytes in the arena, or a container of nodes.
type node struct {
	key   span
	bytes span // tag 0
	tag   byte // tagArray or tagObject with its width, 0 for bytes
	first int32
	n     int32
	size  uint32 // of the binary form
	keys  uint32 // bytes of an object's keys
}

// frame is an open container: its tag and key, and where its members begin.
type frame struct {
	tag   byte
	key   span
	first int
}

// Reset forgets what has been built.
func (b *Builder) Reset() {
	b.arena, b.pending.len, b.done.len, b.open = b.arena[:0], 0, 0, b.open[:0]
	b.err = nil
}

// Depth returns how many containers are open.
func (b *Builder) Depth() int { return len(b.open) }

// nodeSize is the size of a node, in bytes.
const nodeSize = 40

// Size returns the bytes of what has been added, about.
func (b *Builder) Size() int {
	return len(b.arena) + nodeSize*(b.pending.len+b.done.len)
}

// step counts values and asks Progress; false when there has been an error. The arena
// counts twice, since it grows by copying.
func (b *Builder) step(values int) bool {
	if b.work += values; b.work >= progressNodes && b.Progress != nil {
		b.work = 0
		if err := b.Progress(2*cap(b.arena) + b.pending.bytes() + b.done.bytes() + 4*cap(b.order)); err != nil {
			b.fail(err)
		}
	}
	return b.err == nil
}

// Err returns the first error, after which nothing that is added counts: who adds much may stop.
func (b *Builder) Err() error { return b.err }

// upTo counts from 0 to n-1, or until there is an error.
func (b *Builder) upTo(n int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := 0; i < n && b.err == nil && yield(i); i++ {
		}
	}
}

// fail keeps the first error for Append.
func (b *Builder) fail(err error) {
	if b.err == nil {
		b.err = err
	}
}

// put adds the bytes that fill appends as one value.
func (b *Builder) put(from int) {
	if !b.step(1) {
		b.arena = b.arena[:0]
		return
	}
	if len(b.arena)-from > MaxSize {
		b.fail(stringTooLong())
	}
	s := span{uint32(from), uint32(len(b.arena))}
	b.pending.push(node{key: b.key, bytes: s, size: s.size()})
	b.key = span{}
	if len(b.arena) > 1<<31 {
		b.fail(sqlerr.New(sqlerr.OutOfMemory, "out of memory"))
		b.arena = b.arena[:0]
	}
}

// Null adds null.
func (b *Builder) Null() {
	b.arena = append(b.arena, tagNull)
	b.put(len(b.arena) - 1)
}

// Bool adds true or false.
func (b *Builder) Bool(x bool) {
	tag := tagFalse
	if x {
		tag = tagTrue
	}
	b.arena = append(b.arena, tag)
	b.put(len(b.arena) - 1)
}

// String adds a string, which is UTF-8 without a zero byte.
func (b *Builder) String(s []byte) {
	at := len(b.arena)
	b.arena = append(append(b.arena, tagString), s...)
	b.put(at)
}

// Number adds a number, which is finite.
func (b *Builder) Number(d decimal.Decimal) {
	at := len(b.arena)
	b.arena = d.Encode(append(b.arena, tagNumber))
	b.put(at)
}

// Value adds a copy of v.
func (b *Builder) Value(v Value) {
	if len(v) == 0 {
		b.Null()
		return
	}
	at := len(b.arena)
	b.arena = append(b.arena, v...)
	b.put(at)
}

// Key sets the key of the value that comes next.
func (b *Builder) Key(k []byte) {
	if len(k) > MaxSize {
		b.fail(stringTooLong())
	}
	from := len(b.arena)
	b.arena = append(b.arena, k...)
	b.key = span{uint32(from), uint32(len(b.arena))}
}

// BeginArray and BeginObject open a container.
func (b *Builder) BeginArray() { b.begin(tagArray) }

// BeginObject opens an object.
func (b *Builder) BeginObject() { b.begin(tagObject) }

func (b *Builder) begin(tag byte) {
	if len(b.open) >= MaxDepth {
		b.fail(TooDeep())
	}
	b.open = append(b.open, frame{tag: tag, key: b.key, first: b.pending.len})
	b.key = span{}
}

// End closes the container opened last.
func (b *Builder) End() {
	f := b.open[len(b.open)-1]
	b.open = b.open[:len(b.open)-1]
	first, count := b.done.len, b.pending.len-f.first
	var order []int32
	if f.tag == tagObject {
		if order = b.distinct(f.first); order != nil {
			count = len(order)
		}
	}
	var keys, values uint64
	for i := 0; i < count && b.step(1); i++ {
		m := b.pending.at(f.first + i)
		if order != nil {
			m = b.pending.at(int(order[i]))
		}
		keys += uint64(m.key.size())
		values += uint64(m.size)
		b.done.push(*m)
	}
	if b.err != nil {
		return
	}
	words := 1 + count
	if f.tag == tagObject {
		words += count
		if keys+values > MaxSize {
			b.fail(tooLarge("jsonb object"))
		}
	} else if values > MaxSize {
		b.fail(tooLarge("jsonb array"))
	}
	width := byte(0)
	switch most := max(keys, values, uint64(count)); {
	case most > 0xffff:
		width = 2
	case most > 0xff:
		width = 1
	}
	n := node{
		key: f.key, tag: f.tag | width<<4, first: int32(first), n: int32(count),
		size: uint32(min(uint64(1+words<<width)+keys+values, 1<<31)), keys: uint32(keys),
	}
	b.pending.len = f.first
	b.pending.push(n)
}

// distinct returns the places of the pending members from first on in the order of their keys, of equal
// ones the last; nil if they stand so already.
func (b *Builder) distinct(first int) []int32 {
	compare := func(x, y int32) int {
		if !b.step(1) {
			return 0 // the order does not matter any more
		}
		return compareKeys(b.bytes(b.pending.at(int(x)).key), b.bytes(b.pending.at(int(y)).key))
	}
	from, to := int32(first), int32(b.pending.len)
	sorted := true
	for i := from + 1; i < to && sorted; i++ {
		sorted = compare(i-1, i) < 0
	}
	if sorted || b.err != nil {
		return nil
	}
	b.order = slices.Grow(b.order[:0], int(to-from))
	for i := from; i < to; i++ {
		b.order = append(b.order, i)
	}
	slices.SortFunc(b.order, func(x, y int32) int {
		if c := compare(x, y); c != 0 || b.err != nil {
			return c
		}
		return int(y - x)
	})
	return slices.CompactFunc(b.order, func(x, y int32) bool { return compare(x, y) == 0 })
}

func (b *Builder) bytes(s span) []byte { return b.arena[s.from:s.to] }

// Append writes the value that has been built behind dst and resets the Builder.
// Errors: 54000 for parts that are too large, 54001 for a value nested too deep.
func (b *Builder) Append(dst []byte) ([]byte, error) {
	defer b.Reset()
	if b.Size() > progressStep || b.err != nil { // so much memory is not kept
		defer func() { *b = Builder{Progress: b.Progress} }()
	}
	if b.err != nil {
		return dst, b.err
	}
	root := b.pending.at(0)
	at := len(dst)
	dst = slices.Grow(dst, int(root.size))[:at+int(root.size)]
	b.write(dst[at:], root)
	return dst, b.err
}

// write fills dst, which has the node's size.
func (b *Builder) write(dst []byte, n *node) {
	if n.tag == 0 {
		copy(dst, b.bytes(n.bytes))
		return
	}
	dst[0] = n.tag
	setWord := func(i int, x uint32) {
		switch n.tag >> 4 {
		case 0:
			dst[1+i] = byte(x)
		case 1:
			binary.LittleEndian.PutUint16(dst[1+2*i:], uint16(x))
		default:
			binary.LittleEndian.PutUint32(dst[1+4*i:], x)
		}
	}
	count := int(n.n)
	setWord(0, uint32(count))
	words := 1 + count
	if n.tag&0x0f == tagObject {
		words += count
	}
	keys := dst[1+words<<(n.tag>>4):]
	values := keys[n.keys:]
	keyEnd, end := uint32(0), uint32(0)
	for i := range count {
		if !b.step(1) {
			return
		}
		m := b.done.at(int(n.first) + i)
		if n.tag&0x0f == tagObject {
			copy(keys[keyEnd:], b.bytes(m.key))
			keyEnd += m.key.size()
			setWord(1+i, keyEnd)
		}
		b.write(values[end:end+m.size], m)
		end += m.size
		setWord(words-count+i, end)
	}
}
