package hashtable

import "iter"

// Table maps hashes to values other than zero. The zero Table is empty. It is not safe for
// concurrent use.
type Table[V comparable] struct {
	slots []slot[V] // none or a power of two, at most 3/4 full
	n     int
}

type slot[V comparable] struct {
	hash  uint64
	value V
}

// Len returns the number of hashes that have a value.
func (t *Table[V]) Len() int { return t.n }

// All iterates over the hashes and their values, in no particular order.
func (t *Table[V]) All() iter.Seq2[uint64, V] {
	return func(yield func(uint64, V) bool) {
		var none V
		for _, s := range t.slots {
			if s.value != none && !yield(s.hash, s.value) {
				return
			}
		}
	}
}

// find returns the slot that has a hash, or would. There must be slots.
func (t *Table[V]) find(hash uint64) uint64 {
	var none V
	mask := uint64(len(t.slots) - 1)
	i := hash & mask
	for t.slots[i].value != none && t.slots[i].hash != hash {
		i = (i + 1) & mask
	}
	return i
}

// Get returns the value of a hash, zero if it has none.
func (t *Table[V]) Get(hash uint64) (value V) {
	if t.n == 0 {
		return value
	}
	return t.slots[t.find(hash)].value
}

// Put gives a hash a value.
func (t *Table[V]) Put(hash uint64, value V) {
	var none V
	if 4*t.n >= 3*len(t.slots) {
		t.rebuild(t.n+1, none)
	}
	s := &t.slots[t.find(hash)]
	if s.value == none {
		t.n++
	}
	*s = slot[V]{hash, value}
}

// Remove removes a hash that has a value. Those behind it move up, as far as they may (Knuth, The Art of Computer
// Programming, 6.4, Algorithm R).
func (t *Table[V]) Remove(hash uint64) {
	var none V
	mask, hole := uint64(len(t.slots)-1), t.find(hash)
	for i := (hole + 1) & mask; t.slots[i].value != none; i = (i + 1) & mask {
		if (i-t.slots[i].hash)&mask >= (i-hole)&mask {
			t.slots[hole], hole = t.slots[i], i
		}
	}
	t.slots[hole] = slot[V]{}
	t.n--
}

// RemoveAll removes the hashes that have a value, and gives their memory back.
func (t *Table[V]) RemoveAll(value V) {
	left := t.n
	for _, s := range t.slots {
		if s.value == value {
			left--
		}
	}
	t.rebuild(left, value)
}

// rebuild moves all but those with a value into slots with room for n.
func (t *Table[V]) rebuild(n int, without V) {
	var none V
	old, size := t.slots, 16
	for 3*size < 4*n {
		size *= 2
	}
	t.slots, t.n = make([]slot[V], size), 0
	for _, s := range old {
		if s.value != none && s.value != without {
			t.slots[t.find(s.hash)] = s
			t.n++
		}
	}
}
