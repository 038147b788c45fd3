package chunk

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// A row with a NULL key has no partner, so an anti join returns it. Such a row needs no chunk, for which
// further rows would have to be read. Queues have this case in "NOT EXISTS (a running job with the same
// lock)", because most jobs have no lock.

// unmatched returns the rows with NULL keys in the place of a body that is an anti join.
type unmatched struct {
	// keys and results are positions among the columns of the input.
	keys, results []int
	out           vector.Batch
}

// unmatchedOf returns nil unless the body of n is an anti join of its chunk, which returns columns of the input.
func unmatchedOf(n *physical.Chunked) *unmatched {
	var u unmatched
	for i := range n.Body.Fields() {
		u.results = append(u.results, i)
	}
	width := len(n.Input.Fields())
	body, ok := belowCopies(n.Body, u.results)
	join, isJoin := body.(*physical.Join)
	if !ok || !isJoin || join.Only != physical.Unmatched || len(n.Groups) > 0 {
		return nil
	}
	for i := range u.results {
		if u.results[i] -= len(join.Left.Fields()); u.results[i] < 0 {
			return nil
		}
	}
	for _, key := range join.RightKeys {
		if c, ok := key.(expr.Column); ok {
			u.keys = append(u.keys, c.Index)
		}
	}
	for _, columns := range [][]int{u.keys, u.results} {
		source, ok := belowCopies(join.Right, columns)
		if _, isChunk := source.(*physical.Chunk); !ok || !isChunk || slices.Contains(columns, width) { // the row's number
			return nil
		}
	}
	return &u
}

// belowCopies returns the first node below the projections and whole sorts at the top of n. It replaces positions
// among the columns of n by those in that node. ok is false if one of the columns is computed on the way.
func belowCopies(n physical.Node, columns []int) (_ physical.Node, ok bool) {
	for {
		switch x := n.(type) {
		case *physical.Project:
			for i, at := range columns {
				c, isColumn := x.Exprs[at].(expr.Column)
				if !isColumn {
					return nil, false
				}
				columns[i] = c.Index
			}
			n = x.Input
		case *physical.Sort: // it restores the order of the input
			if x.Limit >= 0 || x.Count != nil {
				return nil, false
			}
			n = x.Input
		default:
			return n, true
		}
	}
}

// take removes the rows with a NULL key from the front of the source, at most so many, and returns their
// results. It returns nil if there is none. u may be nil.
func (u *unmatched) take(s *Source, most int) *vector.Batch {
	if u == nil {
		return nil
	}
	n := 0
	isNull := func(column int) bool { return s.batch.Cols[column].IsNull(int(s.rest[n])) }
	for n < min(most, len(s.rest)) && slices.ContainsFunc(u.keys, isNull) {
		n++
	}
	if n == 0 {
		return nil
	}
	b := s.batch
	if n < b.Len {
		b = s.window.Select(b, s.rest[:n])
	}
	s.rest, u.out = s.rest[n:], vector.Batch{Len: n, Cols: u.out.Cols[:0]}
	for _, column := range u.results {
		u.out.Cols = append(u.out.Cols, b.Cols[column])
	}
	return &u.out
}

// release drops the references to the input's text. u may be nil.
func (u *unmatched) release() {
	if u != nil {
		clear(u.out.Cols)
	}
}
