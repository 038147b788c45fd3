package hash

import (
	"encoding/binary"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// Hasher gives equal hashes to keys that GROUP BY finds equal. It belongs to one goroutine.
type Hasher struct {
	columns []column
	seed    uint64
	hashes  []uint64
	bytes   []uint8
	runs    runs
}

// NewHasher returns a Hasher for keys of these types. Hashers with equal seeds give equal hashes.
func NewHasher(keys []types.Type, seed uint64) *Hasher {
	h := &Hasher{columns: make([]column, len(keys)), seed: mix(seed, 0)}
	for i, k := range keys {
		h.columns[i] = newColumn(k, true)
	}
	return h
}

// Bytes returns a hash of one byte for each selected row, by the row's number. The result is valid until
// the next call.
func (h *Hasher) Bytes(keys []*vector.Vector, rows vector.Rows) []uint8 {
	h.bytes = resize(h.bytes, rows.N)
	// Rows often come by series, and only the first of each run needs a hash.
	if r := &h.runs; r.find(keys, rows) {
		h.hash(r.keys, vector.Rows{N: len(r.heads)})
		end := rows.N
		for i, head := range slices.Backward(r.heads) {
			vector.Fill(h.bytes[head:end], byteOf(h.hashes[i]))
			end = int(head)
		}
		return h.bytes
	}
	h.hash(keys, rows)
	for i, x := range h.hashes {
		h.bytes[i] = byteOf(x)
	}
	return h.bytes
}

// byteOf mixes a hash once more, so that keys which share a byte under one seed go apart under another.
func byteOf(hash uint64) uint8 { return uint8(hash * 0x9E3779B97F4A7C15 >> 56) }

// hash sets the hashes of the keys of the rows that count.
func (h *Hasher) hash(keys []*vector.Vector, rows vector.Rows) {
	h.hashes = resize(h.hashes, rows.N)
	sel := rows.Selection()
	for _, r := range sel {
		h.hashes[r] = h.seed
	}
	for i := range h.columns {
		c := &h.columns[i]
		if c.class == words {
			c.words(keys[i], rows)
			each(c.nulls, rows.N, func(r int) { c.value[r] = ^uint64(0) })
			for _, r := range sel {
				h.hashes[r] = mix(c.value[r], h.hashes[r])
			}
			continue
		}
		v := c.flatten(keys[i], rows)
		if c.class == pairs {
			vals := c.pairsOf(v)
			for _, r := range sel {
				if !v.IsNull(int(r)) {
					h.hashes[r] = mix(vals[r][1], mix(vals[r][0], h.hashes[r]))
				}
			}
			continue
		}
		arena, spans := c.textOf(v, sel)
		for _, r := range sel {
			if !v.IsNull(int(r)) {
				h.hashes[r] = hashText(arena[spans[r].Off:spans[r].Off+spans[r].Len], h.hashes[r])
			}
		}
	}
}

func hashText(b []byte, seed uint64) uint64 {
	h := mix(uint64(len(b)), seed)
	for ; len(b) >= 8; b = b[8:] {
		h = mix(binary.LittleEndian.Uint64(b), h)
	}
	for _, c := range b {
		h = mix(uint64(c), h)
	}
	return h
}
