package directory

import (
	"github.com/dejaq/fasti/kv/column/keys"
)

// sweepMode says what a sweep does with the versions in the pages that it is going to delete.
type sweepMode int

const (
	// cleaning copies them to a new page.
	cleaning sweepMode = iota
	// settling stores them, and keeps them in memory as copies.
	settling
	// evicting stores them, and removes them and all other copies from memory.
	evicting
)

// cursor is a position among the keys of a shard: first its rows, and then its index entries.
type cursor struct {
	span int
	from []byte // the lowest key that has not been visited, without a suffix; nil at the start of a span
}

// walkFrom calls visit with the newest version of each key from a cursor on, until visit returns false or the
// span ends. It moves the cursor behind the last visited key.
func (s *Shard) walkFrom(c *cursor, visit func(top ref) bool) {
	t := s.treeOf(s.spans[c.span].from)
	var last ref
	done := t.walk(t.root, c.from, nil, false, func(top ref) bool {
		last = top
		return visit(top)
	})
	if done {
		*c = cursor{span: c.span + 1}
	} else {
		c.from = append(append(c.from[:0], s.arena.record(last).key()...), 0) // the key's successor
	}
}

// hasKeysFrom reports whether a span has keys from a cursor on.
func (s *Shard) hasKeysFrom(c *cursor) bool {
	t := s.treeOf(s.spans[c.span].from)
	return !t.walk(t.root, c.from, nil, false, func(ref) bool { return false })
}

// sweep visits the keys of a shard in order, in short steps, so that no version depends on the pages
// before cut any more. It then deletes those pages. A sweep can be abandoned at any step.
type sweep struct {
	cursor
	mode sweepMode
	cut  uint64
	// deferred has the deletions that were deferred since the sweep began. It carries out all earlier ones.
	deferred deferrals
}

func (s *Shard) beginSweep(mode sweepMode, cut uint64) {
	if s.sweep = (&sweep{mode: mode, cut: cut}); mode == evicting {
		s.loading = nil
	}
}

// sweepAll deletes all pages of the shard without a pause.
func (s *Shard) sweepAll(mode sweepMode) (err error) {
	for s.beginSweep(mode, s.next); s.sweep != nil && err == nil; {
		err = s.survive(s.sweepSome())
	}
	return err
}

// sweepSome takes one step of the sweep.
func (s *Shard) sweepSome() (err error) {
	w, j := s.sweep, s.j
	if w.span == len(s.spans) {
		return s.finishSweep()
	}
	visited, maxVisited, copied := 0, 8*stepKeys, 0
	if s.deferred.oldest != 0 && (s.deferred.hasEntries || s.treeOf(s.spans[w.span].from) == s.rows) {
		// No deferred deletion may outlive the pages of its version (J10).
		if maxVisited, err = s.deleteDeferred(w.cursor); maxVisited == 0 && s.hasKeysFrom(&w.cursor) || err != nil {
			return err
		}
	}
	j.refs = j.refs[:0]
	s.walkFrom(&w.cursor, func(top ref) bool {
		visited++
		switch {
		case !s.affects(w, top):
		case w.mode == cleaning && len(s.oldestFirst(top)) <= j.d.longChain:
			copied, err = copied+1, s.copyForward(top)
		default:
			j.refs, err = append(j.refs, top), s.storeChain(top, s.evicts(w, top))
		}
		return err == nil && copied+len(j.refs) < stepKeys && visited < maxVisited && (j.batch == nil || j.batch.Len() < stepBytes)
	})
	if err != nil {
		return err
	}
	if copied > 0 {
		err = j.writePages(s) // the copies replace the versions in memory
	}
	if err != nil || len(j.refs) == 0 {
		return err
	}
	if err := j.apply(); err != nil {
		return err
	}
	s.markStored(w, j.refs)
	return nil
}

// affects reports whether a sweep has to do something about a key.
func (s *Shard) affects(w *sweep, top ref) bool {
	if w.mode == evicting && s.arena.record(top).position() == 0 {
		return true
	}
	for x := top; x != 0; x = s.arena.record(x).older() {
		if at := s.arena.record(x).position(); at != 0 && at < w.cut {
			return true
		}
	}
	return false
}

// evicts reports whether a sweep removes a key that it stores from memory. It must do so for a row
// with a body, because memory has only the beginning of that row.
func (s *Shard) evicts(w *sweep, top ref) bool {
	return w.mode == evicting || s.chainHas(top, hasBody)
}

// copyForward adds all journaled versions of a key to the next page. They move together, because a
// version must not outlive the page of the tombstone that hides it (J2).
func (s *Shard) copyForward(top ref) error {
	journaled := false
	for _, x := range s.oldestFirst(top) {
		r := s.arena.record(x)
		if journaled = journaled || r.position() != 0; !journaled {
			continue
		}
		w := r.write()
		if !w.hasBody {
			s.page.add(&w)
			continue
		}
		it, err := s.j.iter()
		if err != nil {
			return err
		}
		head, ref := splitValue(w.Value)
		body, err := s.j.bodies.body(it, s.id, ref)
		if err != nil {
			return err
		}
		if err := s.addWithBody(w, head, body); err != nil {
			return err
		}
	}
	return nil
}

// markStored updates memory after a sweep has stored the versions of some keys.
func (s *Shard) markStored(w *sweep, tops []ref) {
	defer s.account()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.versionsStored(tops)
	for _, top := range tops {
		r := s.arena.record(top)
		s.newestStored = max(s.newestStored, r.ts())
		if s.evicts(w, top) {
			s.complete, s.loading = false, nil
			s.noteEvicted(r.key())
			s.treeOf(r.key()).remove(r.key(), nil)
			s.arena.freeChain(top)
			continue
		}
		for x := top; x != 0; x = r.older() {
			r = s.arena.record(x)
			r.setFlags(r.flags() | stored)
			r.setPosition(0)
		}
	}
}

// finishSweep deletes the pages and bodies that nothing depends on any more.
func (s *Shard) finishSweep() error {
	w := s.sweep
	s.skippedRows.Store(0)
	if s.sweep, s.deferred = nil, w.deferred; w.mode == evicting {
		s.releaseEvicted()
	}
	return s.deletePages(w.cut)
}

// deletePages deletes the pages and bodies before a position.
func (s *Shard) deletePages(cut uint64) error {
	j := s.j
	if cut <= s.first {
		return nil
	}
	for _, kind := range []keys.Kind{keys.KindPage, keys.KindBody} {
		if err := j.pending().DeleteRange(s.id.appendPosition(nil, kind, s.first), s.id.appendPosition(nil, kind, cut), nil); err != nil {
			return err
		}
	}
	if s.first = cut; s.first == s.next {
		s.reserved = 0
		if err := j.batch.Delete(s.id.recordKey(), nil); err != nil {
			return err
		}
	}
	return j.apply()
}

// releaseEvicted frees the chunks that only the list of untrimmed versions still refers to.
func (s *Shard) releaseEvicted() {
	defer s.account()
	s.mu.Lock()
	defer s.mu.Unlock()
	var left []untrimmed
	for _, u := range s.untrimmed {
		if s.arena.record(u.ref).state() == dead {
			s.arena.unpin(u.ref)
		} else {
			left = append(left, u)
		}
	}
	s.untrimmed = left
	s.arena.closeStreams()
	s.missed.Store(0)
}
