package txn

import (
	"bytes"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/directory"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// countedShards is up to how many shards their rows are counted before rows are looked up
// by their keys: a table with more is large.
const countedShards = 64

// shortKeyList is how many whole keys are looked up even in a small table. Reading that table would
// cost more than its rows suggest, because each row is compared with every parameter of the list.
const shortKeyList = 256

// keysPerUnit is how many whole keys a Reader looks up at a time.
const keysPerUnit = 1024

// versionedShare: a scan of a regular table mostly decodes row versions, which takes this many times
// as long as reading the packed rows that Options.lookupRows counts.
const versionedShare = 5

// lookupCost returns how many rows a scan could read in the time that it takes to look up all of KeyIn.
func (db *DB) lookupCost(s *Spec) int64 {
	cost := int64(len(s.KeyIn)) * db.opts.lookupRows
	if !s.Table.Sliced() && len(s.Key)+1 == len(s.Table.Key) {
		return cost / versionedShare
	}
	return cost
}

// worthLookup reports whether looking up each of KeyIn costs less than reading all rows.
func (t *Txn) worthLookup(sc *Scan) bool {
	s := &sc.spec
	if len(s.Key)+1 == len(s.Table.Key) && len(s.KeyIn) <= shortKeyList {
		return true
	}
	if s.Table.Sliced() && len(s.Key)+1 < len(s.Table.Key) {
		// Each value is looked up in each shard. The alternative reads rows one by one, for their locators.
		all := t.rowShards(s)
		return len(s.KeyIn)*len(all) <= maxUnits && t.db.lookupCost(s)*int64(len(all))/versionedShare <= t.rowsIn(all)
	}
	shards := 1
	if all := t.view.Shards(s.Table.Storage(), math.MinInt64, math.MaxInt64, true); len(all) <= countedShards {
		if t.db.lookupCost(s) > t.rowsIn(all) {
			return false
		}
	}
	if len(s.Key)+1 < len(s.Table.Key) {
		shards = max(1, t.view.ShardCount(s.Table.Storage()))
	}
	return len(s.KeyIn)*shards <= maxUnits
}

// rowsIn returns how many rows shards have.
func (t *Txn) rowsIn(shards []schema.Shard) (rows int64) {
	for _, sh := range shards {
		if g := t.db.opts.Host.Group(sh.Group); g != nil {
			st, _ := g.Shard(sh.ID)
			rows += st.Rows
		}
	}
	return rows
}

const (
	// sampledUnits is in how many units of a scan through an index entries are counted, and
	// sampledEntries how many of them are too few for a look at the rows of the table.
	sampledUnits, sampledEntries = 8, 256
	// coveredShare: an entry that has all columns is read in this part of the time in which a
	// row is looked up. Obtained empirically.
	coveredShare = 4
)

// worthEntries reports whether reading the entries in the units of a scan, and the rows that they
// name, costs less than reading all rows of its shards: a join or a list may ask for nearly all.
func (t *Txn) worthEntries(sc *Scan, shards []schema.Shard) (worth bool, err error) {
	if sc.index.index.Inverted {
		return t.worthTerms(sc, shards)
	}
	x, units, cost := sc.index.index, int64(len(sc.units)), 2*t.db.opts.lookupRows // of an entry and its row
	if sc.index.cover != nil {
		cost /= coveredShare
	}
	if n := len(sc.spec.Ranges); n < sampledEntries && x.Unique && len(sc.spec.Ranges[0].Equal) == len(x.keys) {
		return true, nil // as many rows at most
	}
	// Each unit costs a seek, even if it has no entry. That dominates where shards have a row or two.
	// The counts lack the transaction's own rows, of which there may be many.
	if units > sampledEntries && len(sc.own) == 0 && units*t.db.opts.lookupRows > t.rowsIn(shards) {
		return false, nil
	}
	samples := min(units, sampledUnits)
	entries, rows := int64(0), int64(-1)
	worth = true
	look := func() {
		if all := entries * units / samples; all >= sampledEntries {
			if rows < 0 {
				rows = t.rowsIn(shards)
			}
			// A search in the sorted rows finds so many rows of a series faster than their entries do.
			worth = all*cost <= rows && (len(sc.spec.Leads) == 0 || !sc.spec.Table.RepeatsOrder(x.Index))
		}
	}
	for i := int64(0); i < samples && worth && err == nil; i++ {
		err = t.countEntries(sc, &sc.units[(2*i+1)*units/(2*samples)], func() bool {
			if entries++; entries%sampledEntries == 0 {
				look()
			}
			return worth
		})
	}
	if worth && samples > 0 {
		look()
	}
	return worth, err
}

// countEntries calls count for each entry of a unit, until it returns false.
func (t *Txn) countEntries(sc *Scan, u *unit, count func() bool) error {
	if !t.db.directory().Has(directory.ID{Group: u.group, Shard: u.first}) {
		it, err := t.db.opts.Data.NewIter(&store.IterOptions{LowerBound: u.from, UpperBound: u.to})
		if err != nil {
			return err
		}
		for ok := it.First(); ok && count(); {
			ok = it.Next()
		}
		return it.Close()
	}
	s, err := mvcc.NewScanner(t.db.opts.Data.Reader(), sc.codec, sc.at, true)
	if err != nil {
		return err
	}
	s.Seek(u.from, u.to, nil)
	for {
		// An error only ends the count. The scan meets it again, and can say what is damaged.
		if _, _, ok, err := s.NextEntry(); err != nil || !ok || !count() {
			return s.Close()
		}
	}
}

// lookUp makes units of the rows that have one of KeyIn.
func (t *Txn) lookUp(ctx context.Context, sc *Scan) error {
	sc.spec.KeyLo, sc.spec.KeyHi = nil, nil // they are of the column that KeyIn fixes
	if len(sc.spec.Key)+1 == len(sc.spec.Table.Key) {
		return t.lookUpWholeKeys(ctx, sc)
	}
	kept := make(map[schema.ShardID]struct{})
	key := sc.spec.Key
	sc.units = slices.Grow(sc.units, len(sc.spec.KeyIn))
	for _, v := range sc.spec.KeyIn {
		sc.spec.Key = append(key[:len(key):len(key)], v)
		shards, err := t.keep(ctx, sc)
		if err != nil {
			return err
		}
		if err := t.readFrom(ctx, sc, shards); err != nil {
			return err
		}
		for _, sh := range shards {
			kept[sh.ID] = struct{}{}
		}
		sc.addUnits(shards, 1, 1)
	}
	sc.kept = len(kept)
	// Neighbours share blocks of the store.
	slices.SortFunc(sc.units, func(a, b unit) int { return bytes.Compare(a.from, b.from) })
	sc.lookedUp = sc.joinBusyRanges() && t.visit == nil
	return nil
}

// joinBusyRanges joins the units whose shards are in the directory, and reports whether that were all.
// In a queue with the key (id, created), each of those ranges has one row, which is not worth a morsel.
func (s *Scan) joinBusyRanges() bool {
	var busy []unit
	var shard schema.ShardID
	inDirectory, unwritten := false, false
	s.units = slices.DeleteFunc(s.units, func(u unit) bool {
		if g := s.db.opts.Host.Group(u.group); u.first != shard {
			if shard, inDirectory, unwritten = u.first, false, false; g != nil {
				st, ok := g.Shard(shard)
				inDirectory, unwritten = g.InDirectory(shard), ok && st.LastTS == 0 && s.own[u.group] == nil
			}
		}
		if inDirectory {
			busy = append(slices.Grow(busy, len(s.units)-len(busy)), u)
		}
		return inDirectory || unwritten
	})
	all := len(s.units) == 0
	for part := range slices.Chunk(busy, keysPerUnit) {
		s.units = append(s.units, unit{first: part[0].first, last: part[len(part)-1].last, count: len(part), ranges: part})
	}
	return all
}

// fillByRanges appends the rows of the unit's next ranges to the morsel; more is false at the unit's end.
func (r *Reader) fillByRanges() (more bool, err error) {
	for ; len(r.ranges) > 0; r.ranges = r.ranges[1:] {
		if u := &r.ranges[0]; !r.inRange {
			own, err := r.scan.own[u.group].overlay(&r.scan.cache, r.scan.snap, u.first, u.last, u.from, u.to)
			if err != nil {
				return false, err
			}
			r.rows.Seek(u.from, u.to, own)
		}
		if r.inRange, err = r.rows.Fill(&r.m.rows); r.inRange || err != nil {
			return true, err
		}
	}
	return false, nil
}

// lookUpWholeKeys is lookUp where KeyIn completes the primary key. Each key then has one locator,
// and the rows of many keys share a morsel.
func (t *Txn) lookUpWholeKeys(ctx context.Context, sc *Scan) error {
	s := &sc.spec
	if t.visit != nil {
		return errors.New("txn: a lookup of whole keys cannot be divided among nodes")
	}
	sp := layout.Of(s.Table)
	s.Key = append(slices.Clip(s.Key), vector.Datum{})
	locators := make([][]byte, 0, len(s.KeyIn))
	arena := make([]byte, 0, len(s.KeyIn)*(keys.RowOffset+24))
	var shards []schema.Shard
	seen := make(map[schema.ShardID]struct{})
	homes := keyHomes{layout: &sp, view: t.view}
	for _, v := range s.KeyIn {
		s.Key[len(s.Key)-1] = v
		found, known := homes.only(s.Key)
		if found == nil {
			var err error
			if found, err = t.keepHome(ctx, sc, &sp); err != nil {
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
	sc.kept, sc.lookedUp = len(shards), true
	slices.SortFunc(locators, bytes.Compare) // neighbours share blocks of the store
	for part := range slices.Chunk(locators, keysPerUnit) {
		sc.units = append(sc.units, unit{first: shardOfKey(part[0]), last: shardOfKey(part[len(part)-1]), count: len(part), keys: part})
	}
	return t.readFrom(ctx, sc, shards)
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

// LookedUp reports whether the scan returns only rows that have one of Spec.KeyIn, so that the
// caller need not test that again.
func (s *Scan) LookedUp() bool { return s.lookedUp }

// fillByKeys appends the rows of the unit's next keys to the morsel; more is false at the unit's end.
func (r *Reader) fillByKeys() (more bool, err error) {
	for i := 0; len(r.keys) > 0 && !r.m.rows.Full(); i, r.keys = i+1, r.keys[1:] {
		if i%prefetchRows == 0 {
			r.scan.db.directory().Prefetch(r.keys[:min(prefetchRows, len(r.keys))])
		}
		if err := r.addRow(r.keys[0]); err != nil {
			return false, err
		}
	}
	return len(r.keys) > 0, nil
}
