package store

import (
	"context"
	"errors"
)

// shrinkSlack is how many bytes of unused files Shrink tolerates, so that it does no work for a
// small gain.
const shrinkSlack = 8 << 20

// Shrink gives back the disk space that a RaftLog store has kept from a burst of writes. live is
// the caller's estimate of the bytes that it has not deleted. Shrink is safe during writes, but it
// is meant for an idle store, because the next burst has to allocate its log files again.
func (s *Store) Shrink(ctx context.Context, live int64) error {
	if err := errors.Join(s.usable(), s.shrinkLog(ctx)); err != nil {
		return err
	}
	if s.db.Metrics().Total().TablesSize <= live+shrinkSlack {
		return nil
	}
	// A table file is deleted without a compaction only if range deletions cover all of it.
	if err := s.Flush(); err != nil {
		return err
	}
	levels, err := s.db.SSTables()
	if err != nil {
		return err
	}
	var last []byte
	for _, tables := range levels {
		for i := range tables {
			if key := tables[i].Largest.UserKey; string(key) > string(last) {
				last = key
			}
		}
	}
	return s.Compact(ctx, nil, []byte(string(last)+"\x00"))
}

// shrinkLog replaces the files of the write-ahead log with empty ones. Pebble keeps a queue of
// obsolete log files for reuse and has no call that deletes them. Each flush takes the oldest file
// from that queue, so a flush for each file lets logFS.ReuseForWrite replace them all.
func (s *Store) shrinkLog(ctx context.Context) error {
	s.shrinking.Store(true)
	defer s.shrinking.Store(false)
	const maxLogFiles = memTables + 3 // the queue, the current file, and the file being flushed
	for range maxLogFiles {
		wal := s.db.Metrics().WAL
		if max(wal.PhysicalSize, wal.Size)+wal.ObsoletePhysicalSize <= shrinkSlack || ctx.Err() != nil {
			break
		}
		if err := s.Flush(); err != nil {
			return err
		}
	}
	return ctx.Err()
}
