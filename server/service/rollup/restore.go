package rollup

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// FrozenRange is a range of buckets whose rows cannot be computed from the source any more,
// so that a dump has to carry them. Both ends are included, and are values of the bucket's type.
type FrozenRange struct {
	Rollup   schema.ObjectID
	From, To int64
}

// Frozen returns the frozen ranges of all continuous aggregates as the statement of tx sees them.
// Those of a continuous aggregate come before those of the ones that are built on it.
func (s *Service) Frozen(ctx context.Context, tx *txn.Txn, view *catalog.View) (ranges []FrozenRange, err error) {
	views := slices.Clone(view.Objects(schema.ViewObject))
	slices.SortFunc(views, func(a, b *schema.Object) int { return cmp.Compare(a.ID, b.ID) })
	for _, o := range views {
		if o.Rollup() == nil {
			continue
		}
		r, err := lookUp(view, o.ID, s.Values.Zones)
		if err != nil {
			return nil, err
		}
		stored, err := r.readState(ctx, tx)
		if err != nil {
			return nil, err
		}
		for _, x := range stored.frozen {
			ranges = append(ranges, FrozenRange{o.ID, x.from, x.to})
		}
	}
	return ranges, nil
}

// RestoreFrozen freezes a range in the caller's transaction and deletes its stored rows. The caller
// then inserts the rows of the dump into the continuous aggregate's table.
func (s *Service) RestoreFrozen(ctx context.Context, tx *txn.Txn, view *catalog.View, f FrozenRange) error {
	r, err := lookUp(view, f.Rollup, s.Values.Zones)
	if err != nil {
		return err
	}
	// The buckets of a time zone may have had other boundaries when they were frozen.
	times := span{f.From, f.To}
	if times.empty() || r.view.Rollup().Bucket.Zone == "" && r.buckets.inside(times.intersect(r.buckets.all)) != times {
		return sqlerr.New(sqlerr.InvalidParameterValue, "frozen range of continuous aggregate \"%s\" does not consist of whole buckets", r.view.Name)
	}
	// A COPY cannot be retried after a conflict, so it locks out the refreshes before it reads the
	// states.
	if err := lockForWrite(ctx, tx, view, r.view); err != nil {
		return err
	}
	c, err := Writer{s, tx, view}.begin(ctx, f.Rollup)
	if err != nil {
		return err
	}
	c.now.frozen = c.now.frozen.union(times)
	if err := c.invalidate(ctx, r.buckets.covering(times)); err != nil {
		return err
	}
	if err := c.changePurged(ctx, nil, spans{times}); err != nil {
		return err
	}
	return c.removeRows(ctx, spans{times})
}

// lockForWrite keeps the refreshes of o, and of the levels above it, out. It locks the rows first, as they do.
func lockForWrite(ctx context.Context, tx *txn.Txn, view *catalog.View, o *schema.Object) error {
	if err := tx.LockTable(ctx, view.TableByID(o.Rollup().Rows).Storage(), tablelock.RowExclusive, true); err != nil {
		return err
	}
	return lockStates(ctx, tx, view, o)
}

// lockStates locks the state of the continuous aggregate o, and of those built on it, against writers.
func lockStates(ctx context.Context, tx *txn.Txn, view *catalog.View, o *schema.Object) error {
	if err := tx.LockTable(ctx, view.TableByID(o.Rollup().State).Storage(), tablelock.Exclusive, true); err != nil {
		return err
	}
	for _, above := range view.RollupsOn(o.ID) {
		if err := lockStates(ctx, tx, view, above); err != nil {
			return err
		}
	}
	return nil
}

// Resume lets a continuous aggregate that tx has brought back follow its source again. It freezes the stored
// buckets whose source has been dropped meanwhile, and makes all that are not frozen stale.
func (s *Service) Resume(ctx context.Context, tx *txn.Txn, view *catalog.View, id schema.ObjectID) error {
	r, err := lookUp(view, id, s.Values.Zones)
	if err == nil {
		err = tx.Statement(ctx)
	}
	if err != nil {
		return err
	}
	c := &change{rollup: r, snapshot: snapshot{s, tx, view, 1}}
	stored, err := r.readState(ctx, tx)
	if err != nil {
		return err
	}
	gaps, err := c.gapsOfSource(ctx)
	if err != nil {
		return err
	}
	plan, err := c.plan("SELECT min(%[1]s), max(%[1]s) FROM %[2]s WHERE %[1]s BETWEEN $1 AND $2", lex.QuoteIdent(r.rows.Columns[r.rows.Time].Name), nameOf(r.rows))
	if err != nil {
		return err
	}
	past := c.past()
	c.now = state{at: tx.Snapshot.ReadTS(), inputs: r.inputs(), frozen: stored.frozen}
	for _, gap := range gaps {
		whole := spans{}.union(r.buckets.inside(gap).intersect(past)).minus(stored.frozen)
		if err := c.executeOver(ctx, plan, whole, eachRow(func(ends []vector.Datum) error {
			if ends[0].Null {
				return nil
			}
			lost := r.buckets.covering(span{ends[0].I, ends[1].I})
			// The next bucket may begin in the gap, and has then lost some of its rows too.
			if lost.to < gap.to && lost.to == r.buckets.inside(gap).to {
				lost.to = r.buckets.last(gap.to)
			}
			c.now.frozen = c.now.frozen.union(lost.intersect(past))
			return nil
		})); err != nil {
			return err
		}
	}
	return c.writeState(ctx, r, &c.now)
}

// past returns the buckets that have ended, or all if the source does not go by the clock.
func (c *change) past() span {
	return c.buckets.inside(timesUntil(c.source, c.service.present(c.source)))
}

// timesUntil returns the times of t that have come at an instant, or all if it does not go by the clock.
func timesUntil(t *schema.Table, now int64) span {
	if t.UnitUnknown {
		return allTimes(t.Columns[t.Time].Type.ID)
	}
	return timesOf(t, math.MinInt64, now)
}

// gapsOfSource returns the times at which the relation that the query divides into buckets has no rows, and
// may have lost some.
func (c *change) gapsOfSource(ctx context.Context) (spans, error) {
	table, gaps := c.source, spans{c.buckets.all}
	if len(c.levels) > 1 {
		below, err := lookUp(c.catalog, c.view.Rollup().Source, c.service.Values.Zones)
		if err != nil {
			return nil, err
		}
		stored, err := below.readState(ctx, c.tx)
		if err != nil {
			return nil, err
		}
		table, gaps = below.rows, stored.frozen
	}
	ranges, err := c.tx.Snapshot.StoredRanges(ctx, table, math.MinInt64, math.MaxInt64)
	var stored spans
	for _, r := range ranges {
		stored = append(stored, timesOf(table, r.Lo, r.Hi))
	}
	return gaps.minus(stored.union()), err
}
