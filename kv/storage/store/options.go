package store

import (
	"fmt"
	"log/slog"
	"runtime"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/cockroachkvs"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
)

// logName tells this store from the Raft log in log messages.
const logName = "data"

// Options opens a Store. Dir is required.
type Options struct {
	// Dir is the store's own directory; it is created when missing.
	Dir string
	// FS is where Dir lies. Default: the disk.
	FS FS
	// Cache is shared by the stores of a node; the caller closes it after them.
	// Default: one of 256 MiB of the store's own.
	Cache *Cache
	// MemTableSize is the most bytes of one memtable. Default a sixteenth of the cache, or up to a
	// quarter of a small one, and 64 MiB at most. Tests make it small so that a few writes are flushed and compacted.
	MemTableSize uint64
	// Logger receives what Pebble says. Default: nothing.
	Logger *slog.Logger
	// OnFatal is called once, from any goroutine, when the store can no longer
	// keep its promises (S4). Default: panic.
	OnFatal func(error)
	// Park is for a process that outlives the failure of a store. Pebble expects that the process
	// ends after a failed update of its manifest, and could corrupt the store if it went on. With
	// Park, the goroutine concerned blocks for ever when OnFatal has returned, and so may Close.
	Park bool
	// OnFlush is called after each flush that made data durable, from a goroutine
	// of Pebble; it must return soon and must not call the store. Default: nothing.
	OnFlush func()
	// CheckCompactionSpace is called while a compaction writes. If it returns an error, the store
	// abandons the compaction and tries again later (space.go). Default: no limit.
	CheckCompactionSpace func() error
	// Admission paces compactions (backlog.go). Default: they never wait.
	Admission *admission.Controller
	// KeepsFiles makes the store delete none of the files that it has found, until Store.ReleaseFiles (keep.go).
	// Automatic compactions wait for that too.
	KeepsFiles bool
	// Background runs the store's jobs. Default: they run on their own.
	Background *background.Registry

	// isSalvage opens a store whose files may be missing or have other sizes than its manifest says.
	isSalvage bool
	// memTables is how many memtables there may be.
	memTables int
}

// formatVersion is pinned by name: the zero value would be Pebble's oldest, and
// FormatNewest would change with the module.
const formatVersion = pebble.FormatValueSeparation

const (
	ownCache      = 256 << 20
	memTableLeast = 1 << 20
	memTableMost  = 64 << 20
	// memTableSmall is the size below which a memtable gets more than its usual share of the cache.
	memTableSmall = 16 << 20
	// memTableUsual is the size that memtables reach before there are more than two of them.
	memTableUsual = 32 << 20
	// The level below level 0 takes as much as baseLevelMemTables memtables, within two bounds. Each compaction
	// of level 0 rewrites that whole level if the keys are scattered, so it must not be much larger than what
	// arrives. But a busy shard stores its rows in runs of several memtables, which a smaller level would have
	// to pass on at once.
	baseLevelMemTables            = 32
	baseLevelLeast, baseLevelMost = 16 << 20, 1 << 30
	// memTables bounds the memory that writers may run ahead of flushes.
	memTables = 4
	// A lookup that misses the cache reads and decompresses a whole block, and an index block before it.
	// Parts and segments are mostly larger than a block, so their scans do not depend on these sizes.
	blockSize      = 8 << 10
	indexBlockSize = 8 << 10
	filterBits     = 10
	tableSizeL0    = 16 << 20
	tableSizeMax   = 64 << 20
	// A table's Bloom filter is one block, with up to a twentieth of the table's size. Each search reads
	// all of it again if it does not fit into one of the cache's partitions. So a small cache gets small tables.
	tablesPerCache, tableSizeMin = 12, 8 << 20
	// l0Compact is twice the number of overlapping runs in level 0 at which Pebble merges them into the next
	// level. Most rows are sealed and removed soon, and until then each merge writes all of their
	// shard again. The deletions of a large queue likewise make small runs that overlap all of it.
	// A higher number costs scans nothing, and a lookup a test of one more Bloom filter for each run.
	l0Compact = 24
	// l0StopWrites is out of reach; a load is slowed by memTables instead. Level 0 keeps growing
	// while its compaction does not fit on the disk, and the writes that free space must not stall.
	l0StopWrites = 1 << 20
	// writeAhead is how many bytes a file may have written but not synced before
	// Pebble asks the kernel to write them out, so that a sync finds little to do.
	writeAhead = 512 << 10
)

// pebbleOptions returns the engine's options. Every experimental one is here, so
// that a new version of Pebble is checked in one place.
func (o *Options) pebbleOptions(s *Store) (*pebble.Options, error) {
	if o.Dir == "" {
		return nil, fmt.Errorf("store: no directory")
	}
	if o.memTables = memTables; o.MemTableSize == 0 {
		o.MemTableSize, o.memTables = o.Cache.memTables()
	}
	p := &pebble.Options{
		FS:                          o.FS,
		FormatMajorVersion:          formatVersion,
		MemTableSize:                o.MemTableSize,
		MemTableStopWritesThreshold: o.memTables,
		L0StopWritesThreshold:       l0StopWrites,
		BytesPerSync:                writeAhead,
		Logger:                      logger{s},
		EventListener:               s.listener(),
		CompactionConcurrencyRange:  func() (int, int) { return 1, maxCompactions(runtime.GOMAXPROCS(0)) },
	}
	// An excise that meets a corrupt block drops the keys beside it. Only our own are guarded (excise.go).
	p.Experimental.EnableDeleteOnlyCompactionExcises = func() bool { return false }
	for i := range p.Levels {
		l := &p.Levels[i]
		l.BlockSize = blockSize
		l.IndexBlockSize = indexBlockSize
		// Row versions need MinLZ (92 → 34 MB per million rows); packed chunks
		// that shrink by less than 12 % are stored raw anyway.
		l.Compression = func() *sstable.CompressionProfile { return sstable.FastestCompression }
	}
	for i := range p.TargetFileSizes {
		p.TargetFileSizes[i] = min(tableSizeL0<<i, o.largestTable())
	}
	p.DisableWAL = true
	s.scheduler = newCompactionScheduler(s, o.Admission)
	p.Experimental.CompactionScheduler = s.scheduler
	p.DisableConsistencyCheck, p.DisableTableStats = o.isSalvage, o.isSalvage
	p.L0CompactionThreshold = l0Compact
	p.LBaseMaxBytes = int64(min(max(o.MemTableSize*baseLevelMemTables, baseLevelLeast), baseLevelMost))
	p.Experimental.TombstoneDenseCompactionThreshold = -1 // tombstones.go replaces this rule
	p.Experimental.SpanPolicyFunc = s.fileEnd
	p.Experimental.ValueSeparationPolicy = s.separationPolicy
	p.Comparer = &cockroachkvs.Comparer
	p.BlockPropertyCollectors = cockroachkvs.BlockPropertyCollectors // for NewerThan
	p.KeySchema = cockroachkvs.KeySchema.Name
	p.KeySchemas = sstable.MakeKeySchemas(&cockroachkvs.KeySchema)
	for i := range p.Levels {
		// On the last level too: the absence of a primary key is the common
		// case, and readers that want it set UseL6Filters.
		p.Levels[i].FilterPolicy = bloom.FilterPolicy(filterBits)
	}
	return p, nil
}

// largestTable returns the size at which a table ends.
func (o *Options) largestTable() int64 {
	return min(max(o.Cache.bytes/tablesPerCache, tableSizeMin), tableSizeMax)
}

// CompareKeys is the order of the store.
func CompareKeys(a, b []byte) int { return cockroachkvs.Compare(a, b) }
