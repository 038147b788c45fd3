package rollup

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// A purge deletes rows for their age, and must keep their buckets as retention does. A correction must change
// the buckets. This file tells the two apart when the transaction commits, by the rows that are gone and left.

// Deletions has what a transaction has deleted from each source. It may list rows that a savepoint has brought back.
type Deletions map[schema.TableID]*Deletion

// Deletion describes the deleted rows of one table.
type Deletion struct {
	// times has their first and last time in each slice, by the slice's start. All are in the µs by which slices count.
	times map[int64]span
	// IsByAge says that a statement has scanned all times up to some limit. ReadsClock says that one has read the present.
	IsByAge, ReadsClock bool
	// Plan is the last one that has been examined for those two facts.
	Plan physical.Node
}

// Add records a deleted row whose time lies in [first, last].
func (all Deletions) Add(t *schema.Table, first, last int64) *Deletion {
	d, start := all[t.ID], t.SliceStart(first)
	if d == nil {
		d = &Deletion{times: map[int64]span{}}
		all[t.ID] = d
	}
	if known, ok := d.times[start]; ok {
		first, last = min(first, known.from), max(last, known.to)
	}
	d.times[start] = span{first, last}
	return d
}

// KeepHistory freezes the buckets of the rows that the transaction has purged, and returns the continuous aggregates
// that have such buckets. It freezes them in transactions of its own, which still see the rows. If the caller then
// fails to commit, the buckets stay frozen with the right values.
func (w Writer) KeepHistory(ctx context.Context, all Deletions) (kept []*schema.Object, _ error) {
	for _, id := range slices.Sorted(maps.Keys(all)) {
		t, g := w.Catalog.TableByID(id), w.Service.gateOf(id)
		if t == nil || g == nil || t.Storage() != g.source.Storage() {
			continue // the transaction has dropped, truncated or rewritten it
		}
		p := &purge{Writer: w, Deletion: all[id], gate: g}
		for start, x := range p.times {
			if start != math.MinInt64 && start != math.MaxInt64 { // an infinite time has no age
				p.deleted = append(p.deleted, timesOf(t, x.from, addSaturating(x.to, 1)))
			}
		}
		p.deleted = p.deleted.union()
		frozen, err := p.keepHistory(ctx)
		if kept = append(kept, frozen...); err != nil {
			return kept, err
		}
	}
	return kept, nil
}

// purge examines one Deletion.
type purge struct {
	Writer
	*Deletion
	*gate
	// deleted has the times of the Deletion, as values of the time column.
	deleted spans
	// now is the present, in the µs by which slices count.
	now int64
}

func (p *purge) keepHistory(ctx context.Context) (kept []*schema.Object, _ error) {
	s := p.Service
	if _, err := s.Gate(ctx, p.source); err != nil || p.known.Load() == nil {
		return nil, err
	}
	now, err := s.presentByRows(ctx, p.source)
	if p.now = now; err != nil {
		return nil, err
	}
	// live has the continuous aggregates that have counted a deleted row in a bucket that is not frozen.
	type counted struct {
		*rollup
		limit  *limit
		frozen spans
	}
	var live []counted
	var purged spans
	list := p.known.Load().list
	for i := range list {
		l := &list[i]
		r, err := lookUp(s.Catalog.View(), l.view.ID, s.Values.Zones)
		if errors.Is(err, errDropped) || p.Catalog.ObjectByID(l.view.ID) == nil {
			continue
		} else if err != nil {
			return nil, err
		}
		frozen := l.frozen.aligned(func(x span) span { return timesOf(p.source, x.from, addSaturating(x.to, 1)) })
		if len(p.deleted.minus(frozen)) == 0 {
			continue
		}
		if live = append(live, counted{r, l, frozen}); len(r.levels) == 1 && purged == nil {
			// What is a purge for narrow buckets is one for the wide ones beside them too.
			if purged, err = p.purged(ctx, r, frozen); err != nil {
				return nil, err
			}
		}
	}
	var drops []*drop
	for _, r := range live {
		var times spans
		if until := r.limit.settledUntil(s.present(p.source)); until != math.MinInt64 {
			times = p.deleted.intersect(spans{}.union(timesOf(p.source, math.MinInt64, until)))
		}
		if len(r.levels) == 1 { // the levels above read this one
			times = times.union(purged...)
		}
		times = times.minus(r.frozen).intersect(spans{}.union(timesOf(p.source, r.limit.retainedFrom, math.MaxInt64)))
		past := spans{}.union(r.buckets.inside(timesUntil(p.source, now)))
		isUnfinished := p.IsByAge && len(r.levels) == 1 && len(times.minus(past)) > 0
		if !isUnfinished {
			times = times.intersect(past)
		}
		switch hasLost, err := p.hasLostRows(ctx, times.hull()); {
		case err != nil:
			return nil, err
		case hasLost && isUnfinished:
			return nil, errErasesHistory(p.source, r.view, "Some of the rows lie in a bucket that has not ended, and so cannot be frozen.")
		case hasLost:
			kept, drops = append(kept, r.view), append(drops, &drop{table: p.source, times: times, past: timesUntil(p.source, now)})
		}
	}
	for i, o := range kept {
		if err := s.freezeNow(ctx, o.ID, drops[i]); err != nil {
			return kept[:i], err
		}
	}
	return kept, nil
}

// purged returns the deleted times that have gone for their age, or nil. That is so if the transaction has removed
// the oldest rows and no others, and has left later ones. A few such rows may still be a correction, so they must
// make up a whole bucket of r, follow frozen buckets, or have been chosen by the clock.
func (p *purge) purged(ctx context.Context, r *rollup, frozen spans) (spans, error) {
	if p.IsByAge {
		return p.deleted, nil
	}
	deleted := p.deleted.minus(frozen).hull()
	if r.buckets.last(deleted.from) > timesUntil(p.source, p.now).to {
		return nil, nil // the usual case of recent rows needs no query
	}
	// The rows that frozen buckets still have are history already.
	history := frozen.intersect(spans{{math.MinInt64, deleted.from}})
	live := span{r.buckets.all.from + 1, r.buckets.all.to - 1} // without the infinities
	if len(history) > 0 {
		live.from = history.hull().to + 1
	}
	before, after, err := p.compare(ctx, "min("+timeColumn(p.source)+")", live)
	if err != nil || before.Null || after.Null || after.I <= before.I {
		return nil, err
	}
	// The rows of one moment are rather a mistake, such as those of an unset clock.
	isWholeBucket := after.I > r.buckets.last(before.I) && deleted.from < deleted.to
	if !isWholeBucket && len(history) == 0 && !p.ReadsClock {
		return nil, nil
	}
	if hasLostLater, err := p.hasLostRows(ctx, span{after.I, deleted.to}); hasLostLater || err != nil {
		return nil, err
	}
	return p.deleted.intersect(spans{{math.MinInt64, after.I - 1}}), nil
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
	err = p.Service.atPresent(ctx, func(present *txn.Txn) (err error) {
		before, err = p.Service.aggregate(ctx, present, p.source, call, times)
		return err
	})
	return before, after, err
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
	err = c.query(ctx, plan, eachRow(func(row []vector.Datum) error { result = row[0]; return nil }), vector.IntDatum(times.from), vector.IntDatum(times.to))
	return result, err
}

// freezeNow freezes the buckets of a drop that changes no shard.
func (s *Service) freezeNow(ctx context.Context, id schema.ObjectID, d *drop) error {
	r, err := lookUp(s.Catalog.View(), id, s.Values.Zones)
	if err == nil {
		err = s.refreshFor(ctx, r, d)
	}
	if err == nil {
		err = s.update(ctx, id, s.Workers, func(c *change) error { return c.freeze(ctx, d, false) })
	}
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
