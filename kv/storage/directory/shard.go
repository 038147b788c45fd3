package directory

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// itemBytes is the memory of a version besides its key and value, in half-full tree nodes.
	itemBytes = headerBytes + 2*nodeBytes/fanout
	// lockedSteps bounds the keys that a reader visits while the shard is locked once.
	lockedSteps = 1024
)

// Shard is a shard in the directory.
type Shard struct {
	j     *Journal
	id    ID
	spans [2]span // of its rows and its index entries
	bytes atomic.Int64
	// used says that the shard has been read or written since the last tick.
	used atomic.Bool
	// lookups counts up to manyLookups, and rowsScanned says that a range of rows has been read. Both are
	// since the last call of Directory.IsOnlyLookedUp.
	lookups     atomic.Int32
	rowsScanned atomic.Bool
	// missed is the work that readers have done in the store since the shard was last complete.
	missed atomic.Int64
	// searchedRows is the number of rows when the shard last asked for a filter, or 0.
	searchedRows atomic.Int64
	stored       [2]storedKeys // of the spans
	// skipped counts the versions that readers have stepped over, less those that storeHistory has made up for.
	skipped atomic.Int64
	// skippedRows counts the tombstones of rows that scans have stepped over while deletions were deferred.
	skippedRows atomic.Int64
	// busy says that step has something to do.
	busy   atomic.Bool
	demand rangeDemand

	// These fields need only the Journal's lock.
	first, next uint64 // the positions of the oldest page and of the next one
	reserved    uint64 // the value of the journal's record, or 0 if there is none
	page        pageWriter
	newest      schema.Timestamp // of all versions
	// newestJournaled is the highest timestamp in the pages so far, and markedAt the position of the last mark.
	newestJournaled schema.Timestamp
	marks           []mark
	markedAt        uint64
	// sharedBodyAt is the position of the last page that refers to the body of an earlier one.
	sharedBodyAt uint64
	// addedAt is the Directory's clock when readers got the shard. Until then, the store could gain
	// versions without notice. clean is Collected.Clean as of the last Trim.
	addedAt uint64
	clean   schema.Timestamp
	// maybeStoredTS is the highest argument of MayBeStored.
	maybeStoredTS schema.Timestamp
	// untrimmed lists the versions that make others garbage, or are tombstones. They are pinned.
	untrimmed []untrimmed
	unsorted  bool // untrimmed is not in the order of its timestamps
	deferred  deferrals
	trimmedTS schema.Timestamp // the horizon of the last Trim that has ended
	namedTS   schema.Timestamp // of the last version that NamePredecessors has considered
	// uncounted estimates the keys of a shard that only checks keys for uniqueness. The replica counts only rows.
	uncounted int64
	sweep     *sweep
	loading   *cursor
	rangeLoad *rangeLoad
	policy    policy

	mu sync.RWMutex
	// rows and entries have the newest version of each key, which begins a chain of the older ones.
	rows, entries *tree
	arena         *arena
	ranges        []*loadedRange // ascending and disjoint
	complete      bool
	floor         schema.Timestamp
	newestStored  schema.Timestamp // at or above all stored versions
	changedAt     uint64           // the Directory's clock after the last change of the shard in the store
	removed       bool             // it has left the directory
	appendOnly    *appendOnly      // nil if the versions are in memory; its fields need only the Journal's lock
	damage        error            // why the shard cannot be read, or nil
}

type untrimmed struct {
	ref  ref
	ts   schema.Timestamp
	leaf *node // probably has the key
}

// untrimmedBytes is the memory of an item in a list that has just grown.
const untrimmedBytes = 32

func newShard(j *Journal, id schema.ShardID, newest schema.Timestamp) *Shard {
	s := &Shard{j: j, id: ID{j.group, id}, first: 1, next: 1, newest: newest, newestStored: newest}
	for i, kind := range []keys.Kind{keys.KindRow, keys.KindIndex} {
		s.spans[i].from, s.spans[i].to = s.id.bounds(kind)
		s.spans[i].shard = s
	}
	s.used.Store(true)
	s.clear()
	return s
}

// clear empties the shard's memory. mu is held.
func (s *Shard) clear() {
	s.dropFilters()
	s.dropAllRanges()
	s.arena = newArena()
	s.rows, s.entries, s.untrimmed, s.deferred = newTree(s.arena), newTree(s.arena), nil, deferrals{}
}

// size describes the shard. The keys of a shard without rows count as rows. The Journal is locked.
func (s *Shard) size() Size {
	const forwardingBytes = 80 // with a key like a UUID
	size := s.j.replica.Size(s.id.Shard)
	size.Rows, size.Bytes = size.Rows+s.uncounted, max(size.Bytes, s.uncounted*forwardingBytes)
	return size
}

func (s *Shard) treeOf(key []byte) *tree {
	if keys.Kind(key[kindOffset]) == keys.KindIndex {
		return s.entries
	}
	return s.rows
}

// visible returns the version that a read at ts sees, among a record and those that it has superseded.
func (s *Shard) visible(x ref, ts schema.Timestamp) (v Version) {
	for skipped := 1; x != 0; skipped++ {
		r := s.arena.record(x)
		if r.ts() <= ts {
			return r.version()
		}
		if x = r.older(); skipped%shortChain == 0 {
			s.noteSkipped(shortChain)
		}
	}
	return Version{}
}

// account publishes the shard's size.
func (s *Shard) account() {
	size := int64(s.arena.bytes + untrimmedBytes*len(s.untrimmed) + s.rows.size() + s.entries.size())
	if old := s.bytes.Swap(size); old != size {
		s.j.d.grow(size - old)
	}
}

// storeChanged makes readers replace their iterators (J3). mu is held.
func (s *Shard) storeChanged() { s.changedAt = s.j.d.clock.Add(1) }

// versionsStored is storeChanged after the keys of some records have gained stored versions. The
// Journal is locked too.
func (s *Shard) versionsStored(records []ref) {
	s.storeChanged()
	s.forgetFound(records)
	for _, x := range records {
		key := s.arena.record(x).key()
		s.storedKeysOf(key).add(key)
	}
}

// index adds the versions of a page to memory.
func (s *Shard) index(page []byte, position uint64) error {
	j, r := s.j, readPage(page)
	for more := true; more; {
		// The lookups of a few versions are prefetched together, so that their waits for memory overlap.
		var storeKeys [len(j.window)][]byte
		var probeOf [len(j.window)]*probe
		n, probes := 0, j.probes[:0]
		for j.keys = j.keys[:0]; n < len(j.window) && len(probes) < cap(probes); n++ {
			w := &j.window[n]
			if more = r.next(w); !more {
				break
			}
			from := len(j.keys)
			j.keys = keys.AppendVersion(s.appendKey(j.keys, w), w.TS)
			storeKeys[n] = j.keys[from:]
			switch key := j.keys[from : len(j.keys)-keys.VersionLen]; {
			case !w.Index && s.rows.isLarge():
				probes = append(probes, probe{tree: s.rows, key: key})
			case w.Index && w.Insert && s.entries.isLarge():
				probes = append(probes, probe{tree: s.entries, key: key})
			default: // a small tree is in the processor's cache, and deleted entries mostly lie next to each other
				continue
			}
			probeOf[n] = &probes[len(probes)-1]
		}
		fetchAll(probes)
		s.mu.Lock()
		for i := range n {
			var leaf *node
			if probeOf[i] != nil {
				leaf = probeOf[i].node
			}
			s.put(storeKeys[i], &j.window[i], position, leaf)
		}
		s.mu.Unlock()
		clear(probes)
		clear(j.window[:n])
	}
	s.account()
	return r.err
}

// appendKey appends the store key of a write, without a suffix.
func (s *Shard) appendKey(dst []byte, w *Write) []byte {
	return append(append(dst, s.spans[w.kind()-keys.KindRow].from[:keys.RowOffset]...), w.Key...)
}

// put adds a journaled version to memory. hint is as for tree.insert. mu is held.
func (s *Shard) put(storeKey []byte, w *Write, position uint64, hint *node) {
	key, t, a := storeKey[:len(storeKey)-keys.VersionLen], s.treeOf(storeKey), s.arena
	s.newest, s.newestJournaled = max(s.newest, w.TS), max(s.newestJournaled, w.TS)
	h := header{position: position}
	if w.hasBody {
		_, body := splitValue(w.Value)
		if h.position, h.flags = body.position(), hasBody; h.position < position {
			s.sharedBodyAt = max(s.sharedBodyAt, position)
		}
		if h.position < s.first {
			// Only a replay meets this. A sweep has deleted the body, so the version was garbage,
			// or is stored, or has a copy in a later page. The same holds for the older versions.
			s.evict(key)
			return
		}
	}
	// The store can have a version with the same timestamp, if the transaction has written the key
	// before or its entry is applied again after a crash.
	repeated := w.TS <= s.newestStored
	if repeated || w.TS <= s.maybeStoredTS {
		h.flags |= coversStored
	}
	// Below an insert, the store has at most a tombstone and its garbage, which the replica collects.
	mayReplace := !s.complete && !w.Insert
	leaf, i, found := t.insert(key, hint, func() ref {
		if mayReplace {
			h.flags |= coversStored
		}
		if len(w.Value) == 0 {
			return a.add(laterVersions, storeKey, nil, h)
		}
		return a.add(firstVersions, storeKey, w.Value, h)
	})
	top := &leaf.refs[i]
	if !found {
		if mayReplace && !repeated && w.TS > s.maybeStoredTS {
			if ts, ok := s.newestStoredVersion(key); ok {
				a.record(*top).setStoredBelow(ts)
			}
		}
		if len(w.Value) == 0 || repeated || mayReplace {
			s.trimLater(*top, leaf)
		}
		return
	}
	if old := a.record(*top); old.ts() < w.TS {
		old.setState(superseded)
		h.older = *top
		*top = a.add(laterVersions, storeKey, w.Value, h)
		s.trimLater(*top, leaf)
		return
	}
	s.insertOlder(leaf, top, storeKey, w.Value, h, mayReplace)
}

// insertOlder puts a version into the chain that begins at top, in place of one with the same timestamp.
// The version is a copy that the cleaner has made, or it belongs to a two-phase commit that was resolved
// late, or its transaction has written the key before. mayReplace says that its predecessor may be in the store.
func (s *Shard) insertOlder(leaf *node, top *ref, storeKey, value []byte, h header, mayReplace bool) {
	a, ts := s.arena, timestampOf(storeKey)
	var newer ref
	for h.older = *top; h.older != 0 && a.record(h.older).ts() > ts; h.older = a.record(newer).older() {
		newer = h.older
	}
	if h.older == 0 {
		if mayReplace || a.record(newer).is(coversStored) {
			h.flags |= coversStored
		}
	} else if replaced := h.older; a.record(replaced).ts() == ts {
		if a.record(replaced).is(stored | coversStored) {
			h.flags |= coversStored
		}
		h.older = a.record(replaced).older()
		a.free(replaced)
	}
	x := a.add(firstVersions, storeKey, value, h)
	if h.older != 0 || h.flags&coversStored != 0 || len(value) == 0 {
		s.trimLater(x, leaf)
	}
	if newer == 0 {
		*top = x
		return
	}
	a.record(x).setState(superseded)
	a.record(newer).setOlder(x)
	s.trimLater(newer, leaf)
}

// trimLater lists a version for trimming, unless it is listed already.
func (s *Shard) trimLater(x ref, leaf *node) {
	r := s.arena.record(x)
	if r.is(listed) {
		return
	}
	r.setFlags(r.flags() | listed)
	s.arena.pin(x)
	if n := len(s.untrimmed); n > 0 && s.untrimmed[n-1].ts > r.ts() {
		s.unsorted = true
	}
	if n := len(s.untrimmed); n == cap(s.untrimmed) {
		s.untrimmed = slices.Grow(s.untrimmed, n) // append would copy a long list five times over
	}
	s.untrimmed = append(s.untrimmed, untrimmed{x, r.ts(), leaf})
}

// evict removes all versions of a key from memory. mu is held.
func (s *Shard) evict(key []byte) {
	t := s.treeOf(key)
	if top := t.get(key); top != nil {
		x := *top
		s.noteEvicted(key)
		t.remove(key, nil)
		s.arena.freeChain(x)
	}
}
