package localscan

import (
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// This file divides the selected shards into the units of work that a scan's Readers take.

// cutRows makes the units of a scan without an index or an order. The shards are in order.
func (s *Scan) cutRows(shards []schema.Shard) {
	s.kept = len(shards)
	most := s.env.UnitShards
	if !s.spec.Table.Sliced() && s.readsColumns() && s.fitsMorsel(shards, 1) ||
		s.readsOneSeries() && len(shards) <= fewSeriesShards && s.fitsMorsel(shards, max(s.spec.Series, narrowed)) {
		s.addUnits(shards, most) // a unit for each shard would cost more than its rows
		return
	}
	// Small enough that all workers find work until the end, large enough that
	// seeking does not show.
	s.addUnits(shards, max(1, min(most, len(shards)/64)))
}

// fitsMorsel reports whether one of so many equal parts of the shards' rows is no more than a morsel.
func (s *Scan) fitsMorsel(shards []schema.Shard, parts int) bool {
	rows := int64(0)
	for i := range shards {
		g := s.env.Host.Group(shards[i].Group)
		if g == nil {
			return false
		}
		st, _ := g.Shard(shards[i].ID)
		if rows += st.Rows; rows > int64(parts)*vector.MaxRows {
			return false
		}
	}
	return true
}

// addUnits adds units of the shards, which are in order. A unit takes at most most shards of one block.
func (s *Scan) addUnits(shards []schema.Shard, most int) {
	before := len(s.units)
	var prefix []byte
	if !s.isSeries {
		prefix = s.codec.AppendKeyPrefix(nil, s.spec.Key)
	}
	var byGroup map[schema.GroupID]int // the open unit, if partitions alternate
	if s.spec.Table.Partitions > 1 {
		byGroup = map[schema.GroupID]int{}
	}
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
		if ok && len(prefix) == 0 && !s.afterGap[sh.ID] && s.joins(s.units[open].Last, sh.ID, null) {
			u := &s.units[open]
			if u.Count < most && segment.Block(s.spec.Table, sh.ID.Start) == u.Block {
				u.Last = sh.ID
				u.Count++
				if columns {
					u.Shards = append(u.Shards, sh.ID)
				}
				continue
			}
		}
		if open = len(s.units); byGroup != nil {
			byGroup[sh.Group] = open
		}
		u := read.Unit{Group: sh.Group, First: sh.ID, Last: sh.ID, Block: segment.Block(s.spec.Table, sh.ID.Start), Count: 1}
		if columns {
			u.Shards = append(make([]schema.ShardID, 0, min(most, len(shards)-j)), sh.ID)
		}
		s.units = append(s.units, u)
	}
	for i := range s.units[before:] {
		setKeyRange(&s.units[before+i], &s.spec, prefix)
	}
}

// setKeyRange sets the range of store keys of a unit whose shards are set. prefix encodes spec.Key.
func setKeyRange(u *read.Unit, spec *read.Spec, prefix []byte) {
	u.Skip = keys.RowOffset
	if len(prefix) > 0 {
		u.Point = len(spec.Key) == len(spec.Table.Key)
		u.From, u.To = keys.Bounds(append(keys.AppendRowPrefix(nil, u.Group, u.First), prefix...))
	} else {
		u.From, _ = keys.ShardBounds(u.Group, u.First)
		_, u.To = keys.ShardBounds(u.Group, u.Last)
	}
}

// joins reports whether all rows between two shards of one group belong together:
// only moving shards and the rows without a time may lie between, unasked for or asked for apart.
func (s *Scan) joins(a, b, null schema.ShardID) bool {
	if s.moves.Between(a, b) {
		return false
	}
	return s.spec.Nulls && !s.numbersWindows() || a.Compare(null) >= 0 || null.Compare(b) >= 0
}
