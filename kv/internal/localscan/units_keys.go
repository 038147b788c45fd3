package localscan

import (
	"bytes"
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// keysPerUnit is how many whole keys a Reader looks up at a time.
const keysPerUnit = 1024

// lookUp makes units of the rows that have one of KeyIn.
func (sn *Snapshot) lookUp(ctx context.Context, sc *Scan) error {
	sc.spec.KeyLo, sc.spec.KeyHi = nil, nil // they are of the column that KeyIn fixes
	if len(sc.spec.Key)+1 == len(sc.spec.Table.Key) {
		return sn.lookUpWholeKeys(ctx, sc)
	}
	kept := make(map[schema.ShardID]struct{})
	key := sc.spec.Key
	sc.units = slices.Grow(sc.units, len(sc.spec.KeyIn))
	for _, v := range sc.spec.KeyIn {
		sc.spec.Key = append(key[:len(key):len(key)], v)
		shards, err := sn.keep(ctx, sc)
		if err != nil {
			return err
		}
		if err := sn.readFrom(ctx, sc, shards); err != nil {
			return err
		}
		for _, sh := range shards {
			kept[sh.ID] = struct{}{}
		}
		sc.addUnits(shards, 1, 1)
	}
	sc.kept = len(kept)
	// Neighbours share blocks of the store.
	slices.SortFunc(sc.units, func(a, b read.Unit) int { return bytes.Compare(a.From, b.From) })
	sc.lookedUp = sc.joinBusyRanges() && sn.Scope == nil
	return nil
}

// joinBusyRanges joins the units whose shards are in the directory, and reports whether that were all.
// In a queue with the key (id, created), each of those ranges has one row, which is not worth a morsel.
func (s *Scan) joinBusyRanges() bool {
	var busy []read.Unit
	var shard schema.ShardID
	inDirectory, unwritten := false, false
	s.units = slices.DeleteFunc(s.units, func(u read.Unit) bool {
		if g := s.env.Host.Group(u.Group); u.First != shard {
			if shard, inDirectory, unwritten = u.First, false, false; g != nil {
				st, ok := g.Shard(shard)
				inDirectory, unwritten = g.InDirectory(shard), ok && st.LastTS == 0 && s.own[u.Group] == nil
			}
		}
		if inDirectory {
			busy = append(slices.Grow(busy, len(s.units)-len(busy)), u)
		}
		return inDirectory || unwritten
	})
	all := len(s.units) == 0
	for part := range slices.Chunk(busy, keysPerUnit) {
		s.units = append(s.units, read.Unit{First: part[0].First, Last: part[len(part)-1].Last, Count: len(part), Ranges: part})
	}
	return all
}

// lookUpWholeKeys is lookUp where KeyIn completes the primary key. Each key then has one locator,
// and the rows of many keys share a morsel.
func (sn *Snapshot) lookUpWholeKeys(ctx context.Context, sc *Scan) error {
	s := &sc.spec
	if sn.Scope != nil {
		return errKeysInScope
	}
	sp := layout.Of(s.Table)
	s.Key = append(slices.Clip(s.Key), vector.Datum{})
	locators := make([][]byte, 0, len(s.KeyIn))
	arena := make([]byte, 0, len(s.KeyIn)*(keys.RowOffset+24))
	var shards []schema.Shard
	seen := make(map[schema.ShardID]struct{})
	homes := keyHomes{layout: &sp, view: sn.View}
	for _, v := range s.KeyIn {
		s.Key[len(s.Key)-1] = v
		found, known := homes.only(s.Key)
		if found == nil {
			var err error
			if found, err = sn.shardOfRow(ctx, s, sc.codec, &sp, sc.own); err != nil {
				return err
			}
		}
		for i := range found {
			sh, from := &found[i], len(arena)
			arena = sc.codec.AppendKeyPrefix(keys.AppendRowPrefix(arena, sh.Group, sh.ID), s.Key)
			locators = append(locators, slices.Clip(arena[from:]))
			if known {
				continue
			}
			if _, ok := seen[sh.ID]; !ok {
				seen[sh.ID], shards = struct{}{}, append(shards, *sh)
			}
		}
	}
	sc.kept, sc.lookedUp, sc.wholeKeys = len(shards), true, true
	slices.SortFunc(locators, bytes.Compare) // neighbours share blocks of the store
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

// only returns the one shard that can have the row of a key, and whether it has returned that shard
// before. It returns nil if the key has to be looked up to tell.
func (h *keyHomes) only(key []vector.Datum) (shard []schema.Shard, known bool) {
	tbl := h.layout.Table
	if tbl.Sliced() || h.layout.KeyCheck != layout.InRowPlace {
		return nil, false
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
		return shard, true
	}
	if all := h.view.Slice(tbl.Storage(), 0, partition); len(all) == 1 && all[0].State.Live() {
		h.shards[partition] = all
	}
	return h.shards[partition], false
}
