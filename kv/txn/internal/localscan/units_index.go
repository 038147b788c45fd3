package localscan

import (
	"context"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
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

// useIndex turns a scan into one through the index that its Spec names.
// It does not when the index cannot be used at the statement's timestamp, or when reading all rows costs less.
func (sn *Snapshot) useIndex(ctx context.Context, sc *Scan) (bool, error) {
	x, rows, homes, err := sn.IndexShards(&sc.spec)
	if x == nil || err != nil {
		return false, err
	}
	tbl := sc.spec.Table
	sp := layout.Of(tbl)
	sc.kept = rows.Count
	sc.index = &indexScan{index: x, txn: sn.Txn}
	if !x.Inverted {
		sc.index.cover = cover(tbl, x.Index, sc.spec.Columns)
	}
	if err := sn.readFrom(ctx, sc, rows.Sample); err != nil {
		return false, err
	}
	if err := sn.readFrom(ctx, sc, homes.Sample); err != nil {
		return false, err
	}
	if sc.own, err = sn.Owner.OwnWrites(ctx, tbl.Storage()); err != nil {
		return false, err
	}
	if sc.index.own, err = sn.Owner.OwnWrites(ctx, tbl.Storage()); err != nil {
		return false, err
	}
	sc.index.own.OnlyEntries()
	ranges := indexRanges(x, &sc.spec, &sp)
	if sc.spec.Order.By == read.IndexOrder {
		sc.cutOrderedIndex(ranges, homes)
		return true, nil
	}
	found := sc.findSeeks(ranges, homes.all(), !sn.sendsLocators())
	worth := sn.sendsLocators() || sn.worthSeeks(sc, &found, &rows)
	if worth {
		sc.units = found.appendUnits(sc.units)
	}
	if worth && !sn.sendsLocators() {
		worth, err = sn.worthEntries(sc, &rows)
	}
	if !worth || err != nil {
		sc.index, sc.units = nil, nil
	}
	return worth, err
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
	s.cutNext = func(float64) bool {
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
