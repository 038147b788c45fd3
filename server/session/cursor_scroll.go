package session

import (
	"sort"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
)

// past keeps the rows of a cursor that can go back, or that outlives its
// transaction.
type past struct {
	batches   []*vector.Batch
	ends      []int64 // how many rows there are up to the end of each batch
	before    int64   // rows that the cursor had given when it began to keep them
	bytes     int64
	memory    *op.Account
	lastBytes int64 // of the last batch
	// isImplicit means that the cursor has neither SCROLL nor NO SCROLL, and goes back as long as it has its rows.
	// isOptional means that it keeps them for nothing else, and so gives them up instead of failing.
	isImplicit, isOptional bool
}

// maxOptionalPast bounds the rows that a cursor keeps without being asked to. Programs use plain cursors to read
// results that do not fit in memory.
const maxOptionalPast = 8 << 20

// rows returns how many rows there are up to the last that is kept.
func (p *past) rows() int64 {
	if len(p.ends) == 0 {
		return p.before
	}
	return p.ends[len(p.ends)-1]
}

// returnedBytes estimates the size of the rows up to one in the last batch. It returns 0 for an earlier row.
func (p *past) returnedBytes(row int64) int64 {
	if len(p.batches) == 0 {
		return 0
	}
	count, ahead := int64(p.batches[len(p.batches)-1].Count()), p.rows()-row
	if ahead >= count {
		return 0
	}
	return p.bytes - p.lastBytes*ahead/count
}

// add keeps a copy of a batch behind the others, and returns it. Over the memory
// limit it returns 53200.
func (p *past) add(b *vector.Batch) (*vector.Batch, error) {
	// The vectors of b may also hold the text of rows that were filtered out, or of a whole sorted result.
	own := vector.NewBuilder(vector.Kinds(b.Cols)...)
	if err := own.Append(b); err != nil {
		return nil, err
	}
	b = vector.Copy(own.Batch()) // without the builder's spare capacity
	size := int64(2 * cap(b.Sel))
	for _, v := range b.Cols {
		size += v.Memory()
	}
	if err := p.memory.Set(p.bytes + size); err != nil {
		return nil, err
	}
	p.bytes, p.lastBytes = p.bytes+size, size
	p.ends = append(p.ends, p.rows()+int64(b.Count()))
	p.batches = append(p.batches, b)
	return b, nil
}

// seek makes the batch with a row that is kept, counted from 0, the cursor's, and
// returns the row's place in it.
func (p *past) seek(c *cursor, row int64) int {
	i := sort.Search(len(p.ends), func(i int) bool { return p.ends[i] > row })
	c.batch = p.batches[i]
	return int(row - p.ends[i] + int64(c.batch.Count()))
}

// place puts the cursor on a row that is kept, counted from 1, or for 0 before the
// first one: the next advance gives what follows.
func (c *cursor) place(row int64) {
	c.row = row
	c.batch, c.at = nil, 0
	if row < c.past.rows() {
		c.at = c.past.seek(c, row)
	}
}
