package directory

import (
	"encoding/binary"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// Versions are stored as records in large chunks of bytes, and are named by numbers instead of
// pointers. With an object for each version, Go's garbage collector would spend more time on a
// large queue than the SQL layer does.
//
// The space of a dead record is never written again, because readers keep keys and values without a
// lock. A chunk is released when its last record dies, and Go frees it when the last reader is done.

const (
	// A new chunk has about 1/chunksPerArena of the arena's size, within these bounds.
	minChunk, maxChunk, chunksPerArena = 1 << 10, 128 << 10, 32
	// A record that would fill more than 1/ownChunkShare of a chunk gets a chunk of its own.
	ownChunkShare = 8
	// Dead records may take usualWaste of an arena, and tightWaste when memory is short.
	usualWaste, tightWaste = 1.0 / 3, 1.0 / 6
)

// ref names a record by its chunk, in the high half, and its offset. The zero ref stands for none.
type ref uint64

// record is a header, a store key and a value.
type record []byte

// The fields of a record's header.
const (
	olderAt, keyLenAt, valueLenAt, stateAt, flagsAt, positionAt = 0, 8, 12, 16, 17, 18
	headerBytes                                                 = 26
)

// header has the fields of a record's header that its creator chooses.
type header struct {
	older ref
	// position is that of the oldest page that the version depends on, or 0 for none.
	position uint64
	flags    flags
}

type flags byte

const (
	stored         flags = 1 << iota // the store has this version under its own key
	coversStored                     // the store may have other versions of the key, at or below this one
	hasBody                          // the value ends with a reference to a body
	listed                           // it is in Shard.untrimmed
	knowsStored                      // it has no older record, and that field has the timestamp of the newest stored version
	defersDeletion                   // the stored versions below it are garbage, which the next sweep deletes (deferred.go)
)

// state is the stage that a record has reached.
type state byte

const (
	newest     state = iota // a tree refers to it
	superseded              // a newer record refers to it
	dead
)

func (r record) older() ref {
	if r.is(knowsStored) {
		return 0
	}
	return ref(binary.LittleEndian.Uint64(r[olderAt:]))
}

func (r record) setOlder(x ref) {
	r.setFlags(r.flags() &^ knowsStored)
	binary.LittleEndian.PutUint64(r[olderAt:], uint64(x))
}

func (r record) storedBelow() (ts schema.Timestamp, ok bool) {
	return schema.Timestamp(binary.LittleEndian.Uint64(r[olderAt:])), r.is(knowsStored)
}

func (r record) setStoredBelow(ts schema.Timestamp) {
	r.setFlags(r.flags() | knowsStored)
	binary.LittleEndian.PutUint64(r[olderAt:], uint64(ts))
}

func (r record) keyLen() int      { return int(binary.LittleEndian.Uint32(r[keyLenAt:])) }
func (r record) valueLen() int    { return int(binary.LittleEndian.Uint32(r[valueLenAt:])) }
func (r record) size() int        { return headerBytes + r.keyLen() + r.valueLen() }
func (r record) state() state     { return state(r[stateAt]) }
func (r record) setState(s state) { r[stateAt] = byte(s) }

func (r record) flags() flags          { return flags(r[flagsAt]) }
func (r record) setFlags(f flags)      { r[flagsAt] = byte(f) }
func (r record) position() uint64      { return binary.LittleEndian.Uint64(r[positionAt:]) }
func (r record) setPosition(at uint64) { binary.LittleEndian.PutUint64(r[positionAt:], at) }
func (r record) storeKey() []byte      { return r[headerBytes : headerBytes+r.keyLen()] }
func (r record) value() []byte         { return r[headerBytes+r.keyLen() : r.size()] }

// is reports whether the record has one of some flags.
func (r record) is(f flags) bool { return r.flags()&f != 0 }

// bodyBytes returns the length of the record's body, or 0.
func (r record) bodyBytes() int {
	if !r.is(hasBody) {
		return 0
	}
	_, body := splitValue(r.value())
	return body.length()
}

// key returns the store key without its suffix.
func (r record) key() []byte { return r[headerBytes : headerBytes+r.keyLen()-keys.VersionLen] }

func (r record) ts() schema.Timestamp { return timestampOf(r[headerBytes : headerBytes+r.keyLen()]) }

// fetch reads from the two cache lines that have the header and a typical key.
func (r record) fetch() byte { return r[olderAt] + r[min(64, len(r)-1)] }

func (r record) version() Version {
	return Version{r[headerBytes : headerBytes+r.keyLen()-keys.VersionLen : r.size()], r.ts(), r.is(hasBody)}
}

func timestampOf(storeKey []byte) schema.Timestamp {
	return schema.Timestamp(binary.BigEndian.Uint64(storeKey[len(storeKey)-keys.VersionLen+1:]))
}

// stream says which records share a chunk. Records that die at about the same time should, so that
// their chunk is released without any copying. In a queue, a new row waits for its turn, while its
// leased version and its tombstone are gone in a moment.
type stream int

const (
	firstVersions stream = iota
	laterVersions
	streams
)

type chunk struct {
	data []byte
	live int32 // the bytes of records that are not dead
	// pins keep the chunk although its records are dead. A stream that writes to it has one.
	pins int32
	// evacuated says that only superseded records are left, which will die soon.
	evacuated bool
}

// arena holds the records of one shard.
type arena struct {
	chunks []chunk  // chunk 0 is never used
	unused []uint32 // positions in chunks
	open   [streams]uint32
	// bytes is the capacity of all chunks, and live the part of it in records that are not dead.
	bytes, live int
	bodies      int // the length of the bodies of those records
}

func newArena() *arena { return &arena{chunks: make([]chunk, 1)} }

// record returns the bytes that begin with a record.
func (a *arena) record(x ref) record { return a.chunks[x>>32].data[uint32(x):] }

// add stores a version in the state newest.
func (a *arena) add(to stream, key, value []byte, h header) ref {
	size := headerBytes + len(key) + len(value)
	id := a.open[to]
	if data := a.chunks[id].data; size > cap(data)-len(data) {
		id = a.chunkFor(to, size)
	}
	c := &a.chunks[id]
	x := ref(id)<<32 | ref(len(c.data))
	c.data = c.data[:len(c.data)+size]
	r := a.record(x)
	binary.LittleEndian.PutUint64(r[olderAt:], uint64(h.older))
	binary.LittleEndian.PutUint32(r[keyLenAt:], uint32(len(key)))
	binary.LittleEndian.PutUint32(r[valueLenAt:], uint32(len(value)))
	r.setState(newest)
	r.setFlags(h.flags &^ knowsStored)
	r.setPosition(h.position)
	copy(r[headerBytes:], key)
	copy(r[headerBytes+len(key):], value)
	a.bodies += r.bodyBytes()
	c.live += int32(size)
	a.live += size
	return x
}

// chunkFor returns a new chunk with room for a record.
func (a *arena) chunkFor(to stream, size int) uint32 {
	capacity := min(max(a.bytes/chunksPerArena, minChunk), maxChunk)
	if size > capacity/ownChunkShare {
		return a.newChunk(size)
	}
	if full := a.open[to]; full != 0 {
		a.unpin(ref(full) << 32)
	}
	a.open[to] = a.newChunk(capacity)
	a.pin(ref(a.open[to]) << 32)
	return a.open[to]
}

// closeStreams gives up the chunks that are being filled.
func (a *arena) closeStreams() {
	for i, id := range a.open {
		if a.open[i] = 0; id != 0 {
			a.unpin(ref(id) << 32)
		}
	}
}

func (a *arena) newChunk(capacity int) (id uint32) {
	if n := len(a.unused); n > 0 {
		id, a.unused = a.unused[n-1], a.unused[:n-1]
	} else {
		id, a.chunks = uint32(len(a.chunks)), append(a.chunks, chunk{})
	}
	a.chunks[id] = chunk{data: make([]byte, 0, capacity)}
	a.bytes += capacity
	return id
}

// pin keeps a ref valid until unpin, even if its record dies.
func (a *arena) pin(x ref) { a.chunks[x>>32].pins++ }

func (a *arena) unpin(x ref) {
	a.chunks[x>>32].pins--
	a.releaseIfEmpty(uint32(x >> 32))
}

// free marks a record as dead.
func (a *arena) free(x ref) {
	r := a.record(x)
	r.setState(dead)
	a.chunks[x>>32].live -= int32(r.size())
	a.live -= r.size()
	a.bodies -= r.bodyBytes()
	a.releaseIfEmpty(uint32(x >> 32))
}

// freeChain frees a record and those that it has superseded, and returns their number.
func (a *arena) freeChain(x ref) (n int) {
	for ; x != 0; n++ {
		older := a.record(x).older()
		a.free(x)
		x = older
	}
	return n
}

func (a *arena) releaseIfEmpty(id uint32) {
	if c := &a.chunks[id]; c.live == 0 && c.pins == 0 {
		a.bytes -= cap(c.data)
		*c = chunk{}
		a.unused = append(a.unused, id)
	}
}

// sparseChunk returns the chunk that is most worth emptying, or 0. There is none until a share of
// the arena is wasted, which bounds the bytes that are copied for each freed one.
func (a *arena) sparseChunk(waste float64) (id uint32) {
	least := 1 - waste
	if float64(a.live) >= least*float64(a.bytes) {
		return 0
	}
	for i := range a.chunks {
		if c := &a.chunks[i]; c.live > 0 && c.pins == 0 && !c.evacuated {
			if share := float64(c.live) / float64(cap(c.data)); share < least {
				id, least = uint32(i), share
			}
		}
	}
	return id
}

// evacuate copies the newest records of a chunk elsewhere, and tells moved where they are now.
func (a *arena) evacuate(id uint32, moved func(key []byte, to ref)) {
	a.chunks[id].evacuated = true
	for data, offset := a.chunks[id].data, 0; offset < len(data); {
		r := record(data[offset:])
		if r.state() == newest {
			to := a.add(firstVersions, r.storeKey(), r.value(), header{r.older(), r.position(), r.flags()})
			if ts, ok := r.storedBelow(); ok {
				a.record(to).setStoredBelow(ts)
			}
			moved(r.key(), to)
			a.free(ref(id)<<32 | ref(offset))
		}
		offset += r.size()
	}
}
