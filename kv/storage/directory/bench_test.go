//go:build unix

package directory_test

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

var (
	backlogRows    = flag.Int("backlog", 300_000, "waiting messages of BenchmarkBacklog")
	backlogBody    = flag.Int("body", 230, "bytes of a message in BenchmarkBacklog")
	backlogCache   = flag.Int64("cache", 20, "MiB of cache in BenchmarkBacklog")
	backlogOrdered = flag.Bool("ordered", false, "give the messages of BenchmarkBacklog rising keys")
)

// A cycle of the queue moves queueBatch messages in each shard. An index entry's key is a bucket and a
// due time, followed by the row's key.
const queueShards, queueBuckets, queueBatch, entryPrefix = 8, 64, 12, 9

// queue plays the leader of a queue's table, without SQL, locks or a log.
type queue struct {
	b       *testing.B
	data    *store.Store
	dir     *directory.Directory
	journal *directory.Journal
	source  *mvcc.Source

	random     *rand.Rand
	text       []byte
	sent       uint64
	now, clean schema.Timestamp
	suspected  []func() // searches for gaps
	superseded [][]byte // under the journal's lock
}

func (q *queue) Size(schema.ShardID) directory.Size {
	rows := int64(*backlogRows / queueShards)
	return directory.Size{Rows: rows, Bytes: rows * int64(*backlogBody), Newest: 1}
}

func (q *queue) Storing(storeKey []byte, supersedes bool) {
	if q.source.Storing(storeKey); supersedes {
		q.superseded = append(q.superseded, slices.Clone(storeKey[:len(storeKey)-keys.VersionLen]))
	}
}

// check is cheaper than require, which would show in a profile.
func (q *queue) check(err error) {
	if err != nil {
		q.b.Fatal(err)
	}
}

func entryKey(bucket byte, due uint64, row []byte) []byte {
	return append(binary.BigEndian.AppendUint64([]byte{bucket}, due), row...)
}

// message returns the row and the index entry of a new message.
func (q *queue) message() []mvcc.Write {
	q.sent++
	id, shard := q.sent, schema.ShardID{Table: table, Partition: uint16(q.sent % queueShards)}
	if !*backlogOrdered {
		id *= 0x9E3779B97F4A7C15
	}
	key, from := fmt.Appendf(nil, "m%016x..", id), q.random.IntN(len(q.text)-*backlogBody)
	return []mvcc.Write{
		{Shard: shard, Key: key, Value: q.text[from : from+*backlogBody]},
		{Shard: shard, Index: true, Key: entryKey(byte(q.sent/queueShards%queueBuckets), q.sent, key), Value: []byte{1}},
	}
}

func (q *queue) commit(writes []mvcc.Write) {
	q.journal.Lock()
	defer q.journal.Unlock()
	q.now++
	for _, w := range writes {
		_, err := q.journal.Shard(w.Shard).Add(&directory.Write{Key: w.Key, Value: w.Value, TS: q.now, Index: w.Index, Insert: w.Kind == mvcc.Insert})
		q.check(err)
	}
	q.check(q.journal.Flush())
}

func (q *queue) produce() {
	var writes []mvcc.Write
	s := mvcc.NewSeeker(q.source.Live())
	for range queueShards * queueBatch {
		m := q.message()
		_, err := s.Get(m[0].AppendLocator(nil, group), mvcc.Query{At: mvcc.MaxTimestamp, Since: mvcc.MaxTimestamp, Need: mvcc.NeedExistence})
		q.check(err)
		writes = append(writes, m...)
	}
	q.check(s.Close())
	q.commit(writes)
}

// consume leases the oldest messages of a bucket, and deletes them.
func (q *queue) consume(bucket byte) {
	var leases, deletes []mvcc.Write
	rows := mvcc.NewSeeker(q.source.Live())
	view := q.source.Snapshot(q.data.Mark(), nil, table, q.now)
	defer view.Close()
	entries, err := mvcc.NewKeyScanner(view, q.now, q.now)
	q.check(err)
	entries.ExpectDeletions()
	for partition := range uint16(queueShards) {
		shard := schema.ShardID{Table: table, Partition: partition}
		entries.SeekVersions(keys.Bounds((&mvcc.Write{Shard: shard, Index: true, Key: []byte{bucket}}).AppendLocator(nil, group)))
		for range queueBatch {
			entry, _, ok, err := entries.NextEntry()
			if q.check(err); !ok {
				q.b.Fatal("the bucket is empty")
			}
			entry = slices.Clone(entry[keys.RowOffset:])
			row := mvcc.Write{Shard: shard, Kind: mvcc.Replace, Key: entry[entryPrefix:]}
			version, err := rows.Get(append(keys.AppendRowPrefix(nil, group, shard), row.Key...), mvcc.Query{At: q.now, Since: q.now})
			value := version.Value
			q.check(err)
			row.Value = slices.Clone(value)
			leased := entryKey(bucket, q.sent+1<<40, row.Key)
			leases = append(leases, row, mvcc.Write{Shard: shard, Kind: mvcc.Delete, Index: true, Key: entry},
				mvcc.Write{Shard: shard, Kind: mvcc.Replace, Index: true, Key: leased, Value: []byte{1}})
			deletes = append(deletes, mvcc.Write{Shard: shard, Kind: mvcc.Delete, Key: row.Key}, mvcc.Write{Shard: shard, Kind: mvcc.Delete, Index: true, Key: leased})
		}
	}
	q.check(entries.Close())
	q.check(rows.Close())
	q.commit(leases)
	q.commit(deletes)
}

// collect does the replica's background work: it removes garbage and looks for gaps.
func (q *queue) collect() {
	for _, g := range q.journal.Garbage() {
		_, err := q.journal.Trim(g.Shard, q.now, q.clean)
		q.check(err)
	}
	q.journal.Lock()
	defer q.journal.Unlock()
	c, err := mvcc.NewCollector(q.source.Live(), q.now, q.clean)
	q.check(err)
	b := q.data.NewBatch()
	slices.SortFunc(q.superseded, slices.Compare)
	for _, key := range slices.CompactFunc(q.superseded, slices.Equal) {
		_, err := c.Key(b, key)
		q.check(err)
	}
	q.check(q.data.Apply(b))
	q.check(b.Close())
	q.check(c.Close())
	for _, search := range q.suspected {
		search()
	}
	q.superseded, q.suspected, q.clean = nil, nil, q.now
}

// fill stores the backlog in one level.
func (q *queue) fill() {
	b := q.data.NewBatch()
	for range *backlogRows {
		for _, w := range q.message() {
			q.check(b.Set(w.AppendKey(nil, group, q.now), w.Value, nil))
		}
	}
	q.check(q.data.Apply(b))
	from, to := keys.GroupBounds(group)
	q.check(q.data.Compact(q.b.Context(), from, to))
}

func processCPU() int64 {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // it fails only for a wrong argument
	return u.Utime.Nano() + u.Stime.Nano()
}

// BenchmarkBacklog measures the storage of a queue that has outgrown memory, including flushes and
// compactions. Run it with -benchtime 1000x or more, so that all levels are compacted.
func BenchmarkBacklog(b *testing.B) {
	cache := store.NewCache(*backlogCache << 20)
	defer cache.Close()
	data, err := store.Open(store.Options{Dir: b.TempDir(), Cache: cache})
	require.NoError(b, err)
	q := &queue{b: b, data: data, dir: directory.New(data, directory.Options{}), random: rand.New(rand.NewPCG(1, 1)), now: 1, clean: 1}
	noise := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	q.text, q.journal = base64.StdEncoding.AppendEncode(nil, noise), q.dir.NewJournal(group, q)
	q.source = mvcc.NewSource(data, q.dir, func(_ schema.GroupID, begin func(), finish func() error) {
		q.suspected = append(q.suspected, begin, func() { q.check(finish()) })
	})
	q.fill()
	debug.FreeOSMemory()
	for partition := range uint16(queueShards) {
		shard := schema.ShardID{Table: table, Partition: partition}
		q.dir.Missed(keys.AppendRowPrefix(nil, group, shard), 1, true)
		q.journal.Admit(shard)
	}
	ctx, cancel := context.WithCancel(b.Context())
	var background sync.WaitGroup
	background.Go(func() { err = q.dir.Run(ctx, nil) })

	began, before := processCPU(), data.Metrics()
	for cycle := 1; b.Loop(); cycle++ {
		q.produce()
		if q.consume(byte(cycle % queueBuckets)); cycle%16 == 0 {
			q.collect()
		}
	}
	messages, after := float64(b.N*queueShards*queueBatch), data.Metrics()
	b.ReportMetric(float64(processCPU()-began)/1000/messages, "cpu-µs/message")
	b.ReportMetric(float64(after.BlockCache.Misses-before.BlockCache.Misses)/messages, "misses/message")
	b.ReportMetric(float64(after.Total().TableBytesCompacted-before.Total().TableBytesCompacted)/messages, "compacted-B/message")

	cancel()
	background.Wait()
	require.NoError(b, err)
	q.journal.Close()
	q.dir.Close()
	require.NoError(b, data.Close())
}
