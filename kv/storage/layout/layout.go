package layout

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

const dayMicros = 24 * 3600 * 1000000

// KeyPartitions is the number of partitions that hold the unique keys which cannot be checked in the
// place of their row. It is part of the format, because a key's hash selects the partition.
const KeyPartitions = 8

// Place is a slice and a partition of a table. It names a shard but for the overflow number.
type Place struct {
	// Start is the first instant of the slice.
	Start     int64
	Partition uint16
	// Tier is above 0 for a merged range, which takes the place of its slices.
	Tier schema.Tier
}

// FirstShard returns the ID of the place's shard with the overflow number 0.
func (p Place) FirstShard(storage schema.TableID) schema.ShardID {
	return schema.ShardID{Table: storage, Start: p.Start, Partition: p.Partition, Tier: p.Tier}
}

// KeyCheck says in which shards the primary keys of a table are checked for uniqueness.
type KeyCheck uint8

const (
	// NoKey means that the table has no primary key.
	NoKey KeyCheck = iota
	// InRowPlace means the first open shard of the row's place. The key determines that place.
	InRowPlace
	// InKeyShard means a shard that holds only keys, selected by the key's hash.
	InKeyShard
)

// Layout says how the rows and keys of a table are distributed over places.
type Layout struct {
	Table    *schema.Table
	KeyCheck KeyCheck
	// KeyHasTime is set if the primary key includes the time column.
	KeyHasTime bool
	// Hashed lists the columns that select the partition. If it is empty, a row may go to any.
	Hashed []int
}

// Of returns the layout of a table.
func Of(tbl *schema.Table) Layout {
	l := Layout{Table: tbl}
	if tbl.Partitions > 1 {
		l.Hashed = tbl.PartitionBy
		if len(l.Hashed) == 0 {
			l.Hashed = tbl.Key
		}
	}
	if len(tbl.Key) == 0 {
		return l
	}
	l.KeyHasTime = tbl.Sliced() && slices.Contains(tbl.Key, tbl.Time)
	l.KeyCheck = InRowPlace
	if tbl.Sliced() && !l.KeyHasTime {
		l.KeyCheck = InKeyShard
	}
	for _, o := range l.Hashed {
		if !slices.Contains(tbl.Key, o) {
			l.KeyCheck = InKeyShard
		}
	}
	return l
}

// ChecksKeys reports whether a shard is the uniqueness shard of the keys that are written to it.
func (l *Layout) ChecksKeys(closed cluster.Closures, id schema.ShardID) bool {
	switch l.KeyCheck {
	case InRowPlace:
		return int(id.Sequence) == len(closed.Beside(id)) && !id.Index()
	case InKeyShard:
		return id.Index()
	case NoKey:
	}
	return false
}

// MayForward reports whether a shard may have forwarding entries. A uniqueness shard has them if it
// holds only keys, or if it is full and an overflow shard follows it. Those that are left in a closed
// shard do not count.
func (l *Layout) MayForward(view *cluster.View, id schema.ShardID) bool {
	next := id
	next.Sequence++
	_, full := view.Shard(next)
	return l.ChecksKeys(view.Closed(id.Table), id) && (full || id.Index())
}

// KeyPlace returns the place of the uniqueness shard of a key whose row belongs to at.
func (l *Layout) KeyPlace(at Place, rowKey []byte) Place {
	if l.KeyCheck == InRowPlace {
		return at
	}
	h := Place{Partition: schema.IndexPartition + uint16(xxhash.Sum64(rowKey)%KeyPartitions)}
	switch {
	case l.KeyHasTime:
		h.Start = at.Start
	case l.Table.Sliced():
		h.Start = l.Table.SliceStart(0)
	}
	return h
}

// RowTime returns the time of a row in µs, given the time column. ok is false if it is NULL.
func (l *Layout) RowTime(v *vector.Vector, row int) (us int64, ok bool) {
	if v.IsNull(row) {
		return 0, false
	}
	return l.Micros(v.Int(row)), true
}

// Micros converts a value of the time column to µs. Dates have a wider range than µs, so all dates
// beyond that range map to the instant next to the infinity.
func (l *Layout) Micros(v int64) int64 {
	id := l.Table.Columns[l.Table.Time].Type.ID
	if id == types.Date {
		switch v {
		case vector.DateInfinity:
			return vector.TimeInfinity
		case vector.DateNegInfinity:
			return vector.TimeNegInfinity
		}
		const last = (math.MaxInt64 - 1) / dayMicros
		switch {
		case v > last:
			return math.MaxInt64 - 1
		case v < -last:
			return math.MinInt64 + 1
		}
		return v * dayMicros
	}
	if id == types.Timestamp || id == types.Timestamptz {
		return v
	}
	return l.Table.IntegerTime(v)
}

// PartitionOf returns the partition of a row, given the key encoding of its Hashed columns.
func (l *Layout) PartitionOf(encoded []byte) uint16 {
	// An integer is encoded as a marker and four or eight bytes that sort like it. NULL is only a marker.
	if stripe := l.Table.Stripe(); stripe > 0 && len(encoded) > 4 {
		value := uint64(int32(binary.BigEndian.Uint32(encoded[1:]) ^ 1<<31))
		if len(encoded) > 8 {
			value = binary.BigEndian.Uint64(encoded[1:]) ^ 1<<63
		}
		return uint16(value / uint64(stripe) % uint64(l.Table.Partitions))
	}
	return uint16(xxhash.Sum64(encoded) % uint64(l.Table.Partitions))
}
