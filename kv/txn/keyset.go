package txn

import (
	"hash/maphash"
	"slices"

	"github.com/dejaq/fasti/kv/storage/mvcc"
)

// keySet records, for each primary key that a transaction has written, whether the key has a row now.
// It stores 128 bits of a randomly seeded hash in place of each key. Among a million keys, even
// maliciously chosen ones, the probability of a collision is below 10⁻²⁶.
type keySet struct {
	seeds [2]maphash.Seed
	slots []keySlot // a power of two, at most 3/4 full
	n     int

	// level is the savepoint level of the changes that set makes. undo has the latest of those changes,
	// oldest first, so that a rollback need not read all of the transaction's writes again. The
	// changes that undo lacks have levels up to unrecorded.
	level, unrecorded uint32
	undo              []keyChange
}

// maxKeyChanges bounds keySet.undo. A rollback of more than half as many may rebuild the set.
const maxKeyChanges = 1 << 14

// keyChange is an entry of keySet.undo: a key as it was, or as it was added.
type keyChange struct {
	key   keySlot
	level uint32
	added bool
}

// keySlot is a key; {0, 0} is none.
type keySlot struct {
	a uint64
	b uint64 // the lowest bit says that the key has a row
}

// keyState is what a transaction knows of a key by its own writes.
type keyState uint8

const (
	keyUntouched keyState = iota
	keyRemoved
	keyLive
)

func newKeySet() *keySet {
	return &keySet{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}}
}

// set gives a key a state, live or removed, and returns the one that it had.
func (s *keySet) set(key []byte, live bool) keyState {
	if 4*s.n >= 3*len(s.slots) {
		s.reserve(1)
	}
	a, b := maphash.Bytes(s.seeds[0], key)|1, maphash.Bytes(s.seeds[1], key)&^1
	bit := uint64(0)
	if live {
		bit = 1
	}
	mask := uint64(len(s.slots) - 1)
	for i := a >> 1 & mask; ; i = (i + 1) & mask {
		switch k := &s.slots[i]; {
		case k.a == 0:
			*k = keySlot{a, b | bit}
			s.n++
			s.record(*k, true)
			return keyUntouched
		case k.a == a && k.b&^1 == b:
			old := keyRemoved
			if k.b&1 != 0 {
				old = keyLive
			}
			s.record(*k, false)
			k.b = b | bit
			return old
		}
	}
}

// record adds a change to undo, unless the transaction has had no savepoint.
func (s *keySet) record(key keySlot, added bool) {
	if s.level == 0 {
		return
	}
	if len(s.undo) == maxKeyChanges {
		s.unrecorded = max(s.unrecorded, s.undo[maxKeyChanges/2-1].level)
		s.undo = slices.Delete(s.undo, 0, maxKeyChanges/2)
	}
	s.undo = append(s.undo, keyChange{key, s.level, added})
}

// rollBack undoes the changes of a savepoint level and above. It returns false if it has no record
// of some of them. The caller must then rebuild the set.
func (s *keySet) rollBack(level uint32) bool {
	if s.unrecorded >= level {
		s.unrecorded, s.undo = level-1, nil
		return false
	}
	mask := uint64(len(s.slots) - 1)
	for n := len(s.undo) - 1; n >= 0 && s.undo[n].level >= level; n-- {
		c := s.undo[n]
		s.undo = s.undo[:n]
		i := c.key.a >> 1 & mask
		for s.slots[i].a != c.key.a || s.slots[i].b&^1 != c.key.b&^1 {
			i = (i + 1) & mask
		}
		if s.slots[i] = c.key; c.added {
			s.removeSlot(i)
		}
	}
	return true
}

// removeSlot empties a slot, and moves later keys back so that no search for them ends at the gap.
func (s *keySet) removeSlot(gap uint64) {
	mask := uint64(len(s.slots) - 1)
	for i := (gap + 1) & mask; s.slots[i].a != 0; i = (i + 1) & mask {
		if home := s.slots[i].a >> 1 & mask; (i-home)&mask >= (i-gap)&mask {
			s.slots[gap], gap = s.slots[i], i
		}
	}
	s.slots[gap] = keySlot{}
	s.n--
}

// emptied returns an empty set in which the caller rebuilds s.
func (s *keySet) emptied() *keySet {
	n := newKeySet()
	if n.unrecorded = s.unrecorded; len(s.undo) > 0 {
		n.unrecorded = max(n.unrecorded, s.undo[len(s.undo)-1].level)
	}
	return n
}

// atLevel returns s, whose next changes get a savepoint level. s may be nil.
func (s *keySet) atLevel(level uint32) *keySet {
	if s != nil {
		s.level = level
	}
	return s
}

// has reports whether a key was set.
func (s *keySet) has(key []byte) bool {
	if s.n == 0 {
		return false
	}
	a, b := maphash.Bytes(s.seeds[0], key)|1, maphash.Bytes(s.seeds[1], key)&^1
	mask := uint64(len(s.slots) - 1)
	for i := a >> 1 & mask; s.slots[i].a != 0; i = (i + 1) & mask {
		if k := &s.slots[i]; k.a == a && k.b&^1 == b {
			return true
		}
	}
	return false
}

// reserve grows the set so that n more keys fit.
func (s *keySet) reserve(n int) {
	size := max(8, len(s.slots))
	for 4*(s.n+n) > 3*size {
		size *= 2
	}
	if size > len(s.slots) {
		s.grow(size)
	}
}

func (s *keySet) grow(size int) {
	old := s.slots
	s.slots = make([]keySlot, size)
	mask := uint64(len(s.slots) - 1)
	for _, k := range old {
		if k.a == 0 {
			continue
		}
		i := k.a >> 1 & mask
		for s.slots[i].a != 0 {
			i = (i + 1) & mask
		}
		s.slots[i] = k
	}
}

// keysForDelete is ownKeys for a Delete, or nil if that need not record its keys. Only inserts ask for
// them, so a long Delete lets the set become stale. It does so once, because alternating deletes and
// inserts would otherwise rebuild the set again and again.
func (w *table) keysForDelete() (*keySet, error) {
	const manyKeys = 1 << 13
	if w.t.level > 0 || w.keys == nil { // a rollback to a savepoint relies on the recorded changes
		return w.ownKeys()
	}
	if w.keys.n >= manyKeys && !w.keysDropped {
		w.stale, w.keysDropped = true, true
	}
	if w.stale {
		return nil, nil
	}
	return w.ownKeys()
}

// ownKeys returns the key set of the table, which it rebuilds from the transaction's writes if it
// is stale.
func (w *table) ownKeys() (*keySet, error) {
	if !w.stale {
		return w.keys.atLevel(w.t.level), w.checkKeyLimit()
	}
	w.keys = w.keys.emptied()
	err := w.t.buffered.EachWrite(w.tbl.Storage(), func(k *mvcc.Write) {
		// Only the writes to a key's uniqueness shard count. They are its whole history, in order.
		if w.route.ChecksKeys(w.route.closed, k.Shard) && k.Kind != mvcc.Lock && !k.Index {
			w.keys.set(k.Key, !k.Kind.Tombstone())
		}
	})
	if err != nil {
		return nil, err
	}
	w.stale = false
	return w.keys.atLevel(w.t.level), nil
}

// keyFullness returns the share of Options.MaxTxnKeys that a transaction uses.
func (t *Txn) keyFullness() float64 {
	if t.db.opts.MaxTxnKeys == 0 {
		return 0
	}
	count := 0
	for _, w := range t.tables {
		count += w.trackedKeys()
	}
	return float64(count) / float64(t.db.opts.MaxTxnKeys)
}

// trackedKeys leaves stale sets out, because their writes may have been undone.
func (w *table) trackedKeys() (count int) {
	if w.keys != nil && !w.stale {
		count = w.keys.n
	}
	if w.entries.own != nil && !w.entries.stale {
		count += w.entries.own.n
	}
	return count
}

// checkKeyLimit runs before each batch. Small writes do not pay for the sum over all tables.
func (w *table) checkKeyLimit() error {
	const fewKeys = 1024
	if w.trackedKeys() > fewKeys && w.t.keyFullness() > 1 {
		return ErrTooManyKeys
	}
	return nil
}
