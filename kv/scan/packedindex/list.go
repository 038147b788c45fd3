package packedindex

import (
	"bytes"
	"slices"
)

const (
	// A listSource doubles its batches up to maxBatchEntries or maxBatchBytes. Each batch may open all
	// chunks of a shard, so a long range needs large ones.
	maxBatchEntries, maxBatchBytes = 16 << 10, 512 << 10
	// maxUnplaced is how many entries are read in vain at an end of a range. A binary search places the others.
	maxUnplaced = 4
)

// entryRange is the entries in [low, high), and the direction in which they are read.
type entryRange struct {
	low, high  []byte
	isBackward bool
}

func (r *entryRange) isEmpty() bool { return bytes.Compare(r.low, r.high) >= 0 }

func (r *entryRange) has(entry []byte) bool {
	return bytes.Compare(r.low, entry) <= 0 && bytes.Compare(entry, r.high) < 0
}

// listSource returns the listed entries in a range of one shard. They are those of the segment's rows,
// whatever has happened to the rows since.
type listSource struct {
	entryRange
	pages *Pages
	copy  *copyReader
	// [from, to) are the entries of the current page that are left. hasMore says that the range goes on in the next page.
	from, to  int
	hasMore   bool
	want      int
	positions []uint32
	probe     batch
}

// begin starts a range. l.pages is at the page of the range's near end, and l.copy at the shard.
func (l *listSource) begin(r entryRange, firstBatch int) error {
	l.entryRange, l.want = r, firstBatch
	return l.enterPage()
}

func (l *listSource) enterPage() (err error) {
	p := &l.pages.current
	if l.hasMore = bytes.Compare(p.lastEntry(), l.high) < 0; l.isBackward {
		l.hasMore = bytes.Compare(p.firstEntry(), l.low) > 0
	}
	if l.from, _, err = l.locate(l.low); err == nil {
		_, l.to, err = l.locate(l.high)
	}
	return err
}

// read is copyReader.read. It stops omitting the row keys if a bound of the range divides equal values.
func (l *listSource) read(dst *batch, positions []uint32) error {
	if err := l.copy.read(dst, positions); err != nil || !l.copy.omitsRowKeys {
		return err
	}
	divides := func(bound, values []byte) bool { return len(bound) > len(values) && bytes.HasPrefix(bound, values) }
	if !slices.ContainsFunc(dst.spans, func(s span) bool { return divides(l.low, dst.entryAt(s)) || divides(l.high, dst.entryAt(s)) }) {
		return nil
	}
	l.copy.omitsRowKeys = false
	return l.copy.read(dst, positions)
}

// locate is page.bracket with at most maxUnplaced entries between its results.
func (l *listSource) locate(key []byte) (from, to int, err error) {
	p := &l.pages.current
	for from, to = p.bracket(key); to-from > maxUnplaced; {
		middle := (from + to) / 2
		if err := l.read(&l.probe, []uint32{p.position(middle)}); err != nil {
			return 0, 0, err
		}
		if bytes.Compare(l.probe.entry(0), key) < 0 {
			from = middle + 1
		} else {
			to = middle
		}
	}
	return from, to, nil
}

// next replaces the entries of a batch by the next ones, which may be none. more is false if no others follow.
func (l *listSource) next(dst *batch) (more bool, err error) {
	if err := l.takePositions(); err != nil {
		return false, err
	}
	if err := l.read(dst, l.positions); err != nil {
		return false, err
	}
	// A list that does not fit its segment would return wrong rows, so it had better fail.
	for i := 1; i < dst.len(); i++ {
		order := bytes.Compare(dst.entry(i-1), dst.entry(i))
		if order == 0 && !l.copy.omitsRowKeys || order != 0 && order > 0 != l.isBackward {
			return false, corrupt("is out of order")
		}
	}
	isOutside := func(s span) bool { return !l.has(dst.entryAt(s)) }
	if n := dst.len(); n > 0 && (isOutside(dst.spans[0]) || isOutside(dst.spans[n-1])) {
		dst.spans = slices.DeleteFunc(dst.spans, isOutside)
	}
	if l.want < maxBatchEntries && len(dst.arena) < maxBatchBytes {
		l.want *= 2
	}
	return l.from < l.to || l.hasMore, nil
}

func (l *listSource) takePositions() (err error) {
	for l.positions = l.positions[:0]; len(l.positions) < l.want && err == nil; {
		switch {
		case l.from < l.to && l.isBackward:
			l.to--
			l.positions = append(l.positions, l.pages.current.position(l.to))
		case l.from < l.to:
			l.positions = append(l.positions, l.pages.current.position(l.from))
			l.from++
		case !l.hasMore:
			return nil
		default:
			if l.hasMore, err = l.pages.step(l.isBackward); l.hasMore && err == nil {
				err = l.enterPage()
			}
		}
	}
	return err
}
