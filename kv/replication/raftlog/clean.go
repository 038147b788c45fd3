package raftlog

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/replication/wal"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// Files are released if that frees lazyGain times the bytes that must be copied. Most entries are
	// truncated soon, so waiting is usually cheaper. With more than maxWastedFiles of unused space,
	// eagerGain is enough, which bounds the files to about twice the retained entries.
	lazyGain, eagerGain = 16, 2
	maxWastedFiles      = 8
	// copyBytes is how much is copied for one sync, which commits may have to wait for.
	copyBytes = 256 << 10
)

// cleaner is the state of Clean.
type cleaner struct {
	shrink atomic.Bool
	mu     sync.Mutex   // held during Clean
	end    wal.Position // of the log at the previous call
}

// Shrink makes the next Clean give back all the disk space that it can. It is meant for an idle
// node or a full disk, because the next burst of writes has to allocate its files again.
func (s *Store) Shrink() { s.cleaner.shrink.Store(true) }

// Clean releases the files that truncations have emptied. The owner calls it a few times a second.
func (s *Store) Clean(ctx context.Context) error {
	c := &s.cleaner
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.shrink.Swap(false) {
		return s.shrink(ctx)
	}
	previous := c.end
	if c.end = s.files.End(); c.end == previous {
		return s.files.MarkSynced() // the writes have paused
	}
	gain := int64(lazyGain)
	if first, last := s.files.Files(); (int64(last-first)-maxWastedFiles)*s.files.FileSize() > s.retainedBytes() {
		gain = eagerGain
	}
	return s.release(ctx, gain)
}

func (s *Store) shrink(ctx context.Context) error {
	if err := s.files.DeleteSpares(); err != nil {
		return err
	}
	size, err := s.DiskBytes()
	if err != nil {
		return err
	}
	// The current file may be long too. A small gain is not worth replacing it.
	if size > eagerGain*s.retainedBytes()+s.files.FileSize()/8 {
		if err := s.files.Rotate(); err != nil {
			return err
		}
	}
	if err := s.release(ctx, eagerGain); err != nil {
		return err
	}
	return s.files.DeleteSpares()
}

func (s *Store) retainedBytes() (total int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.liveBytes {
		total += n
	}
	return total
}

// firstToKeep returns the file before which a release is the most profitable, or 0 if none is.
func (s *Store) firstToKeep(gain int64) (keep uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var profit, best int64
	for file, last := s.files.Files(); file < last; file++ {
		if profit += s.files.FileSize() - gain*s.liveBytes[file]; profit > best {
			best, keep = profit, file+1
		}
	}
	return keep
}

// release releases the oldest files, if that frees gain times the bytes that it has to copy.
func (s *Store) release(ctx context.Context, gain int64) error {
	keep := s.firstToKeep(gain)
	if keep == 0 {
		return nil
	}
	// It proceeds in steps that copy about one file, so that it needs little additional disk space.
	for first, _ := s.files.Files(); first < keep; {
		s.mu.Lock()
		for bytes := int64(0); first < keep && bytes < s.files.FileSize()/2; first++ {
			bytes += s.liveBytes[first]
		}
		s.mu.Unlock()
		if err := s.releaseBefore(ctx, first); err != nil {
			return err
		}
	}
	return nil
}

// releaseBefore copies what is needed from the files before first, and releases them. New records go
// to later files, so concurrent writes can only reduce what is needed.
func (s *Store) releaseBefore(ctx context.Context, first uint32) error {
	for needed := s.entriesBefore(first); len(needed) > 0; {
		if err := ctx.Err(); err != nil {
			return err
		}
		n := 0
		for bytes := 0; n < len(needed) && bytes < copyBytes; n++ {
			bytes += entryOverhead + int(needed[n].size)
		}
		end, err := s.copyForward(needed[:n])
		if err != nil {
			return err
		}
		if err := s.Sync(end); err != nil {
			return err
		}
		needed = needed[n:]
	}
	if err := s.rewriteStates(); err != nil {
		return err
	}
	// Wait for the readers that have looked up an entry before it moved.
	s.reading.Lock()
	s.mu.Lock()
	maps.DeleteFunc(s.liveBytes, func(file uint32, _ int64) bool { return file < first })
	s.mu.Unlock()
	s.reading.Unlock()
	return s.files.Release(first)
}

// neededEntry is a retained entry in a file that is about to be released.
type neededEntry struct {
	group schema.GroupID
	index uint64
	location
}

func (s *Store) entriesBefore(file uint32) (needed []neededEntry) {
	for _, id := range s.Groups() {
		s.mu.Lock()
		g := s.groups[id]
		for i, e := range g.entries {
			if e.at.File() < file {
				needed = append(needed, neededEntry{id, g.last - uint64(len(g.entries)-1-i), e})
			}
		}
		s.mu.Unlock()
	}
	return needed
}

// copyForward writes entries again at the end of the log.
func (s *Store) copyForward(entries []neededEntry) (_ wal.Position, err error) {
	reader := s.files.NewReader()
	defer reader.Close()
	records := make([]record, len(entries))
	for i, e := range entries {
		if records[i], err = s.readEntry(reader, e.group, e.index, e.location); err != nil {
			return 0, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var b Batch
	for i, e := range entries {
		// The entry may have been truncated meanwhile, or replaced by that of a new leader.
		if now := s.groups[e.group].find(e.index); now != nil && now.at == e.at {
			b.add(kindCopy, e.group, records[i].numbers, records[i].data)
		}
	}
	return s.writeLocked(&b)
}

// rewriteStates writes the state of every group again at the end of the log.
func (s *Store) rewriteStates() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var b Batch
	for _, id := range slices.Sorted(maps.Keys(s.groups)) {
		s.groups[id].addTo(&b, id)
	}
	_, err := s.writeLocked(&b)
	return err
}
