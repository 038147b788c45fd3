package rollup

import (
	"cmp"
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// maxRepairPieces bounds the source rows of one repair to those of so many pieces of a refresh. Later
// buckets become stale as a whole.
const maxRepairPieces = 64

// errRepairFailed makes Service.update try again with whole buckets.
var errRepairFailed = errors.New("rollup: failed to store the stale groups")

// repairAndSave is save, but also replaces the rows of the stale groups. The stored state cannot name
// groups, so save alone makes their buckets stale.
func (c *change) repairAndSave(ctx context.Context, stale spans) error {
	if c.now.widenPartial(); len(c.now.partial) == 0 {
		return c.save(ctx, stale)
	}
	var times spans
	for i := 0; i < maxRepairPieces && len(c.now.partial) > 0; i++ {
		from := c.now.partial[0].from
		piece := c.now.partial.intersect(spans{{from, c.pieceEnd(from)}})
		times, c.now.partial = times.union(piece...), c.now.partial.minus(piece)
	}
	if err := c.lockTables(ctx); err != nil {
		return err
	}
	matches := c.now.groups.matches(c.rows)
	c.now.current = c.now.current.union(times...)
	if err := c.save(ctx, stale); err != nil {
		return err
	}
	for _, m := range matches {
		if err := c.replaceGroups(ctx, m, times); err != nil {
			return cmp.Or(unlessAvoidable(err), errRepairFailed)
		}
	}
	return nil
}

func (c *change) replaceGroups(ctx context.Context, m bind.Match, times spans) error {
	column, test, values := c.rows.Columns[m.Column], "IS NULL", []vector.Datum(nil)
	if len(m.Values) > 0 {
		test, values = "= ANY ($3)", []vector.Datum{arrayOf(column.Type, m.Values)}
	}
	remove, err := c.plan("DELETE FROM %s WHERE %s BETWEEN $1 AND $2 AND %s %s",
		nameOf(c.rows), lex.QuoteIdent(c.rows.Columns[c.rows.Time].Name), lex.QuoteIdent(column.Name), test)
	if err != nil {
		return err
	}
	insert, err := planner.PlanRollupRefresh(c.view, c.dropping, c.planOptions(), m)
	if err != nil {
		return err
	}
	for _, s := range times {
		ends := []vector.Datum{vector.IntDatum(s.from), vector.IntDatum(s.to)}
		if err := c.run(ctx, remove, append(ends, values...)...); err != nil {
			return err
		}
		if err := c.run(ctx, insert, ends...); err != nil {
			return err
		}
	}
	return nil
}
