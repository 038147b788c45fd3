package mvcc

import (
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/directory"
)

// This file has the shortcuts for scans that read many index entries and want few of them.

// onlyInMemory reports whether the next entry is the next one from the directory, because no stored
// version and no write of the transaction itself is left to be merged in.
func (s *Scanner) onlyInMemory() bool {
	return s.valid && s.isMerged() && !s.merged.merging && s.next == len(s.overlay.Entries())
}

// SkipEntries passes over the next entries for whose keys reject returns true, at most limit, and
// returns their number. It may stop earlier, or skip nothing: it only does what is cheaper than NextEntry.
func (s *Scanner) SkipEntries(limit int, reject func(key []byte) bool) (skipped int) {
	for c := &s.merged; skipped < limit && s.onlyInMemory(); s.valid = c.Next() {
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

// TailFilter leaves out the index entries whose last eight bytes of key values are outside [Lo, Hi].
type TailFilter directory.TailFilter

// FilterTails lets all later ranges leave out the index entries that a filter excludes. They may also
// return them.
func (s *Scanner) FilterTails(f *TailFilter) { s.merged.rest.Filter = (*directory.TailFilter)(f) }

// SkipTo continues the range that Seek has begun at a later bound. The Scanner keeps from.
func (s *Scanner) SkipTo(from []byte) { s.seek(from, s.to, s.overlay.Within(from, s.to)) }
