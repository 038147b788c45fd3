package localscan

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

// This file selects the shards that a scan has to read, by its time bounds, its primary key and its series.

var errKeysInScope = errors.New("txn: a lookup of whole keys cannot be divided among nodes")

// keep returns the shards that may hold rows of the scan.
func (sn *Snapshot) keep(ctx context.Context, sc *Scan) ([]schema.Shard, error) {
	switch s := &sc.spec; {
	case len(s.Key) == 0:
		return sc.keepPartitionsOfLeads(sn.appendPrefixShards(sc.listMemory(), s)), nil
	case len(s.Key) < len(s.Table.Key):
		return sn.appendPrefixShards(sc.listMemory(), s), nil
	case sn.Scope != nil:
		return nil, errKeysInScope
	default:
		sp := layout.Of(s.Table)
		return sn.shardOfRow(ctx, s, sc.codec, &sp, sc.own)
	}
}

// keepPartitionsOfLeads removes the shards that cannot have any of Spec.Leads, if the table is
// partitioned by its lead column.
func (s *Scan) keepPartitionsOfLeads(shards []schema.Shard) []schema.Shard {
	t := s.spec.Table
	if len(s.spec.Leads) == 0 || t.Partitions == 1 || !t.Sliced() || !t.Searched() || !slices.Equal(t.PartitionBy, t.SortedBy()[:1]) {
		return shards
	}
	places, isWanted := layout.Of(t), make([]bool, t.Partitions)
	var encoded []byte
	for _, d := range s.spec.Leads {
		encoded = keys.AppendNullable(encoded[:0], t.Columns[t.PartitionBy[0]].Type, d)
		isWanted[places.PartitionOf(encoded)] = true
	}
	return s.keepOnly(shards, func(_ int, sh *schema.Shard) bool {
		return int(sh.ID.Partition) >= t.Partitions || isWanted[sh.ID.Partition] // rows without a time are not partitioned
	})
}

// keepInstants removes the shards whose slices have none of Spec.Instants.
func (s *Scan) keepInstants(shards []schema.Shard) []schema.Shard {
	instants, t := s.spec.Instants, s.spec.Table
	if instants == nil || len(shards) < 2 {
		return shards
	}
	return s.keepOnly(slices.Clone(shards), func(_ int, sh *schema.Shard) bool {
		at, _ := slices.BinarySearch(instants, sh.ID.Start)
		return at < len(instants) && (instants[at] < sh.End || t.SliceStart(instants[at]) == sh.ID.Start)
	})
}

// keepOnly removes the unwanted shards, and notes the gaps that they leave. It reuses the slice.
func (s *Scan) keepOnly(shards []schema.Shard, isWanted func(position int, sh *schema.Shard) bool) []schema.Shard {
	kept, inGap := shards[:0], map[schema.GroupID]bool{}
	for i := range shards {
		sh := &shards[i]
		if !isWanted(i, sh) {
			inGap[sh.Group] = true
			continue
		}
		if inGap[sh.Group] {
			if s.afterGap == nil {
				s.afterGap = map[schema.ShardID]bool{}
			}
			s.afterGap[sh.ID], inGap[sh.Group] = true, false
		}
		kept = append(kept, *sh)
	}
	return kept
}

// shardLists has memory for the shards of a table with a day or two of slices. A scan for the latest row lists
// them all and reads one, so fresh memory would be a large part of its cost.
var shardLists = sync.Pool{New: func() any { return new(shardList) }}

type shardList [256]schema.Shard

// listMemory returns an empty list, which is valid until the scan is closed.
func (s *Scan) listMemory() []schema.Shard {
	s.list = shardLists.Get().(*shardList) //nolint:errcheck // the pool holds only this type
	return s.list[:0]
}

// shards returns the shards of a sliced table that may hold times in [lo, hi). It may use the memory of dst.
func (sn *Snapshot) shards(dst []schema.Shard, id schema.TableID, lo, hi int64, nulls bool) []schema.Shard {
	if lo >= hi && lo != math.MaxInt64 {
		lo, hi = math.MinInt64, math.MinInt64 // no time at all
	}
	if sn.Scope == nil {
		return sn.View.AppendShards(dst, id, lo, hi, nulls)
	}
	return sn.View.ShardsIn(id, lo, hi, nulls, func(g schema.GroupID) bool {
		_, wanted := sn.Scope.Witnesses[g]
		return wanted
	})
}

// keyBounds is what the leading columns of a primary key say about where its rows are.
type keyBounds struct {
	// at has the slice if timed is set, and the partition if partitioned is.
	at                 layout.Place
	timed, partitioned bool
	lo, hi             int64
}

func boundsOfKey(s *read.Spec, sp *layout.Layout, key []vector.Datum) keyBounds {
	tbl := s.Table
	fixed := func(o int) (vector.Datum, bool) {
		i := slices.Index(tbl.Key, o)
		if i < 0 || i >= len(key) {
			return vector.Datum{}, false
		}
		return key[i], true
	}
	lo, hi := int64(math.MinInt64), int64(math.MaxInt64)
	timed := !tbl.Sliced()
	at := layout.Place{}
	if tbl.Sliced() {
		lo, hi = s.Lo, s.Hi
		if d, ok := fixed(tbl.Time); ok {
			us := sp.Micros(d.I)
			timed = true
			at.Start = tbl.SliceStart(us)
			lo, hi = max(lo, at.Start), min(hi, tbl.SliceEnd(at.Start))
			if us == math.MaxInt64 {
				hi = s.Hi
			}
		}
	}
	partition := tbl.Partitions == 1
	if !partition && len(sp.Hashed) > 0 {
		partition = true
		var buf []byte
		for _, o := range sp.Hashed {
			d, ok := fixed(o)
			if !ok {
				partition = false
				break
			}
			buf = keys.AppendNullable(buf, tbl.Columns[o].Type, d)
		}
		if partition {
			at.Partition = sp.PartitionOf(buf)
		}
	}
	return keyBounds{at, timed, partition, lo, hi}
}

// PrefixShards returns the shards that may hold rows of a scan that fixes a part of the primary
// key.
func (sn *Snapshot) PrefixShards(s *read.Spec) []schema.Shard { return sn.appendPrefixShards(nil, s) }

// appendPrefixShards is PrefixShards in the memory of an empty list.
func (sn *Snapshot) appendPrefixShards(dst []schema.Shard, s *read.Spec) []schema.Shard {
	if len(s.Key) == 0 {
		lo, hi, nulls := s.Times()
		return sn.shards(dst, s.Table.Storage(), lo, hi, nulls)
	}
	tbl, sp := s.Table, layout.Of(s.Table)
	b := boundsOfKey(s, &sp, s.Key)
	shards := sn.shards(dst, tbl.Storage(), b.lo, b.hi, s.Nulls && !sp.KeyHasTime)
	if b.partitioned && tbl.Partitions > 1 {
		shards = slices.DeleteFunc(shards, func(sh schema.Shard) bool {
			return sh.ID.Partition != b.at.Partition && sh.ID.Partition != schema.NullPartition
		})
	}
	return shards
}

// HomeShards returns the uniqueness shard of a whole key, followed by the overflow shards of that slice. It
// returns none if the home does not exist. open belongs to the view. closed has the closed shards that may
// have the row instead. Their forwarding entries are out of date.
func (sn *Snapshot) HomeShards(s *read.Spec, codec *mvcc.Codec, sp *layout.Layout, key []vector.Datum) (open, closed []schema.Shard) {
	home := boundsOfKey(s, sp, key).at
	if sp.KeyCheck != layout.InRowPlace {
		home = sp.KeyPlace(home, codec.AppendKeyPrefix(nil, key))
	}
	shards := sn.View.Slice(s.Table.Storage(), home.Start, home.Partition)
	if len(shards) == 0 || !shards[0].State.Live() {
		return nil, nil
	}
	if len(shards) == 1 {
		return shards, nil
	}
	bounds := sn.View.Closed(s.Table.Storage()).Beside(shards[0].ID)
	if len(bounds) > 0 {
		rowKey, us := codec.AppendKeyPrefix(nil, key), sp.Micros(key[slices.Index(s.Table.Key, s.Table.Time)].I)
		for i := range bounds {
			if bounds[i].Admit(sn.At, rowKey, us) {
				closed = append(closed, shards[i])
			}
		}
	}
	return shards[len(bounds):], closed
}

// shardOfRow returns the one shard that can have the row of the whole key s.Key, or none. If there
// are several candidates, it looks the key up in its uniqueness shard.
func (sn *Snapshot) shardOfRow(ctx context.Context, s *read.Spec, codec *mvcc.Codec, sp *layout.Layout, own writebuf.Views) ([]schema.Shard, error) {
	valueIn := func(sh *schema.Shard) ([]byte, error) {
		locator := LocatorOf(codec, sh, s.Key)
		if err := sn.KeyBarrier(ctx, sh.Group, sh.ID, locator[keys.RowOffset:]); err != nil {
			return nil, err
		}
		return sn.valueOf(locator, own, sh)
	}
	shards, closed := sn.HomeShards(s, codec, sp, s.Key)
	for i := range closed {
		if value, err := valueIn(&closed[i]); mvcc.IsRow(value) || err != nil {
			return closed[i : i+1], err
		}
	}
	if len(shards) == 0 || sp.KeyCheck == layout.InRowPlace && len(shards) == 1 {
		return shards, nil
	}
	value, err := valueIn(&shards[0])
	if len(value) == 0 || err != nil {
		return nil, err
	}
	if !mvcc.IsStub(value) {
		return shards[:1:1], nil
	}
	sh, ok, err := sn.FollowStub(value)
	if !ok {
		return nil, err
	}
	return []schema.Shard{sh}, nil
}

// FollowStub returns the shard that a forwarding entry names. ok is false if it has been dropped.
func (sn *Snapshot) FollowStub(stub []byte) (sh schema.Shard, ok bool, err error) {
	id, err := mvcc.StubShard(stub)
	if err != nil {
		return sh, false, err
	}
	sh, ok = sn.View.CurrentShard(id)
	return sh, ok && sh.State.Live(), nil
}

// IndexShards returns the index that a scan's Spec names, the shards with its rows, and those with
// its entries. The index is nil if it cannot be used at the statement's timestamp, or if there are
// too many ranges to seek.
func (sn *Snapshot) IndexShards(s *read.Spec) (x *indexkey.Index, rows, homes ShardSet, err error) {
	tbl := s.Table
	sp := layout.Of(tbl)
	all := indexkey.Of(&sp)
	i := slices.IndexFunc(all, func(x indexkey.Index) bool { return x.ID == s.Index })
	ordered := s.Order.By == read.IndexOrder
	if i < 0 || all[i].State != schema.IndexReady || all[i].Since > sn.At {
		if ordered {
			err = txnerr.ErrIndexNewer
		}
		return nil, rows, homes, err
	}
	x = &all[i]
	if sn.Env.IsIndexDropped(tbl.Storage(), x.ID) { // the plan is older than the end of the index
		return nil, rows, homes, txnerr.ErrTableGone
	}
	// A fragment's plan still names an index that the coordinator has decided against. The site then
	// has been given the groups of the rows, which need not have the entries of those rows.
	if sn.Scope != nil && sn.Scope.Index != x.ID && x.Placement != indexkey.WithRow {
		return nil, rows, homes, nil
	}
	isUnlisted := false
	if x.Placement == indexkey.Hashed || x.Placement == indexkey.WithRow && ordered && tbl.Partitions == 1 {
		rows, isUnlisted = sn.unlistedSet(s)
	}
	if !isUnlisted {
		if rows = listedSet(sn.PrefixShards(s)); x.Placement != indexkey.Hashed {
			rows = listedSet(keepPartitions(rows.all(), x, s.Ranges, &sp))
		}
	}
	switch x.Placement {
	case indexkey.WithRow:
		homes = rows
	case indexkey.InRowPlace:
		homes = listedSet(slices.DeleteFunc(slices.Clone(rows.all()), func(s schema.Shard) bool { return s.ID.Sequence > 0 }))
	case indexkey.Hashed:
		homes = listedSet(keepPartitions(sn.hashedShards(x, &sp), x, s.Ranges, &sp))
	}
	if len(s.Ranges)*homes.Count > maxSeekTests && !ordered && !sn.sendsLocators() {
		return nil, ShardSet{}, ShardSet{}, nil
	}
	return x, rows, homes, nil
}

// hashedShards returns the uniqueness shards that can have entries of a hashed index.
func (sn *Snapshot) hashedShards(x *indexkey.Index, sp *layout.Layout) (shards []schema.Shard) {
	if t := sp.Table; t.Sliced() && !slices.Contains(x.Columns(), t.Time) { // all are in one slice
		start := x.Place(sp, layout.Place{}, nil).Start
		for p := range uint16(layout.KeyPartitions) {
			shards = append(shards, sn.View.Slice(t.Storage(), start, schema.IndexPartition+p)...)
		}
	} else {
		shards = sn.View.AllShards(t.Storage())
	}
	return slices.DeleteFunc(sn.only(shards), func(s schema.Shard) bool { return !s.ID.Index() || !s.State.Live() })
}

// keepPartitions removes the shards to which none of the ranges of an index hash. It reuses the slice.
func keepPartitions(shards []schema.Shard, x *indexkey.Index, ranges []read.IndexRange, sp *layout.Layout) []schema.Shard {
	var wanted []uint16
	for i := range ranges {
		partition, isKnown := partitionOfRange(x, &ranges[i], sp)
		if !isKnown {
			return shards
		}
		if at, found := slices.BinarySearch(wanted, partition); !found {
			wanted = slices.Insert(wanted, at, partition)
		}
	}
	return slices.DeleteFunc(shards, func(sh schema.Shard) bool {
		_, found := slices.BinarySearch(wanted, sh.ID.Partition)
		return !found && sh.ID.Partition != schema.NullPartition // rows without a time are not partitioned
	})
}

// partitionOfRange returns the partition that has all entries in a range of an index, if there is one.
func partitionOfRange(x *indexkey.Index, r *read.IndexRange, sp *layout.Layout) (partition uint16, isKnown bool) {
	if x.Inverted || x.Placement == indexkey.Hashed && len(r.Equal) < len(x.Fields) {
		return 0, false
	}
	var encoded []byte
	if x.Placement == indexkey.Hashed {
		encoded = binary.BigEndian.AppendUint32(encoded, uint32(x.ID))
		for i, d := range r.Equal {
			encoded = keys.AppendIndexedDatum(encoded, x.Fields[i].Type, x.Fields[i].Order, d)
		}
		return x.Place(sp, layout.Place{}, encoded).Partition, true
	}
	for _, ordinal := range sp.Hashed {
		i := slices.IndexFunc(x.Fields[:len(r.Equal)], func(f indexkey.Field) bool { return f.Column == ordinal })
		if i < 0 {
			return 0, false
		}
		encoded = keys.AppendNullable(encoded, sp.Table.Columns[ordinal].Type, r.Equal[i])
	}
	if len(sp.Hashed) == 0 {
		return 0, false
	}
	return sp.PartitionOf(encoded), true
}
