package cluster

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// The record of a run lists every shard in version 1, and stretches in version 2. doc.go has both.
const listedRunVersion, runVersion = 1, 2

// encodeRun returns the record of a chunk. Its shards are of one table, in
// order and at least one.
func encodeRun(shards []schema.Shard) []byte {
	l := newShardList(shards)
	patterns := slices.Collect(l.patterns)
	if len(patterns) == len(shards) {
		return encodeListedRun(shards)
	}
	return schema.AppendRecord(nil, runVersion, func(b []byte) []byte {
		b = appendShards(b, patterns)
		for i := range l {
			b = appendUvarints(b, l[i].present[:]...)
		}
		return b
	})
}

// encodeListedRun returns a record of version 1.
func encodeListedRun(shards []schema.Shard) []byte {
	return schema.AppendRecord(nil, listedRunVersion, func(b []byte) []byte { return appendShards(b, shards) })
}

func appendShards(b []byte, shards []schema.Shard) []byte {
	b = binary.AppendUvarint(b, uint64(len(shards)))
	var start int64
	for i := range shards {
		s := &shards[i]
		// Differences wrap around, and so do the sums of the reader.
		b = binary.AppendVarint(b, s.ID.Start-start)
		b = appendUvarints(b, uint64(s.End)-uint64(s.ID.Start), uint64(s.ID.PackedPartition()), uint64(s.ID.Sequence), uint64(s.Group))
		b = append(b, byte(s.State))
		start = s.ID.Start
	}
	return b
}

// decodeRun returns the shards of a record, of the given table. It returns
// schema.ErrCorrupt or schema.ErrNewer.
func decodeRun(table schema.TableID, src []byte) (shardList, error) {
	version, b, err := schema.OpenRecord(src, runVersion)
	if err != nil {
		return nil, err
	}
	r := reader{b: b}
	shards, err := readShards(table, &r)
	if err != nil {
		return nil, err
	}
	if version == listedRunVersion {
		return newShardList(shards), r.close()
	}
	var l shardList
	var last int64 // the start of the last slice so far
	for pattern := range bySlice(shards) {
		s := stretch{pattern, [2]uint64{r.uvarint(math.MaxUint64), r.uvarint(math.MaxUint64)}}
		isAfterLast := len(l) == 0 || last < s.start()
		last = s.start() + s.lastShift()
		if !isAfterLast || s.present[0]&1 == 0 || s.slices() > 1 && !s.canRepeat() || last < s.start() {
			return nil, fmt.Errorf("%w: the slices of stretch %d are out of order", schema.ErrCorrupt, len(l))
		}
		l = append(l, s)
	}
	return l, r.close()
}

func readShards(table schema.TableID, r *reader) ([]schema.Shard, error) {
	n := r.uvarint(math.MaxUint32)
	// A shard takes six bytes at least: a false count cannot make us allocate.
	if n == 0 || n > uint64(len(r.b)/6) {
		return nil, fmt.Errorf("%w: %d shards in %d bytes", schema.ErrCorrupt, n, len(r.b))
	}
	shards := make([]schema.Shard, n)
	var start int64
	for i := range shards {
		s := &shards[i]
		start += r.varint()
		s.ID.Table, s.ID.Start = table, start
		s.End = int64(uint64(start) + r.uvarint(math.MaxUint64))
		s.ID.Partition, s.ID.Tier = schema.UnpackPartition(uint16(r.uvarint(math.MaxUint16)))
		s.ID.Sequence = uint16(r.uvarint(math.MaxUint16))
		s.Group = schema.GroupID(r.uvarint(math.MaxUint32))
		s.State = schema.ShardState(r.uvarint(uint64(schema.ShardExpired)))
		switch {
		case r.err != nil:
			return nil, r.err
		case i > 0 && shards[i-1].ID.Compare(s.ID) >= 0:
			return nil, fmt.Errorf("%w: shard %d is out of order", schema.ErrCorrupt, i)
		}
	}
	return shards, nil
}
