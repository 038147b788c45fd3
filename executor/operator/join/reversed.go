package join

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
)

// This file has what is special about a semi or anti join whose result comes from the built side
// (physical.Join.Only). It is a right join that returns no pairs.

// dropMatched removes the right rows that have a partner from the candidates of a key. One partner is
// enough, and without this a key with many rows on both sides would cost the product of their numbers.
// A right join has its Build to itself, so it may reorder the lists.
func (j *Join) dropMatched(key uint32) {
	b := j.build
	if key == hash.None || b.starts == nil {
		return
	}
	if j.ends == nil {
		// The rows' key numbers are not needed any more, and their memory is accounted for.
		j.ends = append(b.numbers[:0], b.starts[1:]...)
	}
	open := slices.DeleteFunc(b.list[b.starts[key]:j.ends[key]], j.isMatched)
	j.ends[key] = b.starts[key] + uint32(len(open))
}

// isMatched reports whether a right row has found a partner.
func (j *Join) isMatched(row uint32) bool { return j.seenRight[row>>6]>>(row&63)&1 != 0 }
