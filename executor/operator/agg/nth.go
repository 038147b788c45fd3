package agg

import (
	"unsafe"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// nth is the state of fasti_nth and fasti_nth_last, which stand for the window functions with IGNORE NULLS.
// Each group keeps its first or last n values.
type nth struct {
	isFromLast bool
	kind       vector.Kind
	n          int32 // the same for all rows; 0 before the first
	values     [][]vector.Datum
	held       int64
	array      nested.Builder
}

func (s *nth) resize(groups int) { s.values = grow(s.values, groups) }

func datumBytes(d vector.Datum) int64 { return int64(unsafe.Sizeof(d)) + int64(len(d.S)) }

func (s *nth) add(g uint32, d vector.Datum) {
	kept := s.values[g]
	if len(kept) == int(s.n) {
		if !s.isFromLast {
			return
		}
		if s.held -= datumBytes(kept[0]); len(kept) == 1 {
			kept = kept[:0] // this keeps its memory
		} else {
			kept = kept[1:]
		}
	}
	s.values[g], s.held = append(kept, d), s.held+datumBytes(d)
}

func (s *nth) update(gids []uint32, args []*vector.Vector, sel []uint16) error {
	if s.n = args[1].I32[sel[0]]; s.n < 1 {
		return sqlerr.New(sqlerr.InvalidArgumentForNthValue, "the position or offset of a call with IGNORE NULLS must be greater than zero")
	}
	for _, r := range sel {
		s.add(group(gids, r), vector.At(args[0], int(r)))
	}
	return nil
}

func (*nth) partials() []vector.Kind { return []vector.Kind{vector.Bytes, vector.Int32} }

func (s *nth) partial(from, to int, out []column) {
	for i, values := range s.values[from:to] {
		s.array.Reset(s.kind)
		for _, d := range values {
			s.array.Append(d)
		}
		out[0].setText(i, s.array.AppendTo(out[0].arena()))
		out[1].v.I32[i] = s.n
	}
}

func (s *nth) merge(gids []uint32, in []*vector.Vector, sel []uint16) error {
	for _, r := range sel {
		values, err := nested.OpenArray(in[0].Bytes(int(r)))
		if err != nil {
			return err
		}
		s.n = max(s.n, in[1].I32[r])
		for i := range values.Len() {
			s.add(group(gids, r), values.Datum(i))
		}
	}
	return nil
}

func (s *nth) final(from, to int, out *column) error {
	for i, values := range s.values[from:to] {
		switch {
		case len(values) == 0 || len(values) < int(s.n):
			out.setNull(i)
		case s.isFromLast:
			out.set(i, values[0])
		default:
			out.set(i, values[s.n-1])
		}
	}
	return nil
}

func (s *nth) bytes() int64 { return size(s.values, 24) + s.held }
