package executor

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/value"
)

// refuseTidPairs applies value.CheckRowTid to the keys of one side of a hash join, if the other side reads the
// ctids of a table. rows is the operator of side.
func refuseTidPairs(rows op.Operator, side physical.Node, keys []expr.Expr, other physical.Node) op.Operator {
	i := slices.IndexFunc(keys, func(key expr.Expr) bool { return key.Type().ID == types.Tid })
	if i < 0 || readsLocators(side) || !readsLocators(other) || expr.EffectOf(keys[i]) >= expr.Raises {
		return rows
	}
	return &tidCheck{Operator: rows, key: keys[i], columns: physical.Types(side.Fields())}
}

func readsLocators(n physical.Node) bool {
	s, ok := n.(*physical.Scan)
	return ok && slices.Contains(s.Columns, physical.LocatorColumn) || slices.ContainsFunc(n.Inputs(), readsLocators)
}

type tidCheck struct {
	op.Operator
	key     expr.Expr
	columns []types.Type
	program *compute.Program
	q       *op.Context
}

func (c *tidCheck) Open(q *op.Context) (err error) {
	c.q = q
	if c.program, err = compute.Compile([]expr.Expr{c.key}, c.columns); err != nil {
		return err
	}
	return c.Operator.Open(q)
}

func (c *tidCheck) Reusable() bool { return op.CanReuse(c.Operator) }

func (c *tidCheck) Next() (*vector.Batch, error) {
	b, err := c.Operator.Next()
	if b == nil || err != nil {
		return nil, err
	}
	keys, err := c.program.Run(c.q, b)
	if err != nil {
		return nil, err
	}
	for _, row := range b.Rows().Selection() {
		if err := value.CheckRowTid(vector.At(keys[0], int(row)).S); err != nil {
			return nil, err
		}
	}
	return b, nil
}
