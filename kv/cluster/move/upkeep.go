package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/cleanup"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// This file decides when the manager looks at a time-partitioned table, in order to remove its emptied
// shards, close its full ones and merge its old ones.

const (
	// UpkeepEvery is how often the manager should call Upkeep.Round.
	UpkeepEvery = 2 * time.Second
	// idleTime is how long a shard must not have been written before the background work takes it. It is
	// also the shortest time between two visits of a table.
	idleTime = 15 * time.Second
	// revisitEvery is how often an unchanged table is visited, because its slices grow older.
	revisitEvery = time.Hour
	// visitTime is how long one table starts merges before the other tables have their turn.
	visitTime = 30 * time.Second
	// maxUpkeepRest bounds the pause after repeated failures in a table.
	maxUpkeepRest = 10 * time.Minute
	// maxBatchRows bounds the rows of the ranges that share a merge.
	maxBatchRows = 4 * maxMergedRows
)

// Upkeep keeps the number of shards low as tables age. One goroutine at a time may use it.
type Upkeep struct {
	mover  *Mover
	tables map[schema.TableID]*tableUpkeep
}

// tableUpkeep is what the manager remembers of a table.
type tableUpkeep struct {
	// The table had this state at its last visit.
	visited   time.Time
	version   uint32
	shardsRev int64
	rows      int64
	// waiting counts the shards whose work had to be put off.
	waiting int
	rest    rest
	// batchRows shrinks when late writes spoil merges, and maxRows when rows do not fit into memory.
	batchRows, maxRows int64
	// staysOpen has the overflow shards whose predecessors are not worth closing.
	staysOpen map[schema.ShardID]bool
}

func newTableUpkeep() *tableUpkeep {
	return &tableUpkeep{visited: time.Now(), batchRows: maxBatchRows, maxRows: maxMergedRows, staysOpen: map[schema.ShardID]bool{}}
}

// NewUpkeep returns an Upkeep that uses a Mover.
func NewUpkeep(m *Mover) *Upkeep { return &Upkeep{mover: m, tables: map[schema.TableID]*tableUpkeep{}} }

// Round visits the tables that may have work.
func (u *Upkeep) Round(ctx context.Context) (errs error) {
	o, waiting := &u.mover.opts, 0
	view := o.Cluster.View()
	maps.DeleteFunc(u.tables, func(id schema.TableID, _ *tableUpkeep) bool { return view.ShardCount(id) == 0 })
	for _, storage := range view.Tables() {
		t := o.Table(storage)
		if !needsUpkeep(view, t) || view.ShardCount(storage) < 2 && len(view.Merged(storage)) == 0 || background.ShouldStop(ctx) {
			continue
		}
		if background.IsRequested(ctx) {
			errs = errors.Join(errs, u.mover.tidy(ctx, storage))
			continue
		}
		if u.tables[storage] == nil {
			u.tables[storage] = newTableUpkeep()
		}
		state := u.tables[storage]
		if state.beginVisit(o.Cluster.View(), t) {
			v := visit{Mover: u.mover, tableUpkeep: state, table: t, isBackground: true}
			errs = errors.Join(errs, state.endVisit(t, v.run(ctx)))
		}
		waiting += state.waiting
	}
	o.Counters.WaitingShards.Store(int64(waiting))
	return errs
}

// needsUpkeep is false for a temporary table, because only its own node knows its locks.
func needsUpkeep(view *cluster.View, t *schema.Table) bool {
	return t != nil && t.Sliced() && t.Temporary == 0 && !view.IsUnverified(t.Storage())
}

// beginVisit reports whether a visit is due, and then notes the table's state.
func (s *tableUpkeep) beginVisit(view *cluster.View, t *schema.Table) bool {
	since := time.Since(s.visited)
	if since < idleTime || time.Now().Before(s.rest.until) {
		return false
	}
	rows, _, _ := view.TableRows(t.Storage())
	rev := view.TableShardsRev(t.Storage())
	isDue := s.waiting > 0 || s.rest.length > 0 || since >= revisitEvery || rev != s.shardsRev || t.Version != s.version || rows < s.rows
	if s.rows = rows; isDue {
		s.visited, s.version, s.shardsRev = time.Now(), t.Version, rev
	}
	return isDue
}

// endVisit lets the table rest after a failure. It returns the error if that is worth a warning.
func (s *tableUpkeep) endVisit(t *schema.Table, err error) error {
	if err == nil {
		s.rest = rest{}
		return nil
	}
	if s.rest = s.rest.next(maxUpkeepRest); isDisturbance(err) {
		return nil
	}
	return fmt.Errorf("table %s: %w", t.Name, err)
}

// isDisturbance reports whether upkeep has only given way to the table's users, or to a full disk.
func isDisturbance(err error) bool {
	return errors.Is(err, cluster.ErrCannotMove) || errors.Is(err, txn.ErrBusy) || errors.Is(err, txn.ErrTableGone)
}

// visit is the work on one table, in the background or for VACUUM.
type visit struct {
	*Mover
	*tableUpkeep
	table        *schema.Table
	draft        []byte // as for Mover.measureKeys
	isBackground bool
	census       *cleanup.Census
	// hasProgressed says that another visit may find more work.
	hasProgressed bool
}

func (v *visit) run(ctx context.Context) error {
	v.waiting = 0
	if err := v.count(ctx); err != nil {
		return err
	}
	// A reader's table lock holds up only the first step, so that must not keep the table from merging.
	dropErr := v.dropEmptied(ctx)
	if err := v.closeFull(ctx); err != nil {
		return err
	}
	return cmp.Or(v.mergeOld(ctx), dropErr)
}

// count takes a new census.
func (v *visit) count(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	census, err := v.opts.DB.Shards.Census(ctx, v.table)
	if err == nil {
		v.census = census
	}
	return err
}

// idleSince returns the newest commit that a shard may have in order to be merged or removed.
func (v *visit) idleSince() schema.Timestamp {
	if !v.isBackground {
		return v.census.Settled
	}
	return min(v.census.Settled, v.ago(idleTime))
}

func (v *visit) ago(d time.Duration) schema.Timestamp {
	return v.census.At - schema.Timestamp(d.Milliseconds())<<schema.LogicalBits
}

// now returns the present in µs, as the table's time column counts them.
func (v *visit) now() int64 { return timeOf(v.table, v.census.At) }

// timeOf returns the time of a timestamp in µs, as a table's time column counts them.
func timeOf(t *schema.Table, ts schema.Timestamp) int64 {
	us := int64(ts>>schema.LogicalBits) * 1000
	if t.TimeUnit == 0 {
		us -= vector.EpochUnixMicro
	}
	return us
}

// dropEmptied removes the shards whose rows have all been deleted.
func (v *visit) dropEmptied(ctx context.Context) error {
	if v.opts.IsAggregated(v.table) {
		return nil
	}
	// A queue empties the current slice all the time, and is about to fill it again.
	current, isEmptied := v.table.SliceStart(v.now()), map[schema.ShardID]bool{}
	// A running backup cannot tell this removal from a drop of rows, and would begin again.
	mayBeBackedUp := v.census.Horizon < v.ago(UpkeepEvery)
	for id, size := range v.census.Sizes {
		switch {
		case size.Rows > 0 || size.LastCommit == 0 || !id.HasTimedRows() || id.Start == current:
		case size.LastCommit > v.idleSince() || v.census.View.IsCopied(id) || mayBeBackedUp:
			v.waiting++
		default:
			isEmptied[id] = true
		}
	}
	ids := v.census.Removable(v.table.Storage(), isEmptied)
	if len(ids) == 0 {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if err := v.opts.DB.Shards.DropEmptied(limited, v.table, ids, v.idleSince()); err != nil {
		v.waiting += len(ids)
		return err
	}
	return v.count(ctx)
}

// planMerges returns the ranges that can merge now.
func (v *visit) planMerges() []plannedRange {
	t := v.table
	if t.MergeAge() == schema.NeverMerge || slices.ContainsFunc(t.Indexes, func(x schema.Index) bool { return x.State == schema.IndexBuilding }) {
		return nil
	}
	policy := mergePolicy{
		table: t, sizes: v.census.Sizes, before: v.now() - t.MergeAge(), after: v.now() + min(t.MergeAge(), math.MaxInt64/2),
		idleSince: v.idleSince(),
		maxRows:   min(v.maxRows, cmp.Or(t.MaxRows, maxMergedRows)), isBusy: v.census.View.IsCopied,
	}
	ranges, waiting := policy.plan(v.census.View.AllShards(t.Storage()))
	v.waiting += waiting
	return ranges
}

func (v *visit) mergeOld(ctx context.Context) (err error) {
	ranges := v.planMerges()
	if v.rest.length > 0 && len(ranges) > 1 {
		// The last visit has failed. A range that always fails must not hold up those after it.
		skipped := rand.IntN(len(ranges))
		for _, r := range ranges[:skipped] {
			v.waiting += len(r.sources)
		}
		ranges = ranges[skipped:]
	}
	for began := time.Now(); len(ranges) > 0 && (!v.isBackground || time.Since(began) < visitTime); {
		record, rest := nextBatch(ranges, v.batchRows)
		if err = v.checkRoom(record.Targets[0].Group); err == nil {
			err = v.merge(ctx, v.table, record, v.census.Sizes)
		}
		if err != nil {
			break
		}
		ranges, v.batchRows, v.hasProgressed = rest, min(2*v.batchRows, maxBatchRows), true
		if background.ShouldStop(ctx) {
			err = ctx.Err()
			break
		}
	}
	for _, r := range ranges {
		v.waiting += len(r.sources)
	}
	if wide, ok := errors.AsType[*tooWideError](err); ok {
		v.maxRows, v.hasProgressed = wide.fittingRows*7/8, true
		return nil
	}
	if errors.Is(err, cluster.ErrSourcesChanged) {
		v.batchRows = max(v.batchRows/16, 1)
	}
	return err
}

// tidy does all upkeep of a table that is possible now, without waiting for its shards to become idle.
func (m *Mover) tidy(ctx context.Context, storage schema.TableID) error {
	state := newTableUpkeep()
	for more := true; more; more = more && !background.ShouldStop(ctx) {
		t := m.opts.Table(storage)
		if !needsUpkeep(m.opts.Cluster.View(), t) {
			return nil
		}
		v := visit{Mover: m, tableUpkeep: state, table: t}
		if err := v.run(ctx); err != nil && !isDisturbance(err) {
			return err
		}
		if more = v.hasProgressed; more {
			// Removing the sources lets the targets merge further, and saves the sealer from packing both.
			// The background repeats whatever fails here.
			_ = errors.Join(m.Reopen(ctx), m.opts.DB.Leaders.AdvanceSafepoint(ctx), m.Finish(ctx))
		}
	}
	return context.Cause(ctx)
}
