package cleanup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/txn/internal/leadertask"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// SlicesOptions says what Slices needs of its coordinator.
type SlicesOptions struct {
	Shards *Shards
	// Lock takes a storage in AccessExclusive at a quiet moment. unlock exchanges that lock for a writer's, calls
	// Trim and then releases it.
	Lock func(ctx context.Context, storage schema.TableID) (unlock func() error, _ error)
	// IsIndexing reports whether this node is building an index of a storage.
	IsIndexing func(storage schema.TableID) bool
	// Now returns a new timestamp.
	Now func(context.Context) (schema.Timestamp, error)
	// Begin starts a transaction with one snapshot.
	Begin func() Reader
	// Derive returns what computes the expressions of a table's indexes, and what releases that.
	Derive func(context.Context, *schema.Table) (_ indexkey.Derive, end func(), _ error)
}

// Slices removes the slices of tables. It is safe for concurrent use.
type Slices struct {
	SlicesOptions
	leaders      *leadertask.Leaders
	beforeDrop   atomic.Pointer[DropHook]
	expiryFilter atomic.Pointer[DropFilter]
	// trimming holds a token during Trim, so that waiting writers do not all repeat its work.
	trimming chan struct{}
}

// NewSlices returns the Slices of a coordinator.
func NewSlices(o SlicesOptions) *Slices {
	return &Slices{SlicesOptions: o, leaders: o.Shards.Leaders, trimming: make(chan struct{}, 1)}
}

// Expire removes the slices of a table that are older than its retention says, and returns
// how many shards that were. Rows at the infinities and without a time stay. current returns
// the table's newest descriptor, nil when it is gone.
//
// It waits for the transactions that write the table, but not longer than
// others would have to wait behind it, and gives up with ErrBusy then. Readers with an
// older snapshot fail if they need the rows that go.
//
// The slices with spared times stay, and so do those of a HeldError, which Expire then returns.
func (r *Slices) Expire(ctx context.Context, id schema.TableID, current func(schema.TableID) *schema.Table, now time.Time, spared ...read.TimeRange) (removed int, failure error) {
	gaps := without(read.TimeRange{Lo: math.MinInt64, Hi: math.MaxInt64}, spared)
	for retries := 0; len(gaps) > 0; gaps = gaps[1:] {
		gap := gaps[0]
		ids, err := r.remove(ctx, id, current, removal{filter: r.expiryFilter.Load(), mayBePartial: true, times: func(t *schema.Table) read.TimeRange {
			return read.TimeRange{Lo: gap.Lo, Hi: max(gap.Lo, min(gap.Hi, expiredTimes(t, now).Hi))}
		}})
		removed, failure = removed+len(ids), cmp.Or(failure, err)
		held, isHeld := errors.AsType[*HeldError](err)
		if err != nil && !isHeld {
			break
		}
		if isHeld && retries < maxHeldRetries {
			if rest := without(gap, held.Times); !slices.Contains(rest, gap) {
				gaps, retries = append(gaps, rest...), retries+1
			}
		}
	}
	return removed, failure
}

// maxHeldRetries bounds how often one call of Expire goes on after a HeldError.
const maxHeldRetries = 16

// HeldError is the error of a DropHook that has failed only for some times.
type HeldError struct {
	// Times are in ascending order.
	Times []read.TimeRange
	Cause error
}

func (e *HeldError) Error() string { return e.Cause.Error() }

// Unwrap returns the Cause.
func (e *HeldError) Unwrap() error { return e.Cause }

// without returns the parts of a range that lie outside some others, which are in ascending order.
func without(whole read.TimeRange, others []read.TimeRange) (parts []read.TimeRange) {
	for _, x := range others {
		if end := min(x.Lo, whole.Hi); whole.Lo < end {
			parts = append(parts, read.TimeRange{Lo: whole.Lo, Hi: end})
		}
		whole.Lo = max(whole.Lo, x.Hi)
	}
	if whole.Lo < whole.Hi {
		parts = append(parts, whole)
	}
	return parts
}

// DropSlices removes the slices of a table that lie in [from, before), in µs as its time
// column counts them, as Expire does, and returns their shards.
func (r *Slices) DropSlices(ctx context.Context, id schema.TableID, current func(schema.TableID) *schema.Table, from, before int64) ([]schema.ShardID, error) {
	return r.remove(ctx, id, current, removal{times: fixedTimes(from, before)})
}

// DropSlicesIf is DropSlices for a caller that may hold the table's lock, as one of locked. check runs
// under that lock, and its error keeps the slices.
func (r *Slices) DropSlicesIf(ctx context.Context, id schema.TableID, current func(schema.TableID) *schema.Table, from, before int64, locked []schema.TableID, check func(*schema.Table) error) ([]schema.ShardID, error) {
	return r.remove(ctx, id, current, removal{times: fixedTimes(from, before), locked: locked, check: check})
}

// DropHook is told which shards of t Expire or DropSlices is about to remove, and can still read
// them. It is called twice: first while the table can be written, so that slow work holds nobody up,
// and then with locked set, while writers wait. If it fails, the shards stay.
type DropHook func(ctx context.Context, t *schema.Table, shards []schema.ShardID, locked bool) error

// OnDrop sets the DropHook.
func (r *Slices) OnDrop(hook DropHook) { r.beforeDrop.Store(&hook) }

// DropFilter returns those of the shards, whose slices lie in [from, before), that may be removed now.
type DropFilter func(t *schema.Table, from, before int64, shards []schema.ShardID) []schema.ShardID

// FilterExpiry sets the DropFilter by which Expire holds slices back.
func (r *Slices) FilterExpiry(filter DropFilter) { r.expiryFilter.Store(&filter) }

// Archiver keeps a copy of the rows that Expire and DropSlices remove. It gets the shards of all tables.
type Archiver interface {
	// Prepare copies the rows of some shards, usually while the table can be written. If it fails, they stay.
	Prepare(ctx context.Context, t *schema.Table, shards []schema.ShardID) error
	// Confirm runs while writers wait. It returns those of the sorted shards whose copy is still complete, in
	// steps. The caller expires each step with a call of its own.
	Confirm(ctx context.Context, t *schema.Table, shards []schema.ShardID) (steps [][]schema.ShardID, _ error)
	// Withdraw takes back what Confirm has allowed and has not happened. It runs while writers wait,
	// before shards expire without Confirm.
	Withdraw(ctx context.Context, storage schema.TableID) error
	// Settle is told that the metadata is about to forget the expired shards and slices of a storage. Until
	// then no writer can create them again. After a crash, it runs on the node that finishes the removal.
	Settle(ctx context.Context, storage schema.TableID) error
}

// SetArchiver sets the Archiver.
func (u *Shards) SetArchiver(a Archiver) { u.archiver.Store(&a) }

// archived returns those of the shards that the Archiver lets go, also divided into its steps. The caller
// holds the table's lock.
func (r *Slices) archived(ctx context.Context, t *schema.Table, shards []schema.ShardID, what removal) (confirmed []schema.ShardID, steps [][]schema.ShardID, err error) {
	a := r.Shards.archiver.Load()
	if a == nil {
		return shards, [][]schema.ShardID{shards}, nil
	}
	steps, err = (*a).Confirm(ctx, t, shards)
	confirmed = slices.Concat(steps...)
	slices.SortFunc(confirmed, schema.ShardID.Compare)
	// Retention takes what it can get, so that a slice which is still being written holds back no others.
	if err == nil && (len(confirmed) == 0 || len(confirmed) < len(shards) && !what.mayBePartial) {
		err = txnerr.ErrBusy
	}
	return confirmed, steps, err
}

func (r *Slices) callDropHook(ctx context.Context, t *schema.Table, shards []schema.ShardID, locked bool) error {
	if hook := r.beforeDrop.Load(); hook != nil {
		return (*hook)(ctx, t, shards, locked)
	}
	return nil
}

// removal says which shards of a table are to be removed.
type removal struct {
	// times returns the range in which the slices lie. filter, if not nil, holds some of them back.
	times  func(*schema.Table) read.TimeRange
	filter *DropFilter
	// locked are the storages whose locks the caller holds.
	locked []schema.TableID
	// check, if not nil, runs under the table's lock. Its error keeps the shards.
	check func(*schema.Table) error
	// mayBePartial says that the caller repeats the removal later, and so accepts that some slices stay.
	mayBePartial bool
}

func fixedTimes(from, before int64) func(*schema.Table) read.TimeRange {
	return func(*schema.Table) read.TimeRange { return read.TimeRange{Lo: from, Hi: before} }
}

// selectSlices returns the slices of a removal. t may be nil.
func (r *Slices) selectSlices(t *schema.Table, what removal) []schema.ShardID {
	times := what.times(t)
	ids := r.List(t, times.Lo, times.Hi)
	if what.filter != nil && len(ids) > 0 {
		return (*what.filter)(t, times.Lo, times.Hi, ids)
	}
	return ids
}

// remove removes shards of a table. It locks the table unless the caller has.
func (r *Slices) remove(ctx context.Context, id schema.TableID, current func(schema.TableID) *schema.Table, what removal) (ids []schema.ShardID, err error) {
	if r.leaders.IsClosed() {
		return nil, txnerr.ErrClosed
	}
	t := current(id)
	if len(r.selectSlices(t, what)) == 0 {
		return nil, nil
	}
	locked := slices.Contains(what.locked, t.Storage())
	if !locked && r.IsIndexing(t.Storage()) {
		return nil, txnerr.ErrBusy // to wait would only hold writers up
	}
	if a := r.Shards.archiver.Load(); a != nil {
		if err := (*a).Prepare(ctx, t, r.selectSlices(t, what)); err != nil {
			return nil, err
		}
	}
	if err := r.callDropHook(ctx, t, r.selectSlices(t, what), false); err != nil {
		return nil, err
	}
	storage, unlock := t.Storage(), func() error { return nil }
	if !locked {
		unlock, err = r.Lock(ctx, storage)
	}
	if err != nil {
		if _, deadlock := errors.AsType[*replica.DeadlockError](err); deadlock {
			err = txnerr.ErrBusy
		}
		return nil, err
	}
	// It may have another retention by now, or another storage.
	if t = current(id); t != nil && t.Storage() == storage {
		if what.check != nil {
			err = what.check(t)
		}
		if err == nil {
			ids, err = r.expire(ctx, t, what)
		}
	}
	if err = errors.Join(err, unlock()); len(ids) == 0 || err != nil {
		return ids, err
	}
	// The slices are gone, so a cancellation comes too late.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), RemovalTimeout)
	defer cancel()
	return ids, r.leaders.ClearSegments(ctx, storage)
}

// expire removes shards of a table, with its lock.
func (r *Slices) expire(ctx context.Context, t *schema.Table, what removal) ([]schema.ShardID, error) {
	// The Archiver confirms no slices beside the shards that an interrupted removal has left.
	if t.Archive != "" && r.Shards.Cluster.View().IsRemovingShards(t.Storage()) {
		if err := r.Shards.removeExpired(ctx, t.Storage()); err != nil {
			return nil, err
		}
	}
	ids := r.selectSlices(t, what)
	if len(ids) == 0 {
		return nil, nil
	}
	id := t.Storage()
	if name := t.TimelessIndex(); name != "" { // it has entries of all slices together
		return nil, fmt.Errorf("txn: table %s cannot expire: unique index %s does not include the time column", t.Name, name)
	}
	if err := r.leaders.AwaitCommits(ctx, r.leaders.GroupsOf(id), id); err != nil {
		return nil, err
	}
	ids, steps, err := r.archived(ctx, t, ids, what)
	if err != nil {
		return nil, err
	}
	if err := r.callDropHook(ctx, t, ids, true); err != nil {
		return nil, err
	}
	if err := r.recordDrop(ctx, t, ids); err != nil {
		return nil, err
	}
	view := r.Shards.Cluster.View()
	for i, step := range steps {
		whole, trimmed := splitMerged(view, t, step, what.times(t))
		steps[i] = slices.Concat(whole, trimmed)
	}
	return ids, r.Shards.removeInSteps(ctx, id, steps)
}

// recordDrop tells the readers with older snapshots that some slices, which are sorted, are about to go.
func (r *Slices) recordDrop(ctx context.Context, t *schema.Table, ids []schema.ShardID) error {
	ids = slices.DeleteFunc(slices.Clone(ids), schema.ShardID.Index)
	now, err := r.Now(ctx)
	if len(ids) == 0 || err != nil {
		return err
	}
	d := cluster.Drop{From: ids[0].Start, Before: t.SliceEnd(ids[len(ids)-1].Start), At: now}
	_, err = r.Shards.Cluster.RecordDrop(ctx, t.Storage(), d, func(storage schema.TableID) bool {
		return r.leaders.Sites.Local.Table(storage) != nil || r.Shards.Cluster.View().ShardCount(storage) > 0
	})
	return txnerr.FromMetadata(err)
}

// expiredTimes returns the times of a table that are beyond its retention. An integer
// time column counts from 1970.
func expiredTimes(t *schema.Table, now time.Time) read.TimeRange {
	if t == nil || t.Retention == 0 || t.RetentionSuspended() {
		return read.TimeRange{Lo: math.MinInt64, Hi: math.MinInt64}
	}
	before := t.RetainedFrom(now)
	if t.TimeUnit == 0 {
		before -= vector.EpochUnixMicro
	}
	return read.TimeRange{Lo: math.MinInt64, Hi: before}
}

// List is cluster.View.Slices of the newest view. t may be nil.
func (r *Slices) List(t *schema.Table, from, before int64) []schema.ShardID {
	if t == nil {
		return nil
	}
	return r.Shards.Cluster.View().Slices(t, from, before)
}
