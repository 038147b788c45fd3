package directory

import (
	"errors"
	"log/slog"
	"math/bits"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/keys"
)

// The check of each new key is a search in the store that finds nothing. Pebble has to ask its memtables and
// every level for that, which costs more than the rest of the insert. So a shard that is too large to be loaded
// keeps a Bloom filter of its stored row keys instead. Its index entries get a second filter if they are
// searched too, as those of a unique index are.
//
// A filter cannot forget keys, so it gets worse while a queue is in use. It is built, and later built
// again, whenever the fruitless searches have cost about as much as reading the shard. That reading holds
// no lock, and the old filter serves meanwhile.

const (
	// A new filter has filterBits for each key, or as few as minFilterBits if memory is short. It then
	// lets about 0.5 % or 18 % of the missing keys pass.
	filterBits, minFilterBits = 16, 4
	// All filters together take at most 1/filterShare of Options.Limit, apart from those being replaced.
	filterShare = 3
	// Each fruitless search pays for reading keysPerSearch keys in order, or bytesPerSearch of rows.
	keysPerSearch, bytesPerSearch = 48, 32 << 10
	// After a restart or a failover there is no filter, so every new key is searched for, and in a very large shard
	// that reads a block from the disk. The first filter is therefore built this many times sooner.
	firstFilterHaste = 16
	// A shard that has doubled since its last filter gets room for growthFactor times its keys. Otherwise a
	// load would wear each filter out soon after it was built.
	growthFactor = 3
	// minFruitless is the number of fruitless searches below which no filter is built.
	minFruitless = 256
)

// keyFilter is a Bloom filter that keeps all bits of a key in one word. An empty one may have any key.
// It is safe for concurrent use.
type keyFilter []atomic.Uint64

func hashKey(key []byte) uint64 { return xxhash.Sum64(key[keys.RowOffset:]) }

func (f keyFilter) locate(key []byte) (word *atomic.Uint64, mask uint64) {
	hash := hashKey(key)
	i, _ := bits.Mul64(hash, uint64(len(f)))
	return &f[i], 1<<(hash&63) | 1<<(hash>>6&63) | 1<<(hash>>12&63) | 1<<(hash>>18&63)
}

func (f keyFilter) add(key []byte) {
	if len(f) > 0 {
		word, mask := f.locate(key)
		word.Or(mask)
	}
}

func (f keyFilter) mayHave(key []byte) bool {
	if len(f) == 0 {
		return true
	}
	word, mask := f.locate(key)
	return word.Load()&mask == mask
}

func (f keyFilter) bytes() int64 { return 8 * int64(len(f)) }

// storedKeys is what a shard knows about its stored rows, or about its stored index entries.
type storedKeys struct {
	// fruitless counts the searches in the store that have found nothing, since the filter was last built.
	fruitless atomic.Int64
	// filter has every key with a stored version (J7). It changes under the Journal's lock and Shard.mu.
	filter keyFilter
	// The remaining fields need only the Journal's lock. keysPerRow and rows are as of the last build.
	building   *filterBuild
	keysPerRow float64
	rows       int64
}

// filterBuild is a filter that has the stored keys before its cursor, and all that were stored since it began.
type filterBuild struct {
	filter keyFilter
	// These fields belong to the goroutine that calls buildSome.
	cursor
	keys int64 // that the cursor has passed
}

// storedKeysOf returns what is known about the kind of a store key.
func (s *Shard) storedKeysOf(key []byte) *storedKeys {
	return &s.stored[keys.Kind(key[kindOffset])-keys.KindRow]
}

// add is called when a key has gained a stored version. The Journal is locked.
func (k *storedKeys) add(key []byte) {
	if k.filter.add(key); k.building != nil {
		k.building.filter.add(key)
	}
}

// searchedInVain counts a search in the store that has found no version of a key.
func (s *Shard) searchedInVain(key []byte) {
	if s.storedKeysOf(key).fruitless.Add(1)%minFruitless == 0 {
		s.wake()
	}
}

// planFilters begins to build the filters that are worth it.
func (s *Shard) planFilters() {
	for span := range s.stored {
		k, d := &s.stored[span], s.j.d
		fruitless := k.fruitless.Load()
		if s.complete || k.building != nil || fruitless < minFruitless {
			continue
		}
		size := s.size()
		s.searchedRows.Store(size.Rows)
		keyCount := int64(float64(size.Rows)*max(k.keysPerRow, 1)) + 1
		if len(k.filter) == 0 {
			fruitless *= firstFilterHaste
		}
		if fruitless < keyCount/keysPerSearch+size.Bytes/bytesPerSearch {
			continue
		}
		k.fruitless.Store(0)
		room := d.opts.Limit/filterShare - d.filterBytes.Load() + k.filter.bytes()
		// The partitions of a table grow together, so the first one must not take the room of the others.
		room = min(room, int64(float64(d.opts.Limit/filterShare)*s.shareOfSearchedRows(size.Rows)))
		length := keyCount * filterBits / 8
		if len(k.filter) > 0 && size.Rows >= 2*k.rows {
			length = max(length, min(growthFactor*length, room/2)) // the rows need the memory too
		}
		if length = min(length, room); length >= keyCount*minFilterBits/8 && length > 0 {
			s.beginFilter(span, int(length+7)/8)
		}
	}
}

// shareOfSearchedRows returns which part this shard, with so many rows, has of all shards that want a filter.
func (s *Shard) shareOfSearchedRows(rows int64) float64 {
	all := rows + 1
	for _, other := range s.j.d.view.Load().shards {
		if other != s {
			all += other.searchedRows.Load()
		}
	}
	return float64(rows+1) / float64(all)
}

func (s *Shard) beginFilter(span, words int) {
	b := &filterBuild{filter: make(keyFilter, words), cursor: cursor{span: span}}
	s.stored[span].building = b
	s.j.d.accountFilter(b.filter.bytes())
	background.Signal(s.j.d.wakeBuilder)
}

func (d *Directory) accountFilter(bytes int64) {
	d.filterBytes.Add(bytes)
	d.grow(bytes)
}

// dropFilters frees the shard's filters, also unfinished ones. The Journal is locked, and mu is held.
func (s *Shard) dropFilters() {
	s.searchedRows.Store(0)
	for span := range s.stored {
		k := &s.stored[span]
		size := k.filter.bytes()
		if k.building != nil {
			size += k.building.filter.bytes()
		}
		if k.filter, k.building = nil, nil; size > 0 {
			s.j.d.accountFilter(-size)
		}
	}
}

// buildSome takes one step of building a filter, and reports whether there was one to build. It takes the
// Journal's lock, but not while it reads.
func (s *Shard) buildSome() bool {
	s.j.Lock()
	span := 0
	if s.stored[span].building == nil {
		span++
	}
	k := &s.stored[span]
	b := k.building
	s.j.Unlock()
	if b == nil {
		return false
	}
	err := s.addStoredKeys(b)
	if err == nil && b.span == span {
		return true
	}

	s.j.Lock()
	defer s.j.Unlock()
	if k.building != b {
		return true // the shard has been loaded meanwhile, or has left the directory
	}
	unused := b.filter
	if err != nil { // a shard that cannot be read goes on with the filter that it has
		s.j.d.opts.Logger.Warn("failed to read the keys of a shard", slog.Any("shard", s.id.Shard), slog.Any("error", err))
	} else {
		if s.id.Shard.Index() {
			s.uncounted = max(s.uncounted, b.keys)
		}
		// A queue that has just been drained has few rows and much garbage. Its ratio would prevent all further filters.
		const maxKeysPerRow = 16
		k.rows = s.size().Rows
		k.keysPerRow = min(float64(b.keys)/float64(k.rows+1), maxKeysPerRow)
		s.mu.Lock()
		unused, k.filter = k.filter, b.filter
		s.mu.Unlock()
	}
	k.building = nil
	k.fruitless.Store(0)
	s.j.d.accountFilter(-unused.bytes())
	return true
}

// addStoredKeys adds the next stored keys to a filter. Deleted keys count too, because old snapshots
// read their versions, and the validation of a write needs their tombstones.
func (s *Shard) addStoredKeys(b *filterBuild) (err error) {
	const bytesPerStep = 1 << 20
	it, err := s.iterAt(&b.cursor)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for size, ok := 0, it.First(); ok; ok = it.Next() {
		if len(it.Key()) <= keys.RowOffset+keys.VersionLen {
			return corrupt("key %x has no version", it.Key())
		}
		key := it.Key()[:len(it.Key())-keys.VersionLen]
		// The next step begins with the newest version of its first key, so it has to get past that key.
		if size >= bytesPerStep && string(key) != string(b.from) {
			b.from = append(b.from[:0], key...)
			return nil
		}
		b.filter.add(key)
		value := it.LazyValue()
		b.keys, size = b.keys+1, size+itemBytes+len(key)+value.Len()
	}
	b.cursor = cursor{span: b.span + 1}
	return it.Error()
}
