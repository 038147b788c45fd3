package lock

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// A READ COMMITTED statement restarts when a row that it locks has changed since its snapshot. A
// cursor cannot do that after a FETCH. Its Lock instead reads its input again at a new snapshot, and
// leaves out the rows that it has returned. Those are locked, so their locators are still the same.

// Resumable reports whether a plan can go on locking rows after its first rows have been sent.
func Resumable(plan physical.Node) bool {
	switch n := plan.(type) {
	case *physical.Precompute:
		return Resumable(n.Input) && Resumable(n.Otherwise)
	case *physical.Project, *physical.Limit, *physical.Filter:
		return Resumable(n.Inputs()[0])
	case *physical.Lock:
		if repeatable(n.Input) && identifyingScans(n.Input, 0) == len(n.Rows) {
			return true
		}
	}
	return neverConflicts(plan)
}

// neverConflicts reports whether all locks in n's tree skip the rows that have changed.
func neverConflicts(n physical.Node) bool {
	if l, ok := n.(*physical.Lock); ok && waits(l) {
		return false
	}
	return !slices.ContainsFunc(n.Inputs(), func(in physical.Node) bool { return !neverConflicts(in) })
}

func waits(n *physical.Lock) bool {
	return slices.ContainsFunc(n.Rows, func(r physical.RowLock) bool { return r.Wait != physical.SkipLocked })
}

// repeatable reports whether running n a second time does no harm.
func repeatable(n physical.Node) bool {
	return physical.OwnEffect(n) < expr.Acts && !slices.ContainsFunc(n.Inputs(), func(in physical.Node) bool { return !repeatable(in) })
}

// identifyingScans returns how many locators it takes to tell the rows of n apart, or 0 if locators
// cannot do that. inChunk is that number for a physical.Chunk.
func identifyingScans(n physical.Node, inChunk int) int {
	switch n := n.(type) {
	case *physical.Scan:
		return 1
	case *physical.Project, *physical.Filter, *physical.Sort, *physical.Gather, *physical.Choose:
		return identifyingScans(n.Inputs()[0], inChunk)
	case *physical.Chunked:
		return identifyingScans(n.Body, identifyingScans(n.Input, inChunk))
	case *physical.Chunk:
		return inChunk
	case *physical.Append:
		// The planner splits a scan into several for an OR. A UNION of the statement's own cannot be locked.
		if !slices.ContainsFunc(n.All, func(in physical.Node) bool { return identifyingScans(in, inChunk) != 1 }) {
			return 1
		}
	case *physical.Join:
		left, right := identifyingScans(n.Left, inChunk), identifyingScans(n.Right, inChunk)
		if n.Kind >= physical.Semi {
			return left
		}
		if n.Only != physical.AllRows {
			return right
		}
		if n.Kind == physical.Inner && left > 0 && right > 0 {
			return left + right
		}
	}
	return 0
}

// Snapshot is the snapshot of a cursor.
type Snapshot interface {
	// Outdated reports whether a locked row has changed since the snapshot.
	Outdated() bool
	// Renew replaces the snapshot with a current one.
	Renew(ctx context.Context) error
}

// resumption is the state of a Lock under a cursor.
type resumption struct {
	snapshot Snapshot
	rebuild  func() (op.Operator, error)
	// returned has the locators of the returned rows. It is charged to memory.
	returned map[string]struct{}
	memory   *op.Account
}

// ResumeAfterConflicts prepares the Lock of a Resumable plan for a cursor. rebuild recreates its input.
func (l *Lock) ResumeAfterConflicts(s Snapshot, rebuild func() (op.Operator, error)) {
	if waits(l.node) {
		l.resume = &resumption{snapshot: s, rebuild: rebuild, returned: map[string]struct{}{}}
	}
}

// keyOf returns the locators of a row of the current batch, without their groups.
func (l *Lock) keyOf(row uint16) string {
	const groupLen = 4
	var key []byte
	for _, r := range l.node.Rows {
		locator := l.b.Cols[r.Locator].Bytes(int(row))
		locator = locator[min(groupLen, len(locator)):] // a shard can move once a savepoint has released the locks
		key = append(binary.AppendUvarint(key, uint64(len(locator))), locator...)
	}
	return string(key)
}

func (l *Lock) wasReturned(row uint16) bool {
	_, ok := l.resume.returned[l.keyOf(row)]
	return ok
}

// confirm records and returns rows that have just been locked. If one of them has changed, it returns
// none and starts the input again.
func (l *Lock) confirm(rows []uint16) ([]uint16, error) {
	r := l.resume
	if r.snapshot.Outdated() {
		return nil, l.rescan()
	}
	const entryBytes = 48
	size := r.memory.Used()
	for _, row := range rows {
		key := l.keyOf(row)
		r.returned[key] = struct{}{}
		size += int64(len(key)) + entryBytes
	}
	return rows, r.memory.Set(size)
}

func (l *Lock) rescan() error {
	input, err := l.resume.rebuild()
	if err != nil {
		return err
	}
	old := l.input
	l.input, l.b = input, nil
	if err := errors.Join(old.Close(), l.resume.snapshot.Renew(l.q.Go)); err != nil {
		return err
	}
	return l.input.Open(l.q)
}
