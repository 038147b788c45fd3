package piece

import (
	"cmp"
	"math"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/planner/physical"
)

const (
	// maxRows bounds the work that one worker may have to do while the others are idle.
	maxRows = 1 << 20
	// forcedRows is the size of a piece for physical.Pieces.IsForced.
	forcedRows = 32
	// Fewer workers run if a piece would otherwise have under minRowsPerEdge rows for each edge row. But
	// buckets are faster than pieces on less than one of maxWorkerCut workers.
	minRowsPerEdge, maxWorkerCut = 8, 4
)

// Budget divides work_mem among the workers of one physical.Pieces on one node.
type Budget struct {
	// Size is that of pieces which a worker can probably sort in memory. It is nil if those would not pay.
	Size       *read.PieceSize
	Workers    int
	sortMemory int64
}

// NewBudget returns the Budget of n.
func NewBudget(q *op.Context, n *physical.Pieces) Budget {
	memory := max(min(cmp.Or(q.WorkMem, math.MaxInt64), q.Memory.Room()/2), 1)
	if n.IsForced {
		return Budget{&read.PieceSize{Rows: forcedRows, MaxRows: 8 * forcedRows}, q.Workers, memory}
	}
	allRows := memory / rowBytes(n)
	workers := min(allRows/max(minRowsPerEdge*int64(n.Edges), 1), int64(q.Workers))
	if workers*maxWorkerCut < int64(q.Workers) {
		return Budget{Workers: q.Workers}
	}
	rows := allRows / workers
	return Budget{&read.PieceSize{Rows: min(rows, n.Rows()), MaxRows: min(rows, maxRows)}, int(workers), memory / workers}
}

// rowBytes estimates the memory for sorting one row. The two columns that edge rows add stand for the sort's own.
func rowBytes(n *physical.Pieces) (bytes int64) {
	const valueBytes, textBytes = 12, 32 // with room to grow
	for _, f := range n.Fields() {
		if bytes += valueBytes; vector.KindOf(f.Type) == vector.Bytes {
			bytes += textBytes
		}
	}
	return bytes
}
