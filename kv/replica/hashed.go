package replica

// hashed maps seeded hashes to values other than zero, by linear probing; the zero value is empty. Every row that is
// written passes one or two. A map hashes the hash again and marks what is removed, and takes five times as long
// when keys come and go.
type hashed[V comparable] struct {
	slots []hashedSlot[V] // none or a power of two, at most 3/4 full
	n     int
}

type hashedSlot[V comparable] struct {
	hash  uint64
	value V
}

// find returns the slot that has a hash, or would. There must be slots.
func (t *hashed[V]) find(hash uint64) uint64 {
	var none V
	mask := uint64(len(t.slots) - 1)
	i := hash & mask
	for t.slots[i].value != none && t.slots[i].hash != hash {
		i = (i + 1) & mask
	}
	return i
}

// get returns the value of a hash, zero if it has none.
func (t *hashed[V]) get(hash uint64) (value V) {
	if t.n == 0 {
		return value
	}
	return t.slots[t.find(hash)].value
}

// put gives a hash a value.
func (t *hashed[V]) put(hash uint64, value V) {
	var none V
	if 4*t.n >= 3*len(t.slots) {
		t.rebuild(t.n+1, none)
	}
	s := &t.slots[t.find(hash)]
	if s.value == none {
		t.n++
	}
	*s = hashedSlot[V]{hash, value}
}

// remove removes a hash that has a value. Those behind it move up, as far as they may (Knuth, The Art of Computer
// Programming, 6.4, Algorithm R).
func (t *hashed[V]) remove(hash uint64) {
	var none V
	mask, hole := uint64(len(t.slots)-1), t.find(hash)
	for i := (hole + 1) & mask; t.slots[i].value != none; i = (i + 1) & mask {
		if (i-t.slots[i].hash)&mask >= (i-hole)&mask {
			t.slots[hole], hole = t.slots[i], i
		}
	}
	t.slots[hole] = hashedSlot[V]{}
	t.n--
}

// removeAll removes the hashes that have a value, and gives their memory back.
func (t *hashed[V]) removeAll(value V) {
	left := t.n
	for _, s := range t.slots {
		if s.value == value {
			left--
		}
	}
	t.rebuild(left, value)
}

// rebuild moves all but those with a value into slots with room for n.
func (t *hashed[V]) rebuild(n int, without V) {
	var none V
	old, size := t.slots, 16
	for 3*size < 4*n {
		size *= 2
	}
	t.slots, t.n = make([]hashedSlot[V], size), 0
	for _, s := range old {
		if s.value != none && s.value != without {
			t.slots[t.find(s.hash)] = s
			t.n++
		}
	}
}
