// Package ddl holds the operators that change what tables there are. Each does
// its work in the first call of Next and, but for the result of a function, gives no
// rows. They change the catalog of their transaction, which others see when it commits.
package ddl

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Catalog is the catalog of the statement's transaction, as *catalog.Tx is.
type Catalog interface {
	// Apply makes a change and returns it with the ids that it was given.
	Apply(ctx context.Context, c *schema.Change) (*schema.Change, error)
	// Draft gives a table its id and lets rows be written to it before Apply names it.
	Draft(ctx context.Context, t *schema.Table) (*schema.Table, error)
	// NewIndexID returns an id for an index.
	NewIndexID(ctx context.Context) (schema.TableID, error)
}

// DB is the statement's transaction, as *txn.Txn is. It has locked the tables that the
// statement changes.
type DB interface {
	// Fill writes the rows that next gives, nil at the end, into a draft.
	Fill(ctx context.Context, t *schema.Table, next func() (*vector.Batch, error)) (rows int64, err error)
	// BuildIndex makes the entries of a new index of t, and returns its Since.
	BuildIndex(ctx context.Context, t *schema.Table, x schema.Index, derive txn.Derive) (since schema.Timestamp, err error)
	// RecordInserts and RecordTruncate tell change feeds what they cannot learn from the writes of rows.
	RecordInserts(t *schema.Table, b *vector.Batch) error
	RecordTruncate(tables []*schema.Table, cascade, restartIdentity bool) error
}

// statement is an operator that does something once.
type statement struct {
	do   func(q *op.Context) (*vector.Batch, error)
	q    *op.Context
	done bool
}

func (s *statement) Open(q *op.Context) error {
	s.q = q
	return q.Check()
}

func (s *statement) Next() (*vector.Batch, error) {
	if s.done {
		return nil, nil
	}
	s.done = true
	b, err := s.do(s.q)
	return b, s.q.Explain(err)
}

func (s *statement) Close() error { return nil }

// change makes a change of tables that says by their versions what it was made from.
func change(q *op.Context, c Catalog, tables ...*schema.Table) error {
	_, err := c.Apply(q.Go, &schema.Change{At: schema.ByVersions, Tables: tables})
	return Error(err, tables[0])
}

// CreateTable returns the operator of CREATE TABLE.
func CreateTable(c Catalog, n *physical.CreateTable) op.Operator {
	return &statement{do: func(q *op.Context) (*vector.Batch, error) {
		t := n.Table.Clone()
		t.ID = schema.TableID(schema.NewID)
		return nil, change(q, c, t)
	}}
}

// Truncate returns the operator of TRUNCATE: the tables get storages without rows.
func Truncate(c Catalog, db DB, n *physical.Truncate) op.Operator {
	return &statement{do: func(q *op.Context) (*vector.Batch, error) {
		tables := make([]*schema.Table, len(n.Tables))
		for i, t := range n.Tables {
			tables[i] = t.Clone()
			tables[i].StorageID = schema.TableID(schema.NewID) + schema.TableID(i)
		}
		if err := change(q, c, tables...); err != nil {
			return nil, err
		}
		return nil, db.RecordTruncate(tables, n.Cascade, false)
	}}
}

// Error maps the errors of the catalog about t to what the client sees.
func Error(err error, t *schema.Table) error {
	var e *sqlerr.Error
	switch {
	case err == nil:
		return nil
	case errors.Is(err, catalog.ErrTableExists):
		e = sqlerr.New(sqlerr.DuplicateTable, "relation \"%s\" already exists", t.Name)
	case errors.Is(err, catalog.ErrNoTable):
		e = sqlerr.New(sqlerr.UndefinedTable, "table \"%s\" does not exist", t.Name)
	case errors.Is(err, catalog.ErrNoNamespace):
		e = sqlerr.New(sqlerr.InvalidSchemaName, "schema \"%s\" does not exist", t.Namespace)
	case errors.Is(err, catalog.ErrHasShards):
		e = sqlerr.New(sqlerr.FeatureNotSupported, "table \"%s\" is not empty", t.Name)
	case errors.Is(err, catalog.ErrChanged):
		e = sqlerr.New(sqlerr.SerializationFailure, "could not serialize access due to concurrent update")
	case errors.Is(err, schema.ErrInvalid):
		e = sqlerr.New(sqlerr.InvalidTableDefinition, "%v", err)
	default:
		return err
	}
	e.Cause = err
	return e
}
