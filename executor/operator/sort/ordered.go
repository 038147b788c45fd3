package sort

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
)

// Ordered holds the keys of rows that come in their order, to compare them with those of
// another Ordered. No key is NULL.
type Ordered struct {
	keys   []key
	values []*vector.Builder // of each key, as it compares them
	words  []uint64          // first words of the first key
	whole  bool              // they say all
	rows   []uint32
}

// NewOrdered returns an Ordered without rows, for these keys; Column does not matter.
func NewOrdered(keys []Key) *Ordered {
	o := &Ordered{rows: make([]uint32, vector.MaxRows)}
	for _, k := range keys {
		key := newKey(k.T, k.Desc, k.NullsFirst)
		o.keys = append(o.keys, key)
		kind := vector.KindOf(k.T)
		o.values = append(o.values, vector.NewBuilder(kind))
	}
	o.whole = len(keys) == 1 && o.keys[0].class < halves
	return o
}

// Append appends the keys of the rows in sel, v[i] being key i of a batch of n rows.
func (o *Ordered) Append(v []*vector.Vector, n int, sel []uint16) error {
	from := o.values[0].Len()
	for i := range o.keys {
		if err := o.keys[i].keep(o.values[i], v[i], n, sel); err != nil {
			return err
		}
	}
	o.fill(from)
	return nil
}

// fill adds the words of the rows from this one on.
func (o *Ordered) fill(from int) {
	v := o.values[0].Columns()[0]
	for to := 0; from < v.Len; from = to {
		to = min(from+len(o.rows), v.Len)
		rows := o.rows[:to-from]
		for i := range rows {
			rows[i] = uint32(from + i)
		}
		o.words = slices.Grow(o.words, len(rows))[:to]
		fill(&o.keys[0], o.words[from:], rows, v, 0)
	}
}

// Take makes o the named rows of p, which has the same keys.
func (o *Ordered) Take(p *Ordered, rows []uint32) error {
	o.Reset()
	for i := range o.values {
		if err := o.values[i].AppendRows(p.values[i].Columns(), rows); err != nil {
			return err
		}
	}
	o.fill(0)
	return nil
}

// Reset forgets the rows and keeps the memory.
func (o *Ordered) Reset() {
	for _, b := range o.values {
		b.Reset()
	}
	o.words = o.words[:0]
}

// Len returns the number of rows.
func (o *Ordered) Len() int { return len(o.words) }

// FirstKey returns the first key of a row. It returns NULL if there is no such row, or if the key is kept
// only in a form for comparing.
func (o *Ordered) FirstKey(row int) vector.Datum {
	if row >= o.Len() || o.keys[0].normalizes() {
		return vector.NullDatum
	}
	return vector.At(o.values[0].Columns()[0], row)
}

// Bytes returns the memory of the keys.
func (o *Ordered) Bytes() int64 {
	n := int64(cap(o.words)) * 8
	for _, b := range o.values {
		n += b.Bytes()
	}
	return n
}

// Compare compares row i with row j of p, which has the same keys: less than 0 when it
// comes before.
func (o *Ordered) Compare(i int, p *Ordered, j int) int {
	switch a, b := o.words[i], p.words[j]; {
	case a < b:
		return -1
	case a > b:
		return 1
	case o.whole:
		return 0
	}
	return o.compareAll(i, p, j)
}

func (o *Ordered) compareAll(i int, p *Ordered, j int) int {
	for k := range o.keys {
		if c := o.keys[k].compare(o.values[k].Columns()[0], i, p.values[k].Columns()[0], j); c != 0 {
			return c
		}
	}
	return 0
}
