package rowstore

import (
	"bytes"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/keysort"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// tablePrefixLen is the length of the group, the kind and the table with which a version's key begins.
	tablePrefixLen = keys.RowOffset - keys.ShardLen + 4
	// fileWriters is how many files a group sorts and writes at once. Its other commits wait meanwhile.
	fileWriters = 2
	// A transaction bypasses the journals if it is larger than one part in bypassPart of their memory.
	bypassPart = 8
	// A tombstone is short in a write set, but in memory it takes tombstoneBytes more.
	tombstoneBytes = 128
	// A file needs minBytesPerShard for each of its shards. Rows that are scattered more thinly would make a run over
	// the whole table for each transaction, and compactions would rewrite the table after a dozen of those.
	minBytesPerShard = 16 << 10
)

// bulkVersions sorts the versions of a staged transaction and hands them to the store as finished
// files. That saves inserting each of them into a memtable, and reading it again for the flush. It holds
// up to half a memtable's size and one chunk.
//
// A crash may keep the files but lose this entry and earlier ones (I2). The replay then writes the same
// versions again, also if an earlier entry has removed their key range in between.
type bulkVersions struct {
	g        *Group
	share    *store.Share
	chunks   int64
	measured int // the length of the chunk from which size is estimated
	ts       schema.Timestamp
	sorter   keysort.Sorter
	key      []byte
	size     int64 // an estimate of JournaledBytes for the whole transaction
	listed   int   // the bytes of the keys that it has superseded
	// isShort is set for a single chunk. Hundreds of such steps would leave as many overlapping files.
	isShort bool
	missed  map[*Shard]*keyHulls
}

// BeginBulk announces the chunks in [first, end) of a transaction that has so many in all. The caller calls
// NextChunk before it applies and flushes each, and finally EndBulk.
func (g *Group) BeginBulk(ts schema.Timestamp, first, end, chunks uint32) {
	g.bulk = &bulkVersions{g: g, ts: ts, chunks: int64(chunks), missed: map[*Shard]*keyHulls{}, isShort: end-first == 1, share: g.s.data.Cache().Share(store.LargeCommits, nil, nil)}
	if first > 0 {
		g.bulk.listed = supersededMax // the first step has had the whole transaction's part of the list
	}
}

// NextChunk makes room for the writes of a chunk.
func (g *Group) NextChunk(chunk []byte) error {
	b := g.bulk
	if len(chunk) > 2*b.measured { // the chunks are alike, unless a savepoint has left a short one
		b.measured, b.size = len(chunk), max(b.size, b.chunks*JournaledBytes(chunk))
	}
	size := int64(b.sorter.Bytes())
	if b.share.Hold(size); size >= min(b.share.Limit(), int64(g.s.data.MemTableBytes()/2)) {
		return b.flush()
	}
	return nil
}

// EndBulk stores the remaining versions, unless the caller has failed with an error, which it returns.
func (g *Group) EndBulk(err error) error {
	b := g.bulk
	defer b.share.Close()
	if b.bypassesJournal(0) {
		g.bypassed.prolong()
	}
	if g.bulk = nil; err == nil {
		err = b.flush()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, hulls := range b.missed {
		for _, h := range *hulls {
			g.collector.miss(b.ts, b.ts, h.least)
			g.collector.miss(b.ts, b.ts, h.greatest)
		}
	}
	return err
}

// bypassesJournal reports whether the writes would only pass through the directory's memory, so that it is
// worth settling a journal of so many bytes. b may be nil.
func (b *bulkVersions) bypassesJournal(journalBytes int64) bool {
	return b != nil && b.size > max(journalBytes, b.g.s.bypassBytes)
}

// JournaledBytes returns how much of a write set the directory would keep in memory.
func JournaledBytes(ws []byte) int64 {
	size := len(ws)
	for it := mvcc.ReadWrites(ws); it.Next(); {
		if it.Write.Kind == mvcc.Record {
			size -= len(it.Write.Value)
		} else if it.Write.Kind.Tombstone() {
			size += tombstoneBytes
		} else if !it.Write.Index && it.Write.Kind != mvcc.Pack {
			size -= directory.BodyBytes(it.Write.Value)
		}
	}
	return int64(size)
}

// lists reports whether a superseded key goes into the collector's list. A transaction may take a quarter
// of that list. For its further keys the collector scans their range, which costs less than so many seeks.
func (b *bulkVersions) lists(s *Shard, key []byte) bool {
	if b.listed += len(key); b.listed <= supersededMax/4 {
		return true
	}
	if b.missed[s] == nil {
		b.missed[s] = new(keyHulls)
	}
	b.missed[s].add(key)
	return false
}

// add copies a write. It returns the version's store key, which is valid until the next call.
func (b *bulkVersions) add(w *mvcc.Write) []byte {
	b.key = w.AppendKey(b.key[:0], b.g.id, b.ts)
	b.sorter.Add(b.key[:keys.RowOffset], w.Key, w.Value)
	return b.key
}

// flush puts the collected versions into the store or the batch.
func (b *bulkVersions) flush() error {
	g := b.g
	// A small file is not worth its syncs.
	var files [][]*keysort.Bucket
	rest := b.sorter.Take()
	if !b.isShort {
		files, rest = planFiles(rest, min(1<<20, g.s.data.MemTableBytes()/8))
	}
	if len(files) > 0 {
		// The batch may have the transaction's earlier writes of the same keys, which must not win.
		if err := g.applyBatch(); err != nil {
			return err
		}
		// Ingesting reads the neighbouring files. Their corruption must not stop the replica, so the
		// batch takes over. If the disk itself has failed, the batch or its flush reports that.
		if b.ingest(files) != nil {
			rest = append(rest, slices.Concat(files...)...)
		}
	}
	return b.write(rest, g.set)
}

// planFiles divides sorted buckets into files of at least minBytes, and the rest. No file spans two
// tables or kinds of keys, because it would overlap all that is stored between them.
func planFiles(buckets []*keysort.Bucket, minBytes int) (files [][]*keysort.Bucket, rest []*keysort.Bucket) {
	for len(buckets) > 0 {
		n, size := 0, 0
		for ; n < len(buckets) && bytes.HasPrefix(buckets[n].Prefix, buckets[0].Prefix[:tablePrefixLen]); n++ {
			size += buckets[n].Bytes
		}
		table := buckets[:n]
		buckets = buckets[n:]
		// Two halves can be written concurrently.
		if i := slices.IndexFunc(table, func(b *keysort.Bucket) bool { return b.Bytes > size*2/3 }); i >= 0 {
			table = slices.Concat(table[:i], table[i].Halves(), table[i+1:])
		}
		half, halfSize := 0, 0
		for ; halfSize+table[half].Bytes/2 < size/2; half++ {
			halfSize += table[half].Bytes
		}
		switch {
		case size < max(minBytes, n*minBytesPerShard):
			rest = append(rest, table...)
		case min(halfSize, size-halfSize) < minBytes:
			files = append(files, table)
		default:
			files = append(files, table[:half], table[half:])
		}
	}
	return files, rest
}

func (b *bulkVersions) ingest(files [][]*keysort.Bucket) error {
	imports := make([]*store.Import, len(files))
	var writers errgroup.Group
	writers.SetLimit(fileWriters)
	for i, buckets := range files {
		imports[i] = b.g.s.data.NewImport()
		writers.Go(func() error { return b.write(buckets, imports[i].Set) })
	}
	err := writers.Wait()
	if err == nil {
		err = b.g.s.data.Ingest(imports)
	}
	if err != nil {
		for _, i := range imports {
			_ = i.Drop() // the next start removes any file that is left
		}
	}
	return err
}

// write calls set with the versions of some buckets in order.
func (b *bulkVersions) write(buckets []*keysort.Bucket, set func(key, value []byte) error) error {
	var storeKey []byte
	for _, bucket := range buckets {
		storeKey = append(storeKey[:0], bucket.Prefix...)
		for key, value := range bucket.Sorted() {
			storeKey = keys.AppendVersion(append(storeKey[:keys.RowOffset], key...), b.ts)
			b.g.s.source.Storing(storeKey)
			if err := set(storeKey, value); err != nil {
				return err
			}
		}
	}
	return nil
}
