package keysort

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"maps"
	"slices"
)

const (
	// blockBytes is the unit of allocation for keys and values, so that growing copies nothing.
	blockBytes = 64 << 10
	// itemBytes and bucketBytes are the overhead of a pair and of a bucket.
	itemBytes, bucketBytes = 16, 160
	// Comparing is faster for fewer than minRadixItems, and it bounds the recursion at maxRadixDepth.
	minRadixItems, maxRadixDepth = 48, 64
)

// Sorter collects pairs. The zero Sorter is empty.
type Sorter struct {
	// blocks hold the pairs: the lengths of the key and the value as uvarints, then their bytes.
	blocks  [][]byte
	buckets map[string]*Bucket
	// recent are the last two buckets used, because rows often alternate with their index entries.
	recent [2]*Bucket
	bytes  int
}

// Bucket has the pairs that were added with one prefix.
type Bucket struct {
	Prefix []byte
	// Bytes is the bucket's share of Sorter.Bytes.
	Bytes  int
	blocks [][]byte
	items  []item
	sorted bool
}

type item struct {
	digits        uint64 // the eight bytes of the key by which it is being sorted
	block, offset uint32
}

// Bytes returns about how much memory the pairs take.
func (s *Sorter) Bytes() int { return s.bytes }

// Add copies a pair into the bucket of a prefix. It replaces an earlier pair with the same key.
func (s *Sorter) Add(prefix, key, value []byte) {
	b := s.bucket(prefix)
	need, last := len(key)+len(value)+2*binary.MaxVarintLen32, len(s.blocks)-1
	if last < 0 || cap(s.blocks[last])-len(s.blocks[last]) < need {
		s.blocks = append(s.blocks, make([]byte, 0, max(need, blockBytes)))
		last++
	}
	block := s.blocks[last]
	offset := len(block)
	if len(b.items) == cap(b.items) {
		b.items = slices.Grow(b.items, len(b.items)) // append would copy a large list five times over
	}
	b.items = append(b.items, item{block: uint32(last), offset: uint32(offset)})
	block = binary.AppendUvarint(binary.AppendUvarint(block, uint64(len(key))), uint64(len(value)))
	s.blocks[last] = append(append(block, key...), value...)
	size := len(s.blocks[last]) - offset + itemBytes
	b.Bytes += size
	s.bytes += size
}

func (s *Sorter) bucket(prefix []byte) *Bucket {
	for _, b := range s.recent {
		if b != nil && bytes.Equal(b.Prefix, prefix) {
			return b
		}
	}
	b := s.buckets[string(prefix)]
	if b == nil {
		if s.buckets == nil {
			s.buckets = map[string]*Bucket{}
		}
		b = &Bucket{Prefix: bytes.Clone(prefix), Bytes: bucketBytes}
		s.buckets[string(prefix)] = b
		s.bytes += bucketBytes
	}
	s.recent = [2]*Bucket{b, s.recent[0]}
	return b
}

// Take empties the sorter and returns its buckets in the order of their prefixes.
func (s *Sorter) Take() []*Bucket {
	all := slices.SortedFunc(maps.Values(s.buckets), func(a, b *Bucket) int { return bytes.Compare(a.Prefix, b.Prefix) })
	for _, b := range all {
		b.blocks = s.blocks
	}
	*s = Sorter{}
	return all
}

// Sorted sorts the bucket and iterates over its keys and values, which the caller must not change.
func (b *Bucket) Sorted() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		b.ensureSorted()
		key, value := b.pair(b.items[0])
		for _, x := range b.items[1:] {
			nextKey, nextValue := b.pair(x)
			if !bytes.Equal(key, nextKey) && !yield(key, value) {
				return
			}
			key, value = nextKey, nextValue
		}
		yield(key, value)
	}
}

func (b *Bucket) ensureSorted() {
	if !b.sorted && !slices.IsSortedFunc(b.items, b.compare) {
		b.sort(b.items, make([]item, len(b.items)), 0)
	}
	b.sorted = true
}

// Halves sorts the bucket and divides it into its lower and its upper keys. It returns only the
// bucket itself if one key fills its upper half.
func (b *Bucket) Halves() []*Bucket {
	b.ensureSorted()
	for i := (len(b.items) + 1) / 2; i < len(b.items); i++ {
		before, _ := b.pair(b.items[i-1])
		if key, _ := b.pair(b.items[i]); !bytes.Equal(before, key) {
			lower, upper := *b, *b
			lower.items, lower.Bytes = b.items[:i], b.Bytes/len(b.items)*i
			upper.items, upper.Bytes = b.items[i:], b.Bytes-lower.Bytes
			return []*Bucket{&lower, &upper}
		}
	}
	return []*Bucket{b}
}

func (b *Bucket) pair(x item) (key, value []byte) {
	data := b.blocks[x.block][x.offset:]
	if k, v := int(data[0]), int(data[1]); k|v < 0x80 {
		return data[2 : 2+k], data[2+k : 2+k+v]
	}
	k, n := binary.Uvarint(data)
	v, m := binary.Uvarint(data[n:])
	data = data[n+m:]
	return data[:k], data[k : k+v]
}

// compare orders items by their keys, and equal keys as they were added.
func (b *Bucket) compare(x, y item) int {
	left, _ := b.pair(x)
	right, _ := b.pair(y)
	if c := bytes.Compare(left, right); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(x.block, y.block), cmp.Compare(x.offset, y.offset))
}

// sort sorts items whose keys agree in their first depth bytes. Short keys count as padded with zeros.
func (b *Bucket) sort(items, scratch []item, depth int) {
	if len(items) < minRadixItems || depth >= maxRadixDepth {
		slices.SortFunc(items, b.compare)
		return
	}
	for i := range items {
		key, _ := b.pair(items[i])
		var padded [8]byte
		rest := key[min(depth, len(key)):]
		if len(rest) < len(padded) {
			copy(padded[:], rest)
			rest = padded[:]
		}
		items[i].digits = binary.BigEndian.Uint64(rest)
	}
	sortByDigits(items, scratch[:len(items)])
	for len(items) > 0 {
		n := 1
		for n < len(items) && items[n].digits == items[0].digits {
			n++
		}
		if n > 1 {
			b.sort(items[:n], scratch, depth+8)
		}
		items = items[n:]
	}
}

// sortByDigits is a stable radix sort that skips the bytes in which all items agree.
func sortByDigits(items, scratch []item) {
	varying, sorted := uint64(0), true
	for i, x := range items[1:] {
		varying |= x.digits ^ items[i].digits
		sorted = sorted && items[i].digits <= x.digits
	}
	if sorted {
		return
	}
	from, to := items, scratch
	for shift := 0; shift < 64; shift += 8 {
		if byte(varying>>shift) == 0 {
			continue
		}
		var next [256]uint32
		for _, x := range from {
			next[byte(x.digits>>shift)]++
		}
		sum := uint32(0)
		for digit, count := range next {
			next[digit], sum = sum, sum+count
		}
		for _, x := range from {
			digit := byte(x.digits >> shift)
			to[next[digit]] = x
			next[digit]++
		}
		from, to = to, from
	}
	copy(items, from)
}
