package head

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// filterBits is the length of the hashes in a hiddenKeys' filter.
	filterBits = 14
	// hiddenKeyBytes is about the memory of a key in a map.
	hiddenKeyBytes = 80
)

// hiddenKeys has the keys whose rows a layer hides in the layers below it and in the base. The zero value is empty.
type hiddenKeys struct {
	// since has the first commit that has changed each row.
	since map[string]schema.Timestamp
	// filter has a bit for the hash of each row's number. It spares most rows the making of their keys.
	filter *[1 << filterBits / 64]uint64
}

func hashNumber(number int64) uint64 { return uint64(number) * 0x9e3779b97f4a7c15 >> (64 - filterBits) }

func (h *hiddenKeys) prepare() {
	if h.since == nil {
		h.since, h.filter = map[string]schema.Timestamp{}, new([1 << filterBits / 64]uint64)
	}
}

func (h *hiddenKeys) add(key []byte, number int64, ts schema.Timestamp) {
	h.prepare()
	if _, ok := h.since[string(key)]; !ok {
		bit := hashNumber(number)
		h.since[string(key)] = ts
		h.filter[bit/64] |= 1 << (bit % 64)
	}
}

// addAll adds the keys of another layer, for readers that see all its commits.
func (h *hiddenKeys) addAll(other *hiddenKeys) {
	if other.since == nil {
		return
	}
	h.prepare()
	for key := range other.since {
		h.since[key] = 0
	}
	for i, word := range other.filter {
		h.filter[i] |= word
	}
}

func (h *hiddenKeys) bytes() int64 {
	if h.since == nil {
		return 0
	}
	return int64(hiddenKeyBytes*len(h.since) + 8*len(h.filter))
}

// hider tests rows against the keys that some layers hide at a timestamp.
type hider struct {
	shape *shape
	at    schema.Timestamp
	sets  []*hiddenKeys
	key   []byte
}

// reset makes x test against the keys of some layers, and reports whether there are any.
func (x *hider) reset(s *shape, at schema.Timestamp, layers []*layer) bool {
	x.shape, x.at, x.sets = s, at, x.sets[:0]
	for _, l := range layers {
		if l.hides.since != nil {
			x.sets = append(x.sets, &l.hides)
		}
	}
	return len(x.sets) > 0
}

// hides reports whether row i is hidden.
func (x *hider) hides(leads, numbers *vector.Vector, i int) bool {
	bit := hashNumber(numbers.Int(i))
	for _, set := range x.sets {
		if set.filter[bit/64]>>(bit%64)&1 == 0 {
			continue
		}
		x.key = x.shape.appendKey(x.key[:0], leads, numbers, i)
		if since, ok := set.since[string(x.key)]; ok && since <= x.at {
			return true
		}
	}
	return false
}
