package directory

import (
	"errors"
	"log/slog"
	"sync"

	"github.com/dejaq/fasti/kv/internal/rowfile"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/store"
)

// A shard that is too large to be loaded can keep copies of its rows in row files (package rowfile), where a
// lookup costs a tenth of a search in the store. They are filled from the store when the searches that have
// found a row have cost about as much as that. From then on they get each row that is evicted.

const (
	// All row files may take rowFileDiskFactor times the store's cache on disk.
	rowFileDiskFactor = 16
	// minFetched is the number of successful searches below which row files are not filled.
	minFetched = 256
	// maxSetbacks bounds how often the price of a filling doubles. It does so twice when row files fail, because
	// a disk that was too full for them will probably be so again.
	maxSetbacks = 8
	// The first filling comes firstFillAdvance times as early as it has been paid for, because a consumer
	// that has fetched so many rows is likely to go on.
	firstFillAdvance = 4
	// Row files are given up after settleTicks ticks in each of which they have got copiesPerHit times as
	// many rows as were read from them.
	copiesPerHit = 64
)

func newRowFileBudget(data *store.Store, o *Options) *rowfile.Budget {
	return &rowfile.Budget{
		MaxMemory: data.Cache().Limit(store.RowFiles), MaxDisk: data.CacheBytes() * rowFileDiskFactor,
		NewFile: data.NewTempFile, HasSpace: o.HasSpareSpace,
	}
}

// RowFileBytes returns the disk space of all row files.
func (d *Directory) RowFileBytes() int64 { return d.rowFileBudget.Disk() }

// rowFileMemory says where the memory of the hash tables comes from. The block cache gives what it can spare,
// but keeps an eighth of the store's cache. The rest counts against Options.Limit.
type rowFileMemory struct {
	mu         sync.Mutex
	fromLimit  int64
	fromBlocks *store.Share
}

// accountRowFiles is called after a hash table may have changed its size.
func (d *Directory) accountRowFiles() {
	m := &d.rowFileMemory
	m.mu.Lock()
	defer m.mu.Unlock()
	spare := max(d.data.CacheBytes()*7/8-d.data.SetAsideBytes()-d.opts.Limit, 0)
	size, before := d.rowFileBudget.Memory(), m.fromLimit
	m.fromLimit = max(size-spare, 0)
	m.fromBlocks.Hold(size - m.fromLimit)
	d.grow(m.fromLimit - before)
}

// fetchedRow counts a search in the store that row files would have saved.
func (s *Shard) fetchedRow() {
	if s.fetched.Add(1)%minFetched == 0 {
		s.wake()
	}
}

// planRowFiles begins to fill the row files if that is worth it.
func (s *Shard) planRowFiles() {
	fetched := s.fetched.Load()
	// A shard that is only read has no evictions to follow, and the block cache keeps its hot rows.
	if s.complete || s.filling != nil || fetched < minFetched || s.first == s.next {
		return
	}
	size := s.j.replica.Size(s.id.Shard)
	// The same searches will soon have the shard loaded, which would throw the files away.
	if s.policy.loadWork == 0 && s.seemsToFit(size) {
		return
	}
	cost := (size.Rows/keysPerSearch + size.Bytes/bytesPerSearch) << s.policy.rowFileSetbacks
	if s.rowFiles == nil {
		cost /= firstFillAdvance
	}
	if fetched < cost {
		return
	}
	s.fetched.Store(0)
	s.beginFilling()
}

func (s *Shard) beginFilling() {
	if s.rowFiles == nil {
		created := rowfile.New(s.j.d.rowFileBudget)
		if created == nil {
			return
		}
		s.mu.Lock()
		s.rowFiles = created
		s.mu.Unlock()
	}
	s.filling = new(cursor)
}

// fillSome takes one step of filling the row files.
func (s *Shard) fillSome() {
	s.flushRowFiles(s.copyStoredRows())
}

// copyStoredRows adds the next stored rows to the row files. It ends the filling after the last one, or if they are full.
func (s *Shard) copyStoredRows() (err error) {
	it, err := s.iterAt(s.filling)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for size, ok := 0, it.First(); ok; ok = it.NextPrefix() {
		if len(it.Key()) <= keys.RowOffset+keys.VersionLen {
			return corrupt("key %x has no version", it.Key())
		}
		key := it.Key()[:len(it.Key())-keys.VersionLen]
		if size >= stepBytes {
			s.filling.from = append(s.filling.from[:0], key...)
			return nil
		}
		value, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		size += itemBytes + len(key) + len(value)
		// Memory may have a newer version than the store (J8).
		isWanted := len(value) > 0 && s.rows.get(key) == nil && !s.rowFiles.Find(key).Found()
		if isWanted && !s.rowFiles.Add(it.Key(), value) {
			break
		}
	}
	s.filling = nil
	s.fetched.Store(0)
	return it.Error()
}

// copyEvicted adds to the row files the rows that an eviction has stored, and is about to remove from memory.
func (s *Shard) copyEvicted(tops []ref) {
	for _, top := range tops {
		if r := s.arena.record(top); r.valueLen() > 0 && !r.is(hasBody) && s.rowFiles.Add(r.storeKey(), r.value()) {
			s.policy.rowsCopied++
		}
	}
	s.flushRowFiles(nil)
}

// flushRowFiles writes the rows that have been added. If that fails or err is not nil, the shard does
// without row files, because the store has all their rows.
func (s *Shard) flushRowFiles(err error) {
	if err == nil {
		err = s.rowFiles.Flush()
	}
	if err != nil {
		s.j.d.opts.Logger.Warn("giving up the row files of a shard", slog.Any("shard", s.id.Shard), slog.Any("error", err))
		s.policy.rowFileSetbacks = min(s.policy.rowFileSetbacks+2, maxSetbacks)
		s.dropRowFiles()
	}
	s.j.d.accountRowFiles()
}

// tickRowFiles gives up row files that are of little use, or whose disk space may soon be needed.
func (s *Shard) tickRowFiles() {
	if s.rowFiles == nil {
		return
	}
	p := &s.policy
	if p.uselessTicks++; s.rowFileHits.Swap(0)*copiesPerHit > p.rowsCopied {
		p.uselessTicks = 0
	}
	if p.rowsCopied = 0; p.uselessTicks >= settleTicks || s.rowFiles.IsMostlyGarbage() || !s.j.d.opts.HasSpareSpace() {
		s.dropRowFiles()
	}
}

func (s *Shard) dropRowFiles() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropRowFilesLocked()
}

func (s *Shard) dropRowFilesLocked() {
	if s.rowFiles != nil {
		s.rowFiles.Close()
		s.rowFiles, s.filling, s.policy.uselessTicks = nil, nil, 0
		s.j.d.accountRowFiles()
	}
}

// rowCopy is where the row files had the newest version of a row.
type rowCopy struct {
	rowfile.Location
	// seenAt is the Directory's clock at that time.
	seenAt uint64
}

// findCopy looks for a key in the row files. mu is held.
func (s *Shard) findCopy(key []byte) rowCopy {
	if s.rowFiles == nil || s.treeOf(key) != s.rows {
		return rowCopy{}
	}
	return rowCopy{s.rowFiles.Find(key), s.j.d.clock.Load()}
}

// readCopy returns the version that findCopy has found, or none if it is too new or cannot be read.
func (s *Shard) readCopy(c rowCopy, key []byte, q *Query) Version {
	row := c.Read(key)
	if row == nil {
		return Version{}
	}
	storeKey := row[:len(key)+keys.VersionLen]
	if timestampOf(storeKey) > q.At {
		return Version{}
	}
	s.rowFileHits.Add(1)
	s.j.d.noteFound(storeKey, c.seenAt)
	return Version{data: row[:len(key)], ts: timestampOf(storeKey)}
}
