package txn

import (
	"bytes"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/segment"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// This file divides the selected shards into the units of work that a scan's Readers take.

// unit is what a worker takes at a time: a range of store keys in neighbouring shards
// of one group.
type unit struct {
	group       schema.GroupID
	first, last schema.ShardID
	from, to    []byte
	point       bool // there is one key only: from, without its end
	skip        int  // of a merge: the bytes of a key that have no part in the order
	count       int  // shards
	// keys, if not nil, are locators to look up instead of a range. They may be of several groups.
	keys [][]byte
	// ranges, if not nil, are short ranges to read instead, whose rows share morsels.
	ranges []unit

	block  int64            // of the first shard; only a sparse unit goes beyond it
	sparse bool             // it has few shards in its first block, and goes on in later ones
	shards []schema.ShardID // of a scan that may read segments or parts
}

// cut makes units of the shards, which are in order.
func (s *Scan) cut(shards []schema.Shard, most int) {
	if s.spec.KeyLo != nil || s.spec.KeyHi != nil {
		s.addUnits(shards, 1, 1) // the range is one of each shard
		return
	}
	if !s.spec.Table.Sliced() && s.readsColumns() && s.fitsMorsel(shards) {
		s.addUnits(shards, most, most) // a unit for each partition would cost more than its rows
		return
	}
	// Small enough that all workers find work until the end, large enough that
	// seeking does not show.
	s.addUnits(shards, max(1, min(most, len(shards)/64)), max(1, min(sparseUnitShards, len(shards)/16)))
}

// fitsMorsel reports whether the shards together have no more rows than one morsel.
func (s *Scan) fitsMorsel(shards []schema.Shard) bool {
	rows := int64(0)
	for i := range shards {
		g := s.db.opts.Host.Group(shards[i].Group)
		if g == nil {
			return false
		}
		st, _ := g.Shard(shards[i].ID)
		if rows += st.Rows; rows > vector.MaxRows {
			return false
		}
	}
	return true
}

const (
	// A unit that has fewer than sparseBlockShards shards at the end of its block goes on in the
	// following blocks, up to sparseUnitShards. Otherwise a series with one row a day would cost
	// several seeks and a morsel for each row.
	sparseBlockShards = 48
	sparseUnitShards  = 1024
)

// addUnits adds units of the shards, which are in order. A unit takes at most most shards, and a
// sparse one at most mostSparse.
func (s *Scan) addUnits(shards []schema.Shard, most, mostSparse int) {
	before := len(s.units)
	prefix := s.codec.AppendKeyPrefix(nil, s.spec.Key)
	byGroup := make(map[schema.GroupID]int) // open unit
	null := schema.ShardID{Table: s.spec.Table.Storage(), Partition: schema.NullPartition}
	columns := s.readsColumns()
	open := 0 // the unit of the shard before
	for j := range shards {
		sh := &shards[j]
		ok := j > 0 && shards[j-1].Group == sh.Group
		// Going back to an earlier unit loses the order; where partitions alternate, keeping it would
		// cost too much.
		if !ok && s.spec.Table.Partitions > 1 {
			open, ok = byGroup[sh.Group]
		}
		if ok && len(s.spec.Key) == 0 && s.joins(s.units[open].last, sh.ID, null) {
			u := &s.units[open]
			if !u.sparse && segment.Block(s.spec.Table, sh.ID.Start) == u.block {
				ok = u.count < most
			} else if ok = u.count < mostSparse && (u.sparse || u.count < sparseBlockShards); ok {
				u.sparse = true
			}
			if ok {
				u.last = sh.ID
				u.count++
				if columns {
					u.shards = append(u.shards, sh.ID)
				}
				continue
			}
		}
		open, byGroup[sh.Group] = len(s.units), len(s.units)
		u := unit{group: sh.Group, first: sh.ID, last: sh.ID, block: segment.Block(s.spec.Table, sh.ID.Start), count: 1}
		if columns {
			u.shards = append(make([]schema.ShardID, 0, min(most, len(shards)-j)), sh.ID)
		}
		s.units = append(s.units, u)
	}
	for i := range s.units[before:] {
		u := &s.units[before+i]
		u.skip = keys.RowOffset
		if len(prefix) > 0 {
			u.point = len(s.spec.Key) == len(s.spec.Table.Key)
			u.from, u.to = keys.Bounds(append(keys.AppendRowPrefix(nil, u.group, u.first), prefix...))
		} else {
			u.from, _ = keys.ShardBounds(u.group, u.first)
			_, u.to = keys.ShardBounds(u.group, u.last)
		}
		if s.spec.KeyLo != nil || s.spec.KeyHi != nil {
			u.from, u.to = s.restrict(append(keys.AppendRowPrefix(nil, u.group, u.first), prefix...), u.from, u.to)
		}
	}
}

// restrict narrows the range of keys that begin with prefix by the scan's bounds of
// the next key column.
func (s *Scan) restrict(prefix, from, to []byte) ([]byte, []byte) {
	bound := func(b *IndexBound, upper bool) []byte {
		col := s.spec.Table.Key[len(s.spec.Key)]
		at := keys.Append(bytes.Clone(prefix), s.spec.Table.Columns[col].Type, b.Value)
		if b.Strict != upper {
			return keys.AppendAfter(nil, at) // behind all keys with the value
		}
		return keys.AppendEnd(at)
	}
	if s.spec.KeyLo != nil {
		from = bound(s.spec.KeyLo, false)
	}
	if s.spec.KeyHi != nil {
		to = bound(s.spec.KeyHi, true)
	}
	return from, to
}

// joins reports whether all rows between two shards of one group belong together:
// only the rows without a time may lie between, unasked for or asked for apart.
func (s *Scan) joins(a, b, null schema.ShardID) bool {
	return s.spec.Nulls && s.spec.Order.By != SliceOrder || a.Compare(null) >= 0 || null.Compare(b) >= 0
}
