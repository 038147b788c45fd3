package localscan

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// keysPerUnit is how many whole keys a Reader looks up at a time.
const keysPerUnit = 1024

// cutKeys makes the units of a scan that restricts the primary key or is in its order. The shards are in
// order, and the scan has passed their barriers.
func (sn *Snapshot) cutKeys(sc *Scan, shards []schema.Shard) (err error) {
	s := &sc.spec
	ranges := primaryRanges(s)
	if s.Order.By == read.KeyOrder {
		sc.kept = len(shards)
		sc.cutRangeByRange(ranges, shards)
		return nil
	}
	found := sc.findSeeks(ranges, shards, s.KeyRanges != nil)
	worth, isShort := true, false
	if s.KeyRanges != nil {
		if worth, isShort, err = sn.worthRanges(sc, &found); err != nil {
			return err
		}
	}
	if !worth {
		s.KeyRanges = nil
		sc.cutRows(sc.shardsOf(&found, shards))
		return nil
	}
	sc.kept, sc.lookedUp = len(found.shards), s.KeyRanges != nil
	sc.units = found.appendUnits(sc.units)
	if s.KeyRanges != nil {
		s.Leads = nil // a source may return all rows of the wanted series, and would do so for each range
		sc.joinRanges(isShort && !s.Table.Sliced())
	}
	return nil
}

// shardsOf returns those of all shards in which there are seeks, and notes the gaps between them.
func (s *Scan) shardsOf(found *seeks, all []schema.Shard) []schema.Shard {
	kept := found.shards
	if found.areTooMany || len(kept) == len(all) {
		return all
	}
	return s.keepOnly(slices.Clone(all), func(_ int, sh *schema.Shard) bool {
		if len(kept) == 0 || sh.ID != kept[0].ID {
			return false
		}
		kept = kept[1:]
		return true
	})
}

// joinRanges joins units, so that their rows share morsels: all of them, or else those whose shards
// favor lookups. In a queue with the key (id, created) each range has one row, which is not worth a morsel.
func (s *Scan) joinRanges(all bool) {
	var joined []read.Unit
	var shard schema.ShardID
	favorsLookups, unwritten := false, false
	s.units = slices.DeleteFunc(s.units, func(u read.Unit) bool {
		if !all && u.First != shard {
			shard, favorsLookups, unwritten = u.First, false, false
			if g := s.env.Host.Group(u.Group); g != nil {
				st, ok := g.Shard(shard)
				favorsLookups, unwritten = g.Rows().FavorsLookups(u.Group, shard), ok && st.LastTS == 0 && s.own[u.Group] == nil
			}
		}
		if all || favorsLookups {
			joined = append(slices.Grow(joined, len(s.units)-len(joined)), u)
		}
		return all || favorsLookups || unwritten
	})
	for part := range slices.Chunk(joined, keysPerUnit) {
		s.units = append(s.units, read.Unit{First: part[0].First, Last: part[len(part)-1].Last, Count: len(part), Ranges: part})
	}
}

// lookUpWholeKeys makes the units of a scan whose KeyRanges are whole primary keys.
func (sn *Snapshot) lookUpWholeKeys(ctx context.Context, sc *Scan) error {
	one, sp := sc.spec, layout.Of(sc.spec.Table)
	locators := make([][]byte, 0, len(one.KeyRanges))
	arena := make([]byte, 0, len(one.KeyRanges)*(keys.RowOffset+24))
	homes := keyHomes{layout: &sp, view: sn.View}
	for i := range one.KeyRanges {
		one.Key = one.KeyRanges[i].Equal
		found := homes.only(one.Key)
		if found == nil {
			var err error
			if found, err = sn.shardOfRow(ctx, &one, sc.codec, &sp, sc.own); err != nil {
				return err
			}
		}
		for j := range found {
			sh, from := &found[j], len(arena)
			arena = sc.codec.AppendKeyPrefix(keys.AppendRowPrefix(arena, sh.Group, sh.ID), one.Key)
			locators = append(locators, slices.Clip(arena[from:]))
		}
	}
	sc.lookedUp = true
	slices.SortFunc(locators, bytes.Compare) // neighbours share blocks of the store
	return sn.lookUpLocators(ctx, sc, locators)
}

// CurrentLocators returns those of Spec.Locators that may name rows of the table, with their present
// shards and groups. They are sorted and distinct.
func (sn *Snapshot) CurrentLocators(s *read.Spec) (locators [][]byte) {
	for _, l := range s.Locators {
		if len(l) <= keys.RowOffset || !IsRowKey(l) {
			continue
		}
		id := ShardOfKey(l)
		if sh, ok := sn.View.CurrentShard(id); ok && id.Table == s.Table.Storage() && sh.State.Live() && !id.Index() {
			locators = append(locators, append(keys.AppendRowPrefix(nil, sh.Group, sh.ID), l[keys.RowOffset:]...))
		}
	}
	slices.SortFunc(locators, bytes.Compare)
	return slices.CompactFunc(locators, bytes.Equal)
}

// lookUpLocators makes units of sorted locators. The rows of many share a morsel.
func (sn *Snapshot) lookUpLocators(ctx context.Context, sc *Scan, locators [][]byte) error {
	var shards []schema.Shard
	for i, l := range locators {
		if i == 0 || !bytes.HasPrefix(l, locators[i-1][:keys.RowOffset]) {
			shards = append(shards, schema.Shard{ID: ShardOfKey(l), Group: schema.GroupID(binary.BigEndian.Uint32(l))})
		}
	}
	sc.kept, sc.wholeKeys = len(shards), true
	for part := range slices.Chunk(locators, keysPerUnit) {
		sc.units = append(sc.units, read.Unit{First: ShardOfKey(part[0]), Last: ShardOfKey(part[len(part)-1]), Count: len(part), Keys: part})
	}
	return sn.readFrom(ctx, sc, shards)
}

// keyHomes finds the shards of many whole keys of a regular table, and remembers the shard of each partition.
type keyHomes struct {
	layout *layout.Layout
	view   *cluster.View
	shards [][]schema.Shard // by partition
	hashed []byte
}

// only returns the one shard that can have the row of a key, or nil if the key has to be looked up to tell.
func (h *keyHomes) only(key []vector.Datum) (shard []schema.Shard) {
	tbl := h.layout.Table
	if tbl.Sliced() || h.layout.KeyCheck != layout.InRowPlace {
		return nil
	}
	partition := uint16(0)
	if tbl.Partitions > 1 {
		h.hashed = h.hashed[:0]
		for _, o := range h.layout.Hashed {
			h.hashed = keys.AppendNullable(h.hashed, tbl.Columns[o].Type, key[slices.Index(tbl.Key, o)])
		}
		partition = h.layout.PartitionOf(h.hashed)
	}
	if h.shards == nil {
		h.shards = make([][]schema.Shard, max(tbl.Partitions, 1))
	}
	if shard = h.shards[partition]; shard != nil {
		return shard
	}
	if all := h.view.Slice(tbl.Storage(), 0, partition); len(all) == 1 && all[0].State.Live() {
		h.shards[partition] = all
	}
	return h.shards[partition]
}
