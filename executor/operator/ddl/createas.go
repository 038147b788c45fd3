package ddl

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
)

// CreateAs is the operator of CREATE TABLE AS: the rows are written into a draft of
// the table, which gets its name when all are there.
type CreateAs struct {
	catalog Catalog
	db      DB
	input   op.Operator
	node    *physical.CreateTableAs
	q       *op.Context
	done    bool
	rows    int64
}

var _ op.Affected = (*CreateAs)(nil)

// NewCreateAs returns a CreateAs over the rows of input.
func NewCreateAs(c Catalog, db DB, input op.Operator, n *physical.CreateTableAs) *CreateAs {
	return &CreateAs{catalog: c, db: db, input: input, node: n}
}

// Open opens the input.
func (c *CreateAs) Open(q *op.Context) error {
	c.q = q
	return c.input.Open(q)
}

// Next makes the table, the first time.
func (c *CreateAs) Next() (*vector.Batch, error) {
	if c.done {
		return nil, nil
	}
	c.done = true
	return nil, c.q.Explain(c.create())
}

func (c *CreateAs) create() error {
	t, err := c.catalog.Draft(c.q.Go, c.node.Table)
	if err != nil {
		return Error(err, c.node.Table)
	}
	n, err := c.db.Fill(c.q.Go, t, func() (*vector.Batch, error) {
		if err := c.q.Check(); err != nil {
			return nil, err
		}
		b, err := c.input.Next()
		if b == nil || err != nil {
			return nil, err
		}
		return b, c.db.RecordInserts(t, b)
	})
	if err != nil {
		return err
	}
	c.rows = n
	c.q.Rows.AddChanges(op.TableChanges{Table: t.ID, Inserted: int(n)})
	if n > 0 {
		t = t.Clone() // the catalog keeps the draft
		t.Since = schema.FilledEarly
	}
	return change(c.q, c.catalog, t)
}

// RowsAffected returns the number of rows of the table.
func (c *CreateAs) RowsAffected() int64 { return c.rows }

// Close closes the input.
func (c *CreateAs) Close() error { return c.input.Close() }
