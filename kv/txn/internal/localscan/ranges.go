package localscan

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/meta/schema"
)

// This file finds the shards in which the ranges of a primary key or an index have to be sought.

// maxSeekTests bounds the product of the ranges and the shards of a scan that may read all rows instead.
const maxSeekTests = 1 << 22

// maxShardTests is the number of ranges after which shardsWithKeys keeps a shard without testing further ones.
const maxShardTests = 1024

// keyRange is an encoded range of a primary key or an index.
type keyRange struct {
	// from and to are bounds of store keys in the zero shard. If to is beyond that shard, so is the
	// range's end in every shard.
	from, to []byte
	// ends has the offset in from at which the first column begins, and then the end of each column that
	// has a single value.
	ends []int
	// skip is read.Unit.Skip.
	skip    int
	isPoint bool // the range is one whole primary key
	// place has the only slice if isTimed is set, and the only partition if isPartitioned is.
	place                  layout.Place
	isTimed, isPartitioned bool
}

// encodeRange encodes a range of an index of t, or of its primary key if x is nil. ok is false if the
// range is empty.
func encodeRange(t *schema.Table, x *schema.Index, r *read.IndexRange) (_ keyRange, ok bool) {
	format, prefix := keys.FormatOf(t, x), make([]byte, 0, keys.RowOffset+48)
	if x == nil {
		prefix = keys.AppendRowPrefix(prefix, 0, schema.ShardID{})
	} else {
		prefix = binary.BigEndian.AppendUint32(keys.AppendIndexPrefix(prefix, 0, schema.ShardID{}), uint32(x.ID))
		if x.Inverted { // every row of the range has an entry of the first term
			r = &read.IndexRange{Equal: r.Equal[:1]}
		}
	}
	k := keyRange{ends: append(make([]int, 0, len(r.Equal)+1), len(prefix)), skip: len(prefix)}
	for i, d := range r.Equal {
		prefix = format.AppendValue(prefix, i, d)
		k.ends = append(k.ends, len(prefix))
	}
	k.from, k.to = format.Bounds(prefix, r)
	return k, bytes.Compare(k.from, k.to) < 0
}

// RangeBounds returns the store keys of a range in an arbitrary shard. x is nil for the primary key. ok
// is false if the range is empty.
func RangeBounds(t *schema.Table, x *schema.Index, r *read.IndexRange) (from, to []byte, ok bool) {
	k, ok := encodeRange(t, x, r)
	return k.from, k.to, ok
}

// primaryRanges returns the ranges of the primary key that a scan asks for.
func primaryRanges(s *read.Spec) []keyRange {
	t, sp, wanted := s.Table, layout.Of(s.Table), s.RangesOfKey()
	all := make([]keyRange, 0, len(wanted))
	for i := range wanted {
		k, ok := encodeRange(t, nil, &wanted[i])
		if !ok {
			continue
		}
		k.isPoint = len(wanted[i].Equal) == len(t.Key)
		if len(wanted[i].Equal) > len(s.Key) { // the shards have been selected by Key already
			b := boundsOfKey(s, &sp, wanted[i].Equal)
			k.place, k.isTimed, k.isPartitioned = b.at, b.timed && t.Sliced(), b.partitioned && t.Partitions > 1
		}
		if n := len(all); n == 0 || !all[n-1].absorb(&k) {
			all = append(all, k)
		}
	}
	return all
}

// absorb extends k by next if no key lies between them, so that consecutive IDs need only one seek.
func (k *keyRange) absorb(next *keyRange) bool {
	if k.isTimed || k.isPartitioned || next.isTimed || next.isPartitioned || !bytes.Equal(k.to, next.from) {
		return false
	}
	shared := 1
	for shared < min(len(k.ends), len(next.ends)) && bytes.HasPrefix(next.from, k.from[:k.ends[shared]]) {
		shared++
	}
	k.to, k.ends, k.isPoint = next.to, k.ends[:shared], false
	return true
}

// indexRanges returns the ranges of an index that a scan asks for.
func indexRanges(x *indexkey.Index, s *read.Spec, sp *layout.Layout) []keyRange {
	wanted := s.Ranges
	if x.Inverted { // one unit for each shard, in which a termReader looks up all ranges
		wanted = wanted[:1]
	}
	all := make([]keyRange, 0, len(wanted))
	for i := range wanted {
		if k, ok := encodeRange(s.Table, x.Index, &wanted[i]); ok {
			k.skip = k.ends[min(s.Order.Skip, len(k.ends)-1)]
			k.place.Partition, k.isPartitioned = partitionOfRange(x, &wanted[i], sp)
			all = append(all, k)
		}
	}
	return all
}

// isPlacedIn reports whether the table's layout allows a key of the range in a shard.
func (k *keyRange) isPlacedIn(sh *schema.Shard) bool {
	id := sh.ID
	hasSlice := id.Start == k.place.Start || id.Start < k.place.Start && k.place.Start < sh.End
	return id.Partition == schema.NullPartition ||
		(!k.isPartitioned || id.Partition == k.place.Partition) && (!k.isTimed || hasSlice)
}

// seeks lists which ranges have to be sought in which shards.
type seeks struct {
	ranges []keyRange
	// shards are those with at least one seek. summaries has an element for each, which may be nil.
	shards    []schema.Shard
	summaries []*summary
	all       []seek // by shard, and then by range
	// areTooMany means that the list is incomplete, because it has reached a limit.
	areTooMany bool
	// near is in how many shards divide is to leave the first part of the range. It is 0 for a whole range.
	near  int
	arena []byte
}

// seek has positions in seeks.shards and seeks.ranges.
type seek struct{ shard, keyRange int32 }

// findSeeks returns the seeks for ranges in shards, both of which are in order. The scan must have passed
// the barriers of the shards. With mayGiveUp it stops at MaxUnits.
func (s *Scan) findSeeks(ranges []keyRange, shards []schema.Shard, mayGiveUp bool) seeks {
	return s.findSeeksBy((*summary).mayHave, ranges, shards, mayGiveUp)
}

// findSeeksBy is findSeeks with another test of the summaries.
func (s *Scan) findSeeksBy(mayHave func(*summary, *keyRange) bool, ranges []keyRange, shards []schema.Shard, mayGiveUp bool) seeks {
	found := seeks{ranges: ranges}
	if len(ranges) == 0 {
		return found
	}
	if found.areTooMany = mayGiveUp && len(ranges)*len(shards) > maxSeekTests; found.areTooMany {
		return found
	}
	summaries := s.summariesOf(shards)
	if n := len(shards); summaries == nil || s.spec.Order.By != read.NoOrder { // most shards will have a seek
		found.shards, found.summaries, found.all = make([]schema.Shard, 0, n), make([]*summary, 0, n), make([]seek, 0, n)
	}
	for i := range shards {
		sh := &shards[i]
		known, first, end := s.candidates(ranges, sh, summaries, i)
		before := len(found.all)
		for r := first; r < end; r++ {
			if k := &ranges[r]; k.isPlacedIn(sh) && (known == nil || mayHave(known, k)) {
				found.all = append(found.all, seek{int32(len(found.shards)), int32(r)})
			}
		}
		if len(found.all) > before {
			found.shards, found.summaries = append(found.shards, *sh), append(found.summaries, known)
		}
		if found.areTooMany = mayGiveUp && len(found.all) > MaxUnits; found.areTooMany {
			break
		}
	}
	return found
}

// candidates returns the summary of a shard, or nil, and the ranges [first, end) that its bounds allow. summaries is the
// result of summariesOf for a list that has the shard at position i.
func (s *Scan) candidates(ranges []keyRange, sh *schema.Shard, summaries []*summary, i int) (known *summary, first, end int) {
	if summaries == nil || summaries[i] == nil || s.hasWritten(sh) {
		return nil, 0, len(ranges)
	}
	first, end = summaries[i].overlap(ranges)
	return summaries[i], first, end
}

// shardsWithKeys returns the shards that may have a key in one of the ranges. It stops testing a shard at
// its first such range, so that its cost is not the product of the ranges and the shards.
func (s *Scan) shardsWithKeys(ranges []keyRange, shards []schema.Shard) []schema.Shard {
	summaries, found := s.summariesOf(shards), seeks{shards: make([]schema.Shard, 0, len(shards))}
	for i := range shards {
		sh := &shards[i]
		known, first, end := s.candidates(ranges, sh, summaries, i)
		for r := first; r < end; r++ {
			if k := &ranges[r]; r-first == maxShardTests || k.isPlacedIn(sh) && (known == nil || known.mayHave(k)) {
				found.shards = append(found.shards, *sh)
				break
			}
		}
	}
	return s.shardsOf(&found, shards)
}

// keep removes the seeks that a test of the summaries rules out.
func (f *seeks) keep(mayHave func(*summary, *keyRange) bool) {
	f.all = slices.DeleteFunc(f.all, func(at seek) bool {
		known := f.summaries[at.shard]
		return known != nil && !mayHave(known, &f.ranges[at.keyRange])
	})
}

// hasWritten reports whether the scan's transaction may have written keys in a shard that the scan reads.
func (s *Scan) hasWritten(sh *schema.Shard) bool {
	switch {
	case s.own[sh.Group] == nil:
		return false
	case s.index == nil:
		return s.own[sh.Group].MayHaveWritten(sh.ID, keys.AppendRowPrefix(nil, sh.Group, sh.ID))
	}
	return s.index.own[sh.Group].MayHaveWritten(sh.ID, keys.AppendIndexPrefix(nil, sh.Group, sh.ID))
}

// overlap returns the ranges [first, end) that meet the values of the first column in the summary.
func (m *summary) overlap(ranges []keyRange) (first, end int) {
	switch {
	case m.isEmpty():
		return 0, 0
	case len(ranges) == 1 || m.Columns[0].Min == nil:
		return 0, len(ranges)
	}
	c := &m.Columns[0]
	first = sort.Search(len(ranges), func(i int) bool { return !ranges[i].endsBefore(0, c.Min) })
	end = sort.Search(len(ranges), func(i int) bool { return ranges[i].beginsAfter(0, c.Max) })
	return first, end
}

// endsBefore reports whether the range has only keys whose value in a column is below an encoded value.
// The columns before that one must have single values.
func (k *keyRange) endsBefore(column int, value []byte) bool {
	rest, isBounded := bytes.CutPrefix(k.to[:len(k.to)-1], k.from[:k.ends[column]])
	return isBounded && bytes.Compare(rest, value) <= 0
}

// beginsAfter is endsBefore for keys that are above the value.
func (k *keyRange) beginsAfter(column int, value []byte) bool {
	rest := k.from[k.ends[column] : len(k.from)-1]
	return bytes.Compare(rest[:min(len(rest), len(value))], value) > 0
}

// appendUnits appends a unit for each seek.
func (f *seeks) appendUnits(units []read.Unit) []read.Unit {
	if free := cap(units) - len(units); free < len(f.all) {
		units = append(make([]read.Unit, 0, 2*len(units)+len(f.all)), units...)
	}
	if len(f.all) > 0 {
		f.arena = make([]byte, 0, len(f.all)*(len(f.ranges[0].from)+len(f.ranges[0].to)+32))
	}
	for _, at := range f.all {
		units = append(units, f.unit(at))
	}
	return units
}

// unit returns the unit of one seek.
func (f *seeks) unit(at seek) read.Unit {
	sh, k, known := &f.shards[at.shard], &f.ranges[at.keyRange], f.summaries[at.shard]
	u := read.Unit{Group: sh.Group, First: sh.ID, Last: sh.ID, Count: 1, Skip: k.skip, Point: k.isPoint}
	var buffer [keys.RowOffset]byte
	shard := keys.AppendShard(keys.AppendPrefix(buffer[:0], sh.Group, keys.Kind(k.from[KindOffset])), sh.ID)
	// join returns a key of the shard. If the arena grows, the earlier keys stay valid in its old memory.
	join := func(a, b []byte) []byte {
		start := len(f.arena)
		f.arena = append(append(append(append(f.arena, shard...), a...), b...), 0)
		return f.arena[start : len(f.arena)-1 : len(f.arena)]
	}
	u.From = join(k.from[keys.RowOffset:], nil)
	if bytes.HasPrefix(k.to, k.from[:keys.RowOffset]) {
		u.To = join(k.to[keys.RowOffset:], nil)
	} else {
		u.To = keys.AppendAfter(nil, shard)
	}
	next := len(k.ends) - 1 // the first column with several values
	if known == nil || k.isPoint || next >= len(known.Columns) || known.Columns[next].Min == nil {
		return u
	}
	fixed, c := k.from[keys.RowOffset:k.ends[next]], &known.Columns[next]
	if from := keys.AppendEnd(join(fixed, c.Min)); bytes.Compare(from, u.From) > 0 {
		u.From = from
	}
	last := join(fixed, c.Max)
	if to := keys.AppendAfter(last[:0], last); bytes.Compare(to, u.To) < 0 {
		u.To = to
	}
	u.IsTight = len(u.To) > u.Skip && len(u.From) > u.Skip && bytes.HasPrefix(u.To, u.From[:u.Skip])
	return u
}
