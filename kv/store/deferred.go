package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/cockroachkvs"
)

// Deferred writes wait in a buffer in front of Pebble. Most versions that a queue writes are
// garbage a moment later. If their removal arrives while they are in the buffer, Pebble sees
// neither, and has nothing to flush or compact. The rest reaches Pebble as one sorted batch, which
// a memtable takes several times faster than scattered keys.
//
// Every read and every other write empties the buffer first, so nobody can tell the difference.
// The buffer therefore pays off only while readers are served from memory (package shardcache).

const (
	// maxDeferredRanges bounds the range deletions in the buffer, because each is compared with all keys.
	maxDeferredRanges = 16
	// writeBytes is the memory that a buffered write takes besides its key and value.
	writeBytes = 64
)

// deferred is the state of a store's deferred writes.
type deferred struct {
	// waiting is set while some deferred write is not in Pebble.
	waiting atomic.Bool
	share   Share
	writers sync.WaitGroup

	mu      sync.Mutex
	filling *writeBuffer
	writer  bool // a goroutine has been started to write filling

	// writing is held while a buffer goes to Pebble. It is taken before mu.
	writing sync.Mutex
	spare   *writeBuffer
}

// compareKeys is the order of a Data store.
func compareKeys(a, b []byte) int { return cockroachkvs.Compare(a, b) }

// writeBuffer is a sequence of writes.
type writeBuffer struct {
	arena   []byte
	points  []bufferedWrite
	ranges  []bufferedWrite // the value is the end of the range
	order   []sortKey       // the memory of sorted
	sets    recentSets
	hashes  []uint64 // the memory of hashKeys
	fetched uint32   // keeps the compiler from dropping the reads of hashKeys
}

// recentSets finds the Set of a key in a buffer by the key's hash. A newer Set may take its slot,
// and then it is not cancelled but deleted. In return a lookup reads one line of a small table.
type recentSets [1 << 15]setBucket

// setBucket has the newest Set first.
type setBucket [4]struct {
	check uint32 // more bits of the hash
	point int32  // the position in points plus one, or 0
}

func (r *recentSets) bucket(hash uint64) *setBucket { return &r[hash%uint64(len(r))] }

// take removes the slot of a hash, and returns its position in points or -1.
func (r *recentSets) take(hash uint64) int {
	b := r.bucket(hash)
	for i, slot := range b {
		if slot.check == uint32(hash>>32) && slot.point != 0 {
			copy(b[i:], b[i+1:])
			b[len(b)-1].point = 0
			return int(slot.point) - 1
		}
	}
	return -1
}

func (r *recentSets) put(hash uint64, point int) {
	b := r.bucket(hash)
	copy(b[1:], b[:])
	b[0].check, b[0].point = uint32(hash>>32), int32(point)+1
}

// bufferedWrite has its key at arena[key:value], and its value at arena[value:end]. Its position
// in the arena also says which of two writes came first.
type bufferedWrite struct {
	key, value, end   uint32
	delete, cancelled bool
}

func (w *writeBuffer) keyOf(x bufferedWrite) []byte   { return w.arena[x.key:x.value] }
func (w *writeBuffer) valueOf(x bufferedWrite) []byte { return w.arena[x.value:x.end] }
func (w *writeBuffer) size() int                      { return len(w.arena) + writeBytes*len(w.points) }

func (w *writeBuffer) store(key, value []byte) bufferedWrite {
	x := bufferedWrite{key: uint32(len(w.arena)), value: uint32(len(w.arena) + len(key))}
	if size := len(key) + len(value); size > cap(w.arena)-len(w.arena) {
		w.arena = slices.Grow(w.arena, max(size, len(w.arena))) // append would copy it five times as often
	}
	w.arena = append(append(w.arena, key...), value...)
	x.end = uint32(len(w.arena))
	return x
}

// hashKeys returns the hash of each key in a batch. It also reads their buckets, in a loop that is
// short enough for the processor to wait for many of them at once.
func (w *writeBuffer) hashKeys(b *Batch) []uint64 {
	w.hashes = w.hashes[:0]
	for r := b.Reader(); ; {
		_, key, _, ok, err := r.Next()
		if !ok || err != nil {
			break // add reports it
		}
		w.hashes = append(w.hashes, xxhash.Sum64(key))
	}
	var sum uint32
	for _, hash := range w.hashes {
		sum += w.sets.bucket(hash)[0].check
	}
	w.fetched = sum
	return w.hashes
}

func (w *writeBuffer) add(b *Batch) error {
	hashes := w.hashKeys(b)
	for r, n := b.Reader(), 0; ; n++ {
		kind, key, value, ok, err := r.Next()
		switch {
		case !ok || err != nil:
			return err
		case kind == pebble.InternalKeyKindRangeDelete:
			w.ranges = append(w.ranges, w.store(key, value))
			continue
		case kind != pebble.InternalKeyKindSet && kind != pebble.InternalKeyKindDelete && kind != pebble.InternalKeyKindSingleDelete:
			return fmt.Errorf("cannot defer a write of kind %s", kind)
		}
		hash := hashes[n]
		if i := w.sets.take(hash); i >= 0 && bytes.Equal(w.keyOf(w.points[i]), key) {
			w.points[i].cancelled = true
			if kind == pebble.InternalKeyKindSingleDelete {
				continue
			}
		}
		x := w.store(key, value)
		if x.delete = kind != pebble.InternalKeyKindSet; !x.delete {
			w.sets.put(hash, len(w.points))
		}
		w.points = append(w.points, x)
	}
}

// sortKey stands for a write while the buffer is sorted. Reading the keys for each comparison would
// take several times as long, because they are scattered over the arena.
type sortKey struct {
	// The key has the prefix with this number, followed by the bytes in head.
	prefix, point uint32
	head          [3]uint64
}

// sortPrefix is the length of the group, kind and shard with which a row's key begins.
const sortPrefix = 21

// sorted returns the writes that remain in key order, and their size. The writes of one key keep
// their order. Pebble sorts a large batch again, which is quick only if no key is out of place.
func (w *writeBuffer) sorted() (order []sortKey, size int) {
	prefixes, order := map[string]uint32{}, w.order[:0]
	for i, x := range w.points {
		key := w.keyOf(x)
		if x.cancelled || slices.ContainsFunc(w.ranges, func(r bufferedWrite) bool {
			return r.key > x.key && compareKeys(w.keyOf(r), key) <= 0 && compareKeys(key, w.valueOf(r)) < 0
		}) {
			continue
		}
		size += int(x.end-x.key) + 8
		key = key[:cockroachkvs.Split(key)] // the versions of a key are not in the order of their bytes
		k, n := sortKey{point: uint32(i)}, min(len(key), sortPrefix)
		var known bool
		if k.prefix, known = prefixes[string(key[:n])]; !known {
			k.prefix = uint32(len(prefixes))
			prefixes[string(key[:n])] = k.prefix
		}
		var head [8 * len(k.head)]byte
		copy(head[:], key[n:])
		for j := range k.head {
			k.head[j] = binary.BigEndian.Uint64(head[8*j:])
		}
		order = append(order, k)
	}
	ranks := make([]uint32, len(prefixes))
	for rank, prefix := range slices.Sorted(maps.Keys(prefixes)) {
		ranks[prefixes[prefix]] = uint32(rank)
	}
	for i := range order {
		order[i].prefix = ranks[order[i].prefix]
	}
	slices.SortFunc(order, func(a, b sortKey) int {
		if a.prefix != b.prefix {
			return cmp.Compare(a.prefix, b.prefix)
		}
		for j := range a.head {
			if a.head[j] != b.head[j] {
				return cmp.Compare(a.head[j], b.head[j])
			}
		}
		return cmp.Or(compareKeys(w.keyOf(w.points[a.point]), w.keyOf(w.points[b.point])), cmp.Compare(a.point, b.point))
	})
	w.order = order
	return order, size
}

// apply writes the buffer to Pebble as one batch, and empties it.
func (w *writeBuffer) apply(s *Store) (err error) {
	order, size := w.sorted()
	b := s.db.NewBatchWithSize(size + 1<<10)
	// The ranges come first. The keys that they should have removed are gone already.
	for _, r := range w.ranges {
		err = errors.Join(err, b.DeleteRange(w.keyOf(r), w.valueOf(r), nil))
	}
	for i := 0; i < len(order) && err == nil; i++ {
		if x := w.points[order[i].point]; x.delete {
			err = b.Delete(w.keyOf(x), nil)
		} else {
			err = b.Set(w.keyOf(x), w.valueOf(x), nil)
		}
	}
	if err == nil {
		err = s.write(b, pebble.NoSync)
	}
	w.forgetSets()
	w.arena, w.points, w.ranges = w.arena[:0], w.points[:0], w.ranges[:0]
	return errors.Join(err, b.Close())
}

// forgetSets empties sets. Frequent readers keep the buffer short, and should not pay for the whole table.
func (w *writeBuffer) forgetSets() {
	if len(w.points) > len(w.sets)/32 {
		clear(w.sets[:])
		return
	}
	for _, x := range w.points {
		w.sets.take(xxhash.Sum64(w.keyOf(x)))
	}
}

// ApplyDeferred is Apply without sync for a Data store, but may keep the batch from Pebble for a
// while. A SingleDelete in the batch promises that its key was set only once. It then cancels a Set
// that is still deferred, and otherwise acts as Delete.
//
// The batch must not change what a lazy snapshot's reader sees; see NewLazySnapshot.
func (s *Store) ApplyDeferred(b *Batch) error {
	if err := s.usable(); err != nil {
		return err
	}
	d, limit := &s.deferred, int(s.opts.MemTableSize/2)
	d.mu.Lock()
	if d.filling == nil {
		d.filling = new(writeBuffer)
	}
	if err := d.filling.add(b); err != nil {
		s.fail(err) // a part of the batch is in the buffer
	}
	d.waiting.Store(true)
	size := d.filling.size()
	full := size > limit || len(d.filling.ranges) > maxDeferredRanges
	// Only if the writer falls far behind does the caller have to wait for it.
	behind := d.writer && size > limit+limit/2
	if full && !d.writer {
		d.writer = true
		d.writers.Go(s.settle)
	}
	held := 2 * cap(d.filling.arena) // the spare buffer grows to the same size
	d.mu.Unlock()
	d.share.Hold(int64(held))
	if behind {
		s.settle()
	}
	return s.Failed()
}

// settle returns when all writes that were deferred before the call are in Pebble, or the store has failed.
func (s *Store) settle() {
	d := &s.deferred
	d.writing.Lock()
	defer d.writing.Unlock()
	d.mu.Lock()
	w := d.filling
	d.filling, d.writer = d.spare, false
	d.mu.Unlock()
	if d.spare = w; w != nil && w.size() > 0 && s.Failed() == nil {
		if err := w.apply(s); err != nil {
			s.fail(err)
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	// After a failure the writes are lost, and waiting stays set so that readers learn of it.
	d.waiting.Store(s.Failed() != nil || d.filling != nil && d.filling.size() > 0)
}

// settled is settle for a reader, who must not go on without the deferred writes.
func (s *Store) settled() error {
	if !s.deferred.waiting.Load() {
		return nil
	}
	s.settle()
	return s.Failed()
}
