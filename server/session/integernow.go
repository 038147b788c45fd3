package session

import (
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/server/quota"
)

// setIntegerNow is set_integer_now_func. It finds the unit in which the function counts.
func setIntegerNow(s *Session, q *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	present, err := ddl.PresentOf(c, q.Values)
	if err != nil {
		return nil, err
	}
	p, err := s.prepared(&statement{ast: present, kind: quota.NotCached})
	if err != nil {
		return nil, err
	}
	if err := s.permitted(p.Prepared); err != nil {
		return nil, err
	}
	// A function that is not inlined may read the newest row of a table, and only agree with the clock for now.
	if !p.Routines {
		row, err := s.firstRow(q.Go, p)
		if err != nil {
			return nil, err
		}
		c.TimeUnit = ddl.UnitOfPresent(row[0].I, q.Now)
	}
	return s.runCall(q, c)
}
