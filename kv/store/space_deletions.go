package store

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// Reclaim begins to free the space of deleted data. Call it every few seconds while the disk is
// nearly full. A flush is enough for data in the lower levels. Data in level 0 needs a compaction,
// which Pebble starts only after more writes, and a nearly full disk refuses those.
func (s *Store) Reclaim() error {
	if _, err := s.FlushAsync(); err != nil {
		return err
	}
	if s.db.Metrics().Compact.NumInProgress > 0 {
		return nil // if that compaction is abandoned, the deletions are applied too
	}
	g := &s.compactions
	g.mu.Lock()
	defer g.mu.Unlock()
	if now := time.Now(); now.After(g.resumeAt) && now.Sub(g.reclaimedAt) >= compactionPause {
		g.reclaimedAt = now
		g.wake()
	}
	return nil
}

// applyDeletionsWhenFull calls applyDeletions for Reclaim and after each abandoned compaction, until
// the store closes. No large automatic compaction could run in the pause that follows the latter.
func (s *Store) applyDeletionsWhenFull(comparer *pebble.Comparer, automatic automaticCompactions) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	s.compactions.background.Go(func() {
		<-s.closing
		cancel()
	})
	for {
		select {
		case <-s.compactions.deletionsDue:
		case <-ctx.Done():
			return
		}
		s.applyDeletions(ctx, comparer, automatic)
		// Its own abandoned compactions must not lead to another call, or automatic compactions
		// would never get their turn.
		select {
		case <-s.compactions.deletionsDue:
		default:
		}
	}
}

// applyDeletions compacts the files of level 0 that have deletions, together with the data that they
// delete. An automatic compaction may take only older files of that level. It then has to keep their
// deleted data, does not fit, and is picked again for ever, so even a TRUNCATE would free no space.
//
// Errors are not returned. The next abandoned compaction leads to another call, and a failure of
// the store itself has reached the event listener.
func (s *Store) applyDeletions(ctx context.Context, comparer *pebble.Comparer, automatic automaticCompactions) {
	if s.usable() != nil || len(s.filesWithDeletions()) == 0 {
		return
	}
	// A manual compaction gets no turn while an automatic one is due.
	resume := automatic.suspend()
	defer func() {
		resume()
		if s.usable() == nil {
			_, _ = s.db.AsyncFlush() // makes Pebble pick compactions again, even in an idle store
		}
	}()
	// No compaction starts after the deadline, but one that has started may take as long as it needs.
	deadline := time.Now().Add(compactionPause)
	if !s.awaitCompactions(deadline) {
		return
	}
	s.compactions.applyingDeletions.Store(true)
	defer s.compactions.applyingDeletions.Store(false)

	var taken []pebble.SSTableInfo // the files that the compactions so far have had as input
	for _, file := range s.filesWithDeletions() {
		if s.usable() != nil || time.Now().After(deadline) {
			return
		}
		// A manual compaction takes every file of level 0 that overlaps its input. An overlapping
		// file is therefore gone by now, or its compaction would fail in the same way.
		wasTaken := slices.ContainsFunc(taken, func(other pebble.SSTableInfo) bool {
			return comparer.Compare(file.Smallest.UserKey, other.Largest.UserKey) < 0 &&
				comparer.Compare(other.Smallest.UserKey, file.Largest.UserKey) < 0
		})
		if taken = append(taken, file); wasTaken {
			continue
		}
		// For the same reason, one key is enough. A wider range would also rewrite much of the
		// lower levels.
		from := file.Smallest.UserKey
		to := comparer.ImmediateSuccessor(nil, from[:comparer.Split(from)])
		err := s.compactions.runManual(ctx, func(ctx context.Context) error { return s.db.Compact(ctx, from, to, false) })
		// An abandoned compaction holds its input and its output for a moment longer.
		if err != nil && !s.awaitCompactions(deadline) {
			return
		}
	}
}

// filesWithDeletions returns the files of level 0 that have deletions. The newest file is first,
// because its deletions are the most likely ones to have been made in order to free space.
func (s *Store) filesWithDeletions() []pebble.SSTableInfo {
	levels, err := s.db.SSTables()
	if err != nil {
		return nil
	}
	files := slices.DeleteFunc(levels[0], func(t pebble.SSTableInfo) bool { return t.TableStats.NumDeletions == 0 })
	slices.SortFunc(files, func(a, b pebble.SSTableInfo) int { return cmp.Compare(b.LargestSeqNum, a.LargestSeqNum) })
	return files
}

// awaitCompactions waits until no compaction is running, because one that is abandoned would end
// the next manual compaction too. The pause cancels the large ones soon. It returns false at the
// deadline, or when the store closes.
func (s *Store) awaitCompactions(deadline time.Time) bool {
	for time.Now().Before(deadline) {
		select {
		case <-time.After(repickEvery / 5):
		case <-s.closing:
			return false
		}
		if s.db.Metrics().Compact.NumInProgress == 0 {
			return true
		}
	}
	return false
}
