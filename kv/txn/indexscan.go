package txn

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// IndexRange is a range of an index: its leading keys are Equal, values of their types
// or NULL, and the next one lies between Lo and Hi, if it has them; it is then, and
// with NotNull, not NULL.
//
// For an inverted index, Equal lists one or more terms, as integers. The range has the rows that have
// all of them. Such ranges may overlap, and the scan still returns each row once.
type IndexRange struct {
	Equal   []vector.Datum
	Lo, Hi  *IndexBound
	NotNull bool
}

// IndexBound is one end of an IndexRange.
type IndexBound struct {
	Value  vector.Datum // not NULL
	Strict bool         // the value itself is outside
}

// maxUnits bounds the units of a scan through an index; with more, all rows are read.
const maxUnits = 1 << 16

// indexScan is what a scan through an index adds to a Scan.
type indexScan struct {
	index *index
	own   map[schema.GroupID]*written // entries
	cover []covered                   // by column of the scan; nil when rows are needed
	// ctx and txn are those of the statement, for an entryFilter.
	ctx context.Context
	txn replica.TxnID
}

// indexShards returns the index that a scan's Spec names, the shards with its rows, and those with
// its entries. The index is nil if it cannot be used at the statement's timestamp, or if there are
// too many ranges to seek.
func (t *Txn) indexShards(sc *Scan) (x *index, rows, homes []schema.Shard, err error) {
	tbl := sc.spec.Table
	sp := layout.Of(tbl)
	all := newIndexes(&sp)
	i := slices.IndexFunc(all, func(x index) bool { return x.ID == sc.spec.Index })
	ordered := sc.spec.Order.By == IndexOrder
	if i < 0 || all[i].State != schema.IndexReady || all[i].Since > t.readTS {
		if ordered {
			err = ErrIndexNewer
		}
		return nil, nil, nil, err
	}
	x = &all[i]
	if t.db.gone.has(x.ID) { // the plan is older than the end of the index
		return nil, nil, nil, ErrTableGone
	}
	// A fragment's plan still names an index that the coordinator has decided against. The site then
	// has been given the groups of the rows, which need not have the entries of those rows.
	if t.visit != nil && t.visit.point.index != x.ID && x.homing != entryLocal {
		return nil, nil, nil, nil
	}
	rows = t.rowShards(&sc.spec)
	if len(sc.spec.Ranges)*len(rows) > maxUnits && !ordered && !t.sendsLocators() {
		return nil, nil, nil, nil
	}
	switch x.homing {
	case entryLocal:
		homes = rows
	case entryPlace:
		homes = slices.DeleteFunc(slices.Clone(rows), func(s schema.Shard) bool { return s.ID.Sequence > 0 })
	case entryIndex:
		homes = slices.DeleteFunc(t.only(t.view.AllShards(tbl.Storage())), func(s schema.Shard) bool { return !s.ID.Index() || !s.State.Live() })
	}
	return x, rows, homes, nil
}

// sendsLocators reports whether the transaction visits a site for index entries only.
func (t *Txn) sendsLocators() bool { return t.visit != nil && t.visit.mode == sendLocators }

// useIndex turns a scan into one through the index that its Spec names. It reports
// false when the index cannot be used at the statement's timestamp, or when reading all rows costs
// less.
func (t *Txn) useIndex(ctx context.Context, sc *Scan) (bool, error) {
	x, rows, homes, err := t.indexShards(sc)
	if x == nil || err != nil {
		return false, err
	}
	tbl := sc.spec.Table
	sp := layout.Of(tbl)
	sc.kept = len(rows)
	sc.index = &indexScan{index: x, ctx: ctx, txn: t.id}
	if !x.Inverted {
		sc.index.cover = cover(tbl, x.Index, sc.spec.Columns)
	}
	if err := t.readFrom(ctx, sc, rows); err != nil {
		return false, err
	}
	if err := t.readFrom(ctx, sc, homes); err != nil {
		return false, err
	}
	if sc.own, err = t.written(ctx, tbl.Storage()); err != nil {
		return false, err
	}
	if sc.index.own, err = t.written(ctx, tbl.Storage()); err != nil {
		return false, err
	}
	for _, w := range sc.index.own {
		w.index = true
	}
	x.cutAll(sc, homes, &sp)
	if sc.spec.Order.By == IndexOrder || t.sendsLocators() {
		return true, nil
	}
	worth, err := t.worthEntries(sc, rows)
	if !worth || err != nil {
		sc.index, sc.units = nil, nil
	}
	return worth, err
}

// cutAll makes the units of a scan, and its stretches when it is in IndexOrder: what is
// merged at once.
func (x *index) cutAll(sc *Scan, homes []schema.Shard, sp *layout.Layout) {
	ranges, o := sc.spec.Ranges, sc.spec.Order
	if x.Inverted { // one unit for each shard, in which a termReader looks up all ranges
		ranges = ranges[:1]
	}
	cut := func(homes []schema.Shard) {
		for k := range ranges {
			x.cut(sc, &ranges[k], homes, sp)
		}
	}
	if o.By != IndexOrder {
		cut(homes)
		return
	}
	lead := o.Skip // the first key in which rows differ
	if len(ranges) == 1 {
		lead = max(lead, len(ranges[0].Equal))
	}
	sc.stretches = []int{}
	switch {
	case sp.Table.Sliced() && lead < len(x.keys) && x.keys[lead].column == sp.Table.Time && x.homing != entryIndex:
		k := x.keys[lead].order
		sc.cutSlices(homes, k.Desc != o.Desc, k.NullsFirst != o.Desc, cut)
	case o.Skip == 0:
		// One range after the other.
		for k := range ranges {
			if o.Desc {
				k = len(ranges) - 1 - k
			}
			sc.addStretch(func() { x.cut(sc, &ranges[k], homes, sp) })
		}
	default:
		sc.addStretch(func() { cut(homes) })
	}
}

// cut makes a unit of each shard that may have entries of a range.
func (x *index) cut(sc *Scan, r *IndexRange, homes []schema.Shard, sp *layout.Layout) {
	if x.Inverted { // every row of the range has an entry of the first term
		r = &IndexRange{Equal: r.Equal[:1]}
	}
	prefix := binary.BigEndian.AppendUint32(nil, uint32(x.ID))
	skip := keys.RowOffset + len(prefix)
	for i, d := range r.Equal {
		if i == sc.spec.Order.Skip {
			skip = keys.RowOffset + len(prefix)
		}
		prefix = keys.AppendIndexedDatum(prefix, x.keys[i].typ, x.keys[i].order, d)
	}
	if len(r.Equal) == sc.spec.Order.Skip {
		skip = keys.RowOffset + len(prefix)
	}
	whole := len(r.Equal) == len(x.keys)
	partition := x.place(sp, layout.Place{}, prefix).Partition
	if !whole || x.homing != entryIndex {
		sc.units = slices.Grow(sc.units, len(homes))
	}
	at := make([]byte, 0, keys.RowOffset+len(prefix))
	for _, s := range homes {
		if whole && x.homing == entryIndex && s.ID.Partition != partition {
			continue
		}
		at = append(keys.AppendIndexPrefix(at[:0], s.Group, s.ID), prefix...)
		u := unit{group: s.Group, first: s.ID, last: s.ID, count: 1, skip: skip}
		u.from, u.to = keys.Bounds(at)
		if !whole && (r.Lo != nil || r.Hi != nil || r.NotNull) {
			k := &x.keys[len(r.Equal)]
			lo, hi := r.Lo, r.Hi
			if k.order.Desc {
				lo, hi = hi, lo
			}
			u.from = keys.AppendEnd(k.bound(at, lo, false))
			u.to = keys.AppendEnd(k.bound(at, hi, true))
			if bytes.Compare(u.from, u.to) >= 0 {
				continue
			}
		}
		sc.units = append(sc.units, u)
	}
}

// bound appends the end of a range of the key to prefix: a bound of store keys.
func (k *indexKey) bound(prefix []byte, b *IndexBound, upper bool) []byte {
	dst := bytes.Clone(prefix)
	if b == nil {
		return keys.AppendNotNull(dst, upper)
	}
	dst = keys.AppendIndexedDatum(dst, k.typ, k.order, b.Value)
	if b.Strict != upper {
		// Behind everything that begins with the value.
		dst = keys.AppendAfter(nil, dst)
		dst = dst[:len(dst)-1]
	}
	return dst
}

// indexReader is the part of a Reader that reads entries.
type indexReader struct {
	entries *mvcc.Scanner
	cover   []covered    // the scan's
	filter  *entryFilter // nil for none
	terms   *termReader  // nil unless the index is inverted
	// Locators of the entries read last: rows are fetched in the order of their keys.
	arena    []byte
	locators [][]byte
	ends     []int
	next     int  // locator not fetched yet
	more     bool // of the unit
}

// fillByIndex appends the rows of the unit's next entries to the morsel; more is false
// at the unit's end.
func (r *Reader) fillByIndex() (more bool, err error) {
	x := r.index
	if x.next == len(x.locators) {
		if err := r.readEntries(); err != nil {
			return false, err
		}
	}
	for ; x.next < len(x.locators) && !r.m.rows.Full(); x.next++ {
		if err := r.addRow(x.locators[x.next]); err != nil {
			return false, err
		}
	}
	return x.more || x.next < len(x.locators), nil
}

// addRow appends the row with a locator to the morsel, if there is such a row.
func (r *Reader) addRow(locator []byte) error {
	g, _, _, err := mvcc.SplitLocator(locator)
	if err != nil {
		return err
	}
	o, err := r.ownRow(g, locator)
	if err != nil {
		return err
	}
	r.rows.SeekKey(locator, o)
	_, err = r.rows.Fill(&r.m.rows)
	return err
}

// nextEntry returns the next entry of the unit or merge, valid until the next call.
func (r *Reader) nextEntry() (key, value []byte, ok bool, err error) {
	if r.merge != nil {
		return r.merge.next()
	}
	if r.index.terms != nil {
		return r.index.terms.next()
	}
	return r.index.filter.next(r.index.entries, false)
}

// readEntries reads the locators of the next entries. Those of a merge keep its order,
// others are sorted: rows near each other are found faster.
func (r *Reader) readEntries() error {
	x, want := r.index, vector.MaxRows
	if r.merge != nil {
		want = r.wanted()
	}
	x.arena, x.locators, x.next = x.arena[:0], x.locators[:0], 0
	ends := x.ends[:0]
	for len(ends) < want {
		key, value, ok, err := r.nextEntry()
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		if x.arena, err = appendLocator(x.arena, key, value); err != nil {
			return err
		}
		ends = append(ends, len(x.arena))
	}
	x.more = len(ends) == want
	from := 0
	for _, to := range ends {
		x.locators = append(x.locators, x.arena[from:to:to])
		from = to
	}
	x.ends = ends
	if r.merge == nil {
		slices.SortFunc(x.locators, bytes.Compare)
	}
	return nil
}

// ownRow returns what the transaction wrote last to a row in a group, nil for nothing.
func (r *Reader) ownRow(g schema.GroupID, locator []byte) (_ *mvcc.Overlay, err error) {
	w := r.scan.own[g]
	if w == nil {
		return nil, nil
	}
	newer, ok := r.own[g]
	if !ok {
		from, to := keys.KindBounds(g, keys.KindRow)
		if newer, err = w.newer(&r.scan.cache, r.scan.snap, leastShard, greatestShard, from, to); err != nil {
			return nil, err
		}
		if r.own == nil {
			r.own = make(map[schema.GroupID]*mvcc.Overlay)
		}
		r.own[g] = newer
	}
	value, ok := newer.Get(locator)
	if !ok {
		if value, ok, err = w.older.Get(locator); !ok {
			return nil, err
		}
	}
	return mvcc.NewOverlay([]mvcc.OverlayEntry{{Key: locator, Value: value}}), nil
}
