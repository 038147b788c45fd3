package rollup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
	"github.com/dejaq/fasti/sql/value"
)

// A purge deletes rows for their age, and must keep their buckets as retention does. A correction must change
// the buckets. This file tells the two apart when the transaction commits: by how the rows were chosen, and by
// which rows are gone and left.

// KeepHistory freezes the buckets of the rows that the transaction has purged, and returns the continuous aggregates
// that have such buckets. It freezes them in transactions of its own, which still see the rows. If the caller then
// fails to commit, the buckets stay frozen with the right values.
func (w Writer) KeepHistory(ctx context.Context, all Deletions) (kept []*schema.Object, _ error) {
	for _, id := range all.tables() {
		t, g := w.Catalog.TableByID(id), w.Service.gateOf(id)
		if t == nil || g == nil || t.Storage() != g.source.Storage() {
			continue // the transaction has dropped, truncated or rewritten it
		}
		p := &purge{Writer: w, gate: g, deleted: all.of(t)}
		frozen, err := p.keepHistory(ctx)
		if kept = append(kept, frozen...); err != nil {
			return kept, err
		}
	}
	return kept, nil
}

// purge examines what a transaction has deleted from one source.
type purge struct {
	Writer
	*gate
	deleted deletedSlices
	// now is the present, in the µs by which slices count.
	now int64
}

// counting is a continuous aggregate that has counted a deleted row in a bucket that is not frozen.
type counting struct {
	*rollup
	limit *limit
	// frozen has its frozen buckets, as values of the time column.
	frozen spans
	// drop has the times that it is going to freeze, or is nil.
	drop *drop
}

func (p *purge) keepHistory(ctx context.Context) (kept []*schema.Object, err error) {
	s := p.Service
	if _, err := s.Gate(ctx, p.source); err != nil || p.known.Load() == nil {
		return nil, err
	}
	if p.now, err = s.presentByRows(ctx, p.source); err != nil {
		return nil, err
	}
	live, oldest, err := p.findCounting(ctx)
	if err != nil {
		return nil, err
	}
	var freezing []counting
	for _, r := range live {
		if r.drop, err = p.dropFor(ctx, r, oldest); err != nil {
			return nil, err
		} else if r.drop != nil {
			freezing = append(freezing, r)
		}
	}
	if len(freezing) == 0 {
		return nil, nil
	}
	// Two purges that commit at once would wait for each other's writes. A search would take long to find that
	// deadlock, because their waits yield, so the later one gives up here.
	if err := p.Txn.LockTable(ctx, p.source.Storage(), tablelock.ShareUpdateExclusive, false); errors.Is(err, replica.ErrLockTimeout) {
		return nil, sqlerr.New(sqlerr.DeadlockDetected, "deadlock detected").WithHint("Run the transaction again.").
			WithDetail("Another transaction is purging or maintaining \"%s\".", p.source.Name)
	} else if err != nil {
		return nil, err
	}
	// Most of the work is done while the source's writers still go on.
	for _, r := range freezing {
		if err := s.refreshFor(ctx, r.rollup, r.drop); err != nil && !errors.Is(err, errDropped) {
			return nil, err
		}
	}
	// A row that has passed the gate before its bucket freezes, but commits afterwards, would never be counted.
	if err := p.Txn.LockTableYielding(ctx, p.source.Storage(), tablelock.Share); err != nil {
		return nil, err
	}
	for _, r := range freezing {
		if err := s.freezeNow(ctx, r.rollup, r.drop); err != nil {
			return kept, err
		}
		kept = append(kept, r.view)
	}
	return kept, nil
}

// findCounting returns the continuous aggregates that the deletions concern, and the result of agedTimes.
func (p *purge) findCounting(ctx context.Context) (live []counting, oldest spans, _ error) {
	list := p.known.Load().list
	for i := range list {
		l := &list[i]
		r, err := lookUp(p.Service.Catalog.View(), l.view.ID, p.Service.Values.Zones)
		if errors.Is(err, errDropped) || p.Catalog.ObjectByID(l.view.ID) == nil {
			continue
		} else if err != nil {
			return nil, nil, err
		}
		frozen := l.frozen.aligned(func(x span) span { return timesOf(p.source, x.from, addSaturating(x.to, 1)) })
		if len(p.deleted.times(bound.ByOtherColumns).minus(frozen)) == 0 {
			continue
		}
		if live = append(live, counting{rollup: r, limit: l, frozen: frozen}); len(r.levels) == 1 && oldest == nil {
			// What is a purge for narrow buckets is one for the wide ones beside them too.
			if oldest, err = p.agedTimes(ctx, r, frozen); err != nil {
				return nil, nil, err
			}
		}
	}
	return live, oldest, nil
}

// dropFor returns what r has to freeze, or nil. It fails if freezing would not keep the history of r right.
func (p *purge) dropFor(ctx context.Context, r counting, oldest spans) (*drop, error) {
	var times, aged spans
	certain := instantOf(p.source, p.source.EarliestPresent(p.Service.Clock()).UnixMicro())
	if until := r.limit.settledUntil(certain); until != math.MinInt64 {
		times = p.deleted.times(bound.ByOtherColumns).intersect(spans{}.union(timesOf(p.source, math.MinInt64, until)))
	}
	isCorrection, err := p.removesOutliers(ctx, r)
	if err != nil {
		return nil, err
	}
	if len(r.levels) == 1 && !isCorrection { // the levels above read this one
		// With a refresh policy, the user has said from when on the buckets follow the table.
		if r.rows.Policy(schema.JobRefreshPolicy) == nil {
			aged = p.deleted.times(bound.ByAge)
		}
		times = times.union(oldest...).union(aged...)
	}
	times = times.minus(r.frozen).intersect(spans{}.union(timesOf(p.source, r.limit.retainedFrom, math.MaxInt64)))
	past := spans{}.union(r.buckets.inside(timesUntil(p.source, p.now)))
	isUnfinished := len(times.intersect(aged).minus(past)) > 0
	if !isUnfinished {
		times = times.intersect(past)
	}
	// A transaction that puts as many rows back has replaced them.
	if hasLost, err := p.hasLostRows(ctx, times.hull()); !hasLost || err != nil {
		return nil, err
	}
	hasAdded, err := p.hasAddedRows(ctx, r.buckets.covering(times.hull()))
	switch {
	case err != nil:
		return nil, err
	case isUnfinished:
		return nil, errErasesHistory(p.source, r.view, "Some of the rows lie in a bucket that has not ended, and so cannot be frozen.")
	case hasAdded:
		return nil, errErasesHistory(p.source, r.view, "The transaction has also added rows to their buckets, which would not count those once frozen.")
	case p.Txn.HasLocked(r.rows.Storage(), tablelock.RowExclusive): // the freezing would wait for it for ever
		return nil, errErasesHistory(p.source, r.view, "Their buckets cannot be frozen, because the transaction has changed the continuous aggregate. Delete the rows first, or apart.")
	}
	d := &drop{table: p.source, times: times, past: timesUntil(p.source, p.now)}
	// An earlier release would leave the record of the purge in place when it drops or thaws those times.
	if p.Service.Cluster.View().Level() >= cluster.LevelPurgeRecords {
		d.erasable = p.known.Load().unsettled(r.rollup, p.now)
	}
	return d, nil
}

// removesOutliers reports whether all rows were chosen by their values, and most rows of their buckets stay.
func (p *purge) removesOutliers(ctx context.Context, r counting) (bool, error) {
	if slices.ContainsFunc(p.deleted, func(s deletedSlice) bool { return s.ignoresValues }) {
		return false, nil
	}
	before, after, err := p.compare(ctx, "count(*)", r.buckets.covering(p.deleted.times(bound.ByOtherColumns).minus(r.frozen).hull()))
	return 2*after.I >= before.I, err
}

// agedTimes returns the times of the table's oldest rows, if the transaction has deleted them for their age.
func (p *purge) agedTimes(ctx context.Context, r *rollup, frozen spans) (spans, error) {
	times, err := p.oldestTimes(ctx, r, frozen, bound.ByTime)
	if times == nil && err == nil {
		if times, err = p.oldestTimes(ctx, r, frozen, bound.ByID); times == nil || err != nil {
			return nil, err
		}
		if areIDs, err := p.comparesIDs(ctx, times.hull()); !areIDs || err != nil {
			return nil, err
		}
	}
	if err != nil || p.source.UnitUnknown || p.deleted.readsClock() {
		return times, err
	}
	// Rows that lie far before all others come from a wrong clock.
	places := layout.Of(p.source)
	last := places.Micros(times.hull().to)
	next, err := p.Service.aggregate(ctx, p.Txn, p.source, "min("+timeColumn(p.source)+")", timesOf(p.source, addSaturating(last, year), math.MaxInt64))
	if err != nil || !next.Null && places.Micros(next.I) > addSaturating(last, strayYears*year) {
		return nil, err
	}
	return times, nil
}

// Deleted rows are strays if the table has no rows from one year to strayYears after them, but has later ones.
const year, strayYears = 365 * value.Day, 10

// laterRows is how many remaining rows comparesIDs examines in addition to the deleted ones.
const laterRows = 1000

// comparesIDs reports whether the columns that chose the rows at some times are IDs, whose values each belong to
// one moment. The name of a user or a device recurs instead.
func (p *purge) comparesIDs(ctx context.Context, times span) (bool, error) {
	var names []string
	for _, i := range p.source.Ordinals(p.deleted.ids()) {
		if i >= 0 {
			names = append(names, lex.QuoteIdent(p.source.Columns[i].Name))
		}
	}
	if len(names) == 0 {
		return true, nil // keeping the buckets loses nothing
	}
	texts := strings.Join(names, "::text, ") + "::text" // some types, such as json, cannot be grouped
	_, rows := p.deleted.rowsAround(times)
	recurs := false
	err := p.Service.atPresent(ctx, func(present *txn.Txn) error {
		c := &change{snapshot: snapshot{p.Service, present, p.Service.Catalog.View().In(p.source.Database), 1}}
		plan, err := c.plan(`SELECT 1 FROM (SELECT %[1]s, %[2]s FROM %[3]s WHERE %[1]s >= $1 ORDER BY 1 LIMIT %[4]d) oldest
			WHERE (%[2]s) IS NOT NULL GROUP BY %[5]s HAVING min(%[1]s) < max(%[1]s) LIMIT 1`,
			timeColumn(p.source), strings.Join(names, ", "), nameOf(p.source), rows+laterRows, texts)
		if err != nil {
			return err
		}
		return c.query(ctx, plan, eachRow(func([]vector.Datum) error { recurs = true; return nil }), vector.IntDatum(times.from))
	})
	return !recurs, err
}

// fewRows is how many rows a test may remove one by one, oldest first, before it fills its table again.
const fewRows = 32

// oldestTimes returns the times of the rows that a choice has taken, if those were the table's oldest rows and later
// ones are left. A few such rows may still be a correction, so they must make up a whole bucket of r, follow frozen
// buckets, have been chosen by the clock, or continue a series of such deletions.
func (p *purge) oldestTimes(ctx context.Context, r *rollup, frozen spans, choice bound.Choice) (spans, error) {
	chosen := p.deleted.times(choice).minus(frozen)
	deleted := chosen.hull()
	if len(chosen) == 0 || r.buckets.last(deleted.from) > timesUntil(p.source, p.now).to {
		return nil, nil // the usual cases need no query
	}
	// The rows that frozen buckets still have are history already.
	history := frozen.intersect(spans{{math.MinInt64, deleted.from}})
	live := span{r.buckets.all.from + 1, r.buckets.all.to - 1} // without the infinities
	if len(history) > 0 {
		live.from = history.hull().to + 1
	}
	before, after, err := p.compare(ctx, "min("+timeColumn(p.source)+")", live)
	if err != nil {
		return nil, err
	}
	isRepeated := p.Service.erosions.note(p.source.ID, before.I, !before.Null && !after.Null && deleted.to <= r.buckets.last(before.I))
	if isRepeated && (deleted.from == before.I || after.I > before.I) {
		if len(history) > 0 {
			return chosen, nil
		}
		if left, err := p.Service.aggregate(ctx, p.Txn, p.source, "count(*)", live); left.I > fewRows || err != nil {
			return chosen, err
		}
	}
	if before.Null || after.Null || after.I <= before.I {
		return nil, nil
	}
	// The rows of one moment are rather a mistake, such as those of an unset clock.
	isWholeBucket := after.I > r.buckets.last(before.I) && deleted.from < deleted.to
	if !isWholeBucket && len(history) == 0 && !p.deleted.readsClock() {
		return nil, nil
	}
	if hasLostLater, err := p.hasLostRows(ctx, span{after.I, deleted.to}); hasLostLater || err != nil {
		return nil, err
	}
	if isReloaded, err := p.hasAddedRows(ctx, deleted); isReloaded || err != nil {
		return nil, err
	}
	if choice == bound.ByID {
		if isOneThing, err := p.endsValue(ctx, span{before.I, after.I - 1}); isOneThing || err != nil {
			return nil, err
		}
	}
	return chosen.intersect(spans{{math.MinInt64, after.I - 1}}), nil
}

// endsValue reports whether the rows at some times, which are all deleted, share a value that no remaining row has in
// that column. Then they were the rows of one thing, such as a device, and only happened to be the oldest.
func (p *purge) endsValue(ctx context.Context, times span) (bool, error) {
	s := p.Service
	for i := range p.source.Columns {
		if i == p.source.Time {
			continue
		}
		text := lex.QuoteIdent(p.source.Columns[i].Name) + "::text"
		call := fmt.Sprintf("CASE WHEN count(%[1]s) = count(*) AND min(%[1]s) = max(%[1]s) THEN min(%[1]s) END", text)
		shared, err := s.committed(ctx, p.source, call, times)
		if err != nil {
			return false, err
		} else if shared.Null {
			continue
		}
		c, isLeft := &change{snapshot: snapshot{s, p.Txn, s.Catalog.View().In(p.source.Database), 1}}, false
		plan, err := c.plan("SELECT 1 FROM %s WHERE %s = $1::text LIMIT 1", nameOf(p.source), text)
		if err == nil {
			err = c.query(ctx, plan, eachRow(func([]vector.Datum) error { isLeft = true; return nil }), shared)
		}
		if !isLeft || err != nil {
			return err == nil, err
		}
	}
	return false, nil
}

// hasAddedRows reports whether the transaction has put rows into the table at some times, or close to them.
func (p *purge) hasAddedRows(ctx context.Context, times span) (bool, error) {
	// The transaction's inserts may have run on other nodes, so they are only known from the number of rows.
	times, deleted := p.deleted.rowsAround(times)
	before, after, err := p.compare(ctx, "count(*)", times)
	return after.I > before.I-deleted, err
}

// hasLostRows reports whether the transaction leaves fewer rows at some times than the table has without it.
func (p *purge) hasLostRows(ctx context.Context, times span) (bool, error) {
	if times.empty() {
		return false, nil
	}
	before, after, err := p.compare(ctx, "count(*)", times)
	return after.I < before.I, err
}

// compare computes an aggregate over the rows at some times, without and with the transaction's writes.
func (p *purge) compare(ctx context.Context, call string, times span) (before, after vector.Datum, err error) {
	if after, err = p.Service.aggregate(ctx, p.Txn, p.source, call, times); err != nil {
		return before, after, err
	}
	before, err = p.Service.committed(ctx, p.source, call, times)
	return before, after, err
}

// committed is aggregate over the rows that have been committed.
func (s *Service) committed(ctx context.Context, t *schema.Table, call string, times span) (result vector.Datum, err error) {
	err = s.atPresent(ctx, func(present *txn.Txn) (err error) {
		result, err = s.aggregate(ctx, present, t, call, times)
		return err
	})
	return result, err
}

func timeColumn(t *schema.Table) string { return lex.QuoteIdent(t.Columns[t.Time].Name) }

// aggregate computes the call of an aggregate over the rows of t at some times, in a new statement of tx.
func (s *Service) aggregate(ctx context.Context, tx *txn.Txn, t *schema.Table, call string, times span) (result vector.Datum, _ error) {
	view := s.Catalog.View()
	if t = view.TableByID(t.ID); t == nil {
		return result, txn.ErrTableGone
	}
	c := &change{snapshot: snapshot{s, tx, view.In(t.Database), 1}}
	plan, err := c.plan("SELECT %s FROM %s WHERE %s BETWEEN $1 AND $2", call, nameOf(t), timeColumn(t))
	if err != nil {
		return result, err
	}
	err = c.query(ctx, plan, eachRow(func(row []vector.Datum) error {
		result = row[0]
		result.S = strings.Clone(result.S) // the batch's memory ends with the query
		return nil
	}), vector.IntDatum(times.from), vector.IntDatum(times.to))
	return result, err
}

// freezeNow freezes the buckets of a drop that changes no shard.
func (s *Service) freezeNow(ctx context.Context, r *rollup, d *drop) error {
	err := s.update(ctx, r.view.ID, s.Workers, func(c *change) error { return c.freeze(ctx, d, false) })
	// Storing any descriptor again makes the gates of all nodes read the frozen buckets.
	for attempt := 0; err == nil || errors.Is(err, catalog.ErrChanged) && attempt < maxAttempts; attempt++ {
		state := s.Catalog.Table(r.state.ID)
		if state == nil {
			return nil
		}
		if err = s.Catalog.UpdateTable(ctx, state.Clone()); err == nil {
			return s.DB.Sync(ctx)
		}
	}
	if errors.Is(err, errDropped) {
		return nil
	}
	return err
}
