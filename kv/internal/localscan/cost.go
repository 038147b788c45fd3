package localscan

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/directory"
	"github.com/dejaq/fasti/kv/internal/colscan"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/segment"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/vector"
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

// LookupCost returns how many rows a scan could read in the time that it takes to look up all of KeyIn.
func (e *Env) LookupCost(s *read.Spec) int64 {
	cost := int64(len(s.KeyIn)) * e.LookupRows
	if !s.Table.Sliced() && len(s.Key)+1 == len(s.Table.Key) {
		return cost / versionedShare
	}
	return cost
}

// worthLookup reports whether looking up each of KeyIn costs less than reading all rows.
func (sn *Snapshot) worthLookup(sc *Scan) bool {
	s := &sc.spec
	if len(s.Key)+1 == len(s.Table.Key) && len(s.KeyIn) <= shortKeyList {
		return true
	}
	if s.Table.Sliced() && len(s.Key)+1 < len(s.Table.Key) {
		// Each value is looked up in each shard. The alternative reads rows one by one, for their locators.
		all := sn.rowShards(s)
		return len(s.KeyIn)*len(all) <= MaxUnits && sn.Env.LookupCost(s)*int64(len(all))/versionedShare <= sn.rowsIn(all)
	}
	shards := 1
	if sn.View.ShardCount(s.Table.Storage()) <= countedShards {
		if sn.Env.LookupCost(s) > sn.rowsIn(sn.View.Shards(s.Table.Storage(), math.MinInt64, math.MaxInt64, true)) {
			return false
		}
	}
	if len(s.Key)+1 < len(s.Table.Key) {
		shards = max(1, sn.View.ShardCount(s.Table.Storage()))
	}
	return len(s.KeyIn)*shards <= MaxUnits && !sn.segmentsBeatPrefixes(sc)
}

// prefixLookups is how many lookups of a whole key take as long as reading the rows of one key prefix
// in one shard, which needs a unit and a seek in every level of the store. Obtained empirically.
const prefixLookups = 8

// segmentsBeatPrefixes reports whether KeyIn lists so many prefixes of a regular table's key that its
// segments are read faster. Such a table usually hashes its whole key, so each prefix is sought in
// every partition.
func (sn *Snapshot) segmentsBeatPrefixes(sc *Scan) bool {
	s, t := &sc.spec, sc.spec.Table
	if t.Sliced() || len(t.Key) < 2 || len(s.Key) > 0 || len(s.KeyIn) <= shortKeyList {
		return false
	}
	all, sought := sn.rowShards(s), sn.PrefixShards(&read.Spec{Table: t, Key: s.KeyIn[:1]})
	return sn.Env.LookupCost(s)*prefixLookups*int64(len(sought)) > sn.rowsIn(all) && sn.readsSegments(sc, all)
}

// readsSegments reports whether a scan of all rows would find those of a regular table's shards in segments.
func (sn *Snapshot) readsSegments(sc *Scan, shards []schema.Shard) bool {
	t := sc.spec.Table
	return !t.Sliced() && len(sc.own) == 0 && colscan.Serves(&sc.spec, sc.codec) &&
		!slices.ContainsFunc(shards, func(sh schema.Shard) bool { return !sn.isInSegment(&sc.spec, sh) })
}

// isInSegment reports whether a segment has the rows of a shard that a scan sees, with all wanted columns.
func (sn *Snapshot) isInSegment(s *read.Spec, sh schema.Shard) bool {
	t, g := s.Table, sn.Env.Host.Group(sh.Group)
	h, err := segment.Find(sn.Env.Data.Reader(), segment.ID{Group: sh.Group, Table: t.Storage(), Block: segment.Block(t, sh.ID.Start)})
	if g == nil || h == nil || err != nil { // the lookups need no segment, so a damaged one is no error
		return false
	}
	st, _ := g.Shard(sh.ID)
	if st.LastTS > sn.At || !colscan.HasColumns(h, t, s.Columns) {
		return false
	}
	return st.Rows == 0 || slices.ContainsFunc(h.Shards, func(in segment.Shard) bool { return in.ID == sh.ID && in.LastTS == st.LastTS })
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
	// coveredShare: an entry that has all columns is read in this part of the time in which a
	// row is looked up. Obtained empirically.
	coveredShare = 4
	// segmentShare is how many times faster a regular table is scanned if its segments are current. The
	// lookups through an index still read row versions. Obtained from TPC-H's queries 17 and 19.
	segmentShare = 12
)

// worthEntries reports whether reading the entries in the units of a scan, and the rows that they
// name, costs less than reading all rows of its shards: a join or a list may ask for nearly all.
func (sn *Snapshot) worthEntries(sc *Scan, shards []schema.Shard) (worth bool, err error) {
	if sc.index.index.Inverted {
		return sn.worthTerms(sc, shards)
	}
	x, units, cost := sc.index.index, int64(len(sc.units)), 2*sn.Env.LookupRows // of an entry and its row
	if sc.index.cover != nil {
		cost /= coveredShare
	}
	if n := len(sc.spec.Ranges); n < sampledEntries && x.Unique && len(sc.spec.Ranges[0].Equal) == len(x.Fields) {
		return true, nil // as many rows at most
	}
	// Each unit costs a seek, even if it has no entry. That dominates where shards have a row or two.
	// The counts lack the transaction's own rows, of which there may be many.
	if units > sampledEntries && len(sc.own) == 0 && units*sn.Env.LookupRows > sn.rowsIn(shards) {
		return false, nil
	}
	samples := min(units, sampledUnits)
	entries, rows := int64(0), int64(-1)
	worth = true
	// Segments gain nothing over entries that have all columns. Nor do they speed up the expressions
	// of an index, which a scan would have to compute for every row.
	maySpeedUp := sc.index.cover == nil && x.Predicate == "" &&
		!slices.ContainsFunc(x.Keys, func(k schema.IndexKey) bool { return k.Column < 0 })
	look := func() {
		if all := entries * units / samples; all >= sampledEntries {
			if rows < 0 {
				rows = sn.rowsIn(shards)
			}
			// Reading the segments' headers takes time, so it waits until they can change the decision.
			if maySpeedUp && all*cost <= rows && all*cost*segmentShare > rows {
				if maySpeedUp = false; sn.readsSegments(sc, shards) {
					cost *= segmentShare
				}
			}
			// A search in the sorted rows finds so many rows of a series faster than their entries do.
			worth = all*cost <= rows && (len(sc.spec.Leads) == 0 || !sc.spec.Table.RepeatsOrder(x.Index))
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
	}
	return worth, err
}

// countEntries calls count for each entry of a unit, until it returns false.
func (sn *Snapshot) countEntries(sc *Scan, u *read.Unit, count func() bool) error {
	if !sn.Env.Host.Directory().Has(directory.ID{Group: u.Group, Shard: u.First}) {
		it, err := sn.Env.Data.NewIter(&store.IterOptions{LowerBound: u.From, UpperBound: u.To})
		if err != nil {
			return err
		}
		for ok := it.First(); ok && count(); {
			ok = it.Next()
		}
		return it.Close()
	}
	s, err := mvcc.NewScanner(sn.Env.Data.Reader(), sc.codec, sc.at, true)
	if err != nil {
		return err
	}
	s.Seek(u.From, u.To, nil)
	for {
		// An error only ends the count. The scan meets it again, and can say what is damaged.
		if _, _, ok, err := s.NextEntry(); err != nil || !ok || !count() {
			return s.Close()
		}
	}
}

// worthTerms is worthEntries for an inverted index. It takes a rare term of each range for an
// estimate of the range's rows, and counts that in a sample of the shards.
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
	for i := range samples {
		u := sc.units[(2*i+1)*units/(2*samples)]
		for _, r := range sc.spec.Ranges {
			rarest, err := sn.countRareTerm(sc, u, r.Equal, budget+1)
			if err != nil {
				return false, err
			}
			if budget -= rarest; budget < 0 {
				return false, nil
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
