package write

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// constraints are what rows must fulfil before they are stored.
type constraints struct {
	table   *schema.Table
	checks  []physical.Check
	conds   *compute.Program // of checks, nil for none
	row     vector.Batch
	queries CheckQueries
	// locators are those of the rows that an Upsert verifies. They are NULL for inserted rows.
	locators *vector.Vector
}

func newConstraints(t *schema.Table, checks []physical.Check) (constraints, error) {
	c := constraints{table: t, checks: checks}
	if len(checks) == 0 {
		return c, nil
	}
	conds := make([]expr.Expr, len(checks))
	for i, k := range checks {
		conds[i] = k.Cond
	}
	var err error
	c.conds, err = compute.Compile(conds, columnTypes(t))
	return c, err
}

// verify returns the error of the first row that breaks a constraint: 23502, 23514 or
// 44000. cols are the table's columns.
func (c *constraints) verify(q *op.Context, cols []*vector.Vector, rows vector.Rows) error {
	if err := checkNotNull(c.table, cols, rows, q.Values); err != nil || c.conds == nil {
		return err
	}
	c.row = vector.Batch{Len: rows.N, Sel: rows.Sel, Cols: cols}
	held, err := c.conds.Run(q, &c.row)
	if err != nil {
		return err
	}
	row, check := rows.N, 0
	for k, v := range held {
		for _, r := range rows.Selection() {
			if int(r) >= row {
				break
			}
			holds, err := c.holds(&c.checks[k], v, cols, r)
			if err != nil {
				return err
			}
			if !holds {
				row, check = int(r), k
				break
			}
		}
	}
	if row == rows.N {
		return nil
	}
	t, name := c.table, c.checks[check].Name
	if c.checks[check].Policy {
		if name != "" {
			name = "\"" + name + "\" "
		}
		return sqlerr.New(sqlerr.InsufficientPrivilege, "new row violates row-level security policy %sfor table \"%s\"", name, t.Name)
	}
	e := sqlerr.New(sqlerr.WithCheckOptionViolation, "new row violates check option for view \"%s\"", name)
	if !c.checks[check].View {
		e = sqlerr.New(sqlerr.CheckViolation, "new row for relation \"%s\" violates check constraint \"%s\"", t.Name, name)
		e.Schema, e.Table, e.Constraint = t.Namespace, t.Name, name
	}
	if c.checks[check].IsPartition {
		e.Message = "new row for relation \"" + t.Name + "\" violates partition constraint"
	}
	e.Cause = failingRow{t, row}
	return e.WithDetail("Failing row contains (%s).", rowText(t, cols, row, q.Values))
}

// holds reports whether a row passes a check, whose Cond has the values cond.
func (c *constraints) holds(k *physical.Check, cond *vector.Vector, cols []*vector.Vector, row uint16) (bool, error) {
	switch r := int(row); {
	case k.Only != 0 && c.locators.IsNull(r) != (k.Only == schema.OnInsert):
		return true, nil
	case cond.IsNull(r):
		return !k.View && !k.Policy, nil
	case k.Query == 0 || !cond.Bool(r):
		return cond.Bool(r), nil
	}
	return c.queries[k.Query].passes(cols, row)
}
