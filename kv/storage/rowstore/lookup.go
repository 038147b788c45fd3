package rowstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"sync"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// Access says how many keys a Lookup is for, which decides what the caches learn from it.
type Access uint8

const (
	// Some lookups that reach the data store make a shard of a regular table busy.
	Some Access = iota
	// One key is also cached, because it is likely to be wanted again, if only by the commit.
	One
	// Bulk lookups are those of a load or a check, and leave no trace.
	Bulk
	// uncached lookups are those of NewLookupIn.
	uncached
)

// Lookup finds single keys of any group in the live store. It sees at least the entries that were published
// before its first Get. One goroutine uses it, and closes it.
type Lookup struct {
	s          *Store
	access     Access
	seeker     mvcc.Seeker
	hasSought  bool
	key, value []byte
	prefetched int // how many of the next new keys have been prefetched

	// The remaining fields describe the shard whose row keys begin with prefix. shard is nil if it is not in use.
	prefix         [keys.RowOffset]byte
	g              *Group
	shard          *Shard
	changes        uint64
	top            []byte
	hasTop, isBusy bool
}

var lookups = sync.Pool{New: func() any { return new(Lookup) }}

// NewLookup returns a Lookup.
func (s *Store) NewLookup(access Access) *Lookup {
	l := lookups.Get().(*Lookup) //nolint:errcheck // the pool holds only *Lookup
	l.s, l.g, l.access, l.hasSought, l.prefix = s, nil, access, false, [keys.RowOffset]byte{}
	return l
}

// NewLookupIn returns a Lookup that reads only what a view has stored. It neither asks nor fills the caches.
func (s *Store) NewLookupIn(v *mvcc.View) *Lookup {
	l := s.NewLookup(uncached)
	l.hasSought = true
	l.seeker.Open(v)
	return l
}

// MaxExpected bounds the keys of one call of Expect. They must stay in the processor's cache until they are used.
const MaxExpected = 64

// Expect announces that n row keys of a shard will be looked up next, which can make that faster.
func (l *Lookup) Expect(group schema.GroupID, shard schema.ShardID, n int, rowKey func(i int) []byte) {
	if n < 2 || !l.s.IsBusy(group, shard) {
		return
	}
	var wanted [MaxExpected][]byte
	l.key = l.key[:0]
	for i := range n {
		from := len(l.key)
		l.key = append(keys.AppendRowPrefix(l.key, group, shard), rowKey(i)...)
		wanted[i] = l.key[from:]
	}
	l.s.Prefetch(wanted[:n])
}

// Close releases the Lookup, which may be nil.
func (l *Lookup) Close() (err error) {
	if l != nil {
		err = l.seeker.Close()
		lookups.Put(l)
	}
	return err
}

// GetWritten is Get for checking the current write of a set against its CheckTS.
func (l *Lookup) GetWritten(group schema.GroupID, it *mvcc.Writes) (mvcc.Version, error) {
	w := &it.Write
	q := mvcc.Query{At: mvcc.MaxTimestamp, Since: w.CheckTS, Need: mvcc.NeedChange}
	if w.Check == mvcc.Absent {
		if q.Need = mvcc.NeedInsert; w.CheckTS == 0 {
			q.Since, q.Need = mvcc.MaxTimestamp, mvcc.NeedExistence
		}
		// Unlike the keys that are changed, nobody has just read the new ones.
		if l.prefetched--; l.prefetched <= 0 && l.hasSought && l.isBusy && !l.isAboveTop(w.Key) {
			l.prefetchNewKeys(group, *it)
		}
	}
	l.key = w.AppendLocator(l.key[:0], group)
	return l.Get(l.key, q)
}

func (l *Lookup) prefetchNewKeys(group schema.GroupID, ahead mvcc.Writes) {
	wanted := make([][]byte, 0, PrefetchKeys)
	for ok := true; ok && len(wanted) < cap(wanted); ok = ahead.Next() {
		if from := len(l.key); ahead.Write.Check == mvcc.Absent {
			l.key = ahead.Write.AppendLocator(l.key, group)
			wanted = append(wanted, l.key[from:])
		}
	}
	l.s.Prefetch(wanted)
	l.prefetched = len(wanted)
}

func (l *Lookup) isAboveTop(rowKey []byte) bool { return l.hasTop && bytes.Compare(rowKey, l.top) > 0 }

// Get is mvcc.Seeker.Get, but asks the caches first, and fills them.
func (l *Lookup) Get(key []byte, q mvcc.Query) (mvcc.Version, error) {
	if q.At == mvcc.MaxTimestamp {
		return l.newestPublished(key, q)
	}
	return l.find(key, q)
}

// find is Get, but also returns withheld versions.
func (l *Lookup) find(key []byte, q mvcc.Query) (mvcc.Version, error) {
	isRow, isFirst := l.access != uncached && keys.Kind(key[kindOffset]) == keys.KindRow, !l.hasSought
	if isRow {
		if v, ok := l.cached(key, q.At); ok {
			if invariants.Enabled {
				l.check(key, q, v)
			}
			return v, nil
		}
	}
	if l.hasSought = true; isFirst {
		l.seeker.Open(l.s.Live())
	}
	v, err := l.seeker.Get(key, q)
	if err != nil || !isRow || l.seeker.InDirectory() || l.access == Bulk || q.Need == mvcc.NeedChange {
		return v, err
	}
	if id := shardOf(key); id.Start == 0 && !id.Index() { // slices are better off as columns
		l.s.CountSeeks(key, 1, q.At == mvcc.MaxTimestamp)
	}
	// A later lookup may have used an iterator from before l.changes.
	if l.access == One && isFirst && l.shard != nil && !l.s.noRowCache && (!v.Found || !mvcc.InPart(v.Value)) {
		l.g.mu.Lock()
		defer l.g.mu.Unlock()
		if l.isUnchanged() && l.shard.newest <= q.At {
			l.g.rows.put(l.g.rows.get(key), key, l.shard, v.TS, v.Value)
		}
	}
	return v, nil
}

// cached answers from memory, if it can.
func (l *Lookup) cached(key []byte, at schema.Timestamp) (v mvcc.Version, ok bool) {
	if l.prefix != [keys.RowOffset]byte(key) {
		l.enter(key)
	}
	switch {
	case l.shard == nil:
		return v, false
	case l.isAboveTop(key[keys.RowOffset:]):
		return v, true
	case l.isBusy:
		return v, false
	}
	l.g.mu.Lock()
	defer l.g.mu.Unlock()
	if !l.s.noEnds && l.g.ends.free(l.shard, key) {
		optimization.GreatestKeys.Count()
		return v, true
	}
	r := l.g.rows.get(key)
	if !r.isValidFor(l.shard) || r.ts > at {
		return v, false
	}
	optimization.RowCache.Count()
	l.value = append(l.value[:0], r.value...)
	return mvcc.Version{TS: r.ts, Value: l.value, Found: r.ts != 0}, true
}

// enter moves on to the shard of a key. It copies the greatest key, so that ascending keys need no lock.
func (l *Lookup) enter(key []byte) {
	group, id := schema.GroupID(binary.BigEndian.Uint32(key)), shardOf(key)
	l.prefix, l.shard, l.isBusy = [keys.RowOffset]byte(key), nil, l.s.IsBusy(group, id)
	if l.g = l.s.group(group); l.g == nil {
		return
	}
	l.g.mu.Lock()
	defer l.g.mu.Unlock()
	if l.shard = l.g.owner.InUse(id); l.shard != nil {
		l.changes, l.top, l.hasTop = l.shard.changes.Load(), append(l.top[:0], l.shard.top...), l.shard.hasTop && !l.s.noTop
	}
}

// isUnchanged reports whether no entry has been writing the shard since enter.
func (l *Lookup) isUnchanged() bool { return l.changes%2 == 0 && l.changes == l.shard.changes.Load() }

// check compares an answer of the caches with the store, which may have collected or packed the version.
func (l *Lookup) check(key []byte, q mvcc.Query, v mvcc.Version) {
	s := mvcc.NewSeeker(l.s.Live())
	stored, err := s.Get(key, q)
	agrees := !stored.Found || v.Found && mvcc.InPart(stored.Value) || stored.TS == v.TS && bytes.Equal(stored.Value, v.Value)
	if errors.Join(err, s.Close()) == nil && !agrees && l.g.Horizon() != mvcc.MaxTimestamp && l.g.running.Err() == nil {
		l.g.mu.Lock()
		defer l.g.mu.Unlock()
		invariants.Check(!l.isUnchanged() || l.g.owner.InUse(shardOf(key)) != l.shard, "rowstore: %x is of %d in memory and of %d in the store", key, v.TS, stored.TS)
	}
}
