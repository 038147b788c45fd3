package rollup

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/joingraph"
)

const (
	// maxLookupBytes bounds the values that one step of a trace finds.
	maxLookupBytes = 8 << 20
	// maxJoinRuns bounds the spans over which a change of joined tables has the query run, because each
	// run reads those tables again.
	maxJoinRuns = 4
)

// errUntraceable says that the effect of a change cannot be narrowed down within the limits.
var errUntraceable = errors.New("rollup: too many changes to follow")

// effect is what changes have done to the stored rows of a continuous aggregate.
type effect struct {
	// stale are whole buckets. In the buckets of partial, only groups are stale.
	stale, partial spans
	groups         groupSet
}

// trace follows the changed rows of one continuous aggregate's joined tables along the links of its query.
//
// A result row may have lost its partners in several tables at once. Each step therefore looks at the old
// values of changed rows as well as at the present rows. The source needs no old values, because a bucket
// in which it has changed is stale anyway.
type trace struct {
	*snapshot
	joins   *planner.RollupJoins
	buckets *buckets
	// changed has the old and new rows of each relation, with its Columns.
	changed map[*joingraph.Relation][][]vector.Datum
}

// traceJoins returns the effect, on some whole buckets of a level, of what has happened since a timestamp
// to the tables in written. Without byGroup it finds only whole buckets.
func (s *snapshot) traceJoins(ctx context.Context, l *level, written []*schema.Table, since schema.Timestamp, within spans, byGroup bool) (effect, error) {
	joins, err := s.joinsOf(l.view)
	if err != nil || joins.Source == nil {
		return effect{stale: within}, unlessAvoidable(err)
	}
	t := trace{s, joins, l.buckets, map[*joingraph.Relation][][]vector.Datum{}}
	for _, r := range joins.Joined {
		if slices.ContainsFunc(written, func(w *schema.Table) bool { return w.ID == r.Table.ID }) {
			changes, err := s.tx.Snapshot.ChangedRows(ctx, r.Table, r.Columns, since)
			if err != nil || changes.IsUnknown {
				return effect{stale: within}, err
			}
			t.changed[r] = changes.Rows
		}
	}
	var e effect
	for _, r := range joins.Joined {
		if len(t.changed[r]) == 0 {
			continue
		}
		times, err := t.bucketsOf(ctx, r, within)
		if err != nil {
			times = within
		}
		if err := unlessAvoidable(err); err != nil {
			return e, err
		}
		if len(times) > 0 && byGroup {
			groups, err := t.groupsOf(ctx, r, times)
			if err == nil {
				e.partial, e.groups, times = e.partial.union(times...), e.groups.union(groups), nil
			} else if err := unlessAvoidable(err); err != nil {
				return e, err
			}
		}
		e.stale = e.stale.union(times...)
	}
	e.stale = e.stale.bridged(maxJoinRuns)
	return e, nil
}

// bucketsOf returns those of some buckets whose source rows join the changed rows of r.
func (t *trace) bucketsOf(ctx context.Context, r *joingraph.Relation, within spans) (found spans, err error) {
	path, ok := r.PathTo(t.joins.Source)
	if !ok {
		return nil, errUntraceable
	}
	last := path[len(path)-1]
	keys, err := t.follow(ctx, r, path[:len(path)-1], last.From, within)
	if err != nil {
		return nil, err
	}
	err = t.lookUp(ctx, last, keys, nil, within, func(row []vector.Datum) error {
		if found = append(found, t.buckets.covering(span{row[0].I, row[0].I})); len(found) == 2*maxStoredSpans {
			found = found.union().bridged(maxStoredSpans)
		}
		return nil
	})
	return found.union().intersect(within), err
}

// groupsOf returns the groups that the changed rows of r can affect in some buckets. It names them by the
// grouping column that is the fewest links away.
func (t *trace) groupsOf(ctx context.Context, r *joingraph.Relation, within spans) (groupSet, error) {
	var nearest *planner.RollupGroup
	var shortest []*joingraph.Link
	for i, g := range t.joins.Groups {
		if path, ok := r.PathTo(g.Origin.Relation); ok && (nearest == nil || len(path) < len(shortest)) {
			nearest, shortest = &t.joins.Groups[i], path
		}
	}
	if nearest == nil {
		return nil, errUntraceable
	}
	values, err := t.follow(ctx, r, shortest, []int{nearest.Origin.Ordinal}, within)
	if err != nil {
		return nil, err
	}
	if nearest.Origin.IsOptional {
		values[0][vector.NullDatum] = true
	}
	return groupSet{nearest.Ordinal: values[0]}, nil
}

// follow returns the values of some columns in the rows that a path reaches from the changed rows of
// start. It may return more.
func (t *trace) follow(ctx context.Context, start *joingraph.Relation, path []*joingraph.Link, columns []int, within spans) ([]valueSet, error) {
	values := make([]valueSet, len(columns))
	for i := range values {
		values[i] = valueSet{}
	}
	link, keys := &joingraph.Link{Target: start}, []valueSet(nil)
	if len(path) > 0 {
		link = path[len(path)-1]
		var err error
		if keys, err = t.follow(ctx, start, path[:len(path)-1], link.From, within); err != nil {
			return nil, err
		}
		// No rows need to be read if the wanted columns are the joined ones.
		if !slices.ContainsFunc(columns, func(c int) bool { return !slices.Contains(link.To, c) }) {
			for i, c := range columns {
				values[i] = keys[slices.Index(link.To, c)]
			}
			return values, nil
		}
		bytes := 0
		err = t.lookUp(ctx, link, keys, columns, within, func(row []vector.Datum) error {
			for i, d := range row {
				values[i][d] = true
			}
			if bytes += read.RowMemory(row); bytes > maxLookupBytes {
				return errUntraceable
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	for _, row := range t.changed[link.Target] {
		if mayJoin(link, keys, row) {
			for i, c := range columns {
				values[i][row[slices.Index(link.Target.Columns, c)]] = true
			}
		}
	}
	return values, nil
}

// mayJoin reports whether a changed row of a link's target may have the keys.
func mayJoin(link *joingraph.Link, keys []valueSet, row []vector.Datum) bool {
	r := link.Target
	for i, c := range link.To {
		if bind.EqualsBytewise(r.Table.Columns[c].Type.ID) && !keys[i][row[slices.Index(r.Columns, c)]] {
			return false
		}
	}
	return true
}

// lookUp runs a bind.Lookup for the present rows of a link's target that have the keys.
func (t *trace) lookUp(ctx context.Context, link *joingraph.Link, keys []valueSet, columns []int, within spans, emit func([]vector.Datum) error) error {
	l := bind.Lookup{Table: link.Target.Table, Columns: columns}
	for i, c := range link.To {
		values := keys[i].list(l.Table.Columns[c].Type)
		if len(values) == 0 {
			return nil
		}
		l.Matches = append(l.Matches, bind.Match{Column: c, Values: values})
	}
	if link.Target == t.joins.Source {
		l.Bucket = &t.joins.Bucket
	}
	plan, err := planner.PlanRollupLookup(l, t.planOptions())
	switch {
	case err != nil:
		return err
	case l.Bucket == nil:
		return t.execute(ctx, plan, eachRow(emit))
	}
	return t.executeOver(ctx, plan, within.bridged(maxJoinRuns), eachRow(emit))
}
