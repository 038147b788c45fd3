package directory

import (
	"errors"
	"log/slog"
	"math/bits"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/keys"
)

// Many searches in the store find nothing: the check of each new primary key, and the trimming of each
// index entry that has lived only in memory. Pebble has to ask its memtables and every level for that.
// So a shard that is too large to be loaded keeps one Bloom filter of all its stored keys instead.
//
// A filter cannot forget keys, so it gets worse while a queue is in use. It is built, and later built
// again, whenever the fruitless searches have cost about as much as reading the shard.

const (
	// A new filter has filterBits for each key, or as few as minFilterBits if memory is short. It then
	// lets about 0.5 % or 7 % of the missing keys pass.
	filterBits, minFilterBits = 16, 6
	// All filters together take at most 1/filterShare of Options.Limit.
	filterShare = 3
	// Each fruitless search pays for reading keysPerSearch keys in order, or bytesPerSearch of rows.
	keysPerSearch, bytesPerSearch = 24, 16 << 10
	// minFruitless is the number of fruitless searches below which no filter is built.
	minFruitless = 256
)

// keyFilter is a Bloom filter that keeps all bits of a key in one word. An empty one may have any key.
type keyFilter []uint64

func hashKey(key []byte) uint64 { return xxhash.Sum64(key[keys.RowOffset:]) }

func (f keyFilter) locate(key []byte) (word *uint64, mask uint64) {
	hash := hashKey(key)
	i, _ := bits.Mul64(hash, uint64(len(f)))
	return &f[i], 1<<(hash&63) | 1<<(hash>>6&63) | 1<<(hash>>12&63) | 1<<(hash>>18&63)
}

func (f keyFilter) add(key []byte) {
	if len(f) > 0 {
		word, mask := f.locate(key)
		*word |= mask
	}
}

func (f keyFilter) mayHave(key []byte) bool {
	if len(f) == 0 {
		return true
	}
	word, mask := f.locate(key)
	return *word&mask == mask
}

// filterBuild is a filter that has the stored keys before its cursor, and all that were stored since it began.
type filterBuild struct {
	cursor
	filter keyFilter
	keys   int64 // that the cursor has passed
}

// planFilter begins to build a filter if that is worth it.
func (s *Shard) planFilter() {
	fruitless := s.fruitless.Load()
	if s.complete || s.building != nil || fruitless < minFruitless {
		return
	}
	size := s.j.replica.Size(s.id.Shard)
	keyCount := int64(float64(size.Rows)*s.policy.keysPerRow) + 1
	if fruitless < keyCount/keysPerSearch+size.Bytes/bytesPerSearch {
		return
	}
	// The old filter is worn out, and makes room for the new one.
	s.dropFilter()
	s.fruitless.Store(0)
	d := s.j.d
	room := d.opts.Limit/filterShare - d.filterBytes.Load()
	if length := min(keyCount*filterBits/8, room); length >= keyCount*minFilterBits/8 && length > 0 {
		s.beginFilter(int(length+7) / 8)
	}
}

func (s *Shard) beginFilter(words int) {
	s.building = &filterBuild{filter: make(keyFilter, words)}
	s.j.d.accountFilter(8 * words)
}

func (d *Directory) accountFilter(bytes int) {
	d.filterBytes.Add(int64(bytes))
	d.grow(int64(bytes))
}

// dropFilter frees the shard's filter, also an unfinished one.
func (s *Shard) dropFilter() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropFilterLocked()
}

func (s *Shard) dropFilterLocked() {
	words := len(s.filter)
	if s.building != nil {
		words += len(s.building.filter)
	}
	if s.filter, s.building = nil, nil; words > 0 {
		s.j.d.accountFilter(-8 * words)
	}
}

// buildSome takes one step of building the filter. A shard that cannot be read does without one.
func (s *Shard) buildSome() {
	b := s.building
	if err := s.addStoredKeys(b); err != nil {
		s.j.d.opts.Logger.Warn("failed to read the keys of a shard", slog.Any("shard", s.id.Shard), slog.Any("error", err))
		s.dropFilter()
		return
	}
	if b.span < len(s.spans) {
		return
	}
	// A queue that has just been drained has few rows and much garbage. Its ratio would prevent all further filters.
	const maxKeysPerRow = 16
	s.policy.keysPerRow = min(max(float64(b.keys)/float64(s.j.replica.Size(s.id.Shard).Rows+1), 1), maxKeysPerRow)
	s.fruitless.Store(0)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.filter, s.building = b.filter, nil
}

// addStoredKeys adds the next stored keys to a filter. Deleted keys count too, because old snapshots
// read their versions, and the validation of a write needs their tombstones.
func (s *Shard) addStoredKeys(b *filterBuild) (err error) {
	it, err := s.iterAt(&b.cursor)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	ok := it.First()
	for size := 0; ok; ok = it.NextPrefix() {
		if len(it.Key()) <= keys.RowOffset+keys.VersionLen {
			return corrupt("key %x has no version", it.Key())
		}
		key := it.Key()[:len(it.Key())-keys.VersionLen]
		if size >= stepBytes {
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

// searchedInVain counts a search in the store that has found no version of its key.
func (s *Shard) searchedInVain() {
	if s.fruitless.Add(1)%minFruitless == 0 {
		s.wake()
	}
}
