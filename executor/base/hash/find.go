package hash

import (
	"github.com/dejaq/fasti/kv/column/vector"
)

// largeSlots is from how many slots on most are not in the cache (1 MiB).
const largeSlots = 1 << 16

// findWords sets ids to the numbers of the values in the rows of sel, none for
// those that are absent; it reports whether there are all.
func findWords[T int32 | int64 | uint64](t *wordTable, ids []uint32, vals []T, sel []uint16) bool {
	over := uint64(0) // has bit 32 when some is none
	if len(sel) < len(vals) {
		for _, r := range sel {
			id := t.find(uint64(vals[r]))
			ids[r] = id
			over |= uint64(id) + 1
		}
		return over>>32 == 0
	}
	ids = ids[:len(vals)]
	for i, v := range vals {
		id := t.find(uint64(v))
		ids[i] = id
		over |= uint64(id) + 1
	}
	return over>>32 == 0
}

// touch reads the slots where the values in the rows of sel may be, if they are not
// in the cache for sure: the processor waits for many at once as long as nothing
// depends on what they hold.
func touch[T int32 | int64 | uint64](t *wordTable, vals []T, sel []uint16) {
	if len(t.slots) < largeSlots {
		return
	}
	slots, seed, sum := t.slots, t.seed, uint32(0)
	for _, r := range sel {
		sum += slots[mix(uint64(vals[r]), seed)&uint64(len(slots)-1)].id
	}
	t.touched = sum
}

// touch is the function touch for pairs. It also reads the keys that the slots lead to.
func (t *pairTable) touch(keys []pair, sel []uint16) {
	if len(t.slots) < largeSlots || len(t.keys) == 0 {
		return
	}
	slots, seed, sum := t.slots, t.seed, uint64(0)
	for _, r := range sel {
		place := uint32(slots[keys[r].hash(seed)&uint64(len(slots)-1)])
		sum += t.keys[place-uint32(bit(place != 0))].lo
	}
	t.touched = sum
}

// shortKeys sets keys to the shortKey of the values in the rows of sel; false when some
// value has none.
func shortKeys(keys []uint64, arena []byte, spans []vector.Span, sel []uint16) bool {
	if len(sel) < len(spans) {
		for _, r := range sel {
			if spans[r].Len >= 8 {
				return false
			}
			keys[r] = shortKey(arena, spans[r])
		}
		return true
	}
	keys = keys[:len(spans)]
	for i, s := range spans {
		if s.Len >= 8 {
			return false
		}
		keys[i] = shortKey(arena, s)
	}
	return true
}

// translate sets ids to the known numbers of codes; false when one is unseen.
func translate(ids, known, codes []uint32, sel []uint16) bool {
	if len(sel) == len(codes) {
		ids = ids[:len(codes)]
		for i, c := range codes {
			id := known[c]
			if id == unseen {
				return false
			}
			ids[i] = id
		}
		return true
	}
	for _, r := range sel {
		id := known[codes[r]]
		if id == unseen {
			return false
		}
		ids[r] = id
	}
	return true
}
