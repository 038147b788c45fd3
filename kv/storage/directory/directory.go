package directory

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"log/slog"
	"maps"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// kindOffset is where a store key has its kind.
const kindOffset = keys.RowOffset - keys.ShardLen - 1

// ID names a shard in its group.
type ID struct {
	Group schema.GroupID
	Shard schema.ShardID
}

// idOf returns the shard of a row key, an index key or the key of a page.
func idOf(key []byte) ID {
	return ID{schema.GroupID(binary.BigEndian.Uint32(key)), keys.Shard(key[kindOffset+1:])}
}

func (id ID) appendPrefix(dst []byte, kind keys.Kind) []byte {
	return keys.AppendShard(keys.AppendPrefix(dst, id.Group, kind), id.Shard)
}

func (id ID) bounds(kind keys.Kind) (from, to []byte) { return keys.Bounds(id.appendPrefix(nil, kind)) }

// Options configure a Directory. All are optional.
type Options struct {
	// Limit bounds the memory of all shards, which is taken from the block cache while it is in use.
	// The default is half of the store's cache, or down to a quarter of a small one.
	Limit int64
	// Wanted is called for a shard that has become busy. It must not block, and arranges for a call
	// of Journal.Admit.
	Wanted func(ID)
	// Logger is told about corrupt shards.
	Logger *slog.Logger
}

// Directory has the busy shards of one data store.
type Directory struct {
	opts  Options
	data  *store.Store
	share *store.Share
	bytes atomic.Int64 // of all shards
	// filterBytes is the part of bytes that filters take. Eviction cannot free it, so Shard.bytes lacks it.
	filterBytes atomic.Int64
	view        atomic.Pointer[view]
	appended    atomic.Int64 // the bytes in the journals of append-only shards
	// clock orders the changes of the store and the creation of iterators (J3).
	clock atomic.Uint64
	// ranges counts the loaded ranges of all shards.
	ranges atomic.Int64
	// These channels wake the jobs in jobs.go.
	wake, wakeBuilder, wakeLoader, wakeRebuilder chan struct{}

	mu   sync.Mutex // also held while view is replaced
	pins map[*Pin]struct{}

	demand demand
	found  foundVersions

	// The cleaner stores a key with more than longChain versions instead of copying it. Each copy has to
	// find its place among the others, which takes quadratic time.
	longChain int
	maxSlack  int64 // tests lower it
}

// New returns an empty Directory.
func New(data *store.Store, o Options) *Directory {
	o.Limit = cmp.Or(o.Limit, defaultLimit(data))
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	d := &Directory{
		opts: o, data: data, share: data.Cache().Share(store.BusyShards, nil, nil), pins: map[*Pin]struct{}{},
		wake: make(chan struct{}, 1), wakeBuilder: make(chan struct{}, 1), wakeLoader: make(chan struct{}, 1),
		wakeRebuilder: make(chan struct{}, 1),
		longChain:     defaultLongChain, maxSlack: defaultMaxSlack,
	}
	d.view.Store(noShards)
	return d
}

// defaultLimit leaves a quarter of the cache to blocks, beside what is set aside. Without cached
// index blocks and Bloom filters, each search in the store would read several blocks from every level.
func defaultLimit(data *store.Store) int64 {
	cache := data.CacheBytes()
	return min(max(cache*3/4-data.SetAsideBytes(), cache/4), data.Cache().Limit(store.BusyShards))
}

// grow adds to the size of all shards, and adjusts the Directory's share of the cache.
func (d *Directory) grow(bytes int64) {
	size := d.bytes.Add(bytes)
	if size > 0 {
		size += d.found.bytes.Load()
	}
	d.share.Hold(size)
}

// Close returns the Directory's share of the cache.
func (d *Directory) Close() { d.share.Close() }

// Usage returns the number of shards in the directory, and their size in bytes.
func (d *Directory) Usage() (shards int, size int64) {
	return len(d.view.Load().shards), d.bytes.Load()
}

// Has reports whether a shard is in the directory.
func (d *Directory) Has(id ID) bool { return d.shard(id) != nil }

func (d *Directory) shard(id ID) *Shard {
	var prefix [keys.RowOffset]byte
	return d.view.Load().shard(id.appendPrefix(prefix[:0], keys.KindRow))
}

// manyLookups is the number of lookups by key that IsOnlyLookedUp asks for.
const manyLookups = 100

// IsOnlyLookedUp reports whether a shard has had many lookups by key since the last call, and no scan of its rows.
func (d *Directory) IsOnlyLookedUp(id ID) bool {
	s := d.shard(id)
	if s == nil {
		return false
	}
	lookups, scanned := s.lookups.Swap(0), s.rowsScanned.Swap(false)
	return lookups >= manyLookups && !scanned
}

// Shards lists the shards of a group that are in the directory.
func (d *Directory) Shards(group schema.GroupID) (ids []schema.ShardID) {
	for _, s := range d.view.Load().shards {
		if s.id.Group == group {
			ids = append(ids, s.id.Shard)
		}
	}
	return ids
}

// view is the set of shards at one moment. It never changes.
type view struct {
	shards   []*Shard
	byPrefix map[[keys.RowOffset]byte]*Shard
	spans    []span // ascending
	tables   map[schema.TableID]bool
}

var noShards = &view{byPrefix: map[[keys.RowOffset]byte]*Shard{}, tables: map[schema.TableID]bool{}}

// span is the range of a shard's rows, or of its index entries.
type span struct {
	from, to []byte
	shard    *Shard
}

// clone is far cheaper than building a view, which matters because the group's commits wait for it.
func (v *view) clone() *view {
	return &view{slices.Clone(v.shards), maps.Clone(v.byPrefix), slices.Clone(v.spans), maps.Clone(v.tables)}
}

// with returns a view that also has a shard.
func (v *view) with(s *Shard) *view {
	next := v.clone()
	next.shards, next.tables[s.id.Shard.Table] = append(next.shards, s), true
	for _, x := range s.spans {
		i, _ := slices.BinarySearchFunc(next.spans, x, func(a, b span) int { return bytes.Compare(a.from, b.from) })
		next.spans, next.byPrefix[[keys.RowOffset]byte(x.from)] = slices.Insert(next.spans, i, x), s
	}
	return next
}

// without returns a view that lacks a shard.
func (v *view) without(s *Shard) *view {
	next := v.clone()
	next.shards = slices.DeleteFunc(next.shards, func(x *Shard) bool { return x == s })
	next.spans = slices.DeleteFunc(next.spans, func(x span) bool { return x.shard == s })
	maps.DeleteFunc(next.byPrefix, func(_ [keys.RowOffset]byte, x *Shard) bool { return x == s })
	if !slices.ContainsFunc(next.shards, func(x *Shard) bool { return x.id.Shard.Table == s.id.Shard.Table }) {
		delete(next.tables, s.id.Shard.Table)
	}
	return next
}

// shard returns the shard of a row key or an index key, or nil.
func (v *view) shard(key []byte) *Shard {
	if len(v.shards) == 0 || len(key) < keys.RowOffset {
		return nil
	}
	return v.byPrefix[[keys.RowOffset]byte(key)]
}

// overlap returns the first or last span that overlaps [from, to), or nil.
func (v *view) overlap(from, to []byte, last bool) *span {
	var i int
	if last {
		i = sort.Search(len(v.spans), func(i int) bool { return bytes.Compare(v.spans[i].from, to) >= 0 }) - 1
	} else {
		i = sort.Search(len(v.spans), func(i int) bool { return bytes.Compare(v.spans[i].to, from) > 0 })
	}
	if i < 0 || i == len(v.spans) || bytes.Compare(v.spans[i].from, to) >= 0 || bytes.Compare(v.spans[i].to, from) <= 0 {
		return nil
	}
	return &v.spans[i]
}

// add offers a shard to new readers.
func (d *Directory) add(s *Shard) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s.storeChanged()
	s.addedAt = s.changedAt
	d.view.Store(d.view.Load().with(s))
}

// remove takes a shard out of the directory, and applies a batch unless it is nil. Readers see both
// happen at once. Open snapshots keep the shard as it was (J5).
func (d *Directory) remove(s *Shard, b *store.Batch) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	for p := range d.pins {
		p.keep(s)
	}
	if b != nil {
		if err := d.data.Apply(b); err != nil {
			return err
		}
	}
	s.dropFilters()
	s.dropAllRanges()
	s.removed, s.changedAt = true, d.clock.Add(1)
	d.view.Store(d.view.Load().without(s))
	d.grow(-s.bytes.Swap(0))
	return nil
}
