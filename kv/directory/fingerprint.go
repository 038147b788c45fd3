package directory

import (
	"hash/maphash"
	"sync"
)

// An update keeps a row's body if the new one is equal. The statement has just read the old body, so
// readers remember its fingerprint, and the applier need not read it again.

// fingerprint is a hash of 128 bits with secret seeds, so that nobody can construct a collision.
type fingerprint [2]uint64

var fingerprintSeeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

func fingerprintOf(body []byte) fingerprint {
	return fingerprint{maphash.Bytes(fingerprintSeeds[0], body), maphash.Bytes(fingerprintSeeds[1], body)}
}

// bodyName identifies a body. Positions start again when a shard returns to the directory, so the
// shard is identified by the time at which it entered.
type bodyName struct {
	enteredAt uint64
	ref       [bodyRefLen]byte
}

// readBodies is a hash table of the bodies that were read last. A new one replaces any other in its slot.
type readBodies struct {
	mu    sync.Mutex
	slots *[readBodySlots]readBody // nil until it is needed
}

const readBodySlots = 4096

type readBody struct {
	name bodyName
	sum  fingerprint
}

// slot returns the name of a body and its slot. mu is held.
func (b *readBodies) slot(s *Shard, ref bodyRef) (bodyName, *readBody) {
	if b.slots == nil {
		b.slots = new([readBodySlots]readBody)
	}
	name := bodyName{s.enteredAt, [bodyRefLen]byte(ref)}
	return name, &b.slots[maphash.Comparable(fingerprintSeeds[0], name)%readBodySlots]
}

func (b *readBodies) note(s *Shard, ref bodyRef, body []byte) {
	sum := fingerprintOf(body)
	b.mu.Lock()
	defer b.mu.Unlock()
	name, slot := b.slot(s, ref)
	*slot = readBody{name, sum}
}

func (b *readBodies) get(s *Shard, ref bodyRef) (_ fingerprint, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	name, slot := b.slot(s, ref)
	return slot.sum, slot.name == name
}
