package fragment

import (
	"fmt"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/planner/physical"
)

// MaxSideBytes bounds the encoded right sides of all joins of a fragment together.
const MaxSideBytes = 16 << 20

// SideBudget returns how many bytes of right sides a statement may send with one fragment. A
// statement with little memory sends less, because the joins need that memory too.
func SideBudget(q *op.Context) int64 { return min(MaxSideBytes, q.Memory.Limit()/8) }

// Side holds the rows of a join's right side, or the first of them if there are too many to send.
type Side struct {
	kinds   []vector.Kind
	chunks  [][]byte // each has whole blocks of the column stream
	bytes   int64
	account *op.Account
	rest    op.Operator // returns the rows after those in chunks; nil if there are none
}

func newSide(q *op.Context, columns []physical.Field) *Side {
	return &Side{kinds: vector.KindsOf(physical.Types(columns)), account: q.Memory.Child("join side")}
}

// ReadSide opens input, which it owns from then on, and reads it until its end or until the rows
// exceed budget. The caller must close the Side even after an error.
func ReadSide(q *op.Context, input op.Operator, columns []physical.Field, budget int64) (*Side, error) {
	s := newSide(q, columns)
	s.rest = input
	if err := input.Open(q); err != nil {
		return s, err
	}
	var encoder vector.BlockEncoder
	for {
		b, err := input.Next()
		if err != nil {
			return s, err
		}
		if b == nil {
			s.rest = nil
			return s, input.Close()
		}
		if n := len(s.chunks); n == 0 || len(s.chunks[n-1]) >= messageBytes {
			s.chunks = append(s.chunks, nil)
		}
		last := &s.chunks[len(s.chunks)-1]
		before := len(*last)
		*last = encoder.Append(*last, b)
		added := int64(len(*last) - before)
		// Without memory the join runs at the coordinator, where it can spill.
		if s.bytes += added; !s.account.Grow(added) || s.bytes > budget {
			return s, nil
		}
	}
}

// Complete reports whether s has all rows, so that it can be sent.
func (s *Side) Complete() bool { return s.rest == nil }

// Bytes returns the size of the encoded rows.
func (s *Side) Bytes() int64 { return s.bytes }

// Reader returns an operator of all rows. A Side that is not complete can be read only once.
func (s *Side) Reader() op.Operator {
	return &sideReader{side: s, blocks: blocks{decoder: vector.NewBlockDecoder(s.kinds...)}}
}

// Close releases the rows. The readers must be closed already.
func (s *Side) Close() error {
	s.account.Close()
	s.chunks = nil
	if s.rest == nil {
		return nil
	}
	return s.rest.Close()
}

type sideReader struct {
	side   *Side
	q      *op.Context
	chunk  int // the next one
	blocks blocks
}

func (r *sideReader) Open(q *op.Context) error {
	r.q = q
	return nil
}

func (r *sideReader) Next() (*vector.Batch, error) {
	if err := r.q.Check(); err != nil {
		return nil, err
	}
	for len(r.blocks.rest) == 0 && r.chunk < len(r.side.chunks) {
		r.blocks.rest = r.side.chunks[r.chunk]
		r.chunk++
	}
	switch {
	case len(r.blocks.rest) > 0:
		return r.blocks.next()
	case r.side.rest != nil:
		return r.side.rest.Next()
	}
	return nil, nil
}

func (r *sideReader) Close() error { return nil }

// blocks decodes consecutive blocks of the column stream.
type blocks struct {
	decoder *vector.BlockDecoder
	rest    []byte
}

// next decodes the first block of rest, which must not be empty.
func (b *blocks) next() (*vector.Batch, error) {
	size, err := vector.BlockSize(b.rest)
	if err != nil || size > int64(len(b.rest)) {
		return nil, fmt.Errorf("%w: truncated block of rows", wire.ErrCorrupt)
	}
	batch, err := b.decoder.Decode(b.rest[:size])
	if err != nil || batch.Len == 0 {
		return nil, fmt.Errorf("%w: invalid block of rows", wire.ErrCorrupt)
	}
	b.rest = b.rest[size:]
	return batch, nil
}
