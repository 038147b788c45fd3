package rowfile

// slot has the hash of a row's key in its high half, and the row's address in its low half. Zero is an empty slot.
type slot uint64

const slotBytes = 8

func newSlot(hash uint32, at address) slot { return slot(hash)<<32 | slot(at) }

func (s slot) hash() uint32     { return uint32(s >> 32) }
func (s slot) address() address { return address(s) }

// table is a hash table with linear probing. It has no keys, so two rows with the same hash share a slot,
// and one of them is lost. Go's map would take up to twice the memory, and could not be held to a budget.
type table struct {
	slots []slot
	count int
}

// capacity returns how many rows fit. Searches get long in a fuller table, and need an empty slot to end.
func (t *table) capacity() int { return len(t.slots) * 7 / 8 }

func (t *table) home(hash uint32) int { return int(uint64(hash) * uint64(len(t.slots)) >> 32) }

func (t *table) next(i int) int {
	if i++; i == len(t.slots) {
		return 0
	}
	return i
}

// search returns the position of the slot with a hash, or else that of the empty slot where it belongs.
func (t *table) search(hash uint32) int {
	i := t.home(hash)
	for t.slots[i] != 0 && t.slots[i].hash() != hash {
		i = t.next(i)
	}
	return i
}

// get returns the slot with a hash, or zero.
func (t *table) get(hash uint32) slot {
	if t.count == 0 {
		return 0
	}
	return t.slots[t.search(hash)]
}

// put adds or replaces a slot. The caller has checked the capacity.
func (t *table) put(s slot) {
	i := t.search(s.hash())
	if t.slots[i] == 0 {
		t.count++
	}
	t.slots[i] = s
}

// remove empties the slot with a hash, which must exist.
func (t *table) remove(hash uint32) {
	hole := t.search(hash)
	// A search stops at an empty slot. So each following slot whose search passes the hole moves into it.
	for i := t.next(hole); t.slots[i] != 0; i = t.next(i) {
		if t.distance(t.home(t.slots[i].hash()), i) >= t.distance(hole, i) {
			t.slots[hole], hole = t.slots[i], i
		}
	}
	t.slots[hole] = 0
	t.count--
}

// distance returns the number of steps from one position to another.
func (t *table) distance(from, to int) int {
	if to < from {
		to += len(t.slots)
	}
	return to - from
}

// copyTo returns a table of some length with the slots that keep accepts.
func (t *table) copyTo(length int, keep func(slot) bool) table {
	to := table{slots: make([]slot, length)}
	for _, s := range t.slots {
		if s != 0 && keep(s) {
			to.put(s)
		}
	}
	return to
}
