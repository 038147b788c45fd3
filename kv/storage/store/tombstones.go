package store

import (
	"context"
	"slices"
	"sort"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dejaq/fasti/kv/base/background"
)

// A store that gets few writes would keep Pebble's tombstones, and the data that they delete, for a long
// time. So it compacts a file that is full of them early, if that costs about as much as writing them did.
// Pebble's own rule for this looks only at the size of the last level below the file. It would rewrite all
// of level 0 and the next level for a few tombstones.
const (
	// A file is full of tombstones if it has minTombstones, and they are denseShare of its entries. In a
	// busy queue's index, half of what is flushed are tombstones, so the share must be well above that.
	minTombstones, denseShare = 4096, 0.75
	// rewritePerTombstone is how many bytes an early compaction may read for each tombstone.
	rewritePerTombstone = 128
	// statsDelay gives Pebble the time to count the tombstones of new files.
	statsDelay = time.Second
)

// compactTombstones looks for files to excise (consumed.go) or to compact early.
func (s *Store) compactTombstones(ctx context.Context) {
	// After an error, the next run tries again. The event listener hears of serious ones.
	levels, err := s.db.SSTables()
	if err != nil || s.Failed() != nil || len(s.Damaged()) > 0 {
		return
	}
	sortByFirstKey(levels[0])
	excised, err := s.exciseConsumed(ctx, levels[0])
	hasWorked := excised && err == nil
	if !hasWorked {
		r, ok := worthCompacting(levels)
		hasWorked = ok && s.compact(ctx, r.first, r.last) == nil
	}
	if hasWorked {
		background.Signal(s.flushed) // the new files have to be counted too
		return
	}
	_ = s.dropBlobGarbage(ctx, nil)
}

// fileRange is a range of keys that includes both ends.
type fileRange struct{ first, last []byte }

func rangeOf(t *pebble.SSTableInfo) fileRange {
	return fileRange{t.Smallest.UserKey, t.Largest.UserKey}
}

func (r fileRange) overlaps(other fileRange) bool {
	return CompareKeys(r.first, other.last) <= 0 && CompareKeys(other.first, r.last) <= 0
}

func (r fileRange) union(other fileRange) fileRange {
	ends := [][]byte{r.first, r.last, other.first, other.last}
	return fileRange{slices.MinFunc(ends, CompareKeys), slices.MaxFunc(ends, CompareKeys)}
}

// worthCompacting returns a range whose tombstones pay for its compaction. It tries each file that is full
// of them, and also its run of such files, because several may be needed to pay for one large file below.
func worthCompacting(levels [][]pebble.SSTableInfo) (_ fileRange, ok bool) {
	sortByFirstKey(levels[0])
	// Pebble itself removes the tombstones of the last level.
	for _, files := range levels[:len(levels)-1] {
		var run fileRange
		var inRun uint64
		for i := range files {
			n, own := files[i].TableStats.NumDeletions, rangeOf(&files[i])
			if n < minTombstones || float64(n) < denseShare*float64(files[i].TableStats.NumEntries) {
				continue
			}
			alone := compactionBytes(levels, own)
			// A file joins the run if they share some of their cost.
			if inRun == 0 || compactionBytes(levels, run.union(own)) >= compactionBytes(levels, run)+alone {
				run, inRun = own, 0
			}
			if run, inRun = run.union(own), inRun+n; compactionBytes(levels, run) <= inRun*rewritePerTombstone {
				return run, true
			}
			if alone <= n*rewritePerTombstone {
				return own, true
			}
		}
	}
	return fileRange{}, false
}

// compactionBytes returns the size of the files that a compaction of a range reads. All levels are sorted
// by their files' first keys.
func compactionBytes(levels [][]pebble.SSTableInfo, r fileRange) (size uint64) {
	// The files of level 0 overlap, and a compaction takes all that are connected to the range.
	wide := r
	for files := levels[0]; len(files) > 0; {
		connected, bytes := rangeOf(&files[0]), uint64(0)
		for ; len(files) > 0 && connected.overlaps(rangeOf(&files[0])); files = files[1:] {
			connected, bytes = connected.union(rangeOf(&files[0])), bytes+files[0].Size
		}
		if connected.overlaps(r) {
			wide, size = wide.union(connected), size+bytes
		}
	}
	for _, files := range levels[1:] {
		i := sort.Search(len(files), func(i int) bool { return CompareKeys(files[i].Largest.UserKey, wide.first) >= 0 })
		next := r
		for ; i < len(files) && wide.overlaps(rangeOf(&files[i])); i++ {
			// Only the files with keys of the range move on to the next level, but those move whole.
			if size += files[i].Size; r.overlaps(rangeOf(&files[i])) {
				next = next.union(rangeOf(&files[i]))
			}
		}
		if len(files) > 0 {
			wide = next
		}
	}
	return size
}
