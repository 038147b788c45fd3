package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/cockroachkvs"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/meta/schema"
)

// The words of Pebble that the rest of kv uses.
type (
	Batch       = pebble.Batch
	Iterator    = pebble.Iterator
	IterOptions = pebble.IterOptions
	// Reader is what can be read: a Snapshot; and a Store by its Reader method.
	Reader  = pebble.Reader
	Metrics = pebble.Metrics
)

// InternalIterCall counts, in an Iterator's Stats, steps over keys that were removed too.
const InternalIterCall = pebble.InternalIterCall

// CloneIter returns an iterator without bounds that sees the store as it does.
func CloneIter(it *Iterator) (*Iterator, error) {
	return it.Clone(pebble.CloneOptions{IterOptions: &IterOptions{}})
}

// NewerThan returns the options of an iterator over [from, to) that may leave out the versions at or below a
// timestamp. It may also show versions that have been deleted. Files of earlier releases are read whole.
func NewerThan(ts schema.Timestamp, from, to []byte) *IterOptions {
	filter := cockroachkvs.NewMVCCTimeIntervalFilter(uint64(ts)+1, math.MaxUint64-1)
	return &IterOptions{LowerBound: from, UpperBound: to, PointKeyFilters: []pebble.BlockPropertyFilter{filter}}
}

// ErrNotFound is returned by Get for a key that has no value.
var ErrNotFound = pebble.ErrNotFound

// ErrClosed is returned by Apply after Close.
var ErrClosed = errors.New("store: closed")

// Store is one ordered, atomic key-value store on one directory.
type Store struct {
	db    *pebble.DB
	opts  Options
	cache *Cache // owned; nil when the caller gave one

	fs      FS
	keeping *keepingFS            // nil without Options.KeepsFiles
	tables  sstable.WriterOptions // of imports
	reading sstable.ReaderOptions // of Check
	imports atomic.Uint64
	// installing is held while a group's keys are replaced: a Snapshot is of before or after it.
	installing sync.RWMutex
	replaced   atomic.Pointer[replacements]

	headers headerWrites
	// failed is the first fatal error (S4).
	failed  atomic.Pointer[error]
	failing chan struct{} // closed when failed has been set
	closed  atomic.Bool
	closing chan struct{} // closed with closed
	// stalled is when the disk was last seen to stall, in ns since the Unix epoch; 0: never.
	stalled   atomic.Int64
	snapshots openSnapshots
	// writes is held shared by every write to the store, and exclusively by exciseIfEmpty.
	writes sync.RWMutex
	busy   busyTables
	long   longTables
	// maySeparate is set by AllowBlobFiles, or from the start if an earlier process was allowed to.
	maySeparate atomic.Bool
	// valueRewrites counts the running calls of rewriteValues.
	valueRewrites atomic.Int32
	// compacting has the fileRange of each running compaction, by its job.
	compacting sync.Map
	// compactions keeps compactions from filling the disk.
	compactions compactionGuard
	// level0Runs is the number of overlapping runs in level 0 at the last call of Metrics.
	level0Runs atomic.Int32
	flush      flushWatch
	scheduler  *compactionScheduler
	// flushed wakes compactTombstones.
	flushed chan struct{}
	// skipsLastFilters says that the Bloom filters of the last level do not fit in the cache (filters.go).
	skipsLastFilters atomic.Bool
	live             liveReader

	// stopJobs is nil until the store is open.
	stopJobs func()
	// damaged has the files of the store that cannot be read in whole: path to *DamageError.
	damaged sync.Map
}

// Open opens or creates the store in o.Dir. It fails when another process has
// it open, when it was written by a newer format, or when it is damaged.
func Open(o Options) (*Store, error) {
	s := &Store{failing: make(chan struct{}), closing: make(chan struct{}), flushed: make(chan struct{}, 1)}
	s.replaced.Store(&replacements{latest: map[schema.GroupID]uint64{}})
	if o.Cache == nil {
		s.cache = NewCache(ownCache)
		o.Cache = s.cache
	}
	p, err := o.pebbleOptions(s)
	if err != nil {
		s.cache.Close()
		return nil, err
	}
	s.opts = o
	if s.fs = o.FS; s.fs == nil {
		s.fs = vfs.Default
	}
	s.long.load(s.fs, o.Dir)
	names, _ := s.fs.List(o.Dir) // a new store has no directory yet
	s.maySeparate.Store(slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, blobExtension) }))
	if p.FS = s.fs; o.KeepsFiles {
		s.keeping = newKeepingFS(s.fs, o.Dir, names)
		p.FS = s.keeping
	}
	if !InMemory(s.fs) {
		p.FS = guardedFS{p.FS, s}
		p.WithFSDefaults() // tells of operations that take long
	}
	if o.CheckCompactionSpace != nil {
		// This wrapper is the outermost, because its pauses must not count as stalls of the disk.
		p.FS = compactionFS{p.FS, s}
		s.compactions.stuck, s.compactions.reclaim = make(chan struct{}, 1), make(chan struct{}, 1)
	}
	if _, ok := s.fs.(*overlay); ok {
		p.DisableAutomaticCompactions = true // they would bring all of it into memory
	}
	p.Cache, p.FileCache = o.Cache.blocks, o.Cache.files
	if err = checkManifest(s.fs, o.Dir); err == nil {
		s.db, err = pebble.Open(o.Dir, p)
	}
	if err != nil {
		s.scheduler.stop()
		s.cache.Close()
		return nil, fmt.Errorf("open data store %s: %w", o.Dir, err)
	}
	s.live = liveReader{s.db, s}
	s.tables, s.reading = p.MakeWriterOptions(0, s.db.TableFormat()), p.MakeReaderOptions()
	if err := errors.Join(s.Failed(), s.fs.RemoveAll(s.fs.PathJoin(o.Dir, importDir))); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.stopJobs = s.startJobs(p)
	return s, nil
}

// NewBatch returns an empty batch. The caller closes it, also after Apply.
func (s *Store) NewBatch() *Batch { return s.db.NewBatch() }

// NewBatchSize is NewBatch with room for so many bytes of keys and values.
func (s *Store) NewBatchSize(bytes int) *Batch { return s.db.NewBatchWithSize(bytes) }

// Apply applies b atomically. Readers see the batch at once, and S2 says what a crash leaves of it.
func (s *Store) Apply(b *Batch) error {
	if err := s.usable(); err != nil {
		return err
	}
	if err := s.write(b); err != nil {
		return err
	}
	return s.Failed()
}

// write hands a batch to Pebble.
func (s *Store) write(b *Batch) error {
	s.busy.sample(b, max(s.opts.MemTableSize/samplesPerMemTable, minSampleBytes), s.long.add)
	s.long.noteBatch(b)
	s.flush.noteBatch(b)
	s.writes.RLock()
	defer s.writes.RUnlock()
	if writesHeaders(b) {
		return s.headers.count(func() error { return s.db.Apply(b, pebble.NoSync) })
	}
	return s.db.Apply(b, pebble.NoSync)
}

// Get returns the value of key or ErrNotFound. The value is valid until the
// caller closes the closer, which it must.
func (s *Store) Get(key []byte) ([]byte, io.Closer, error) { return s.db.Get(key) }

// NewIter returns an iterator over the present state. The caller closes it.
func (s *Store) NewIter(o *IterOptions) (*Iterator, error) { return s.live.NewIter(o) }

// Reader returns the store as a Reader of its changing state. It must not be
// closed.
func (s *Store) Reader() Reader { return &s.live }

// Flush makes everything applied so far durable and returns when it is.
func (s *Store) Flush() error {
	flushed, err := s.FlushAsync()
	if err != nil {
		return err
	}
	select {
	case <-flushed:
	case <-s.failing: // Pebble retries a failed flush for ever
	}
	return s.Failed()
}

// FlushAsync is Flush without the waiting: the channel closes when it is done.
func (s *Store) FlushAsync() (<-chan struct{}, error) {
	s.snapshots.closeLingering()
	return s.db.AsyncFlush()
}

// Compact compacts [from, to) to the last level. It fails with the error of
// Options.CheckCompactionSpace if any compaction is abandoned meanwhile.
func (s *Store) Compact(ctx context.Context, from, to []byte) error {
	if admission.TaskOf(ctx).IsAwaited() {
		defer s.scheduler.task.Promote()()
	}
	if err := s.compact(ctx, from, to); err != nil {
		return err
	}
	return s.dropBlobGarbage(ctx, &fileRange{from, to})
}

func (s *Store) compact(ctx context.Context, from, to []byte) error {
	s.snapshots.closeLingering()
	return s.compactions.runManual(ctx, func(ctx context.Context) error { return s.compactDespiteHold(ctx, from, to) })
}

// Clear durably removes the keys in [from, to) of one group and frees their space. Readers of
// that group get ErrReplaced.
func (s *Store) Clear(from, to []byte) error {
	if err := s.usable(); err != nil {
		return err
	}
	err := s.replace(from, to, func() error {
		return s.excise(context.Background(), pebble.KeyRange{Start: from, End: to})
	})
	if err != nil {
		return err
	}
	// An excision that overlaps a memtable becomes durable only with the flush of that memtable.
	return s.Flush()
}

// DiskUsage estimates the bytes of [from, to) on disk; memtables do not count.
func (s *Store) DiskUsage(from, to []byte) (uint64, error) {
	return s.db.EstimateDiskUsage(from, to)
}

// Damaged returns what reads have found to be damaged in the files of the store.
func (s *Store) Damaged() (all []*DamageError) {
	s.damaged.Range(func(_, d any) bool {
		all = append(all, d.(*DamageError))
		return true
	})
	return all
}

// Metrics returns the engine's figures. A node calls it several times a second, which keeps level0Runs current.
func (s *Store) Metrics() *Metrics {
	m := s.db.Metrics()
	s.level0Runs.Store(m.Levels[0].Sublevels)
	return m
}

// Failed returns the error that made the store unusable, nil if none did (S4).
func (s *Store) Failed() error {
	if p := s.failed.Load(); p != nil {
		return *p
	}
	return nil
}

// Close flushes the store and closes it. It fails when iterators or snapshots
// are still open. A second call does nothing.
func (s *Store) Close() error {
	if s.closed.Swap(true) {
		return nil
	}
	close(s.closing)
	if s.stopJobs != nil {
		s.stopJobs()
	}
	s.snapshots.closeLingering()
	var err error
	if s.Failed() == nil {
		// Without a write-ahead log the memtables would have to be replayed.
		err = s.db.Flush()
	}
	err = errors.Join(err, s.db.Close(), s.keeping.undoIfRejected(s.opts.Dir))
	s.cache.Close()
	return err
}

func (s *Store) usable() error {
	if s.closed.Load() {
		return ErrClosed
	}
	return s.Failed()
}

// fail records the first fatal error and reports it.
func (s *Store) fail(err error) {
	err = fmt.Errorf("data store: %w", err)
	if !s.failed.CompareAndSwap(nil, &err) {
		return
	}
	close(s.failing)
	if s.opts.OnFatal == nil {
		panic(err)
	}
	s.opts.OnFatal(err)
}

// abort is fail for an error after which Pebble must not go on; see Options.Park.
func (s *Store) abort(err error) {
	s.fail(err)
	if s.opts.Park {
		select {}
	}
}
