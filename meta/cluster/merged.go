package cluster

import (
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"slices"
	"sort"
	"strconv"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// MergedRange is a range of times whose slices have been merged. All shards with rows of those times
// have its start and its tier. It exists as long as one of them does.
type MergedRange struct {
	Start, End int64
	Tier       schema.Tier
	// present has a bit for each slice, which is set if the slice would exist without merging. Users still
	// list and drop single slices.
	present []byte
	// expired has a bit for each of those slices whose rows are being deleted. It may be nil.
	expired []byte
	// rev is the revision of the record, or 0 if it has not been stored.
	rev int64
}

func newMergedRange(start, end int64, tier schema.Tier) *MergedRange {
	return &MergedRange{Start: start, End: end, Tier: tier, present: make([]byte, tier.Slices()/8)}
}

func (r *MergedRange) sliceWidth() int64 { return (r.End - r.Start) / r.Tier.Slices() }

// HasSlice reports whether the slice of an instant in the range exists.
func (r *MergedRange) HasSlice(us int64) bool { return r.bit(r.present, us) }

// IsExpired reports whether the slice of an instant in the range is being dropped.
func (r *MergedRange) IsExpired(us int64) bool { return r.expired != nil && r.bit(r.expired, us) }

// HasExpired reports whether any slice of the range is being dropped.
func (r *MergedRange) HasExpired() bool { return r.expired != nil }

func (r *MergedRange) bit(bitmap []byte, us int64) bool {
	i := (us - r.Start) / r.sliceWidth()
	return bitmap[i/8]>>(i%8)&1 != 0
}

func (r *MergedRange) setBit(bitmap []byte, us int64, isSet bool) {
	i := (us - r.Start) / r.sliceWidth()
	if bitmap[i/8] &^= 1 << (i % 8); isSet {
		bitmap[i/8] |= 1 << (i % 8)
	}
}

// HasAnySlice reports whether a slice exists within [from, before), which are bounds of slices in the range.
func (r *MergedRange) HasAnySlice(from, before int64) bool {
	for from < before && !r.HasSlice(from) {
		from += r.sliceWidth()
	}
	return from < before
}

// Slices yields the starts of the existing slices that lie within [from, before).
func (r *MergedRange) Slices(from, before int64) iter.Seq[int64] {
	return func(yield func(int64) bool) {
		if r.End <= from {
			return
		}
		for start, width := r.Start, r.sliceWidth(); start+width <= min(before, r.End); start += width {
			if start >= from && r.HasSlice(start) && !yield(start) {
				return
			}
		}
	}
}

// MergedRanges lists the merged ranges of one table in order. They do not overlap.
type MergedRanges []*MergedRange

// At returns the range that contains an instant, or nil.
func (l MergedRanges) At(us int64) *MergedRange {
	if len(l) == 0 || us >= l[len(l)-1].End { // true of nearly all new rows
		return nil
	}
	if r := l[sort.Search(len(l), func(i int) bool { return l[i].End > us })]; r.Start <= us {
		return r
	}
	return nil
}

// with returns a copy of the list with r in place of the range that has a start. A nil r removes that.
func (l MergedRanges) with(start int64, r *MergedRange) MergedRanges {
	return replace(slices.Clone(l), start, r, func(r *MergedRange) int64 { return r.Start })
}

// Merged returns the merged ranges of a table.
func (v *View) Merged(table schema.TableID) MergedRanges {
	if t := v.tables.get(table); t != nil {
		return t.merged
	}
	return nil
}

// ExpiredSlices returns the slices of a table's merged ranges that are being dropped, as Slices names them.
func (v *View) ExpiredSlices(table schema.TableID) (ids []schema.ShardID) {
	for _, r := range v.Merged(table) {
		if !r.HasExpired() {
			continue
		}
		for start := range r.Slices(r.Start, r.End) {
			if r.IsExpired(start) {
				ids = append(ids, schema.ShardID{Table: table, Start: start})
			}
		}
	}
	return ids
}

// CurrentShard is Shard for an ID that was stored or read earlier. If that shard has been merged since,
// it returns the shard that has its rows now.
func (v *View) CurrentShard(id schema.ShardID) (schema.Shard, bool) {
	if r := v.absorbing(id); r != nil {
		id.Start, id.Tier = r.Start, r.Tier
	}
	return v.Shard(id)
}

// absorbing returns the merged range that contains a narrower shard or slice, or nil.
func (v *View) absorbing(id schema.ShardID) *MergedRange {
	if r := v.Merged(id.Table).At(id.Start); r != nil && id.HasTimedRows() && id.Tier < r.Tier {
		return r
	}
	return nil
}

// rangeEdits has changed copies of merged ranges, by their keys.
type rangeEdits map[string]*MergedRange

// of returns the copy of a table's range r, which always has both bitmaps.
func (e rangeEdits) of(table schema.TableID, r *MergedRange) *MergedRange {
	key := mergedRangeKey(table, r.Start)
	if e[key] == nil {
		c := *r
		c.present, c.expired = slices.Clone(r.present), make([]byte, len(r.present))
		copy(c.expired, r.expired)
		e[key] = &c
	}
	return e[key]
}

// batch returns the transactions that store the changes.
func (e rangeEdits) batch() (b batch) {
	for key, r := range e {
		b.add([]etcd.Cond{{Key: key, ModRev: r.rev}}, []etcd.Op{etcd.Put(key, r.encode())})
	}
	return b
}

// planSlices returns the transactions that add or remove the slices which some IDs name in merged ranges.
// Only an expired slice is removed, because a late request must not remove one that was created again.
func planSlices(v *View, ids []schema.ShardID, exist bool) []etcd.Txn {
	edits := rangeEdits{}
	for _, id := range ids {
		r := v.absorbing(id)
		if r != nil && r.HasSlice(id.Start) != exist && (exist || r.IsExpired(id.Start)) {
			r = edits.of(id.Table, r)
			r.setBit(r.present, id.Start, exist)
			r.setBit(r.expired, id.Start, false)
		}
	}
	return edits.batch().txns
}

// planExpiry marks the slices which some IDs name in merged ranges as expired. It returns the other IDs.
func planExpiry(v *View, ids []schema.ShardID) (_ batch, others []schema.ShardID) {
	edits := rangeEdits{}
	for _, id := range ids {
		switch r := v.absorbing(id); {
		case r == nil:
			others = append(others, id)
		case r.HasSlice(id.Start) && !r.IsExpired(id.Start):
			r = edits.of(id.Table, r)
			r.setBit(r.expired, id.Start, true)
		}
	}
	return edits.batch(), others
}

// emptiedRanges returns the operations that delete the merged ranges whose last shards an edit removes.
// All shards of a range have the same start, so they are in one run.
func (e *runEdit) emptiedRanges(old *run) (ops []etcd.Op) {
	isKept := map[int64]bool{}
	for s := range e.shards {
		isKept[s.ID.Start] = isKept[s.ID.Start] || s.ID.Tier > 0
	}
	for s := range old.shards.all {
		if s.ID.Tier > 0 && !isKept[s.ID.Start] {
			ops, isKept[s.ID.Start] = append(ops, etcd.Delete(mergedRangeKey(e.table, s.ID.Start))), true
		}
	}
	return ops
}

// mergedRangeMark tells the key of a merged range from those of the table's runs.
const mergedRangeMark = "merged:"

func mergedRangeKey(table schema.TableID, start int64) string {
	return catalog.ShardsPrefix(table) + mergedRangeMark + strconv.FormatInt(start, 10)
}

func (e *tableEdit) mergedRangeEvent(name string, ev *etcd.Event) error {
	start, err := strconv.ParseInt(name, 10, 64)
	if err != nil {
		return schema.ErrCorrupt
	}
	var r *MergedRange
	if !ev.Deleted {
		if r, err = decodeMergedRange(ev.Value); err != nil {
			return err
		}
		r.rev = ev.ModRev
	}
	e.merged = e.merged.with(start, r)
	return nil
}

// A record has mergedRangeVersion only while the range has expired slices, and otherwise version 1.
const mergedRangeVersion = 2

// encode returns the record of the range: the start as a varint, the width of a slice and the tier as
// uvarints, and then the bitmap, with the first slice in the lowest bit of the first byte. In version 2
// the bitmap of the expired slices follows.
func (r *MergedRange) encode() []byte {
	fields := func(b []byte) []byte {
		return append(appendUvarints(binary.AppendVarint(b, r.Start), uint64(r.sliceWidth()), uint64(r.Tier)), r.present...)
	}
	if !slices.ContainsFunc(r.expired, func(b byte) bool { return b != 0 }) {
		return schema.AppendRecord(nil, 1, fields)
	}
	return schema.AppendRecord(nil, mergedRangeVersion, func(b []byte) []byte { return append(fields(b), r.expired...) })
}

func decodeMergedRange(src []byte) (*MergedRange, error) {
	version, b, err := schema.OpenRecord(src, mergedRangeVersion)
	if err != nil {
		return nil, err
	}
	r := reader{b: b}
	start, width, tier := r.varint(), int64(r.uvarint(math.MaxInt64)), schema.Tier(r.uvarint(uint64(schema.MaxTier)))
	if r.err != nil {
		return nil, r.err
	}
	end, size := start+width*tier.Slices(), tier.Slices()/8
	if tier == 0 || width > math.MaxInt64/tier.Slices() || end <= start || int64(len(r.b)) != size*int64(version) {
		return nil, fmt.Errorf("%w: a merged range of tier %d", schema.ErrCorrupt, tier)
	}
	merged := &MergedRange{Start: start, End: end, Tier: tier, present: slices.Clone(r.b[:size])}
	if version > 1 {
		merged.expired = slices.Clone(r.b[size:])
	}
	return merged, nil
}
