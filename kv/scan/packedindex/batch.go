package packedindex

// batch holds entries in one arena.
type batch struct {
	arena []byte
	spans []span
}

// span has the offsets at which an entry begins, at which its row key begins, and at which it ends.
type span struct{ start, rowKey, end int }

func (b *batch) len() int { return len(b.spans) }

func (b *batch) reset() { b.arena, b.spans = b.arena[:0], b.spans[:0] }

func (b *batch) entry(i int) []byte  { return b.entryAt(b.spans[i]) }
func (b *batch) values(i int) []byte { return b.arena[b.spans[i].start:b.spans[i].rowKey] }

func (b *batch) entryAt(s span) []byte  { return b.arena[s.start:s.end:s.end] }
func (b *batch) rowKeyAt(s span) []byte { return b.arena[s.rowKey:s.end:s.end] }

// add copies an entry that ends with a row key of some length.
func (b *batch) add(entry []byte, rowKeyLen int) {
	start := len(b.arena)
	b.arena = append(b.arena, entry...)
	b.spans = append(b.spans, span{start, len(b.arena) - rowKeyLen, len(b.arena)})
}
