package agg

import (
	"errors"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/spool"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// outside has the rows of a sorted state that are not in memory: in a file as they
// came, then from a sort by group and order. Results are asked for in the order of
// groups, so that only the groups of one batch of results are in memory.
type outside struct {
	file   *spool.File // nil for none
	sort   *sort.Sort
	batch  *vector.Batch // rows in order; nil at the end
	at     int           // the first of them that was not taken
	window vector.Window
}

// spill writes the rows in memory to the file.
func (s *sorted) spill() error {
	o := &s.outside
	n, cols := s.rows.Len(), s.rows.Columns()
	if o.file == nil {
		o.file = s.q.Spool.File(vector.Kinds(cols)...)
	}
	for from := 0; from < n; from += vector.MaxRows {
		if err := s.q.Check(); err != nil {
			return err
		}
		if err := o.file.Append(o.window.Slice(cols, from, min(from+vector.MaxRows, n))); err != nil {
			return err
		}
	}
	s.rows = s.builder()
	return nil
}

// startOutside sorts all rows.
func (s *sorted) startOutside() error {
	if err := s.spill(); err != nil {
		return err
	}
	return s.outside.start(s.q, s.types, s.keys)
}

// start sorts the rows of the file, which has columns of these types.
func (o *outside) start(q *op.Context, columns []types.Type, keys []sort.Key) error {
	if err := o.file.Finish(); err != nil {
		return err
	}
	n := &physical.Sort{Limit: -1}
	for _, k := range keys {
		n.Keys = append(n.Keys, physical.SortKey{Expr: expr.Column{Index: k.Column, T: k.T}, Desc: k.Desc, NullsFirst: k.NullsFirst})
	}
	var err error
	if o.sort, err = sort.New(op.NewFile(o.file), columns, n); err != nil {
		return err
	}
	if err := o.sort.Open(q); err != nil {
		return err
	}
	o.batch, err = o.sort.Next()
	return err
}

// take returns up to most rows of the groups before to, in order; nil when there are no more.
func (o *outside) take(to, most int) (*vector.Batch, error) {
	if o.batch != nil && o.at == o.batch.Len {
		var err error
		if o.batch, err = o.sort.Next(); err != nil {
			return nil, err
		}
		o.at = 0
	}
	if o.batch == nil {
		return nil, nil
	}
	from, groups := o.at, o.batch.Cols[groupColumn].I32
	for o.at < min(o.batch.Len, from+most) && int(groups[o.at]) < to {
		o.at++
	}
	if o.at == from {
		return nil, nil
	}
	return o.window.Slice(o.batch.Cols, from, o.at), nil
}

// finalOutside is final for rows outside memory.
func (s *sorted) finalOutside(from, to int, out *column) error {
	inner, _, err := s.newInner(s.q)
	if err != nil {
		return err
	}
	inner.resize(to - from)
	gids := make([]uint32, vector.MaxRows)
	var args arguments
	for {
		b, err := s.outside.take(to, vector.MaxRows)
		if err != nil {
			return err
		}
		if b == nil {
			return inner.final(0, to-from, out)
		}
		for i, g := range b.Cols[groupColumn].I32[:b.Len] {
			gids[i] = uint32(int(g) - from)
		}
		args.reset()
		flat, sel := args.flat(b.Cols[firstArg:firstArg+len(s.ts)], b.Rows(), 0, false)
		if err := inner.update(gids[:b.Len], flat, sel); err != nil {
			return err
		}
	}
}

func (o *outside) close() error {
	if o.file == nil {
		return nil
	}
	err := o.file.Close()
	if o.sort != nil {
		err = errors.Join(err, o.sort.Close())
	}
	return err
}
