package monitor

import (
	"cmp"
	"context"
	"encoding/binary"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file estimates the Shares of a table in one group.
//
// An index has a range of keys in each shard. Adding up the store's estimates of those would take
// long, count a whole block for each tiny shard, and miss what is still in memory. So only a sample
// of the shards is measured, and short ranges are read.

const (
	sampledShards = 16
	// shortRangeBytes is the size in files, about eight blocks, up to which a range is read.
	shortRangeBytes = 64 << 10
	// maxReadEntries bounds the entries that are read of a range, which may be long in memory.
	maxReadEntries = 1 << 15
	// minLongEntries are read of a range that seems long in the files.
	minLongEntries = 256
	// keyOverhead is about what a compressed block needs for the timestamp and the offsets of a key.
	keyOverhead = 5
	// maxCorrection bounds the factor by which the size of the files corrects a sample. They may
	// lack the newest entries, or still have deleted ones.
	maxCorrection = 2
	// minRowShare keeps an error of the sample from leaving nothing of the written bytes to the rows.
	minRowShare = 1.0 / 32
)

// extent is the size of some keys as they were written, and as files store them.
type extent struct{ written, stored float64 }

func (e *extent) add(o extent, times float64) {
	e.written += float64(o.written * times)
	e.stored += float64(o.stored * times)
}

// sampledShard stands for weight shards of its size.
type sampledShard struct {
	replica.ShardStat
	weight float64
}

// sampleShards picks shards at equal distances in their bytes, so that a large one is never missed.
// It also returns the bytes of all shards.
func sampleShards(shards []replica.ShardStat) (sample []sampledShard, total float64) {
	for _, s := range shards {
		total += float64(max(s.Bytes, 0))
	}
	step := total / sampledShards
	untilNext := step / 2
	for _, s := range shards {
		weight := 1.0
		if len(shards) > sampledShards {
			weight = 0
			for untilNext -= float64(max(s.Bytes, 0)); untilNext < 0; untilNext += step {
				weight += step / float64(s.Bytes)
			}
		}
		if weight > 0 {
			sample = append(sample, sampledShard{s, weight})
		}
	}
	return sample, total
}

// indexMeter measures one table in one group, and keeps the first error.
type indexMeter struct {
	data  *store.Store
	group *replica.Group
	table *schema.Table
	err   error
}

func (m *indexMeter) measure(ctx context.Context) Shares {
	sample, written := sampleShards(m.group.OwnShards(m.table.Storage()))
	rows := extent{written: written}
	indexes := make([]extent, len(m.table.Indexes))
	var inFiles, rowsInOwnBlocks float64
	for _, kind := range keys.DataKinds() {
		size, err := m.group.KindSize(m.table.Storage(), kind)
		own, ownErr := m.ownBlocks(keys.TableBounds(m.group.ID(), kind, m.table.Storage()))
		m.err = cmp.Or(m.err, err, ownErr)
		inFiles += float64(size)
		if kind != keys.KindIndex && kind != keys.KindList && !isSummary(kind) {
			rows.stored, rowsInOwnBlocks = rows.stored+float64(size), rowsInOwnBlocks+float64(own)
			continue
		}
		each, sum := m.measureKind(ctx, kind, sample)
		correction := 1.0
		if !isSummary(kind) && own > shortRangeBytes && sum.stored > 0 { // the row key has summaries too
			correction = min(max(float64(own)/sum.stored, 1.0/maxCorrection), maxCorrection)
		}
		// The rows get whatever else the total includes.
		rows.stored += max(float64(size)-float64(sum.stored*correction), 0)
		rows.written = max(rows.written-sum.written, written*minRowShare)
		for i, e := range each {
			indexes[i].add(extent{e.written, e.stored * correction}, 1)
		}
	}
	// As in Totals.Size, the files say nothing about rows that are in memory or that share their blocks.
	var unflushed float64
	for _, t := range m.group.OwnTables(m.table.Storage()) {
		unflushed += float64(t.Unflushed)
	}
	isInMemory := rows.stored == 0 || unflushed > 0 && written <= inFiles+unflushed
	pick := func(e extent) int64 {
		if isInMemory || rowsInOwnBlocks <= shortRangeBytes && written < inFiles {
			return int64(e.written)
		}
		return int64(e.stored)
	}
	shares := Shares{0: pick(rows)}
	for i, e := range indexes {
		shares[m.table.Indexes[i].ID] += pick(e)
	}
	return shares
}

func isSummary(kind keys.Kind) bool { return kind == keys.KindSummary || kind == keys.KindFilter }

// ownBlocks estimates the size of a range in files. It counts only a little of the blocks at both ends,
// because those may hold a huge value of a neighbour.
func (m *indexMeter) ownBlocks(from, to []byte) (uint64, error) {
	const maxEndBytes = 4 << 10
	size, err := m.data.DiskUsage(from, to)
	for _, end := range [...][]byte{from, to} {
		if err == nil && size > shortRangeBytes {
			var shared uint64
			shared, err = m.data.DiskUsage(end, end)
			size -= min(size, shared-min(shared/2, maxEndBytes))
		}
	}
	return size, err
}

// measureKind estimates one kind of keys for each index of the table, and for all together.
func (m *indexMeter) measureKind(ctx context.Context, kind keys.Kind, sample []sampledShard) (each []extent, sum extent) {
	each = make([]extent, len(m.table.Indexes))
	for i, x := range m.table.Indexes {
		for _, s := range sample {
			if storesEntries(x) && m.err == nil && ctx.Err() == nil {
				var e extent
				e, m.err = m.measureShard(kind, &x, s.ShardStat)
				each[i].add(e, s.weight)
			}
		}
		sum.add(each[i], 1)
	}
	return each, sum
}

func (m *indexMeter) measureShard(kind keys.Kind, x *schema.Index, s replica.ShardStat) (extent, error) {
	prefix := keys.AppendIndex(nil, m.group.ID(), kind, s.ID, x.ID)
	if isSummary(kind) {
		prefix = keys.AppendBlock(nil, m.group.ID(), kind, s.ID.Table, segment.Block(m.table, s.ID.Start))
		prefix = keys.AppendShard(binary.BigEndian.AppendUint32(prefix, uint32(x.ID)), s.ID)
	}
	from, to := keys.Bounds(prefix)
	inFiles, err := m.ownBlocks(from, to)
	if err != nil {
		return extent{}, err
	}
	// The files may still have deleted keys, so only reading shows that a range is long.
	if kind != keys.KindIndex {
		size, err := m.readValues(from, to)
		if size > shortRangeBytes {
			size = max(size, inFiles)
		}
		return extent{float64(size), float64(size)}, err
	}
	limit := int64(maxReadEntries)
	if inFiles > shortRangeBytes {
		limit = minLongEntries
	}
	e, count, err := m.readEntries(from, to, limit)
	switch {
	case count < limit:
	case inFiles > shortRangeBytes:
		e = extent{float64(inFiles), float64(inFiles)}
	case s.Rows > count && x.Predicate == "":
		e.add(e, float64(s.Rows-count)/float64(count))
	}
	return e, err
}

// readValues returns the bytes of a range of keys without versions. It stops beyond shortRangeBytes.
func (m *indexMeter) readValues(from, to []byte) (size uint64, err error) {
	it, err := m.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return 0, err
	}
	for ok := it.First(); ok && size <= shortRangeBytes; ok = it.Next() {
		size += uint64(len(it.Key()) - len(from) + keyOverhead + len(it.Value()))
	}
	return size, it.Close()
}

// readEntries measures the first live entries of a range, including those that only a journal has.
func (m *indexMeter) readEntries(from, to []byte, limit int64) (e extent, count int64, err error) {
	scanner, err := mvcc.NewScanner(m.group.Rows().Live(), nil, mvcc.MaxTimestamp, true)
	if err != nil {
		return e, 0, err
	}
	defer func() { err = cmp.Or(err, scanner.Close()) }()
	scanner.SeekVersions(from, to)
	for last := append([]byte(nil), from...); count < limit; count++ {
		key, value, ok, err := scanner.NextEntry()
		if !ok || err != nil {
			return e, count, err
		}
		shared := 0 // a block stores the common prefix of its keys once
		for shared < min(len(key), len(last)) && key[shared] == last[shared] {
			shared++
		}
		size := len(key) + len(value)
		e.add(extent{float64(size + keys.VersionLen), float64(size - shared + keyOverhead)}, 1)
		last = append(last[:0], key...)
	}
	return e, count, nil
}
