// Package ddl holds the operators that change what tables there are. Each does
// its work in the first call of Next and, but for create_hypertable, gives no
// rows. They change the catalog of their transaction, which others see when it commits.
package ddl

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/executor/scan"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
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
	// BuildIndex makes the entries of an index that t does not have yet, and returns its
	// Since.
	BuildIndex(ctx context.Context, t *schema.Table, x schema.Index, derive txn.Derive) (since schema.Timestamp, err error)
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
func Truncate(c Catalog, n *physical.Truncate) op.Operator {
	return &statement{do: func(q *op.Context) (*vector.Batch, error) {
		tables := make([]*schema.Table, len(n.Tables))
		for i, t := range n.Tables {
			tables[i] = t.Clone()
			tables[i].StorageID = schema.TableID(schema.NewID) + schema.TableID(i)
		}
		return nil, change(q, c, tables...)
	}}
}

// CreateHypertable returns the operator of create_hypertable: an existing, empty
// table gets new options, or one with rows if migrate, n.Migrate's operators, has what
// moves them. Its one row is TimescaleDB's, of whose columns it fills those that the plan
// names.
func CreateHypertable(c Catalog, rows scan.Store, n *physical.CreateHypertable, migrate []op.Operator) op.Operator {
	return &statement{do: func(q *op.Context) (*vector.Batch, error) {
		t := n.Table.Clone()
		some, err := hasRows(q, rows, n.Old)
		switch {
		case err != nil:
			return nil, err
		case some && n.IfNotExists && t.SameLayout(n.Old):
			q.Note(sqlerr.DuplicateTable, "table \"%s\" is already a hypertable, skipping", t.Name)
			return hypertableRow(n, false)
		case some && len(migrate) == 0:
			return nil, notEmpty(t)
		case some:
			return created(q, n, migrate[0])
		}
		t.StorageID = schema.TableID(schema.NewID) // what there may be of shards was cut by the old options
		if _, err := c.Apply(q.Go, &schema.Change{At: schema.ByVersions, Tables: []*schema.Table{t}}); err != nil {
			return nil, Error(err, t)
		}
		return hypertableRow(n, true)
	}}
}

// created makes the change that moves the rows.
func created(q *op.Context, n *physical.CreateHypertable, migrate op.Operator) (*vector.Batch, error) {
	err := migrate.Open(q)
	if err == nil {
		_, err = migrate.Next()
	}
	if err = errors.Join(err, migrate.Close()); err != nil {
		return nil, err
	}
	return hypertableRow(n, true)
}

func notEmpty(t *schema.Table) error {
	return sqlerr.New(sqlerr.FeatureNotSupported, "table \"%s\" is not empty", t.Name).
		WithHint("Pass migrate_data => true, or create the hypertable before inserting data.")
}

// hypertableRow is TimescaleDB's result: of the function in FROM its columns, in
// the select list one record, as text.
func hypertableRow(n *physical.CreateHypertable, created bool) (*vector.Batch, error) {
	id, ns, name := vector.IntDatum(int64(n.Table.ID)), n.Table.Namespace, n.Table.Name
	kinds := make([]vector.Kind, len(n.Out))
	row := make([]vector.Datum, len(n.Out))
	for i, f := range n.Out {
		kinds[i] = vector.KindOf(f.Type)
		switch f.Name {
		case "hypertable_id":
			row[i] = id
		case "schema_name":
			row[i] = vector.StringDatum(ns)
		case "table_name":
			row[i] = vector.StringDatum(name)
		case "created":
			row[i] = vector.BoolDatum(created)
		default:
			row[i] = vector.StringDatum(fmt.Sprintf("(%d,%s,%s,%.1s)", id.I, field(ns), field(name), strconv.FormatBool(created)))
		}
	}
	out := vector.NewBuilder(kinds...)
	if err := out.AppendDatums(row); err != nil {
		return nil, err
	}
	return out.Batch(), nil
}

// field quotes a name as record_out does.
func field(s string) string {
	if s != "" && !strings.ContainsAny(s, "(),\"\\ \t\n\v\f\r") {
		return s
	}
	return `"` + strings.NewReplacer(`"`, `""`, `\`, `\\`).Replace(s) + `"`
}

// hasRows reports whether the transaction sees a row of t.
func hasRows(q *op.Context, store scan.Store, t *schema.Table) (bool, error) {
	source := scan.NewSource(store, &physical.Scan{Table: t})
	s, err := scan.New(source, true)
	if err != nil {
		return false, err
	}
	defer s.Close()
	if err := s.Open(q); err != nil {
		return false, err
	}
	b, err := s.Next()
	return b != nil, err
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
		return notEmpty(t)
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
