package store

import (
	"bytes"
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// Journals and staged write sets are written at one end, and deleted by range at the other. Their files
// mostly die in level 0, where Pebble leaves them: it drops a deleted file only if the deletion is on a
// higher level, and it compacts the keys with the most overlapping files first. The dead files would pile up
// until their number alone keeps level 0 compacting, which then rewrites the level below for every run of rows.
// So the store excises them.

const (
	// A staged write set has this kind. Its key continues with the node and its start, and then with a counter.
	kindStaged, stagedCounterOffset = 'p', 13
	// An excision stops writes for a sync of the manifest, so it must remove minConsumedFiles, or half a memtable.
	minConsumedFiles = 16
	// sparedFiles of each sequence are left alone. The memtable may have keys between them, and an excision
	// that overlaps it would have to wait for a flush.
	sparedFiles = 2
)

// sequenceOf returns the prefix that a key shares with the rest of its journal or of its node's staged
// write sets, or nil for other keys.
func sequenceOf(key []byte) []byte {
	switch {
	case isJournalKey(key):
		return key[:positionOffset]
	case len(key) > stagedCounterOffset && key[kindOffset] == kindStaged:
		return key[:stagedCounterOffset]
	}
	return nil
}

// exciseConsumed removes the files of level 0 that precede the first live key of their sequence. It reports
// whether it has removed any. The files are sorted by their first keys.
func (s *Store) exciseConsumed(ctx context.Context, level0 []pebble.SSTableInfo) (excised bool, err error) {
	for len(level0) > 0 && err == nil {
		sequence, n := sequenceOf(level0[0].Smallest.UserKey), 1
		for n < len(level0) && bytes.Equal(sequenceOf(level0[n].Smallest.UserKey), sequence) {
			n++
		}
		files := level0[:n]
		if level0 = level0[n:]; sequence == nil || n <= sparedFiles {
			continue
		}
		r := wholePrefixes(files[0].Smallest.UserKey, files[n-sparedFiles].Smallest.UserKey)
		if !s.isWorthExcising(files, r) { // this saves the seeks
			continue
		}
		if r, err = s.emptyStart(r); err == nil && s.isWorthExcising(files, r) && !s.isCompacting(r) {
			excised, err = true, s.exciseIfEmpty(ctx, r)
		}
	}
	return excised, err
}

// isWorthExcising reports whether enough of some files end within a range.
func (s *Store) isWorthExcising(files []pebble.SSTableInfo, r pebble.KeyRange) bool {
	count, size := 0, uint64(0)
	for i := range files {
		if CompareKeys(files[i].Largest.UserKey, r.End) < 0 {
			count, size = count+1, size+files[i].Size
		}
	}
	return count >= minConsumedFiles || size >= s.opts.MemTableSize/2
}

// noteCompaction records the keys that a compaction covers.
func (s *Store) noteCompaction(i pebble.CompactionInfo) {
	var all fileRange
	for _, level := range i.Input {
		for _, t := range level.Tables {
			if own := (fileRange{t.Smallest.UserKey, t.Largest.UserKey}); all.first == nil {
				all = own
			} else {
				all = all.union(own)
			}
		}
	}
	if all.first != nil {
		s.compacting.Store(i.JobID, all)
	}
}

// isCompacting reports whether an excision of a range would cancel a compaction. A compaction of index entries
// often takes the neighbouring pages along, and would never end if that happened each time.
func (s *Store) isCompacting(r pebble.KeyRange) (overlaps bool) {
	s.compacting.Range(func(_, running any) bool {
		keys, _ := running.(fileRange)
		overlaps = keys.overlaps(fileRange{r.Start, r.End})
		return !overlaps
	})
	return overlaps
}

// emptyStart shortens a range to the part before its first key. A key counts if it exists now, in an
// open snapshot, or after a crash.
func (s *Store) emptyStart(r pebble.KeyRange) (_ pebble.KeyRange, err error) {
	shorten := func(reader Reader, durable bool) {
		if err != nil || CompareKeys(r.Start, r.End) >= 0 {
			return
		}
		var it *Iterator
		if it, err = reader.NewIter(&IterOptions{LowerBound: r.Start, UpperBound: r.End, OnlyReadGuaranteedDurable: durable}); err != nil {
			return
		}
		if it.First() {
			r = wholePrefixes(r.Start, it.Key())
		}
		err = it.Close()
	}
	shorten(s.db, false)
	shorten(s.db, true)
	s.snapshots.mu.Lock()
	defer s.snapshots.mu.Unlock()
	for snapshot := range s.snapshots.open {
		shorten(snapshot, false)
	}
	return r, err
}

// sortByFirstKey sorts the files of level 0, which Pebble lists by age.
func sortByFirstKey(files []pebble.SSTableInfo) {
	slices.SortFunc(files, func(a, b pebble.SSTableInfo) int { return CompareKeys(a.Smallest.UserKey, b.Smallest.UserKey) })
}
