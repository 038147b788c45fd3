package agg

import (
	"errors"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/spool"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// pendingRows replaces the seen of a DISTINCT call that has outgrown its memory. The call's rows wait
// in files, partitioned by the hash of their group and arguments, so that each file can be freed of
// duplicates by itself at the end of the input.
//
// The combinations that the state has received already are written first, and marked as counted. They
// serve only to recognize later duplicates.
type pendingRows struct {
	q     *op.Context
	types []types.Type // of the group, the call's inputs and the mark
	keys  int          // how many leading columns make two rows duplicates
	level uint64       // how often the rows have been partitioned
	parts *hash.Partitions

	groups vector.Vector
	cols   []*vector.Vector
}

func newPendingRows(q *op.Context, columns []types.Type, keys int, level uint64) *pendingRows {
	parts := hash.NewPartitions(q.Spool, vector.KindsOf(columns), columns[:keys], level)
	return &pendingRows{q: q, types: columns, keys: keys, level: level, parts: parts, groups: vector.Vector{Kind: vector.Int32}}
}

// spillSeen moves what the DISTINCT call c has seen to files.
func (c *call) spillSeen(q *op.Context) error {
	columns := append(append([]types.Type{types.Of(types.Int4)}, c.inputs...), types.Of(types.Bool))
	seen := c.seen
	c.seen, c.pending = nil, newPendingRows(q, columns, firstArg+len(seen.keys), 1)
	var window vector.Window
	return seen.eachPair(func(groups, values []uint32) error {
		b := window.Gather(seen.values.Keys(), values)
		return c.pending.add(groups, b.Cols, b.Rows(), true)
	})
}

// add writes rows to the files. gids is nil if there is only one group.
func (p *pendingRows) add(gids []uint32, inputs []*vector.Vector, rows vector.Rows, counted bool) error {
	p.groups.Len, p.groups.I32 = rows.N, zeros(p.groups.I32, rows.N)
	for _, r := range rows.Selection() {
		p.groups.I32[r] = int32(group(gids, r))
	}
	p.cols = append(append(p.cols[:0], &p.groups), inputs...)
	return p.write(p.cols, rows, counted)
}

// write completes the leading columns of some rows, and writes them. Counted rows need only their keys.
func (p *pendingRows) write(cols []*vector.Vector, rows vector.Rows, counted bool) error {
	if err := p.q.Check(); err != nil {
		return err
	}
	for _, t := range p.types[len(cols) : len(p.types)-1] {
		cols = append(cols, vector.ConstOf(vector.KindOf(t), vector.NullDatum, rows.N))
	}
	cols = append(cols, vector.ConstOf(vector.Bool, vector.BoolDatum(counted), rows.N))
	return p.parts.Append(&vector.Batch{Len: rows.N, Cols: cols}, cols[:p.keys], rows)
}

// drain passes each distinct row that was not counted to give, and removes the files.
func (p *pendingRows) drain(give func(*vector.Batch) error) error {
	err := p.parts.Finish()
	for i := 0; i < hash.Parts && err == nil; i++ {
		if file := p.parts.Take(i); file != nil {
			err = p.drainFile(file, give)
		}
	}
	return errors.Join(err, p.parts.Close())
}

func (p *pendingRows) drainFile(file *spool.File, give func(*vector.Batch) error) (err error) {
	input, overflow := op.NewFile(file), newPendingRows(p.q, p.types, p.keys, p.level+1)
	defer func() { err = errors.Join(err, input.Close(), overflow.parts.Close()) }()
	if err := input.Open(p.q); err != nil {
		return err
	}
	if done, err := p.deduplicate(input, overflow, give); done || err != nil {
		return err
	}
	for {
		b, err := input.Next()
		if err != nil {
			return err
		}
		if b == nil {
			return overflow.drain(give)
		}
		if err := overflow.parts.Append(b, b.Cols[:p.keys], b.Rows()); err != nil {
			return err
		}
	}
}

// deduplicate gives the new rows of input. If memory runs out before the end, it writes the rows
// that it has seen to overflow and returns false.
func (p *pendingRows) deduplicate(input op.Operator, overflow *pendingRows, give func(*vector.Batch) error) (done bool, err error) {
	account := p.q.Memory.Child("aggregation")
	defer account.Close()
	table, ids := hash.New(p.types[:p.keys]), make([]uint32, vector.MaxRows)
	table.Watch(p.q.Check)
	var fresh []uint16
	for full := false; !full; {
		b, err := input.Next()
		if b == nil || err != nil {
			return true, err
		}
		if err := table.Map(ids, b.Cols[:p.keys], b.Rows()); err != nil {
			return false, err
		}
		fresh = fresh[:0]
		for _, r := range table.Fresh() {
			if counted := b.Cols[len(b.Cols)-1]; !counted.Bool(int(r)) {
				fresh = append(fresh, uint16(r))
			}
		}
		if len(fresh) > 0 {
			if err := give(&vector.Batch{Len: b.Len, Sel: fresh, Cols: b.Cols}); err != nil {
				return false, err
			}
		}
		if full, err = p.q.Keep(account, table.Bytes()); err != nil {
			return false, err
		}
		// Partitioning cannot make a table smaller than its first slots, or than one long value.
		full = full && table.Len() > 1 && table.Bytes() > spool.PieceSize
	}
	var window vector.Window
	for from := 0; from < table.Len(); from += vector.MaxRows {
		b := window.Slice(table.Keys(), from, min(from+vector.MaxRows, table.Len()))
		if err := overflow.write(b.Cols, b.Rows(), true); err != nil {
			return false, err
		}
	}
	return false, nil
}

// addPending adds the rows that DISTINCT calls have put into files, at the end of the input.
func (a *Aggregate) addPending() error {
	for _, c := range a.calls {
		c.seen, c.dense = nil, nil // the files need the memory
	}
	for _, c := range a.calls {
		pending := c.pending
		if pending == nil {
			continue
		}
		c.pending = nil
		err := pending.drain(func(b *vector.Batch) error {
			a.sizeGroups(b.Len)
			for _, r := range b.Sel {
				a.gids[r] = uint32(b.Cols[groupColumn].Int(int(r)))
			}
			a.args.reset()
			if err := c.add(a.gids, hash.Runs{}, b.Cols[firstArg:firstArg+c.args], b.Rows(), &a.args); err != nil {
				return err
			}
			_, err := a.keep()
			return err
		})
		if err != nil {
			return err
		}
		a.spilled += pending.parts.Written()
	}
	return nil
}
