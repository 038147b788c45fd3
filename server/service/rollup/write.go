package rollup

import (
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

// Writer lets a user's transaction change the stored rows of frozen buckets. It keeps refreshes out until
// the transaction ends, and marks the buckets as stale in the levels above.
//
// A new row may also lie in a past bucket for which the source has no rows. The transaction then freezes, or
// claims, that bucket. The source's writers go on meanwhile, so the commit has to confirm the claim.
type Writer struct {
	Service *Service
	Txn     *txn.Txn
	Catalog *catalog.View
}

// Claims has the buckets that a transaction has frozen, also those that a savepoint has taken back.
type Claims map[schema.ObjectID]spans

// Lock precedes the snapshot of a statement that writes a continuous aggregate.
func (w Writer) Lock(ctx context.Context, o *schema.Object) error {
	// This mode lets the source's writers in. It keeps out a drop of slices, which would hold them up while it
	// waited for the state, and other Writers, with which the confirmation of claims would deadlock.
	if err := w.Txn.LockTable(ctx, w.Catalog.RollupSource(o).Storage(), tablelock.ShareUpdateExclusive, true); err != nil {
		return err
	}
	return lockForWrite(ctx, w.Txn, w.Catalog, o)
}

// begin starts a statement, and returns the change of a continuous aggregate as it sees it.
func (w Writer) begin(ctx context.Context, id schema.ObjectID) (*change, error) {
	r, err := lookUp(w.Catalog, id, w.Service.Values.Zones)
	if err == nil {
		err = w.Txn.Statement(ctx)
	}
	if err != nil {
		return nil, err
	}
	c := &change{rollup: r, snapshot: snapshot{w.Service, w.Txn, w.Catalog, 1}}
	c.now, _, err = c.stateNow(ctx, r)
	return c, err
}

// Admit precedes a write that replaces the rows with the buckets old by rows with the buckets added. Either may be
// nil. It runs statements of its own, so the caller must suspend the one that writes.
func (w Writer) Admit(ctx context.Context, id schema.ObjectID, rows vector.Rows, old, added *vector.Vector, claims Claims) error {
	c, err := w.begin(ctx, id)
	if err != nil {
		return err
	}
	removed, ok := c.bucketsIn(old, rows, c.now.frozen)
	if !ok || len(removed.minus(c.now.frozen)) > 0 {
		return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "cannot change a bucket of continuous aggregate \"%s\" that is not frozen", c.view.Name).
			WithDetail("The bucket is computed from the rows of its source.").
			WithHint("Change those rows, or restrict the statement to the buckets whose source rows have been dropped.")
	}
	gained, ok := c.bucketsIn(added, rows, removed)
	if !ok {
		return sqlerr.New(sqlerr.CheckViolation, "new row for continuous aggregate \"%s\" does not have the start of a bucket", c.view.Name)
	}
	if !w.Txn.Bypass.Inserts {
		if err := c.checkCountedAbove(ctx, c.view, gained); err != nil {
			return err
		}
	}
	if wanted := gained.minus(c.now.frozen); len(wanted) > 0 {
		if wanted, err = c.claim(ctx, wanted); err != nil {
			return err
		}
		claims[id] = claims[id].union(wanted...)
	}
	return c.restampDependents(ctx, c.rollup, removed.union(gained...).hull())
}

// bucketsIn returns the buckets that begin at the values of a column, which may be nil. It fails for any other value.
// A value in known stands only for itself, because a frozen row may be older than the present boundaries of buckets.
func (c *change) bucketsIn(column *vector.Vector, rows vector.Rows, known spans) (list spans, ok bool) {
	if column == nil {
		return nil, true
	}
	seen := map[int64]bool{}
	for _, row := range rows.Selection() {
		switch at := vector.At(column, int(row)); {
		case at.Null:
			return nil, false
		case seen[at.I]:
		case known.contains(at.I):
			seen[at.I], list = true, append(list, span{at.I, at.I})
		case c.buckets.first(at.I) != at.I:
			return nil, false
		default:
			seen[at.I], list = true, append(list, span{at.I, c.buckets.last(at.I)})
		}
	}
	return list.union(), true
}

// checkCountedAbove refuses new values in some buckets of o that a frozen bucket of a higher level would ignore.
func (c *change) checkCountedAbove(ctx context.Context, o *schema.Object, times spans) error {
	for _, next := range c.catalog.RollupsOn(o.ID) {
		above, err := lookUp(c.catalog, next.ID, c.service.Values.Zones)
		if err != nil {
			return err
		}
		stored, err := above.readState(ctx, c.tx)
		if err != nil {
			return err
		}
		// The higher level sees only the first time of each bucket, and wants none before its retention.
		ignored := stored.frozen.intersect(spans{}.union(timesOf(above.rows, c.service.retainedFrom(above.rows), math.MaxInt64)))
		if len(times.intersect(ignored.aligned(c.buckets.startingIn))) > 0 {
			return errLateRow(c.view.Name, next)
		}
		if err := c.checkCountedAbove(ctx, next, times); err != nil {
			return err
		}
	}
	return nil
}

// claim freezes buckets for which the source has no rows, and returns what it has frozen.
func (c *change) claim(ctx context.Context, wanted spans) (spans, error) {
	if len(wanted.minus(spans{}.union(c.past()))) > 0 {
		return nil, sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "cannot add a row to a bucket of continuous aggregate \"%s\" that has not ended", c.view.Name)
	}
	if err := c.checkVacant(ctx, wanted); err != nil {
		return nil, err
	}
	// A sparse history must not leave a span for each bucket, because a read scans each span separately.
	if all := c.now.frozen.union(wanted...); len(all) > maxFrozenSpans {
		near := wanted.aligned(func(x span) span { return span{addSaturating(x.from, -1), addSaturating(x.to, 1)} })
		gaps := slices.DeleteFunc(spans{all.hull()}.minus(all), func(gap span) bool { return !near.contains(gap.from) && !near.contains(gap.to) })
		closed, err := c.vacant(ctx, gaps)
		if err != nil {
			return nil, err
		}
		wanted = wanted.union(closed...)
	}
	c.now.frozen = c.now.frozen.union(wanted...)
	if err := c.save(ctx, nil); err != nil {
		return nil, err
	}
	// A stale bucket may still have stored rows, although their source rows have been deleted.
	return wanted, c.removeRows(ctx, wanted)
}

// checkVacant fails if the source has rows in some buckets.
func (c *change) checkVacant(ctx context.Context, times spans) error {
	free, err := c.vacant(ctx, times)
	if err != nil || len(free) == len(times) {
		return err
	}
	return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "cannot add a row to a bucket of continuous aggregate \"%s\" that is not frozen", c.view.Name).
		WithDetail("Its source has rows in that bucket.").
		WithHint("Add rows to the source instead, or freeze the bucket with drop_chunks of the source.")
}

// vacant returns those spans of times in which the relation that the query divides into buckets has no rows.
func (c *change) vacant(ctx context.Context, times spans) (spans, error) {
	if len(times) == 0 {
		return nil, nil
	}
	source, name := c.source, nameOf(c.source)
	if below := c.catalog.ObjectByID(c.view.Rollup().Source); below != nil {
		source, name = c.catalog.TableByID(below.Rollup().Rows), lex.QuoteIdent(below.Namespace)+"."+lex.QuoteIdent(below.Name)
	}
	plan, err := c.plan("SELECT 1 FROM %s WHERE %s BETWEEN $1 AND $2 LIMIT 1", name, lex.QuoteIdent(source.Columns[source.Time].Name))
	if err != nil {
		return nil, err
	}
	var free spans
	var search func(spans) error
	search = func(part spans) error { // usually the first query finds no row
		hasRows := false
		err := c.executeOver(ctx, plan, spans{part.hull()}, eachRow(func([]vector.Datum) error { hasRows = true; return nil }))
		if err == nil && !hasRows {
			free = append(free, part...)
		}
		if err != nil || !hasRows || len(part) == 1 {
			return err
		}
		if err := search(part[:len(part)/2]); err != nil {
			return err
		}
		return search(part[len(part)/2:])
	}
	err = search(times)
	return free, err
}

// Confirm fails if the source of a continuous aggregate has gained rows in the buckets that the transaction has
// claimed. The caller keeps the source's writers out from before this call until the commit.
func (w Writer) Confirm(ctx context.Context, id schema.ObjectID, claims Claims) error {
	c, err := w.begin(ctx, id)
	if err != nil {
		return err
	}
	times := claims[id].intersect(c.now.frozen)
	if err := c.checkVacant(ctx, times); err != nil {
		return err
	}
	if committed := w.Service.Catalog.View().TableByID(c.source.ID); committed == nil || committed.Storage() != c.source.Storage() {
		return nil // nobody else has written it
	}
	// A transaction that keeps its first snapshot has not seen the later rows.
	return w.Service.atPresent(ctx, func(present *txn.Txn) error {
		changes, err := present.Snapshot.ChangedSince(ctx, c.source, math.MinInt64, math.MaxInt64, w.Txn.Snapshot.ReadTS())
		for _, x := range changes.Ranges {
			if x.Newest > w.Txn.Snapshot.ReadTS() && times.overlaps(timesOf(c.source, x.Lo, x.Hi)) {
				return sqlerr.New(sqlerr.SerializationFailure, "could not serialize access due to concurrent update").
					WithDetail("The source of continuous aggregate \"%s\" has been written in a bucket that the transaction fills.", c.view.Name)
			}
		}
		return err
	})
}
