package bucket

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/spool"
	"github.com/dejaq/fasti/kv/column/vector"
)

// Count returns how many rows s has for a task.
func (s *Store) Count(t Task) int64 { return s.sizeOf(t.from, t.to).rows }

// MayHaveNulls reports whether any of so many leading columns may have a NULL.
func (s *Store) MayHaveNulls(columns int) bool { return s.notNull < columns }

// Rows returns an operator over the rows that s has for a task. The rows that one Writer has put into
// one bucket keep their order.
func (s *Store) Rows(t Task) op.Operator { return readBlocks(s.blocks, t.from, t.to) }

// All returns an operator over all rows. If releases is set, it frees the memory of the blocks that it has read.
func (s *Store) All(releases bool) op.Operator {
	r := &blockReader{blocks: s.blocks, to: buckets}
	if releases {
		r.owner = s
	}
	return op.Cut(r, nil)
}

func readBlocks(blocks []*block, from, to int) op.Operator {
	return op.Cut(&blockReader{blocks: blocks, from: from, to: to}, nil)
}

// blockReader returns the rows that some blocks have in the buckets [from, to).
type blockReader struct {
	blocks   []*block
	from, to int
	owner    *Store // nil unless the blocks are to be released

	q      *op.Context
	given  int // rows of the first block
	window vector.Window
	file   *spool.Reader
}

func (r *blockReader) Open(q *op.Context) error {
	r.q = q
	return nil
}

func (r *blockReader) Next() (*vector.Batch, error) {
	if err := r.q.Check(); err != nil {
		return nil, err
	}
	for ; len(r.blocks) > 0; r.blocks, r.given = r.blocks[1:], 0 {
		b := r.blocks[0]
		first := int(b.starts[r.from]) + r.given
		switch rows := min(int(b.starts[r.to])-first, r.q.BatchRows); {
		case rows == 0 && r.owner != nil:
			r.owner.release(b)
		case rows == 0:
		case b.file != nil:
			return r.nextInFile(b)
		default:
			r.given += rows
			return r.window.Slice(b.cols, first, first+rows), nil
		}
	}
	return nil, nil
}

func (r *blockReader) nextInFile(b *block) (*vector.Batch, error) {
	if r.file == nil {
		r.file = b.file.Reader()
	}
	if r.given == 0 {
		r.file.MoveTo(b.file, b.offsets[r.from], b.offsets[r.to])
	}
	batch, err := r.file.Next()
	if batch != nil {
		r.given += batch.Len
	}
	return batch, err
}

func (r *blockReader) Close() error { return nil }
