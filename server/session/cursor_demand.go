package session

import (
	"context"
	"slices"
	"strings"

	"github.com/dejaq/fasti/executor/lock"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// onDemand runs a cursor or a suspended portal whose query has side effects. Such a query computes a
// row only when it is fetched. Other statements run between two fetches, so each fetch is a nested
// statement that returns to the query's snapshot.
type onDemand struct {
	s        *Session
	snapshot *txn.Cursor // nil until the plan has started, and after it has ended
}

// fetchesOnDemand reports whether a plan needs an onDemand and can run under one.
func fetchesOnDemand(p *planner.Prepared) bool {
	return p.Effect >= expr.Raises && !p.Writes && (p.Locks == "" || lock.Resumable(p.Plan))
}

// endsWithin reports whether the LIMIT of a plan keeps it within a number of rows. Drivers send a fetch
// size with every statement, and a queue's claims should not pay for being suspendable.
func endsWithin(n physical.Node, params []vector.Datum, rows int64) bool {
	switch n := n.(type) {
	case *physical.Project:
		return endsWithin(n.Input, params, rows)
	case *physical.Values:
		return int64(len(n.Rows)) <= rows
	case *physical.Limit:
		count := n.Count
		if cast, ok := count.(expr.Call); ok && cast.Func == "cast(int4,int8)" {
			count = cast.Args[0]
		}
		value := vector.NullDatum
		switch count := count.(type) {
		case expr.Const:
			value = count.Value
		case expr.Param:
			value = params[count.N-1]
		}
		return !value.Null && value.I <= rows && len(n.Ties) == 0
	}
	return false
}

// openOnDemand is openLasting for a plan that fetchesOnDemand.
func openOnDemand(ctx context.Context, s *Session, p *planner.Prepared, params []vector.Datum) (*cursor, error) {
	s.tx.alone, s.tx.again = false, false // the commit follows the rows, too late for a retry
	s.saveForRestart()
	d := &onDemand{s: s}
	// Workers would go on using the transaction while later statements do.
	s.nest.serial, s.nest.onDemand = true, d
	defer func() { s.nest.serial, s.nest.onDemand = false, nil }()
	c, err := s.openLasting(ctx, p, params)
	if err != nil {
		return nil, err
	}
	d.snapshot, c.onDemand = s.tx.txn.OpenCursor(), d
	return c, nil
}

// next computes the next rows of c.
func (d *onDemand) next(c *cursor) (b *vector.Batch, err error) {
	s := d.s
	err = s.nested(func() (err error) {
		d.snapshot.Enter()
		s.tx.frame.plan = c.plan
		if b, err = c.root.Next(); s.outdated() {
			b, err = nil, txn.ErrConflict
		}
		return err
	})
	return b, err
}

// Outdated implements lock.Snapshot.
func (d *onDemand) Outdated() bool { return d.s.outdated() }

// Renew implements lock.Snapshot.
func (d *onDemand) Renew(ctx context.Context) error { return d.snapshot.Renew(ctx) }

func (d *onDemand) close() {
	if d != nil && d.snapshot != nil {
		d.snapshot.Close()
		d.snapshot = nil
	}
}

// checkNotFetched refuses to alter or drop a table that an onDemand may still read.
func checkNotFetched(s *Session, ddl *planner.Prepared) error {
	if !disturbsReaders(ddl.Tag) {
		return nil
	}
	for _, p := range s.portals {
		if p.cursor == nil || p.cursor.onDemand == nil {
			continue
		}
		storages := changes(ddl.Plan, s.view())
		for _, a := range p.cursor.plan.Access {
			if t := storedAmong(s.view(), a, storages); t != nil {
				return errTableInUse(ddl.Tag, t)
			}
		}
	}
	return nil
}

func disturbsReaders(tag string) bool {
	return slices.Contains([]string{"ALTER TABLE", "DROP TABLE", "TRUNCATE TABLE", "CREATE INDEX", "DROP INDEX"}, tag)
}

func errTableInUse(tag string, t *schema.Table) error {
	command := strings.Replace(tag, "TRUNCATE TABLE", "TRUNCATE", 1)
	return sqlerr.New(sqlerr.ObjectInUse, "cannot %s \"%s\" because it is being used by active queries in this session", command, t.Name)
}

// wanted returns how many more rows a statement inside a function has to compute. A FOR loop may exit
// early, and reads ahead as far as PostgreSQL's does.
func (r *nestedRun) wanted() int64 {
	const first, later = 10, 50
	switch {
	case r.limit > 0:
		return r.limit - r.count
	case r.count < first:
		return first - r.count
	}
	return later - (r.count-first)%later
}
