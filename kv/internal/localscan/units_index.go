package localscan

import (
	"cmp"
	"context"
	"math"

	"github.com/dejaq/fasti/kv/internal/indexkey"
	"github.com/dejaq/fasti/kv/internal/writebuf"
	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// indexScan is what a scan through an index adds to a Scan.
type indexScan struct {
	index *indexkey.Index
	own   writebuf.Views // entries
	cover []covered      // by column of the scan; nil when rows are needed
	// work is the estimated cost of the scan, in rows of a plain scan. It is 0 if the entries were not counted.
	work int64
	// txn is the statement's, for an entryFilter.
	txn replica.TxnID
}

// useShortestIndex is useIndex for the index of a Spec and its Alternatives. It allows them more and more
// entries, so it counts no index much further than the shortest one.
func (sn *Snapshot) useShortestIndex(ctx context.Context, sc *Scan) (bool, error) {
	s := &sc.spec
	if s.Alternatives == nil || s.Order.By != read.NoOrder || sn.sendsLocators() {
		outcome, err := sn.useIndex(ctx, sc, cmp.Or(int64(s.MostEntries), math.MaxInt64))
		return outcome == isWorth, err
	}
	const growth = 8
	planned, comparisons := s.Index, s.Hints.Comparisons
	searches := append([]read.IndexSearch{{Index: s.Index, Ranges: s.Ranges}}, s.Alternatives...)
	for most := int64(sampledEntries); len(searches) > 0; most *= growth {
		undecided := searches[:0]
		for _, search := range searches {
			s.Index, s.Ranges, s.Hints.Comparisons = search.Index, search.Ranges, nil
			if search.Index == planned { // the comparisons name its keys
				s.Hints.Comparisons = comparisons
			}
			switch outcome, err := sn.useIndex(ctx, sc, most); {
			case err != nil || outcome == isWorth:
				return err == nil, err
			case outcome == hasMore:
				undecided = append(undecided, search)
			}
		}
		searches = undecided
	}
	return false, nil
}

// useIndex turns a scan into one through the index that its Spec names, if that has at most so many entries.
// It does not when the index cannot be used at the statement's timestamp, or when reading all rows costs less.
func (sn *Snapshot) useIndex(ctx context.Context, sc *Scan, most int64) (verdict, error) {
	x, rows, homes, err := sn.IndexShards(&sc.spec)
	if x == nil || err != nil {
		return isNotWorth, err
	}
	tbl := sc.spec.Table
	sp := layout.Of(tbl)
	sc.kept = rows.Count
	sc.index = &indexScan{index: x, txn: sn.Txn}
	if !x.Inverted {
		sc.index.cover = cover(tbl, x.Index, sc.spec.Columns)
	}
	if err := sn.readFrom(ctx, sc, rows.Sample); err != nil {
		return isNotWorth, err
	}
	if err := sn.readFrom(ctx, sc, homes.Sample); err != nil {
		return isNotWorth, err
	}
	if sc.own, err = sn.Owner.OwnWrites(ctx, tbl.Storage()); err != nil {
		return isNotWorth, err
	}
	if sc.index.own, err = sn.Owner.OwnWrites(ctx, tbl.Storage()); err != nil {
		return isNotWorth, err
	}
	sc.index.own.OnlyEntries()
	ranges := indexRanges(x, &sc.spec, &sp)
	if sc.spec.Order.By == read.IndexOrder {
		sc.cutOrderedIndex(ranges, homes)
		return isWorth, nil
	}
	found := sc.findSeeks(ranges, homes.all(), !sn.sendsLocators())
	outcome := isNotWorth
	if sn.sendsLocators() || sn.worthSeeks(sc, &found, &rows) {
		sc.units, outcome = found.appendUnits(sc.units), isWorth
	}
	if outcome == isWorth && !sn.sendsLocators() {
		outcome, err = sn.worthEntries(sc, &rows, most)
	}
	if outcome != isWorth || err != nil {
		sc.index, sc.units = nil, nil
	}
	return outcome, err
}

// cutOrderedIndex makes the windows of a scan in IndexOrder. The units of a window are merged.
func (s *Scan) cutOrderedIndex(ranges []keyRange, homes ShardSet) {
	x, o, t := s.index.index, s.spec.Order, s.spec.Table
	lead := o.Skip // the first key in which rows differ
	if all := s.spec.Ranges; len(all) > 0 {
		first, last := all[0].Equal, all[len(all)-1].Equal
		for shared := 0; shared < min(len(first), len(last)) && first[shared] == last[shared]; shared++ {
			lead = max(lead, shared+1)
		}
	}
	s.windows = []int{}
	cut := func(homes []schema.Shard) {
		found := s.findSeeks(ranges, homes, false)
		s.units = found.appendUnits(s.units)
	}
	switch {
	case t.Sliced() && lead < len(x.Fields) && x.Fields[lead].Column == t.Time && x.Placement != indexkey.Hashed:
		k := x.Fields[lead].Order
		s.cutSlices(homes, k.Desc != o.Desc, k.NullsFirst != o.Desc, cut)
	case o.Skip == 0:
		s.cutRangeByRange(ranges, homes.all())
	default:
		s.addWindow(func() { cut(homes.all()) })
	}
}

// cutRangeByRange gives each range a window, when a Reader comes to it.
func (s *Scan) cutRangeByRange(ranges []keyRange, shards []schema.Shard) {
	s.windows = []int{}
	var later *seeks // the rest of a range that has been divided
	// The Bloom filters are tested only for the part whose turn has come, because most scans need no other.
	add := func(part *seeks) {
		if s.spec.Order.Groups == 0 {
			later = part.divide(s.spec.Order.Desc)
		}
		part.keep((*summary).mayHave)
		s.addWindow(func() { s.units = part.appendUnits(s.units) })
	}
	s.cutNext = func() bool {
		if later != nil {
			add(later)
			return true
		}
		if len(ranges) == 0 {
			return false
		}
		next := ranges[:1]
		if s.spec.Order.Desc {
			next, ranges = ranges[len(ranges)-1:], ranges[:len(ranges)-1]
		} else {
			ranges = ranges[1:]
		}
		add(new(s.findSeeksBy((*summary).meets, next, shards, false)))
		return true
	}
}
