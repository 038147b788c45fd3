package timescale

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/server/session/statement"
)

// setIntegerNow is set_integer_now_func. It finds the unit in which the function counts.
func setIntegerNow(r Session, q *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	present, err := ddl.PresentOf(c, q.Values)
	if err != nil {
		return nil, err
	}
	p, err := r.Plans.Plan(&statement.Statement{AST: present, Kind: quota.NotCached})
	if err != nil {
		return nil, err
	}
	if err := r.Identity.Authorize(p.Prepared); err != nil {
		return nil, err
	}
	row, err := r.FirstRow(q.Go, p)
	if err != nil {
		return nil, err
	}
	c.TimeUnit = ddl.UnitOfPresent(row[0].I, q.Now)
	// A function that is not inlined may read the newest row of a table, and only agree with the clock
	// for now. So it is called once more, in a transaction that seems to have begun a week earlier.
	if p.Routines {
		earlier := q.Now.AddDate(0, 0, -7)
		restore := r.PretendStart(earlier)
		row, err = r.FirstRow(q.Go, p)
		if restore(); err != nil {
			return nil, err
		}
		if ddl.UnitOfPresent(row[0].I, earlier) != c.TimeUnit {
			c.TimeUnit = ""
		}
	}
	return r.RunCall(q, c)
}
