package directory

import (
	"cmp"

	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// The stored rows of a large queue are deleted in random order. If trimming did that at once, each flush of the
// store would write a thin run of deletions over all rows. Every lookup would have to search those runs, and
// compactions would rewrite the rows to get rid of them. So trimming defers such deletions: the version that
// hides the garbage stays in memory, even if it is a tombstone. The next sweep deletes the garbage in key order,
// in the same run as the rows that it stores.
//
// The replica does not count anything as collected that is newer than a deferred deletion. After a restart, it therefore
// searches again for the stored index entries of all those rows. The replay defers these searches too, to a sweep that
// begins at once, so that the node can serve meanwhile.

const (
	// Deferred deletions keep the replica from recording its progress in collecting, which lengthens its next
	// restart. So they wait for at most deferTicks.
	deferTicks = 5 * settleTicks
	// A scan steps over the tombstones of deferred deletions. Once scans have done so stepsPerDeferral times for
	// each, the rows are evidently consumed in key order, and the shard defers nothing for deferTicks.
	stepsPerDeferral = 8
	// A shard defers deletions if it would take more than 1/deferShare of Options.Limit. A regular table
	// has eight shards, and so do the keys of a sliced one, so that is when the table exceeds the limit.
	deferShare = 8
)

// deferrals describes the deferred deletions of a shard since some moment.
type deferrals struct {
	// oldest is the timestamp of the first version that has made garbage, or 0 if there is none.
	oldest schema.Timestamp
	count  int64
	ticks  int // that have passed since the first
	// hasEntries says that some are of index entries.
	hasEntries bool
}

func (d *deferrals) add(ts schema.Timestamp) {
	d.oldest, d.count = min(cmp.Or(d.oldest, ts), ts), d.count+1
}

// CleanUpTo returns the highest timestamp up to a horizon at which the shards have no garbage left, neither in
// memory nor below the versions there. It takes the lock itself.
func (j *Journal) CleanUpTo(horizon schema.Timestamp) schema.Timestamp {
	j.Lock()
	defer j.Unlock()
	if j.closed {
		return 0 // the shards have forgotten their garbage
	}
	for _, s := range j.shards {
		// A replay does not look for garbage below the result, so deferred deletions count too (J10).
		for _, oldest := range []schema.Timestamp{s.oldestUntrimmed(), s.deferred.oldest} {
			if oldest != 0 {
				horizon = min(horizon, oldest-1)
			}
		}
	}
	return horizon
}

// usualTrimming returns how the shard's garbage is collected.
func (s *Shard) usualTrimming() trimming {
	// The rows of a smaller shard are about to be loaded, and few compactions rewrite them.
	size := s.size()
	if s.complete || s.policy.promptTicks > 0 || size.Bytes+size.Rows*rowOverhead <= s.j.d.opts.Limit/deferShare {
		return collecting
	}
	return deferring
}

// canDefer reports whether trimming may leave the stored garbage below a record to the next sweep.
func (s *Shard) canDefer(x ref, how trimming) bool {
	// Index entries are usually left out, because a queue's readers would have to step over their tombstones. A stored
	// version may have no page, so that neither a sweep nor a replay would come across it.
	// The cleaner's copies have been trimmed before, and deferring them again would never end.
	r := s.arena.record(x)
	mayDefer := how == deferringAll || how == deferring && s.treeOf(r.key()) == s.rows
	return mayDefer && r.ts() > s.trimmedTS && s.chainHas(x, coversStored) && !s.chainHas(x, stored)
}

// deferBelow removes the versions that a record has superseded, and returns their number. The record takes over
// what they know of the stored ones. mu is held.
func (s *Shard) deferBelow(u untrimmed) (removed int) {
	a := s.arena
	r := a.record(u.ref)
	position, oldest, knows := r.position(), r, true
	for oldest.older() != 0 {
		knows = knows && !oldest.is(coversStored)
		oldest = a.record(oldest.older())
		// A replay takes an insert to have no stored predecessor, so the record must depend on the pages
		// of the versions that it replaces (J10).
		position = min(position, oldest.position())
	}
	storedTS, isKnown := oldest.storedBelow()
	removed = a.freeChain(r.older())
	r.setOlder(0)
	r.setPosition(position)
	if r.setFlags(r.flags()&^listed | coversStored | defersDeletion); knows && isKnown && storedTS < oldest.ts() {
		r.setStoredBelow(storedTS)
	}
	s.deferred.hasEntries = s.deferred.hasEntries || s.treeOf(r.key()) == s.entries
	if s.deferred.add(u.ts); s.sweep != nil {
		s.sweep.deferred.add(u.ts)
	}
	return removed
}

// deleteDeferred deletes the deferred garbage of the keys that a sweep visits next. It returns how many
// keys the sweep may visit before it has to call again.
func (s *Shard) deleteDeferred(from cursor) (keyCount int, err error) {
	j, a, t := s.j, s.arena, s.treeOf(s.spans[from.span].from)
	from.from = append([]byte(nil), from.from...) // the walk overwrites it
	j.refs = j.refs[:0]
	s.walkFrom(&from, func(x ref) bool {
		for x != 0 && !a.record(x).is(defersDeletion) {
			x = a.record(x).older()
		}
		if keyCount++; x != 0 {
			j.refs = append(j.refs, x)
		}
		return keyCount < stepKeys
	})
	if len(j.refs) == 0 {
		return keyCount, nil
	}
	_, err = s.deleteAllStored(j.refs)
	isCorrupt := store.Damage(err) != nil
	if isCorrupt {
		j.discard()
	} else if err = cmp.Or(err, j.apply()); err != nil {
		return 0, err
	}
	defer s.account()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.storeChanged()
	before := t.count
	for _, x := range j.refs {
		if r := a.record(x); isCorrupt {
			// Trimming knows how to get past a corrupt block.
			r.setFlags(r.flags() &^ defersDeletion)
			s.trimLater(x, t.leaf(r.key()))
			s.policy.promptTicks = deferTicks
		} else {
			s.trimBelow(untrimmed{ref: x}, collecting)
		}
	}
	return keyCount - (before - t.count), nil
}

// planDeferred begins a sweep if the deferred deletions have waited too long, or slow scans down.
func (s *Shard) planDeferred() {
	d := &s.deferred
	if d.oldest == 0 {
		s.skippedRows.Store(0) // those tombstones were only waiting for the horizon
		return
	}
	if s.skippedRows.Load() > stepsPerDeferral*d.count+minWork {
		s.policy.promptTicks = deferTicks
	}
	if s.sweep == nil && (d.ticks >= deferTicks || d.hasEntries || s.policy.promptTicks > 0) {
		s.beginSweep(cleaning, s.first)
	}
}
