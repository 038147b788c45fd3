package mvcc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// gapsMax bounds the gaps that are known at once. A queue has one for each bucket in each partition.
	gapsMax = 16 << 10
	// gapBytesMax bounds their keys, as of the last gap that was added.
	gapBytesMax = 4 << 20
	// gapSteps is how many removed keys the store must have passed between two rows for the
	// gap to be worth knowing: some ten microseconds.
	gapSteps = 128
)

// worthGap reports whether so many steps over removed keys are too many; test builds take
// every gap.
func worthGap(steps int) bool { return steps >= gapSteps || invariants.Enabled && steps > 1 }

// gapSet has ranges of store keys in which nothing lies any more. A store keeps removed keys
// until it is compacted, and readers pass them one by one: who reads a queue from its head
// would pass all that was ever taken from it. Scanners report where they have passed many,
// and step over what is known.
//
// What a gap hides nobody can see: a version goes only when no reader can see it, and a
// new one is visible only after cut. A range is first watched, from between two writes on,
// then looked at by an iterator made after that, and known as far as it is empty and was not
// written meanwhile. Each group's writer alone watches its keys and cuts; readers are many.
//
// A queue that is too large for kv/storage/directory depends on this. Take 300,000 jobs with --cache 64MiB,
// and delete the first 50,000. Without gaps, pgbench then leases single jobs at a tenth of the rate.
type gapSet struct {
	known atomic.Pointer[[]gap] // in order, disjoint; never changed
	watch atomic.Int32          // how many are in watched
	// lastAsked is the position in known at which the last search of covers has ended.
	lastAsked atomic.Int32

	mu      sync.Mutex // guards what follows, and is held while known is replaced
	watched []gap
	evict   int

	data     *store.Store
	schedule Scheduler
	// hasTombstones makes it the set of deleted.go.
	hasTombstones bool
}

// gap is the half-open range [from, to), which ends as bounds do.
type gap struct {
	from, to []byte
	since    schema.Timestamp // of its newest tombstone, or 0
	// splits counts the cuts since the range was found or watched. Its pieces share the counter, and mu guards it.
	splits *int
}

func (g *gapSet) list() []gap {
	if l := g.known.Load(); l != nil {
		return *l
	}
	return nil
}

// knownGaps are the gaps for the readers of a snapshot of the store that is taken afterwards. The zero value
// has none. A gap that is found later may be empty only because versions have been removed which those
// readers need: rows that have been packed since, or those of a dropped table or of the past. Later cuts do
// count, because a shard that leaves the directory stores versions which the readers must see.
type knownGaps struct {
	set  *gapSet
	list []gap
}

func (g *gapSet) soFar() knownGaps { return knownGaps{g, g.list()} }

// after returns where a read at a timestamp goes on from a bound.
func (k knownGaps) after(from []byte, at schema.Timestamp) []byte {
	if i, ok := holds(k.list, from); ok && k.list[i].since <= at {
		now := k.set.list()
		if j, ok := holds(now, from); ok && now[j].since <= at {
			optimization.Gaps.Count()
			return slices.MinFunc([][]byte{k.list[i].to, now[j].to}, bytes.Compare)
		}
	}
	return from
}

// before is after for a reader that goes backward from the end of a range.
func (k knownGaps) before(to []byte) []byte {
	start := func(list []gap) []byte {
		i, _ := slices.BinarySearchFunc(list, to, func(x gap, at []byte) int { return bytes.Compare(x.to, at) })
		if i < len(list) && bytes.Compare(list[i].from, to) < 0 {
			return list[i].from
		}
		return to
	}
	if len(k.list) == 0 {
		return to
	}
	return slices.MaxFunc([][]byte{start(k.list), start(k.set.list())}, bytes.Compare)
}

// suspect arranges a search for the gap at the start of a range.
func (g *gapSet) suspect(start, end []byte) {
	if g.schedule != nil && bytes.Compare(start, end) < 0 { // else the reader has passed older versions of one key
		from, to := bytes.Clone(start), bytes.Clone(end)
		g.schedule(schema.GroupID(binary.BigEndian.Uint32(from)), func() { g.beginWatch(from, to) }, func() error {
			end, since, err := g.search(from, to)
			g.endWatch(from, to, end, since)
			return err
		})
	}
}

// search returns where the gap at the start of a range ends, and the timestamp of its newest tombstone.
// After an error, end is from.
func (g *gapSet) search(from, to []byte) (end []byte, since schema.Timestamp, _ error) {
	it, err := g.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return from, 0, err
	}
	end = to
	for ok := it.First(); ok; ok = it.NextPrefix() {
		key := it.Key()
		n := len(key) - keys.VersionLen
		var value []byte
		if value, err = it.ValueAndErr(); err != nil || len(value) > 0 || !g.hasTombstones {
			end = keys.AppendEnd(bytes.Clone(key[:n]))
			break
		}
		since = max(since, schema.Timestamp(binary.BigEndian.Uint64(key[n+1:])))
	}
	if err = errors.Join(err, it.Close()); err != nil {
		return from, 0, err
	}
	return end, since, nil
}

// holds returns the first gap that ends behind a bound, and whether the bound lies in it.
func holds(list []gap, at []byte) (i int, ok bool) {
	i, _ = slices.BinarySearchFunc(list, at, func(x gap, at []byte) int {
		if bytes.Compare(x.to, at) > 0 {
			return 1
		}
		return -1
	})
	return i, i < len(list) && bytes.Compare(list[i].from, at) <= 0
}

// beginWatch begins to note what is written in [from, to), which it keeps. The writer of the keys
// calls it when the store has all that it wrote; endWatch ends it.
func (g *gapSet) beginWatch(from, to []byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.watched = append(g.watched, gap{from: from, to: to, splits: new(int)})
	g.watch.Store(int32(len(g.watched)))
}

// endWatch ends the watch over [from, to). Before end, an iterator made since has found only keys that were
// deleted at or below a timestamp.
func (g *gapSet) endWatch(from, to, end []byte, since schema.Timestamp) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.watched = slices.DeleteFunc(g.watched, func(x gap) bool {
		if bytes.Compare(x.from, from) < 0 || bytes.Compare(x.to, to) > 0 {
			return false
		}
		if bytes.Compare(x.to, end) > 0 {
			x.to = end
		}
		if x.since = since; bytes.Compare(x.from, x.to) < 0 {
			g.add(x)
		}
		return true
	})
	g.watch.Store(int32(len(g.watched)))
}

// add makes a gap known; mu is held. One that is forgotten for it will be found again.
func (g *gapSet) add(n gap) {
	old := g.list()
	n.splits = new(int)
	// The gaps in old[i:j] touch the new one.
	i, _ := slices.BinarySearchFunc(old, n.from, func(x gap, at []byte) int { return bytes.Compare(x.to, at) })
	j := i
	for ; j < len(old) && bytes.Compare(old[j].from, n.to) <= 0; j++ {
		x := old[j]
		if bytes.Compare(x.from, n.from) < 0 {
			n.from = x.from
		}
		if bytes.Compare(x.to, n.to) > 0 {
			n.to = x.to
		}
		n.since = max(n.since, x.since)
	}
	list, size := slices.Concat(old[:i], []gap{n}, old[j:]), 0
	for _, x := range list {
		size += len(x.from) + len(x.to)
	}
	for len(list) > gapsMax || size > gapBytesMax {
		g.evict = (g.evict + 1) % len(list)
		size -= len(list[g.evict].from) + len(list[g.evict].to)
		list = slices.Delete(list, g.evict, g.evict+1)
	}
	g.known.Store(&list)
}

// cut notes that something will lie at a store key, given with its version. The writer of
// the key calls it before anybody may have to see what it writes.
func (g *gapSet) cut(key []byte) {
	at := key[:len(key)-keys.VersionLen+1] // a version begins as a bound ends
	// In this order: what is no longer watched is known already.
	if g.watch.Load() == 0 && !g.covers(at) {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	known := g.list()
	if i, hit := holds(known, at); hit {
		g.known.Store(new(slices.Concat(known[:i], known[i].without(at, len(known)), known[i+1:])))
	}
	// Watched ranges may overlap, so several can have the key.
	for i, x := range slices.Backward(g.watched) {
		if bytes.Compare(x.from, at) <= 0 && bytes.Compare(at, x.to) < 0 {
			g.watched = slices.Replace(g.watched, i, i+1, x.without(at, len(g.watched))...)
		}
	}
	g.watch.Store(int32(len(g.watched)))
}

// covers reports whether a bound lies in a known gap. A large commit asks for its keys in order, so most of them
// lie between the same two gaps as the key before.
func (g *gapSet) covers(at []byte) bool {
	list, i := g.list(), int(g.lastAsked.Load())
	if i <= len(list) && (i == 0 || bytes.Compare(list[i-1].to, at) <= 0) && (i == len(list) || bytes.Compare(at, list[i].from) < 0) {
		return false
	}
	i, hit := holds(list, at)
	g.lastAsked.Store(int32(i))
	return hit
}

// without returns the pieces of x before and after a key, which ends as a bound does. x is one of so many gaps.
//
// Each cut copies the list of gaps, and the group's commits wait meanwhile. A large commit into a range that
// was deleted before would cut it into thousands of pieces, which are too small to be of use. So a range is
// forgotten after a number of cuts, which is the lower the longer the list is. Scanners find it again if it matters.
func (x gap) without(at []byte, gaps int) (pieces []gap) {
	if *x.splits++; *x.splits*gaps > gapsMax {
		return nil
	}
	if bytes.Compare(x.from, at) < 0 {
		pieces = append(pieces, gap{x.from, bytes.Clone(at), x.since, x.splits})
	}
	if next := keys.AppendAfter(nil, at[:len(at)-1]); bytes.Compare(next, x.to) < 0 && gaps < gapsMax {
		pieces = append(pieces, gap{next, x.to, x.since, x.splits})
	}
	return pieces
}

// forget drops what is known of a range whose keys were replaced.
func (g *gapSet) forget(from, to []byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	meets := func(x gap) bool { return bytes.Compare(x.from, to) < 0 && bytes.Compare(x.to, from) > 0 }
	list := slices.DeleteFunc(slices.Clone(g.list()), meets)
	g.known.Store(&list)
	g.watched = slices.DeleteFunc(g.watched, meets)
	g.watch.Store(int32(len(g.watched)))
}
