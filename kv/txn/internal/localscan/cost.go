package localscan

import (
	"errors"
	"math"
	"slices"
	"sort"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/colscan"
	"github.com/dejaq/fasti/kv/scan/packedindex"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// This file decides whether an index or a list of keys costs less than reading all rows.

// MaxUnits bounds the units of a scan through an index; with more, all rows are read.
const MaxUnits = 1 << 16

// countedShards is up to how many shards their rows are counted before rows are looked up
// by their keys: a table with more is large.
const countedShards = 64

// shortKeyList is how many whole keys are looked up even in a small table. Reading that table would
// cost more than its rows suggest, because each row is compared with every parameter of the list.
const shortKeyList = 256

// versionedShare: a scan of a regular table mostly decodes row versions, which takes this many times
// as long as reading the packed rows that Env.LookupRows counts.
const versionedShare = 5

// LookupCost returns how many rows a scan could read in the time that it takes to look up all KeyRanges.
func (e *Env) LookupCost(s *read.Spec) int64 {
	cost := int64(len(s.KeyRanges)) * e.LookupRows
	if !s.Table.Sliced() {
		return cost / versionedShare
	}
	return cost
}

// worthWholeKeys reports whether looking up a list of whole keys costs less than reading all rows.
func (sn *Snapshot) worthWholeKeys(s *read.Spec) bool {
	return len(s.KeyRanges) <= shortKeyList || sn.View.ShardCount(s.Table.Storage()) > countedShards ||
		sn.Env.LookupCost(s) <= sn.rowsIn(sn.View.Shards(s.Table.Storage(), math.MinInt64, math.MaxInt64, true))
}

const (
	// prefixLookups is how many lookups of a whole key take as long as reading the rows of one key prefix
	// in one shard, which needs a seek in every level of the store. Obtained empirically.
	prefixLookups = 8
	// fewShards is the number of shards in which a wide range of keys is read from parts. For more, the
	// segments are faster.
	fewShards = 4
	// shortRangeRows is how many rows a range of keys can have in one shard and still be read row by row.
	// The bounds of a segment's row groups find a longer range as quickly.
	shortRangeRows = 2048
)

// worthRanges reports whether the seeks for the KeyRanges of a scan cost less than reading the shards in
// which they may lie. isShort says that the ranges are known to have few rows.
func (sn *Snapshot) worthRanges(sc *Scan, found *seeks) (worth, isShort bool, err error) {
	s, count := &sc.spec, int64(len(found.all))
	// This is the scan that would take the place of the seeks.
	plain := &Scan{spec: *s, codec: sc.codec, own: sc.own}
	plain.spec.KeyRanges = nil
	hasSegments := len(s.Key) == 0 && !slices.Contains(s.Columns, read.Locator)
	switch isWide := len(s.KeyRanges[0].Equal) == 0; {
	case found.areTooMany:
		return false, false, nil
	case s.Table.Sliced() && hasSegments && len(s.Leads) > 0 && count > shortKeyList && sn.isInSegment(plain, found.shards[(len(found.shards)-1)/2]):
		// A segment finds many series faster than seeks do. Without one, the scan might read all rows.
		return false, false, nil
	case s.Table.Sliced() && hasSegments && isWide && len(found.shards) > fewShards:
		if count > shortKeyList || sn.readsSlicesFromSegments(plain, found.shards) {
			return false, false, nil
		}
		// Without segments nothing else would skip the rows outside a short range.
		isLong, err := sn.hasLongRanges(sc, found, found.all)
		return !isLong, false, err
	case count > shortKeyList:
		cost, rows := count*sn.Env.LookupRows, sn.rowsIn(found.shards)
		if !s.Table.Sliced() {
			cost /= versionedShare
		}
		worth = cost <= rows || len(sc.own) > 0 // the counts lack the transaction's own rows
		return worth && (cost*prefixLookups*segmentShare <= rows || !sn.readsSegments(plain, found.shards)), true, nil
	case s.Table.Sliced() || !hasSegments || count == 0 || !slices.ContainsFunc(s.KeyRanges, func(r read.IndexRange) bool { return r.IsBounded() }):
		return true, false, nil
	}
	// A regular table hashes its rows to its shards, so one shard shows how long the ranges are.
	first := found.all[0].shard
	if len(sc.own) == 0 && sn.rowsIn(found.shards[first:first+1]) < shortRangeRows {
		return true, true, nil
	}
	if s.Order.Wanted > 0 && sn.segmentOf(s.Table, found.shards[first]) == nil {
		// Counting would read more keys than the caller wants. The ranges may be long all the same, and
		// their scans must then run in parallel and earn the table a segment.
		return true, false, nil
	}
	end := sort.Search(len(found.all), func(i int) bool { return found.all[i].shard > first })
	if isLong, err := sn.hasLongRanges(sc, found, found.all[:end]); isLong || err != nil {
		return sn.segmentOf(s.Table, found.shards[first]) == nil, false, err
	}
	return true, true, nil
}

// hasLongRanges reports whether some of the seeks of a scan find at least shortRangeRows keys together.
func (sn *Snapshot) hasLongRanges(sc *Scan, found *seeks, some []seek) (bool, error) {
	rows := 0
	for _, at := range some {
		u := found.unit(at)
		if err := sn.countEntries(sc, &u, func() bool { rows++; return rows < shortRangeRows }); err != nil || rows >= shortRangeRows {
			return true, err
		}
	}
	return false, nil
}

// segmentOf returns the header of a shard's segment, or nil. The lookups need no segment, so a damaged
// one is no error.
func (sn *Snapshot) segmentOf(t *schema.Table, sh schema.Shard) *segment.Header {
	h, err := segment.Find(sn.Env.Data.Reader(), segment.ID{Group: sh.Group, Table: t.Storage(), Block: segment.Block(t, sh.ID.Start)})
	if err != nil {
		return nil
	}
	return h
}

// readsSegments reports whether a scan of all rows would find those of a regular table's shards in segments.
func (sn *Snapshot) readsSegments(sc *Scan, shards []schema.Shard) bool {
	t := sc.spec.Table
	return !t.Sliced() && len(sc.own) == 0 && colscan.Serves(&sc.spec, sc.codec) &&
		!slices.ContainsFunc(shards, func(sh schema.Shard) bool { return !sn.isInSegment(sc, sh) })
}

// isInSegment reports whether a segment has the rows of a shard that a scan sees, with all wanted columns.
func (sn *Snapshot) isInSegment(sc *Scan, sh schema.Shard) bool {
	t, g := sc.spec.Table, sn.Env.Host.Group(sh.Group)
	h := sn.segmentOf(t, sh)
	if g == nil || h == nil {
		return false
	}
	st, _ := g.Shard(sh.ID)
	seen := copies.SeenAt(st.LastTS, sn.At)
	if seen.Copy(st.LastTS) == copies.TooNew || !colscan.HasColumns(h, sc.codec, t, sc.spec.Columns) {
		return false
	}
	// The changes of a packed shard are laid over its segment.
	return st.Rows == 0 || slices.ContainsFunc(h.Shards, func(in segment.Shard) bool {
		return in.ID == sh.ID && (seen.Segment(&in) == copies.Current || sc.codec.Packs())
	})
}

// rowsIn returns how many rows shards have.
func (sn *Snapshot) rowsIn(shards []schema.Shard) (rows int64) {
	for _, sh := range shards {
		if g := sn.Env.Host.Group(sh.Group); g != nil {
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
	// fewSeeks take about half a millisecond. So little is not worth the risk of reading a whole table.
	fewSeeks = 512
	// coveredShare: an entry that has all columns is read in this part of the time in which a
	// row is looked up. Obtained empirically.
	coveredShare = 4
	// segmentShare is how many times faster a regular table is scanned if its segments are current. The
	// lookups through an index still read row versions. Obtained from TPC-H's queries 17 and 19.
	segmentShare = 24
)

// worthSeeks reports whether a scan through an index can afford to begin. Each seek takes time even if
// it finds no entry, which dominates where shards have a row or two.
func (sn *Snapshot) worthSeeks(sc *Scan, found *seeks, set *ShardSet) bool {
	count := int64(len(found.all))
	// The counts lack the transaction's own rows, of which there may be many.
	if found.areTooMany || count <= fewSeeks || len(sc.own) > 0 {
		return !found.areTooMany
	}
	shards := set.all()
	cost, rows := count*sn.Env.LookupRows, sn.rowsIn(shards)
	return cost <= rows && (cost*segmentShare <= rows || !isOnColumns(sc.index.index.Index) || !sn.readsSlicesFromSegments(sc, shards))
}

// isOnColumns reports whether a scan can test the conditions of an index without computing its expressions.
func isOnColumns(x *schema.Index) bool {
	return !x.Inverted && x.Predicate == "" && !slices.ContainsFunc(x.Keys, func(k schema.IndexKey) bool { return k.Column < 0 })
}

// readsSlicesFromSegments reports whether a scan of all rows would find most of those of a time-partitioned
// table's shards in segments. It looks at a few shards, because each answer costs a seek.
func (sn *Snapshot) readsSlicesFromSegments(sc *Scan, shards []schema.Shard) bool {
	if !sc.spec.Table.Sliced() || slices.Contains(sc.spec.Columns, read.Locator) {
		return false
	}
	const samples = 3
	for i := range samples {
		if !sn.isInSegment(sc, shards[(2*i+1)*len(shards)/(2*samples)]) {
			return false
		}
	}
	return true
}

// worthEntries tells whether reading the entries in the units of a scan, and the rows that they name, costs
// less than reading all rows of its shards: a join or a list may ask for nearly all.
func (sn *Snapshot) worthEntries(sc *Scan, set *ShardSet) (worth bool, err error) {
	if sc.index.index.Inverted {
		return sn.worthTerms(sc, set.all())
	}
	x, units, cost := sc.index.index, int64(len(sc.units)), 2*sn.Env.LookupRows // of an entry and its row
	if sc.index.cover != nil {
		cost /= coveredShare
		// A queue is not packed, and even its entries for all rows are read faster than the rows themselves.
		if _, isQueue := sc.spec.Table.Due(); isQueue && slices.Contains(sc.spec.Columns, read.Locator) {
			return true, nil
		}
	}
	if n := len(sc.spec.Ranges); n < sampledEntries && x.Unique && len(sc.spec.Ranges[0].Equal) == len(x.Fields) {
		sc.index.work = int64(n) * cost // as many rows at most
		return true, nil
	}
	samples := min(units, sampledUnits)
	if t := sc.spec.Table; !t.Sliced() && len(t.PartitionBy) == 0 {
		// A hash of the primary key spreads the entries of a range evenly, so one shard speaks for all.
		samples = min(samples, int64(len(sc.spec.Ranges)))
	}
	entries, rows := int64(0), int64(-1)
	worth = true
	// Segments gain nothing over entries that have all columns. Nor do they speed up the expressions
	// of an index, which a scan would have to compute for every row.
	maySpeedUp := sc.index.cover == nil && isOnColumns(x.Index)
	look := func() {
		if all := entries * units / samples; all >= sampledEntries {
			shards := set.all()
			if rows < 0 {
				rows = sn.rowsIn(shards)
			}
			// Reading the segments' headers takes time, so it waits until they can change the decision.
			if maySpeedUp && all*cost <= rows && all*cost*segmentShare > rows {
				if maySpeedUp = false; sn.readsSegments(sc, shards) || x.Keys[0].Column == sc.spec.Table.Time && sn.readsSlicesFromSegments(sc, shards) {
					cost *= segmentShare
				}
			}
			// A search in the sorted rows finds so many rows of a series faster than their entries do.
			if all*cost > rows || len(sc.spec.Leads) > 0 && sc.spec.Table.RepeatsOrder(x.Index) {
				worth = false
			}
		}
	}
	for i := int64(0); i < samples && worth && err == nil; i++ {
		err = sn.countEntries(sc, &sc.units[(2*i+1)*units/(2*samples)], func() bool {
			if entries++; entries%sampledEntries == 0 {
				look()
			}
			return worth
		})
	}
	if worth && samples > 0 {
		look()
		sc.index.work = entries*units/samples*cost + units*sn.Env.LookupRows
	}
	return worth, err
}

// countEntries calls count for each entry of a unit, until it returns false.
func (sn *Snapshot) countEntries(sc *Scan, u *read.Unit, count func() bool) error {
	rows := sn.Env.Host.Rows()
	if sc.index != nil && packedindex.CanPack(sc.spec.Table, sc.index.index.Index) && rows.MayBeMarked(u.Group, u.First) {
		// The stored entries of a marked shard are too few to matter.
		if listed, isMarked, err := sn.estimateListed(sc, u); isMarked || err != nil {
			for listed > 0 && count() {
				listed--
			}
			return err
		}
	}
	return rows.CountEntries(sc.codec, sc.at, u.Group, u.First, u.From, u.To, count)
}

// estimateListed returns about how many entries a unit has, if its shard is marked (package packedindex).
func (sn *Snapshot) estimateListed(sc *Scan, u *read.Unit) (entries int64, isMarked bool, err error) {
	pages, err := packedindex.OpenPages(sn.Env.Data.Reader())
	if err != nil {
		return 0, false, err
	}
	defer func() { err = errors.Join(err, pages.Close()) }()
	rows := sn.rowsIn([]schema.Shard{{ID: u.First, Group: u.Group}})
	// With an eighth of the rows, a scan has long been the better choice.
	entries, state, err := pages.Estimate(sc.spec.Index, u.From, u.To, max(rows/8, sampledEntries))
	if state.IsMarked && state.Listed == 0 {
		// The cursor will read all rows, which takes as long as some entries with their lookups.
		entries = rows / max(sn.Env.LookupRows/coveredShare, 1) / int64(len(sc.spec.Ranges))
	}
	return entries, state.IsMarked, err
}

// worthTerms is worthEntries for an inverted index. It takes a rare term of each range for an
// estimate of the range's rows, and counts that in a sample of the shards. If a range has no rare term, it
// counts the rows that have all its terms.
func (sn *Snapshot) worthTerms(sc *Scan, shards []schema.Shard) (bool, error) {
	units, rows, cost := int64(len(sc.units)), sn.rowsIn(shards), sn.Env.LookupRows
	if seeks := units * int64(len(sc.spec.Ranges)); seeks > sampledEntries && len(sc.own) == 0 && seeks*cost > rows {
		return false, nil
	}
	samples := min(units, sampledUnits)
	if samples == 0 || cost <= 0 {
		return true, nil
	}
	budget := max(rows/(2*cost), sampledEntries) * samples / units
	// Reading an entry takes about as long as testing a row, and the scan will read the entries again.
	moves := rows / 3 / units / int64(len(sc.spec.Ranges))
	left := samples * int64(len(sc.spec.Ranges))
	for i := range samples {
		u := sc.units[(2*i+1)*units/(2*samples)]
		for _, r := range sc.spec.Ranges {
			rarest, err := sn.countRareTerm(sc, u, r.Equal, budget+1)
			// An estimate beyond the range's share of the budget would leave too little for the other ranges.
			if err == nil && len(r.Equal) > 1 && rarest > budget/left {
				rarest, err = sn.countCommonRows(sc, &u, r.Equal, rarest, moves)
			}
			left--
			if budget -= rarest; err != nil || budget < 0 {
				return false, err
			}
		}
	}
	return true, nil
}

// countRareTerm returns the number of entries of one of the rarest terms in a unit, or else most. It
// counts in rounds with growing limits, so that a frequent term costs little more than a rare one.
func (sn *Snapshot) countRareTerm(sc *Scan, u read.Unit, terms []vector.Datum, most int64) (int64, error) {
	const growth = 4
	limit := most
	if len(terms) > 1 {
		// Each range may overestimate by this much, so all together must stay within the budget.
		limit = max(1, min(rareTerm, most/int64(len(sc.spec.Ranges))))
	}
	for ; ; limit = min(growth*limit, most) {
		for _, term := range terms {
			u.From, u.To = keys.Bounds(termPrefix(sc.index.index, &u, term))
			if entries, err := sn.countTerm(sc, &u, limit); err != nil || entries < limit {
				return entries, err
			}
		}
		if limit == most {
			return most, nil
		}
	}
}
