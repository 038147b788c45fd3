package hash

import (
	"math"

	"github.com/dejaq/fasti/executor/base/op"
)

// A directTable may cover a range of so many values for each key. That takes as much memory as a
// wordTable does right after it has grown.
const directSpread = 16

// directTable numbers integers that lie close together, as generated ids do, or at even steps, as time
// buckets do. It is an array indexed by the value, so it needs no hashing, and ascending values touch
// its memory in order.
type directTable struct {
	slots  []uint32 // the number of the value base+i·stride.step, plus one; nil while the column uses its wordTable
	base   int64
	stride stride
	// lo and hi bound the values of the column, whichever table has them.
	lo, hi int64
	// step is the greatest common divisor of the values' distances. It is 0 until two values differ.
	step uint64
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
	if insert && nulls == nil && d.slots != nil && !c.full() {
		if sel = addCovered(c, ids, vals, sel, fresh); len(sel) == 0 {
			return nil
		}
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
	before, slots, base, stride := c.n, d.slots, d.base, d.stride
	for _, r := range sel {
		switch at := stride.steps(int64(vals[r]) - base); {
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

// addCovered numbers the rows up to the first one for whose value the directTable has no slot, and
// returns the rest. Most batches fit, and so need no separate pass for their bounds.
func addCovered[T int32 | int64](c *column, ids []uint32, vals []T, sel []uint16, fresh *[]uint32) []uint16 {
	d := &c.direct
	before, slots, base, stride := c.n, d.slots, d.base, d.stride
	for i, r := range sel {
		v := int64(vals[r])
		at := stride.steps(v - base)
		if at >= uint64(len(slots)) {
			return sel[i:]
		}
		if slots[at] == 0 {
			slots[at], d.lo, d.hi = c.new(r, fresh)+1, min(d.lo, v), max(d.hi, v)
		}
		ids[r] = slots[at] - 1
	}
	c.settled = c.n == before
	return nil
}

// findDirect is findWords for a directTable.
func findDirect[T int32 | int64](d *directTable, ids []uint32, vals []T, sel []uint16) bool {
	slots, base, stride := d.slots, d.base, d.stride
	over := uint64(0) // has bit 32 when some is none
	for _, r := range sel {
		id := none
		if at := stride.steps(int64(vals[r]) - base); at < uint64(len(slots)) {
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
	if d.lo <= d.hi {
		d.step = gcd(d.step, uint64(d.lo-lo))
	}
	d.lo, d.hi, d.step = lo, hi, commonStep(d.step, lo, vals, nulls, sel)
}

// valueAt returns the value that belongs in a slot.
func (d *directTable) valueAt(slot int) int64 { return d.base + int64(slot)*int64(d.stride.step) }

// chooseTable moves the values to the table that suits their bounds, before so many rows are added.
func (c *column) chooseTable(rows int) error {
	d := &c.direct
	if c.full() {
		return tooMany()
	}
	step := max(d.step, 1)
	if d.lo > d.hi || d.slots != nil && d.stride.step == step && d.lo >= d.base && d.hi < d.valueAt(len(d.slots)) {
		return nil
	}
	// The rows may all have the same few values, so they count for less than known keys.
	limit := int64(directSpread*max(int(c.n), d.expected) + rows)
	const far = math.MaxInt64 / 16 // sums of nearer values do not overflow
	isDense := d.lo > -far && d.hi < far && (d.hi-d.lo)/int64(step) < limit
	switch {
	case isDense && (d.slots != nil || c.n >= d.retry):
		return c.growDirect(strideOf(step))
	case d.slots != nil:
		return c.leaveDirect()
	case d.expected > 0:
		c.word.reserve(d.expected)
	}
	return nil
}

// growDirect moves the values to a directTable that covers their bounds.
func (c *column) growDirect(to stride) error {
	d := &c.direct
	step, sameStep := int64(to.step), d.slots != nil && d.stride == to
	first, last := d.lo, d.hi
	if sameStep {
		// The room for further values goes to the end at which the range has grown.
		spare := int64(to.steps(last-first)+1) / 2 * step
		if first = d.base; d.lo < first {
			first = d.lo - spare
		}
		if last = d.valueAt(len(d.slots) - 1); d.hi > last {
			last = d.hi + spare
		}
	}
	slots, err := op.Zeros[uint32](int(to.steps(last-first))+1, c.watch.ask)
	if err != nil {
		return err
	}
	if sameStep {
		copy(slots[to.steps(d.base-first):], d.slots)
	} else {
		for i, id := range d.slots {
			if id != 0 {
				slots[to.steps(d.valueAt(i)-first)] = id
			}
		}
	}
	for i, s := range c.word.slots {
		if c.watch.ends(i + 1) {
			return c.watch.ended()
		}
		if s.id != 0 {
			slots[to.steps(int64(s.key)-first)] = s.id
		}
	}
	d.slots, d.base, d.stride, c.word.slots, c.word.taken = slots, first, to, nil, 0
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
			c.word.insert(uint64(d.valueAt(i)), id-1)
		}
	}
	d.slots, d.retry = nil, 2*c.n
	return nil
}
