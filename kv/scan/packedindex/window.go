package packedindex

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/dejaq/fasti/kv/storage/keysort"
)

// pairOverhead is about what a keysort.Sorter needs for a pair besides its bytes.
const pairOverhead = 18

// window sorts the first entries of a range, as many as fit into its memory. Whenever it has too many,
// it moves the far end of its range closer. The caller gets the others by another pass over the rows.
type window struct {
	entryRange
	// maxBytes is what the window shrinks to. It grows to twice as much.
	maxBytes int
	sorter   keysort.Sorter
	value    []byte
}

// sortedEntry is an entry with the length of its row key, and the position of its row.
type sortedEntry struct {
	entry     []byte
	rowKeyLen int
	position  uint32
}

// add takes in a batch. Its entries are those of consecutive rows, from a position on.
func (w *window) add(b *batch, position uint32) {
	for i, s := range b.spans {
		if entry := b.entryAt(s); w.has(entry) {
			w.value = binary.AppendUvarint(binary.LittleEndian.AppendUint32(w.value[:0], position+uint32(i)), uint64(s.end-s.rowKey))
			w.sorter.Add(nil, entry, w.value)
		}
	}
	if w.sorter.Bytes() > 2*w.maxBytes {
		w.shrink()
	}
}

// shrink keeps the nearest maxBytes of entries, and at least one entry.
func (w *window) shrink() {
	all := w.sorter.Take()[0]
	sizeOf := func(entry, value []byte) int { return len(entry) + len(value) + pairOverhead }
	surplus := 0 // the bytes to leave out at the low end
	if w.isBackward {
		surplus = -w.maxBytes
		for entry, value := range all.Sorted() {
			surplus += sizeOf(entry, value)
		}
	}
	hasDropped := false
	for entry, value := range all.Sorted() {
		if size := sizeOf(entry, value); surplus > size {
			surplus, hasDropped = surplus-size, true
			continue
		}
		if hasDropped {
			w.low = bytes.Clone(entry)
		}
		if surplus, hasDropped = 0, false; !w.isBackward && w.sorter.Bytes() > w.maxBytes {
			w.high = bytes.Clone(entry)
			return
		}
		w.sorter.Add(nil, entry, value)
	}
}

// take empties the window, and returns all entries of its range in ascending order.
func (w *window) take() iter.Seq[sortedEntry] {
	buckets := w.sorter.Take()
	return func(yield func(sortedEntry) bool) {
		for _, bucket := range buckets {
			for entry, value := range bucket.Sorted() {
				rowKeyLen, _ := binary.Uvarint(value[4:])
				if !yield(sortedEntry{entry, int(rowKeyLen), binary.LittleEndian.Uint32(value)}) {
					return
				}
			}
		}
	}
}
