package localscan

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"

	"github.com/dejaq/fasti/kv/internal/indexkey"
	"github.com/dejaq/fasti/kv/internal/writebuf"
	"github.com/dejaq/fasti/kv/keys"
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
	// ctx and txn are those of the statement, for an entryFilter.
	ctx context.Context
	txn replica.TxnID
}

// useIndex turns a scan into one through the index that its Spec names. It reports
// false when the index cannot be used at the statement's timestamp, or when reading all rows costs
// less.
func (sn *Snapshot) useIndex(ctx context.Context, sc *Scan) (bool, error) {
	x, rows, homes, err := sn.IndexShards(&sc.spec)
	if x == nil || err != nil {
		return false, err
	}
	tbl := sc.spec.Table
	sp := layout.Of(tbl)
	sc.kept = len(rows)
	sc.index = &indexScan{index: x, ctx: ctx, txn: sn.Txn}
	if !x.Inverted {
		sc.index.cover = cover(tbl, x.Index, sc.spec.Columns)
	}
	if err := sn.readFrom(ctx, sc, rows); err != nil {
		return false, err
	}
	if err := sn.readFrom(ctx, sc, homes); err != nil {
		return false, err
	}
	if sc.own, err = sn.Owner.OwnWrites(ctx, tbl.Storage()); err != nil {
		return false, err
	}
	if sc.index.own, err = sn.Owner.OwnWrites(ctx, tbl.Storage()); err != nil {
		return false, err
	}
	sc.index.own.OnlyEntries()
	sc.cutIndex(homes, &sp)
	if sc.spec.Order.By == read.IndexOrder || sn.sendsLocators() {
		return true, nil
	}
	worth, err := sn.worthEntries(sc, rows)
	if !worth || err != nil {
		sc.index, sc.units = nil, nil
	}
	return worth, err
}

// cutIndex makes the units of a scan, and its windows when it is in IndexOrder: what is
// merged at once.
func (s *Scan) cutIndex(homes []schema.Shard, sp *layout.Layout) {
	x, ranges, o := s.index.index, s.spec.Ranges, s.spec.Order
	if x.Inverted { // one unit for each shard, in which a termReader looks up all ranges
		ranges = ranges[:1]
	}
	cut := func(homes []schema.Shard) {
		for k := range ranges {
			s.units = AppendIndexUnits(s.units, x, &ranges[k], o.Skip, homes, sp)
		}
	}
	if o.By != read.IndexOrder {
		cut(homes)
		return
	}
	lead := o.Skip // the first key in which rows differ
	if len(ranges) == 1 {
		lead = max(lead, len(ranges[0].Equal))
	}
	s.windows = []int{}
	switch {
	case sp.Table.Sliced() && lead < len(x.Fields) && x.Fields[lead].Column == sp.Table.Time && x.Placement != indexkey.Hashed:
		k := x.Fields[lead].Order
		s.cutSlices(homes, k.Desc != o.Desc, k.NullsFirst != o.Desc, cut)
	case o.Skip == 0:
		// One range after the other.
		for k := range ranges {
			if o.Desc {
				k = len(ranges) - 1 - k
			}
			s.addWindow(func() { s.units = AppendIndexUnits(s.units, x, &ranges[k], o.Skip, homes, sp) })
		}
	default:
		s.addWindow(func() { cut(homes) })
	}
}

// AppendIndexUnits appends a unit for each of the shards that may have entries of a range.
// skipKeys is Order.Skip.
func AppendIndexUnits(units []read.Unit, x *indexkey.Index, r *read.IndexRange, skipKeys int, homes []schema.Shard, sp *layout.Layout) []read.Unit {
	if x.Inverted { // every row of the range has an entry of the first term
		r = &read.IndexRange{Equal: r.Equal[:1]}
	}
	prefix := binary.BigEndian.AppendUint32(nil, uint32(x.ID))
	skip := keys.RowOffset + len(prefix)
	for i, d := range r.Equal {
		if i == skipKeys {
			skip = keys.RowOffset + len(prefix)
		}
		prefix = keys.AppendIndexedDatum(prefix, x.Fields[i].Type, x.Fields[i].Order, d)
	}
	if len(r.Equal) == skipKeys {
		skip = keys.RowOffset + len(prefix)
	}
	whole := len(r.Equal) == len(x.Fields)
	partition := x.Place(sp, layout.Place{}, prefix).Partition
	if !whole || x.Placement != indexkey.Hashed {
		units = slices.Grow(units, len(homes))
	}
	at := make([]byte, 0, keys.RowOffset+len(prefix))
	for _, s := range homes {
		if whole && x.Placement == indexkey.Hashed && s.ID.Partition != partition {
			continue
		}
		at = append(keys.AppendIndexPrefix(at[:0], s.Group, s.ID), prefix...)
		u := read.Unit{Group: s.Group, First: s.ID, Last: s.ID, Count: 1, Skip: skip}
		u.From, u.To = keys.Bounds(at)
		if !whole && (r.Lo != nil || r.Hi != nil || r.NotNull) {
			k := &x.Fields[len(r.Equal)]
			lo, hi := r.Lo, r.Hi
			if k.Order.Desc {
				lo, hi = hi, lo
			}
			u.From = keys.AppendEnd(fieldBound(k, at, lo, false))
			u.To = keys.AppendEnd(fieldBound(k, at, hi, true))
			if bytes.Compare(u.From, u.To) >= 0 {
				continue
			}
		}
		units = append(units, u)
	}
	return units
}

// fieldBound appends the end of a range of the key to prefix: a bound of store keys.
func fieldBound(k *indexkey.Field, prefix []byte, b *read.IndexBound, upper bool) []byte {
	dst := bytes.Clone(prefix)
	if b == nil {
		return keys.AppendNotNull(dst, upper)
	}
	dst = keys.AppendIndexedDatum(dst, k.Type, k.Order, b.Value)
	if b.Strict != upper {
		// Behind everything that begins with the value.
		dst = keys.AppendAfter(nil, dst)
		dst = dst[:len(dst)-1]
	}
	return dst
}
