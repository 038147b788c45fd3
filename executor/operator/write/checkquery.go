package write

import (
	"errors"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// CheckQuery runs the query of a physical.Check. The query stays open during the statement, so it
// can remember its answers for values that repeat.
type CheckQuery struct {
	query  op.Operator
	source rowSource
	window vector.Window
}

// CheckQueries has the queries of a statement's checks by physical.Check.Query.
type CheckQueries map[int]*CheckQuery

// NewCheckQuery returns a CheckQuery. build makes its operators over the source of the new rows.
func NewCheckQuery(build func(source op.Operator) (op.Operator, error)) (c *CheckQuery, err error) {
	c = new(CheckQuery)
	c.query, err = build(&c.source)
	return c, err
}

// passes reports whether one row of a table's columns passes the check.
func (c *CheckQuery) passes(cols []*vector.Vector, row uint16) (bool, error) {
	c.source.row = c.window.Gather(cols, []uint32{uint32(row)})
	b, err := c.query.Next()
	if err != nil {
		return false, err
	}
	if b == nil || b.Count() != 1 || c.source.row != nil {
		return false, sqlerr.New(sqlerr.InternalError, "the query of a policy did not return one result for a row")
	}
	return !b.Cols[0].IsNull(int(b.Rows().Selection()[0])), nil
}

// Around returns an operator that runs a statement while the query is open.
func (c *CheckQuery) Around(statement op.Operator) op.Operator {
	return &checkedStatement{statement, c.query}
}

type checkedStatement struct {
	op.Operator
	query op.Operator
}

func (s *checkedStatement) Open(q *op.Context) error {
	if err := s.query.Open(q); err != nil {
		return err
	}
	return s.Operator.Open(q)
}

func (s *checkedStatement) RowsAffected() int64 {
	if a, ok := s.Operator.(op.Affected); ok {
		return a.RowsAffected()
	}
	return 0
}

func (s *checkedStatement) Reusable() bool { return op.CanReuse(s.Operator) && op.CanReuse(s.query) }

func (s *checkedStatement) Close() error { return errors.Join(s.Operator.Close(), s.query.Close()) }

// rowSource returns the row that is being checked.
type rowSource struct{ row *vector.Batch }

func (*rowSource) Open(*op.Context) error { return nil }

func (s *rowSource) Next() (row *vector.Batch, _ error) {
	row, s.row = s.row, nil
	return row, nil
}

func (*rowSource) Reusable() bool { return true }

func (s *rowSource) Close() error {
	s.row = nil
	return nil
}

// UseQueries gives a writer the queries that its checks name. It comes before Open.
func (w *writer) UseQueries(all CheckQueries) { w.rules.queries = all }

// UseQueries gives a Conflict the queries that its checks name. It comes before Open.
func (c *Conflict) UseQueries(all CheckQueries) { c.constraints.queries = all }
