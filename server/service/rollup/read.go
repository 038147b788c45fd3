package rollup

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/join"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Functions is an op.System with the functions that the plan of a read calls.
type Functions struct {
	// Txn runs the statement, and Catalog is what the statement sees.
	Txn     *txn.Txn
	Catalog *catalog.View
	Service *Service
}

// Function returns nil, because all its functions return sets.
func (Functions) Function(function.ID) func(*op.Context, []vector.Datum) (vector.Datum, error) {
	return nil
}

// Set returns the code of function.RollupRanges, RollupPatch and RollupNulls, and nil for any other.
func (f Functions) Set(id function.ID) func(*op.Context, []vector.Datum, func([]vector.Datum) error) error {
	if id == function.RollupPatch {
		return patchRows
	}
	if id != function.RollupRanges && id != function.RollupNulls {
		return nil
	}
	return func(q *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
		r, err := lookUp(f.Catalog, schema.ObjectID(args[0].I), q.Values.Zones)
		switch {
		case err != nil:
			return err
		case id == function.RollupRanges && args[1].Null:
		case id == function.RollupRanges:
			return q.Explain(f.ranges(q, r, args, add))
		case len(f.Service.Cluster.View().Slice(r.source.Storage(), 0, schema.NullPartition)) > 0:
			return add([]vector.Datum{vector.BoolDatum(true)})
		}
		return nil
	}
}

// wantedBuckets returns the values of the bucket that the arguments of function.RollupRanges allow.
func wantedBuckets(args []vector.Datum) span {
	wanted := span{args[1].I, args[2].I}
	for i := function.RollupRangesArgs + 1; i < len(args); i += 2 {
		bound, value := physical.KeyOp(args[i].I), args[i+1].I
		if bound == physical.KeyLess {
			value = addSaturating(value, -1)
		}
		if bound != physical.KeyLess && bound != physical.KeyAtMost {
			wanted.from = max(wanted.from, value)
		}
		if bound != physical.KeyGreater && bound != physical.KeyAtLeast {
			wanted.to = min(wanted.to, value)
		}
	}
	return wanted
}

// ranges computes function.RollupRanges. The rows divide the wanted buckets into ranges that are
// read from the stored rows, stale ranges that must be computed, and ranges with a patch.
func (f Functions) ranges(q *op.Context, r *rollup, args []vector.Datum, add func([]vector.Datum) error) (err error) {
	reader, window := &snapshot{f.Service, f.Txn, f.Catalog, q.Workers}, r.buckets.covering(wantedBuckets(args))
	p, groupColumns := &patch{}, 0
	if len(args) > function.RollupRangesArgs {
		groupColumns = int(args[function.RollupRangesArgs].I)
		p, err = reader.patchFor(q.Go, r, window)
	} else {
		p.state, _, err = reader.stateNow(q.Go, r)
	}
	if err != nil {
		return err
	}
	s, all, rev := p.state, spans{}.union(window), f.Service.Cluster.View().Rev()
	// This follows the search for changes, so it finds every drop that has hidden some.
	if err := f.Service.atPresent(q.Go, func(present *txn.Txn) error { return f.allowForDrops(q.Go, present, r, &s, all) }); err != nil {
		return err
	}
	var patched spans
	width := 4
	if groupColumns > 0 {
		patched, width = s.partial.minus(s.frozen), 6+2*groupColumns
	}
	stored := all.intersect(s.stored())
	stale := all.minus(stored).minus(patched)
	if len(stale) > 0 {
		join.GuardRanges(q, f.guard(q, r, stale, rev))
	}
	for len(stored)+len(stale) > 0 {
		// A row has a stored range and the stale range after it. Either may be missing.
		row := slices.Repeat([]vector.Datum{vector.NullDatum}, width)
		if len(stored) > 0 && (len(stale) == 0 || stored[0].from < stale[0].from) {
			row[0], row[1], stored = vector.IntDatum(stored[0].from), vector.IntDatum(stored[0].to), stored[1:]
		}
		if len(stale) > 0 {
			row[2], row[3], stale = vector.IntDatum(stale[0].from), vector.IntDatum(stale[0].to), stale[1:]
		}
		if err := add(row); err != nil {
			return err
		}
	}
	if len(patched) == 0 {
		return nil
	}
	join.AttachToRanges(q, patchOfRead{p.rows, r.rows.Time})
	return reader.patchedRanges(r, patched, s.groups, add)
}

// patchedRanges returns the rows of function.RollupRanges for the times in which some groups are stale.
func (s *snapshot) patchedRanges(r *rollup, times spans, stale groupSet, add func([]vector.Datum) error) error {
	joins, err := s.joinsOf(r.view)
	if err != nil {
		return err
	}
	row := slices.Repeat([]vector.Datum{vector.NullDatum}, 6)
	for _, g := range joins.Groups {
		values, t, array := stale[g.Ordinal], r.rows.Columns[g.Ordinal].Type, vector.NullDatum
		if len(values) > 0 {
			array = arrayOf(t, values.list(t))
		}
		row = append(row, array, vector.BoolDatum(values[vector.NullDatum]))
	}
	for _, x := range times {
		row[4], row[5] = vector.IntDatum(x.from), vector.IntDatum(x.to)
		if err := add(row); err != nil {
			return err
		}
	}
	return nil
}

// patchOfRead is what function.RollupRanges leaves for function.RollupPatch.
type patchOfRead struct {
	rows   [][]vector.Datum
	bucket int // the ordinal
}

// patchRows computes function.RollupPatch.
func patchRows(q *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
	p, ok := join.AttachedToRanges(q).(patchOfRead)
	if !ok || len(args) == 1 {
		return sqlerr.NotSupported("calling fasti_rollup_patch directly")
	}
	for _, row := range p.rows {
		if t := row[p.bucket].I; args[1].I <= t && t <= args[2].I {
			if err := add(row); err != nil {
				return err
			}
		}
	}
	return nil
}

// allowForDrops corrects s, the state of r at the reader's snapshot, for slices that have been dropped
// since. Their rows and their record of changes are gone for older snapshots too.
func (f Functions) allowForDrops(ctx context.Context, present *txn.Txn, r *rollup, s *state, wanted spans) error {
	lost, err := f.frozenBelow(ctx, present, r)
	if err != nil {
		return err
	}
	s.markStale(lost) // the read of the lower level decides about these
	frozen, err := f.Service.frozenAt(ctx, present, r)
	if frozen = frozen.minus(s.frozen).intersect(wanted); len(frozen) == 0 || err != nil {
		return err
	}
	if err := f.checkJoinedUnchanged(ctx, r); err != nil {
		return err
	}
	// Usually the snapshot has the final rows already, because they were stored long before the drop.
	changes, err := present.Snapshot.ChangedSince(ctx, r.rows, math.MinInt64, math.MaxInt64, s.at)
	if err != nil {
		return err
	}
	for _, c := range changes.Ranges {
		if c.Newest > s.at && len(frozen.intersect(spans{}.union(timesOf(r.rows, c.Lo, c.Hi)))) > 0 {
			return r.errSlicesDropped()
		}
	}
	s.frozen = s.frozen.union(frozen...)
	return nil
}

// checkJoinedUnchanged fails a read of newly frozen buckets if joined tables have been written since the
// snapshot's state was stored. Without the source rows, the effect cannot be traced. Nor do the stored rows
// show it, because freezing writes none for a change that was undone after the snapshot.
func (f Functions) checkJoinedUnchanged(ctx context.Context, r *rollup) error {
	stored, err := r.readState(ctx, f.Txn)
	if err != nil {
		return err
	}
	changed, err := (&snapshot{f.Service, f.Txn, f.Catalog, 1}).changedSince(ctx, r, stored.at, nil)
	if err == nil && changed.ofJoined {
		return r.errSlicesDropped()
	}
	return err
}

// frozenBelow returns the buckets of r for which a lower level has been frozen since the snapshot.
func (f Functions) frozenBelow(ctx context.Context, present *txn.Txn, r *rollup) (spans, error) {
	if len(r.levels) == 1 {
		return nil, nil
	}
	below, err := lookUp(f.Catalog, r.view.Rollup().Source, f.Service.Values.Zones)
	if err != nil {
		return nil, err
	}
	times, err := f.frozenBelow(ctx, present, below)
	if err != nil {
		return nil, err
	}
	frozen, err := f.Service.frozenAt(ctx, present, below)
	if err != nil {
		return nil, err
	}
	seen, err := below.readState(ctx, f.Txn)
	return times.union(frozen.minus(seen.frozen)...).aligned(r.buckets.covering), err
}

// guard returns the check that no slices are dropped under a read while it computes the stale buckets.
// rev is a revision of the metadata up to which none had been.
func (f Functions) guard(q *op.Context, r *rollup, stale spans, rev int64) func(last bool) error {
	s, ctx := f.Service, q.Go
	return func(last bool) error {
		// A leader may learn of a drop before this node does.
		if last {
			if err := s.DB.Sync(ctx); err != nil {
				return err
			}
		}
		checked := rev
		if rev = s.Cluster.View().Rev(); rev == checked {
			return nil
		}
		return s.atPresent(ctx, func(present *txn.Txn) error {
			frozen, err := s.frozenAt(ctx, present, r)
			if len(frozen.intersect(stale)) > 0 {
				return r.errSlicesDropped()
			}
			return err
		})
	}
}

// atPresent calls read with a transaction that sees all acknowledged commits.
func (s *Service) atPresent(ctx context.Context, read func(*txn.Txn) error) (err error) {
	tx := s.DB.Begin(txn.RepeatableRead)
	defer func() { err = errors.Join(err, tx.Rollback(context.WithoutCancel(ctx))) }()
	if err := tx.Statement(ctx); err != nil {
		return err
	}
	return read(tx)
}

// frozenAt returns the frozen times of r in a transaction other than the one that has looked r up.
func (s *Service) frozenAt(ctx context.Context, tx *txn.Txn, r *rollup) (spans, error) {
	if s.Catalog.View().TableByID(r.state.ID) == nil { // its creation has not committed
		return nil, nil
	}
	stored, err := r.readState(ctx, tx)
	return stored.frozen, err
}

func (r *rollup) errSlicesDropped() error {
	return sqlerr.New(sqlerr.SerializationFailure, "could not serialize access due to concurrently dropped chunks").
		WithDetail("Continuous aggregate \"%s\" needs rows that were dropped after the snapshot was taken.", r.view.Name).
		WithHint("The transaction might succeed if retried.")
}
