package cluster

import (
	"iter"
	"math"
	"math/bits"
	"slices"
	"sort"

	"github.com/dejaq/fasti/meta/schema"
)

// The slices of a slice group usually differ only in their times: they have the same partitions, in
// the same groups and states. So the view stores one slice, and a bitmap of those that repeat it.

// stretchSlices is the number of bits in a stretch's bitmap.
const stretchSlices = 128

// stretch is the shards of some slices that are alike.
type stretch struct {
	// pattern has the shards of the first slice, in order.
	pattern []schema.Shard
	// present has bit i set if the slice that begins i widths after the first exists. Bit 0 is always set.
	present [stretchSlices / 64]uint64
}

func (s *stretch) start() int64 { return s.pattern[0].ID.Start }

func (s *stretch) width() int64 { return s.pattern[0].End - s.pattern[0].ID.Start }

// canRepeat reports whether the slice has a width with which no shift overflows.
func (s *stretch) canRepeat() bool { return s.width() > 0 && s.width() <= math.MaxInt64/stretchSlices }

func (s *stretch) slices() int {
	return bits.OnesCount64(s.present[0]) + bits.OnesCount64(s.present[1])
}

// lastShift returns the time from the first slice to the last.
func (s *stretch) lastShift() int64 {
	if s.present[1] != 0 {
		return int64(63+bits.Len64(s.present[1])) * s.width()
	}
	return int64(bits.Len64(s.present[0])-1) * s.width()
}

// shifts yields the time from the first slice to each slice.
func (s *stretch) shifts(yield func(int64) bool) {
	width := s.width()
	for i, word := range s.present {
		for ; word != 0; word &= word - 1 {
			if !yield(int64(64*i+bits.TrailingZeros64(word)) * width) {
				return
			}
		}
	}
}

// position returns the bit of a slice that begins after the first, or false if it can have none.
func (s *stretch) position(start int64) (int64, bool) {
	shift, width := start-s.start(), s.width()
	if shift <= 0 || !s.canRepeat() { // the shift may have overflowed
		return 0, false
	}
	return shift / width, shift%width == 0 && shift/width < stretchSlices
}

// extend adds the shards of a later slice, unless they differ from the pattern.
func (s *stretch) extend(slice []schema.Shard) bool {
	i, ok := s.position(slice[0].ID.Start)
	if !ok || !slices.EqualFunc(s.pattern, slice, func(a, b schema.Shard) bool { return shifted(a, i*s.width()) == b }) {
		return false
	}
	s.present[i/64] |= 1 << (i % 64)
	return true
}

func shifted(s schema.Shard, by int64) schema.Shard {
	s.ID.Start += by
	s.End += by
	return s
}

// shardList is a sorted list of one table's shards. Each stretch ends before the next begins.
type shardList []stretch

// bySlice splits sorted shards into those with the same start.
func bySlice(shards []schema.Shard) iter.Seq[[]schema.Shard] {
	return func(yield func([]schema.Shard) bool) {
		for from, to := 0, 0; from < len(shards); from = to {
			for to < len(shards) && shards[to].ID.Start == shards[from].ID.Start {
				to++
			}
			if !yield(shards[from:to:to]) {
				return
			}
		}
	}
}

// newShardList returns the list of some sorted shards. It keeps no reference to them.
func newShardList(shards []schema.Shard) (l shardList) {
	size := 0
	for slice := range bySlice(shards) {
		if len(l) == 0 || !l[len(l)-1].extend(slice) {
			l, size = append(l, stretch{pattern: slice, present: [2]uint64{1}}), size+len(slice)
		}
	}
	patterns := make([]schema.Shard, 0, size)
	for i := range l {
		patterns = append(patterns, l[i].pattern...)
		l[i].pattern = slices.Clip(patterns[len(patterns)-len(l[i].pattern):])
	}
	return l
}

func (l shardList) len() (n int) {
	for i := range l {
		n += len(l[i].pattern) * l[i].slices()
	}
	return n
}

// all yields the shards in order.
func (l shardList) all(yield func(schema.Shard) bool) {
	for i := range l {
		for shift := range l[i].shifts {
			for _, s := range l[i].pattern {
				if !yield(shifted(s, shift)) {
					return
				}
			}
		}
	}
}

// patterns yields the shards of each stretch's first slice. Every partition, overflow number, group
// and state of the list occurs among them.
func (l shardList) patterns(yield func(schema.Shard) bool) {
	for i := range l {
		for _, s := range l[i].pattern {
			if !yield(s) {
				return
			}
		}
	}
}

// expand returns the shards in a new slice.
func (l shardList) expand() []schema.Shard {
	return slices.AppendSeq(make([]schema.Shard, 0, l.len()), l.all)
}

// appendLive appends the shards for which isLive holds. Scans call it for every slice group, so it
// does without iterators.
func (l shardList) appendLive(dst []schema.Shard) []schema.Shard {
	for i := range l {
		pattern, width := l[i].pattern, l[i].width()
		for w, word := range l[i].present {
			for ; word != 0; word &= word - 1 {
				shift := int64(64*w+bits.TrailingZeros64(word)) * width
				for j := range pattern {
					if isLive(&pattern[j]) {
						dst = append(dst, pattern[j])
						s := &dst[len(dst)-1]
						s.ID.Start, s.End = s.ID.Start+shift, s.End+shift
					}
				}
			}
		}
	}
	return dst
}

// appendLiveIn is appendLive for the shards that intersect [lo, hi).
func (l shardList) appendLiveIn(dst []schema.Shard, lo, hi int64) []schema.Shard {
	for i := 0; i < len(l) && l[i].start() < hi; i++ {
		for shift := range l[i].shifts {
			for j := range l[i].pattern {
				if s := &l[i].pattern[j]; s.ID.Start+shift < hi && s.End+shift > lo && isLive(s) {
					dst = append(dst, shifted(*s, shift))
				}
			}
		}
	}
	return dst
}

// at returns the pattern of the slice with a start, and the time from the pattern to that slice. The
// pattern is nil if there is no such slice.
func (l shardList) at(start int64) (pattern []schema.Shard, shift int64) {
	after := sort.Search(len(l), func(i int) bool { return l[i].start() > start })
	if after == 0 {
		return nil, 0
	}
	s := &l[after-1]
	if i, ok := s.position(start); start != s.start() && (!ok || s.present[i/64]>>(i%64)&1 == 0) {
		return nil, 0
	}
	return s.pattern, start - s.start()
}

// find returns the shard with an ID.
func (l shardList) find(id schema.ShardID) (schema.Shard, bool) {
	pattern, shift := l.at(id.Start)
	id.Start -= shift
	i, ok := findShard(pattern, id)
	if !ok {
		return schema.Shard{}, false
	}
	return shifted(pattern[i], shift), true
}

// slice returns the shards of one start and partition, by overflow number. The caller must not change them.
func (l shardList) slice(start int64, partition uint16) []schema.Shard {
	pattern, shift := l.at(start)
	from := sort.Search(len(pattern), func(i int) bool { return pattern[i].ID.Partition >= partition })
	to := from
	for to < len(pattern) && pattern[to].ID.Partition == partition {
		to++
	}
	if shift == 0 {
		return pattern[from:to:to]
	}
	shards := make([]schema.Shard, to-from)
	for i := range shards {
		shards[i] = shifted(pattern[from+i], shift)
	}
	return shards
}
