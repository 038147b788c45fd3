package mvcc

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/invariants"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// gapsMax bounds the gaps that are known at once.
	gapsMax = 1024
	// gapSteps is how many removed keys the store must have passed between two rows for the
	// gap to be worth knowing: some ten microseconds.
	gapSteps = 128
)

// worthGap reports whether so many steps over removed keys are too many; test builds take
// every gap.
func worthGap(steps int) bool { return steps >= gapSteps || invariants.Enabled && steps > 1 }

// Gaps are ranges of store keys in which nothing lies any more. A store keeps removed keys
// until it is compacted, and readers pass them one by one: who reads a queue from its head
// would pass all that was ever taken from it. Scanners report where they have passed many,
// and step over what is known.
//
// What a gap hides nobody can see: a version goes only when no reader can see it, and a
// new one is visible only after Cut. A range is first watched, from between two writes on,
// then looked at by an iterator made after that, and known as far as it is empty and was not
// written meanwhile. Each group's writer alone watches its keys and cuts; readers are many.
//
// A queue that is too large for kv/directory depends on this. Take 300,000 jobs with --cache 64MiB,
// and delete the first 50,000. Without gaps, pgbench then leases single jobs at a tenth of the rate.
type Gaps struct {
	known atomic.Pointer[[]gap] // in order, disjoint; never changed
	watch atomic.Int32          // how many are in watched

	mu      sync.Mutex // guards what follows, and is held while known is replaced
	watched []gap
	evict   int
	// look asks a group's writer to Watch a range and to have it looked at.
	look func(from, to []byte)
	// deleted has the ranges of keys whose newest versions are tombstones, or is nil; see deleted.go.
	deleted *Gaps
	// current is nil unless the Gaps are the result of SoFar, and then has the original.
	current *Gaps
}

// gap is the half-open range [from, to), which ends as bounds do.
type gap struct {
	from, to []byte
	since    schema.Timestamp // of its newest tombstone, or 0
}

// NewGaps returns no gaps. look is called by readers with ranges that may be one; it must
// return soon, and may keep the slices.
func NewGaps(look func(from, to []byte)) *Gaps { return &Gaps{look: look} }

// SoFar returns the gaps for the readers of a snapshot of the store that is taken afterwards. They only shrink. A
// gap that is found later may be empty only because versions have been removed, which the snapshot still has and
// its readers need: rows that have been packed since, or those of a dropped table or of the past.
func (g *Gaps) SoFar() *Gaps {
	if g == nil {
		return nil
	}
	fixed := &Gaps{look: g.look, deleted: g.deleted.SoFar(), current: g}
	fixed.known.Store(g.known.Load())
	return fixed
}

func (g *Gaps) list() []gap {
	if g == nil {
		return nil
	}
	if l := g.known.Load(); l != nil {
		return *l
	}
	return nil
}

// after returns where to go on from a bound.
func (g *Gaps) after(from []byte) []byte { return g.afterAt(from, MaxTimestamp) }

// afterAt is after for a read at a timestamp.
func (g *Gaps) afterAt(from []byte, at schema.Timestamp) []byte {
	list := g.list()
	i, ok := holds(list, from)
	switch {
	case !ok || list[i].since > at:
		return from
	case g.current != nil: // a shard that leaves the directory stores versions which the reader must see
		if to := g.current.afterAt(from, at); bytes.Compare(to, list[i].to) < 0 {
			return to
		}
	}
	return list[i].to
}

// before is after for who goes backward from the end of a range.
func (g *Gaps) before(to []byte) []byte {
	if list := g.list(); len(list) > 0 {
		i, _ := slices.BinarySearchFunc(list, to, func(x gap, at []byte) int { return bytes.Compare(x.to, at) })
		if i < len(list) && bytes.Compare(list[i].from, to) < 0 {
			if g.current != nil {
				if from := g.current.before(to); bytes.Compare(from, list[i].from) > 0 {
					return from
				}
			}
			return list[i].from
		}
	}
	return to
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

// Watch begins to note what is written in [from, to), which it keeps. The writer of the keys
// calls it when the store has all that it wrote; Seen ends it.
func (g *Gaps) Watch(from, to []byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.watched = append(g.watched, gap{from: from, to: to})
	g.watch.Store(int32(len(g.watched)))
}

// Seen ends the watch over [from, to): an iterator made since has found nothing before end.
func (g *Gaps) Seen(from, to, end []byte) { g.SeenDeleted(from, to, end, 0) }

// SeenDeleted is Seen for an iterator that has found only keys which were deleted at or below a timestamp.
func (g *Gaps) SeenDeleted(from, to, end []byte, since schema.Timestamp) {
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
func (g *Gaps) add(n gap) {
	list := make([]gap, 0, len(g.list())+1)
	for _, x := range g.list() {
		if bytes.Compare(x.to, n.from) < 0 || bytes.Compare(n.to, x.from) < 0 {
			list = append(list, x)
			continue
		}
		if bytes.Compare(x.from, n.from) < 0 { // they touch
			n.from = x.from
		}
		if bytes.Compare(x.to, n.to) > 0 {
			n.to = x.to
		}
		n.since = max(n.since, x.since)
	}
	if len(list) >= gapsMax {
		g.evict = (g.evict + 1) % len(list)
		list = slices.Delete(list, g.evict, g.evict+1)
	}
	i, _ := holds(list, n.from)
	list = slices.Insert(list, i, n)
	g.known.Store(&list)
}

// Cut notes that something will lie at a store key, given with its version. The writer of
// the key calls it before anybody may have to see what it writes.
func (g *Gaps) Cut(key []byte) {
	if g == nil {
		return
	}
	g.deleted.Cut(key)
	at := key[:len(key)-keys.VersionLen+1] // a version begins as a bound ends
	// In this order: what is no longer watched is known already.
	if g.watch.Load() == 0 {
		if _, hit := holds(g.list(), at); !hit {
			return
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if _, hit := holds(g.list(), at); hit {
		list := cut(slices.Clone(g.list()), at)
		g.known.Store(&list)
	}
	g.watched = cut(g.watched, at)
	g.watch.Store(int32(len(g.watched)))
}

// cut takes a key, which ends as a bound does, out of the gaps.
func cut(list []gap, at []byte) []gap {
	for i := 0; i < len(list); i++ {
		x := list[i]
		if bytes.Compare(x.from, at) > 0 || bytes.Compare(x.to, at) <= 0 {
			continue
		}
		var parts []gap
		if bytes.Compare(x.from, at) < 0 {
			parts = append(parts, gap{x.from, bytes.Clone(at), x.since})
		}
		if next := keys.AppendAfter(nil, at[:len(at)-1]); bytes.Compare(next, x.to) < 0 && len(list) < gapsMax {
			parts = append(parts, gap{next, x.to, x.since})
		}
		list = slices.Replace(list, i, i+1, parts...)
		i += len(parts) - 1
	}
	return list
}

// Forget drops what is known of a range whose keys were replaced.
func (g *Gaps) Forget(from, to []byte) {
	if g.deleted != nil {
		g.deleted.Forget(from, to)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	meets := func(x gap) bool { return bytes.Compare(x.from, to) < 0 && bytes.Compare(x.to, from) > 0 }
	list := slices.DeleteFunc(slices.Clone(g.list()), meets)
	g.known.Store(&list)
	g.watched = slices.DeleteFunc(g.watched, meets)
	g.watch.Store(int32(len(g.watched)))
}
