package hash

import (
	"math"

	"github.com/dejaq/fasti/executor/op"
)

// A directTable may cover a range of so many values for each key. That takes as much memory as a
// wordTable does right after it has grown.
const directSpread = 16

// directTable numbers integers that lie close together, as generated ids do. It is an array indexed by
// the value, so it needs no hashing, and ascending values touch its memory in order.
type directTable struct {
	slots []uint32 // the number of the value base+i, plus one; nil while the column uses its wordTable
	base  int64
	// lo and hi bound the values of the column, whichever table has them.
	lo, hi int64
	// expected is the number of keys from Reserve.
	expected int
	// retry is the number of keys from which the values may move here. It keeps them from moving back
	// and forth more often than their number doubles.
	retry uint32
}

// numberIntegers is number for a flat vector of integers.
func numberIntegers[T int32 | int64](c *column, ids []uint32, vals []T, nulls []uint64, sel []uint16, insert bool, fresh *[]uint32) error {
	d := &c.direct
	if nulls == nil && (c.settled || !insert) {
		var all bool
		if d.slots != nil {
			all = findDirect(d, ids, vals, sel)
		} else {
			touch(&c.word, vals, sel)
			all = findWords(&c.word, ids, vals, sel)
		}
		if all || !insert {
			return nil
		}
		c.settled = false
	}
	if insert {
		widenBounds(d, vals, nulls, sel)
		if err := c.chooseTable(len(sel)); err != nil {
			return err
		}
	}
	if d.slots == nil {
		return numberWords(c, &c.word, ids, vals, nulls, sel, insert, fresh)
	}
	before, slots, base := c.n, d.slots, d.base
	for _, r := range sel {
		switch at := uint64(int64(vals[r]) - base); {
		case nulls != nil && nulls[r>>6]>>(r&63)&1 != 0:
			ids[r] = c.numberNull(r, insert, fresh)
		case at >= uint64(len(slots)):
			ids[r] = none
		default:
			if slots[at] == 0 && insert {
				slots[at] = c.new(r, fresh) + 1
			}
			ids[r] = slots[at] - 1
		}
	}
	c.settled = c.n == before
	return nil
}

// findDirect is findWords for a directTable.
func findDirect[T int32 | int64](d *directTable, ids []uint32, vals []T, sel []uint16) bool {
	slots, base := d.slots, d.base
	over := uint64(0) // has bit 32 when some is none
	for _, r := range sel {
		id := none
		if at := uint64(int64(vals[r]) - base); at < uint64(len(slots)) {
			id = slots[at] - 1
		}
		ids[r] = id
		over |= uint64(id) + 1
	}
	return over>>32 == 0
}

func widenBounds[T int32 | int64](d *directTable, vals []T, nulls []uint64, sel []uint16) {
	lo, hi := d.lo, d.hi
	for _, r := range sel {
		if nulls == nil || nulls[r>>6]>>(r&63)&1 == 0 {
			lo, hi = min(lo, int64(vals[r])), max(hi, int64(vals[r]))
		}
	}
	d.lo, d.hi = lo, hi
}

// chooseTable moves the values to the table that suits their bounds, before so many rows are added.
func (c *column) chooseTable(rows int) error {
	d := &c.direct
	if c.full() {
		return tooMany()
	}
	if d.lo > d.hi || d.slots != nil && d.lo >= d.base && d.hi < d.base+int64(len(d.slots)) {
		return nil
	}
	// The rows may all have the same few values, so they count for less than known keys.
	limit := int64(directSpread*max(int(c.n), d.expected) + rows)
	const far = math.MaxInt64 / 4 // sums of nearer values do not overflow
	isDense := d.lo > -far && d.hi < far && d.hi-d.lo < limit
	switch {
	case isDense && (d.slots != nil || c.n >= d.retry):
		return c.growDirect()
	case d.slots != nil:
		return c.leaveDirect()
	case d.expected > 0:
		c.word.reserve(d.expected)
	}
	return nil
}

// growDirect moves the values to a directTable that covers their bounds.
func (c *column) growDirect() error {
	d := &c.direct
	// The room for further values goes to the end at which the range has grown.
	from, to := d.lo, d.hi+1
	if spare, end := (to-from)/2, d.base+int64(len(d.slots)); d.slots != nil {
		if from = d.base; d.lo < d.base {
			from = d.lo - spare
		}
		if to = end; d.hi >= end {
			to = d.hi + 1 + spare
		}
	}
	slots, err := op.Zeros[uint32](int(to-from), c.watch.ask)
	if err != nil {
		return err
	}
	if d.slots != nil {
		copy(slots[d.base-from:], d.slots)
	}
	for i, s := range c.word.slots {
		if c.watch.ends(i + 1) {
			return c.watch.ended()
		}
		if s.id != 0 {
			slots[int64(s.key)-from] = s.id
		}
	}
	d.slots, d.base, c.word.slots, c.word.taken = slots, from, nil, 0
	return nil
}

// leaveDirect moves the values to the wordTable.
func (c *column) leaveDirect() error {
	d := &c.direct
	c.word.reserve(max(int(c.n)+1, d.expected))
	for i, id := range d.slots {
		if c.watch.ends(i+1) || c.watch.ended() != nil {
			return c.watch.ended()
		}
		if id != 0 {
			c.word.insert(uint64(d.base+int64(i)), id-1)
		}
	}
	d.slots, d.retry = nil, 2*c.n
	return nil
}
