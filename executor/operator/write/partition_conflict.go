package write

import (
	"errors"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
)

// partitionedConflict is the Conflict of a partitioned table. It passes each row through the Conflict
// of its partition.
type partitionedConflict struct {
	router
	input op.Operator
	node  *physical.Conflict
	rules constraints
	parts map[int]*conflictPart

	q       *op.Context
	batch   *vector.Batch
	pending []rowGroup    // of batch
	current *conflictPart // the part that may have more rows, or nil
}

type conflictPart struct {
	*Conflict
	columnMap
	source rowSource
}

// NewConflict returns the operator of a Conflict that has a Routing.
func (p *Partitions) NewConflict(input op.Operator, n *physical.Conflict, queries CheckQueries) (_ op.Operator, err error) {
	c := &partitionedConflict{router: p.newRouter(n.Routing), input: input, node: n, parts: map[int]*conflictPart{}}
	c.rules, err = newConstraints(n.Table, n.Checks)
	c.rules.queries, p.conflicts = queries, append(p.conflicts, c)
	return c, err
}

func (c *partitionedConflict) newPart(position int) (_ *conflictPart, err error) {
	l := &c.Leaves[position]
	part := &conflictPart{columnMap: newColumnMap(c.node.Table, l.Table)}
	n := &physical.Conflict{
		Table: l.Table, Derived: l.Derived, Arbiters: l.Arbiters, Triggers: l.Triggers,
		Update: c.node.Update, Lock: c.node.Lock, Old: pick(part.inPartition, c.node.Old),
	}
	if c.ChecksProposed {
		n.Checks = l.Checks
	}
	if part.Conflict, err = NewConflict(&part.source, columnTypes(l.Table), c.all.Store, n); err != nil {
		return nil, err
	}
	part.verifyInParent = func(b *vector.Batch) error {
		cols := part.toParent(b.Cols)
		if err := c.rules.verify(c.q, cols, b.Rows()); err != nil || l.Triggers == nil {
			return err
		}
		return c.checkStays(c.q, position, cols, b.Rows())
	}
	c.parts[position] = part
	return part, part.Fire(c.all.Triggers)
}

// Open opens the input.
func (c *partitionedConflict) Open(q *op.Context) error {
	c.q = q
	return c.input.Open(q)
}

// Next returns the next rows that are not dropped. They all belong to one partition.
func (c *partitionedConflict) Next() (b *vector.Batch, err error) {
	for {
		switch {
		case c.current != nil:
			if b, err = c.current.Next(); b != nil {
				cols := c.current.toParent(b.Cols)
				return &vector.Batch{Len: b.Len, Sel: b.Sel, Cols: append(cols, b.Cols[len(cols):]...)}, err
			}
			c.current = nil
		case len(c.pending) > 0:
			err = c.start(c.pending[0])
			c.pending = c.pending[1:]
		default:
			if c.batch, err = c.input.Next(); c.batch == nil {
				return nil, err
			}
			c.pending, err = c.route(c.q, c.batch.Cols, c.batch.Rows())
			if len(c.pending) > 1 && (c.KeepsOrder || c.hasRowTriggers() || c.mustLockInOrder()) {
				c.pending = inRuns(c.batch, c.pending)
			}
		}
		if err != nil {
			return nil, c.q.Explain(err)
		}
	}
}

// mustLockInOrder reports whether taking the rows partition by partition could cause a deadlock.
func (c *partitionedConflict) mustLockInOrder() bool {
	s, ok := c.all.Store.(orderedStore)
	return ok && !s.MayLockOutOfOrder()
}

// start gives some rows of the batch to their partition's part.
func (c *partitionedConflict) start(g rowGroup) error {
	if c.parts[g.position] == nil {
		if err := c.all.Share(c.Leaves[g.position].Table.ID, nil, 0); err != nil {
			return err
		}
	}
	c.current = c.parts[g.position]
	c.current.source.row = &vector.Batch{Len: c.batch.Len, Sel: g.rows, Cols: c.current.toPartition(c.batch.Cols)}
	if c.current.q != nil {
		return nil
	}
	return c.current.Open(c.q)
}

// inRuns divides the groups of a batch into runs of consecutive rows, in the order of the batch.
func inRuns(b *vector.Batch, groups []rowGroup) (runs []rowGroup) {
	positions := make([]int, b.Len)
	for _, g := range groups {
		for _, row := range g.rows {
			positions[row] = g.position
		}
	}
	for _, row := range b.Rows().Selection() {
		if len(runs) == 0 || runs[len(runs)-1].position != positions[row] {
			runs = append(runs, rowGroup{position: positions[row]})
		}
		last := &runs[len(runs)-1]
		last.rows = append(last.rows, row)
	}
	return runs
}

// Reusable reports whether it has met few rows in few partitions.
func (c *partitionedConflict) Reusable() bool {
	for _, part := range c.parts {
		if !part.Reusable() {
			return false
		}
	}
	return len(c.parts) <= maxReusedParts && op.CanReuse(c.input)
}

// Close closes the parts that are open, and the input.
func (c *partitionedConflict) Close() error {
	err := c.input.Close()
	for _, part := range c.parts {
		if part.q != nil {
			err, part.q = errors.Join(err, part.Close()), nil
		}
	}
	c.batch, c.pending, c.current = nil, nil, nil
	return err
}
