package raftlog

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/kv/replication/wal"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Options opens a Store.
type Options = wal.Options

// Store holds the Raft logs of a node. It is safe for concurrent use.
type Store struct {
	files   *wal.Log
	cleaner cleaner
	written atomic.Int64
	// reading is held shared from looking entries up until they are read, so that their files are
	// not reused meanwhile.
	reading sync.RWMutex

	// mu makes the index change in the order of the records. It is never held during I/O.
	mu sync.Mutex
	index
	// encoded and prefixes are the buffers of writeLocked.
	encoded  []wal.Record
	prefixes []byte
}

// OpenStore opens or creates the logs in a directory. It converts those of older releases.
func OpenStore(o Options) (*Store, error) {
	if o.FS == nil {
		o.FS = store.DiskFS()
	}
	// OnFatal may end the process. A conversion that fills the disk returns its error instead, so that
	// Close can delete the partial copy.
	var opened atomic.Bool
	defer opened.Store(true)
	if onFatal := o.OnFatal; onFatal != nil {
		o.OnFatal = func(err error) {
			if opened.Load() || !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
				onFatal(err)
			}
		}
	}
	s := &Store{index: newIndex()}
	var err error
	if s.files, err = wal.Open(o, s.replay); err != nil {
		return nil, err
	}
	if err := s.finishOpening(o); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Store) finishOpening(o Options) error {
	if s.files.IsNew() {
		if err := s.copyLegacyLogs(o); err != nil {
			return fmt.Errorf("convert the Raft logs in %s: %w", o.Dir, err)
		}
	}
	if err := s.finishReplay(); err != nil {
		return &store.DamageError{Path: o.Dir, Reason: err.Error()}
	}
	if s.files.IsNew() {
		// This commits the conversion. A crash before it repeats the copy, and one after it the removal.
		if err := s.files.Establish(); err != nil {
			return err
		}
	}
	return store.RemoveLegacyLog(o.FS, o.Dir)
}

// Close syncs and closes the store.
func (s *Store) Close() error { return s.files.Close() }

// Write applies a batch and empties it. It does not wait for the disk: the batch is durable after a
// Sync of the returned position or a later one.
func (s *Store) Write(b *Batch) (wal.Position, error) {
	s.written.Add(int64(b.bytes))
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.writeLocked(b)
}

func (s *Store) writeLocked(b *Batch) (wal.Position, error) {
	s.encoded, s.prefixes = s.encoded[:0], s.prefixes[:0]
	for i := range b.records {
		r, start := &b.records[i], len(s.prefixes)
		if !r.isValid() {
			return 0, errBadRecord // the next start would refuse it
		}
		s.prefixes = r.appendPrefix(s.prefixes)
		s.encoded = append(s.encoded, wal.Record{Prefix: s.prefixes[start:], Data: r.data})
	}
	end, err := s.files.Append(s.encoded)
	if err != nil {
		return 0, err
	}
	for i, e := range s.encoded {
		s.apply(&b.records[i], e.At, len(e.Prefix)+len(e.Data))
	}
	clear(s.encoded)
	clear(b.records)
	*b = Batch{records: b.records[:0]}
	return end, nil
}

// Sync returns when the batches up to a position are durable. After a failure, all later calls fail.
func (s *Store) Sync(upTo wal.Position) error { return s.files.Sync(upTo) }

// Commit is Write followed by Sync.
func (s *Store) Commit(b *Batch) error {
	end, err := s.Write(b)
	if err != nil {
		return err
	}
	return s.Sync(end)
}

// Groups returns the groups that have a log or a tombstone, in ascending order.
func (s *Store) Groups() []schema.GroupID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.groups))
}

// Written estimates the bytes that callers have written since the store was opened.
func (s *Store) Written() int64 { return s.written.Load() }

// DiskBytes returns the size of the store's files.
func (s *Store) DiskBytes() (int64, error) { return s.files.DiskBytes() }

// Stalled reports whether the disk has been busy with one operation for more than 10 s.
func (s *Store) Stalled() bool { return s.files.Stalled() }

// state returns the state of a group without its entries. It is zero for an unknown group.
func (s *Store) state(id schema.GroupID) (state groupState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.groups[id]; g != nil {
		state = *g
		state.entries, state.copies = nil, nil
	}
	return state
}

// locate returns the location of an entry.
func (s *Store) locate(id schema.GroupID, entry uint64) (location, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.groups[id]; g != nil {
		if e := g.find(entry); e != nil {
			return *e, nil
		}
	}
	return location{}, fmt.Errorf("the log of group %d lacks entry %d", id, entry)
}

// readEntries returns the entries in [lo, hi) that fit into maxSize, but at least one, and their size.
func (s *Store) readEntries(id schema.GroupID, lo, hi, maxSize uint64) (entries []*pb.Entry, size uint64, err error) {
	s.reading.RLock()
	defer s.reading.RUnlock()
	reader := s.files.NewReader()
	defer reader.Close()
	for entry := lo; entry < hi; entry++ {
		e, err := s.locate(id, entry)
		if err != nil {
			return nil, 0, err
		}
		if size += entryOverhead + uint64(e.size); size > maxSize && len(entries) > 0 {
			break
		}
		r, err := s.readEntry(reader, id, entry, e)
		if err != nil {
			return nil, 0, err
		}
		entries = append(entries, &pb.Entry{Index: new(entry), Term: new(e.term), Type: new(pb.EntryType(r.numbers[2])), Data: r.data})
	}
	return entries, size, nil
}

// readEntry reads the record of an entry. A failure is fatal, because Raft relies on the entry.
func (s *Store) readEntry(reader *wal.Reader, id schema.GroupID, entry uint64, e location) (r record, err error) {
	payload, err := reader.Read(e.at, int(e.size))
	if err == nil {
		r, err = decodeRecord(payload)
	}
	if err == nil && (r.group != id || r.numbers[0] != entry || r.numbers[1] != e.term) {
		err = errBadRecord
	}
	if err != nil {
		err = fmt.Errorf("read entry %d of group %d: %w", entry, id, err)
		s.files.Fail(err)
	}
	return r, err
}
