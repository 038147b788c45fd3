package physical

import (
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

type (
	// Window computes calls over the rows around each row of its input, which is
	// ordered by Partition (in any order of its columns) and then by Order. Both
	// are columns of the input. Output: the input's columns, then the calls'.
	Window struct {
		Input     Node
		Partition []expr.Expr
		Order     []SortKey
		Calls     []WindowCall
		Out       []Field // of the calls
	}
	// WindowCall is a window function or an aggregate over a frame. Args are
	// columns of the input, or expressions without columns. Filter, of
	// aggregates, is a column or nil.
	WindowCall struct {
		Func   function.ID
		Args   []expr.Expr
		Filter expr.Expr `plan:"optional"`
		Frame  Frame
		T      types.Type
		Fold   *Fold `plan:"-"` // of a user-defined aggregate
	}
	// Frame says which rows of a row's partition a call sees.
	Frame struct {
		Mode       FrameMode
		Start, End FrameBound
		Exclude    FrameExclude
	}
	// FrameBound is one end of a frame. Offset, of Preceding and Following, is an
	// expression without columns: int8, or for RANGE what in_range takes.
	FrameBound struct {
		Kind   BoundKind
		Offset expr.Expr `plan:"optional"`
	}
)

// FrameMode is the unit of offsets: rows, values of the ORDER BY column, or
// groups of peers.
type FrameMode uint8

const (
	RangeFrame FrameMode = iota
	RowsFrame
	GroupsFrame
)

// BoundKind is the place of a frame's end.
type BoundKind uint8

const (
	UnboundedPreceding BoundKind = iota
	Preceding
	CurrentRow
	Following
	UnboundedFollowing
)

// FrameExclude says which rows of the frame do not count.
type FrameExclude uint8

const (
	ExcludeNone FrameExclude = iota
	ExcludeRow
	ExcludeGroup
	ExcludeTies
)

// DefaultFrame is that of a window without a frame clause: from the partition's
// start to the row's last peer.
var DefaultFrame = Frame{End: FrameBound{Kind: CurrentRow}}

// Fields returns the input's columns and the calls'.
func (n *Window) Fields() []Field {
	in := n.Input.Fields()
	return append(append(make([]Field, 0, len(in)+len(n.Out)), in...), n.Out...)
}

// Inputs returns the input.
func (n *Window) Inputs() []Node { return []Node{n.Input} }

// ShortShift returns how many rows ahead a call of lead reads, or the negative number for lag. ok is false
// for other functions, and unless the offset is a small constant.
func ShortShift(f function.ID, args []expr.Expr) (rows int, ok bool) {
	// An operator that streams copies so many rows from one batch to the next.
	const maxShift = 256
	sig := function.ByID(f)
	if sig == nil || sig.Kind != function.Window || sig.Name != "lag" && sig.Name != "lead" {
		return 0, false
	}
	rows = 1
	if len(args) > 1 {
		c, isConst := args[1].(expr.Const)
		if !isConst || c.Value.Null || c.Value.I < 0 || c.Value.I > maxShift {
			return 0, false
		}
		rows = int(c.Value.I)
	}
	if sig.Name == "lag" {
		rows = -rows
	}
	return rows, true
}
