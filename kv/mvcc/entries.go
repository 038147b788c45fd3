package mvcc

import (
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/shardcache"
)

// This file has the shortcuts for scans that read many index entries and want few of them.

// onlyCached reports whether the next entry is the one at the cached cursor, because no write of the
// transaction itself is left to be merged in.
func (s *Scanner) onlyCached() bool {
	return s.valid && s.inCache() && s.next == len(s.overlay.Entries())
}

// SkipEntries passes over the next entries for whose keys reject returns true, at most limit, and
// returns their number. It may stop earlier, or skip nothing: it only does what is cheaper than NextEntry.
func (s *Scanner) SkipEntries(limit int, reject func(key []byte) bool) (skipped int) {
	for c := &s.cached; skipped < limit && s.onlyCached(); s.valid = c.Next() {
		batch := c.batch[c.next:min(len(c.batch), c.next+limit-skipped)]
		for i := range batch {
			if key := batch[i].Key(); !reject(key[:len(key)-keys.VersionLen]) {
				c.next += i
				return skipped + i
			}
		}
		c.next, skipped = c.next+len(batch)-1, skipped+len(batch)
	}
	return skipped
}

// FilterTails lets all later ranges leave out the index entries that a filter excludes. They may also
// return them.
func (s *Scanner) FilterTails(f *shardcache.TailFilter) { s.cached.rest.Filter = f }

// SkipTo continues the range that Seek has begun at a later bound. The Scanner keeps from.
func (s *Scanner) SkipTo(from []byte) { s.seek(from, s.to, s.overlay.Within(from, s.to)) }
