package migrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// This file decides which rounds --follow, --verify and --finish run, and repeats those that fail.

const (
	// settleInterval is how long a follower only applies changes between two rounds.
	settleInterval = 10 * time.Minute
	// postponedInterval replaces it after a round that has left a table for later.
	postponedInterval = 30 * time.Second
	// quietPeriod is how long the source must stay unchanged before a migration is finished.
	quietPeriod = 2 * time.Second
	// maxFailures bounds the reconnections of the commands that a user waits for.
	maxFailures = 10
)

// A follower holds what outlasts a round.
type follower struct {
	Options
	source *pgconn.Config
	noted  map[string]bool
	// slot is the name of the slot while it may exist on the source.
	slot string
	// summary says how far the target has come, and how far it has been compared.
	summary string
	// hasConnected means that both connection strings have worked, so a lost connection may return.
	hasConnected bool
	// isFollowing means that a round has settled and compared all tables.
	isFollowing bool
	// needsTemporarySlots means that a round has failed with errCommitOrder.
	needsTemporarySlots bool
}

var errStillChanging = errors.New("the source is still changing; stop its writers, and run fasti migrate --finish again")

func follow(ctx context.Context, o Options, source *pgconn.Config) error {
	f := &follower{Options: o, source: source, noted: map[string]bool{}}
	mayPass := func(err error) bool { return isSnapshotConflict(err) || !o.Check && f.hasConnected && isTransient(err) }
	err := o.retry(ctx, mayPass, func() error { return f.attempt(ctx) })
	if err != nil && !f.hasConnected {
		f.slot = findSlots(ctx, source)
	}
	if f.slot != "" {
		fmt.Fprintf(f.Report, "note: the source keeps WAL for the replication slot %s until you run fasti migrate --finish or --abort\n", f.slot)
	}
	if f.summary != "" {
		fmt.Fprintln(f.Report, f.summary)
	}
	if f.isFollowing && ctx.Err() != nil { // an interrupt is how following ends
		return nil
	}
	return err
}

// retry repeats the command after a failure that can pass. Each attempt reads the position from the
// target, so it does not matter whether the last commit has succeeded.
func (o Options) retry(ctx context.Context, mayPass func(error) bool, attempt func() error) error {
	isEndless := o.Follow && !o.Check
	for failures := 1; ; failures++ {
		began := time.Now()
		err := attempt()
		if err == nil || ctx.Err() != nil || !mayPass(err) || !isEndless && failures == maxFailures {
			return err
		}
		if isEndless && time.Since(began) > time.Minute {
			failures = 1
		}
		fmt.Fprintf(o.Progress, "%v; trying again\n", err)
		if err := sleep(ctx, time.Duration(min(failures, maxFailures))*500*time.Millisecond); err != nil {
			return err
		}
	}
}

func (f *follower) attempt(ctx context.Context) error {
	switch {
	case f.Finish:
		return f.finish(ctx)
	case f.Check:
		return f.inRound(ctx, func(ctx context.Context, r *round) error { return r.start(ctx) })
	case !f.Follow:
		return f.inRound(ctx, func(ctx context.Context, r *round) error { return r.settle(ctx, scope{comparesAll: true}) })
	}
	for {
		if err := f.inRound(ctx, func(ctx context.Context, r *round) error { return r.follow(ctx) }); err != nil {
			return err
		}
	}
}

// follow does the next stage of --follow: the checks, the first copy, or a settle and the stream.
func (r *round) follow(ctx context.Context) error {
	stage := r.journal.stage()
	if stage == stageEmpty {
		return r.start(ctx)
	}
	// The comparison of the first copy says nothing about the stream, so the next round compares again.
	comparesAll := stage == stageCatchingUp || stage == stageStreaming && r.Verify && !r.follower.isFollowing
	if err := r.settle(ctx, scope{comparesAll: comparesAll}); err != nil {
		return err
	}
	if r.journal.stage() == stageCopying { // also if the slot was lost
		return r.journal.mark(ctx, firstCopy())
	}
	if comparesAll {
		if err := r.journal.mark(ctx, streamComparison()); err != nil {
			return err
		}
	}
	if err := r.releaseSnapshot(ctx); err != nil {
		return err
	}
	r.follower.isFollowing = true
	r.printOnce("following the source; to move, stop its writers and this command, and run fasti migrate --finish")
	interval := settleInterval
	if r.hasPostponed.Load() {
		interval = postponedInterval
	}
	return r.stream(ctx, streamEnd{lsn: noLimit, deadline: time.Now().Add(interval)})
}

// finish settles twice. The second round must find nothing new, and then completes the target.
func (f *follower) finish(ctx context.Context) error {
	var settled time.Time
	var copied map[uint32]checksum
	err := f.inRound(ctx, func(ctx context.Context, r *round) error {
		err := r.settle(ctx, scope{comparesAll: f.Verify, includesUnlogged: true})
		settled, copied = r.snapshotTime, r.unpublished
		return err
	})
	if err != nil {
		return err
	}
	if err := sleep(ctx, quietPeriod-time.Since(settled)); err != nil {
		return err
	}
	return f.inRound(ctx, func(ctx context.Context, r *round) error {
		if err := r.settle(ctx, scope{includesUnlogged: true}); err != nil {
			return err
		}
		if r.applied.Load() > 0 || r.hasFoundChanges || !maps.Equal(copied, r.unpublished) {
			return errStillChanging
		}
		if err := r.checkDerivedRows(ctx); err != nil {
			return err
		}
		if err := r.reportPlan(); err != nil {
			return err
		}
		if err := r.copyHistories(ctx); err != nil {
			return err
		}
		if r.differs {
			return errors.New("the expired buckets differ from the source's, so the migration is not finished")
		}
		if err := r.fillOthers(ctx); err != nil {
			return err
		}
		return r.complete(ctx, f.Verify)
	})
}

// checkNothingIsLeft fails if the slot has a change, or the source has other tables than the snapshot.
// The last steps may have taken long enough for a writer to return.
func (r *round) checkNothingIsLeft(ctx context.Context) error {
	if err := r.awaitWriters(ctx); err != nil {
		return err
	}
	tables, err := readSourceTables(ctx, r.control, r.state.slot, true)
	if err != nil {
		return err
	}
	if !maps.EqualFunc(tables, r.sourceTables, func(a, b sourceTable) bool { return a.definition == b.definition }) {
		return errStillChanging
	}
	end, err := queryPosition(ctx, r.control, markLog)
	if err != nil {
		return err
	}
	return r.stream(ctx, streamEnd{lsn: end, isEmpty: true})
}

// complete creates the last objects, and removes the traces of the migration from both servers. The
// journal is dropped last, because it knows the slot's name.
func (r *round) complete(ctx context.Context, hasComparedAll bool) error {
	if err := r.createLastObjects(ctx); err != nil {
		return err
	}
	r.stopWatching()
	if err := r.checkNothingIsLeft(ctx); err != nil {
		return err
	}
	if err := dropSlotAndPublication(ctx, r.control, r.state.slot); err != nil {
		return err
	}
	r.follower.slot = ""
	r.printf("removed the replication slot and the publication %s from the source", r.state.slot)
	if err := r.journal.drop(ctx); err != nil {
		return err
	}
	r.isComplete = true
	r.reportWithdrawals()
	r.follower.summary = fmt.Sprintf("the migration is complete; objects left out: %d; %s", r.refused, r.state.describe(hasComparedAll))
	return nil
}

// isTransient reports whether a new round may succeed without the user's help.
func isTransient(err error) bool {
	if stale, ok := errors.AsType[*staleError](err); ok {
		// Compression takes rows out of a chunk in silence, and a later update inserts them again.
		return stale.isExpected || stale.table.isChunk()
	}
	if errors.Is(err, errStream) { // unless the source has taken our privileges
		return !hasState(err, "42501")
	}
	if _, ok := errors.AsType[*pgconn.PgError](err); ok {
		// Lost connections, conflicts, too many connections or slots, objects in use, and shutdowns.
		return hasState(err, "08", "40", "53300", "53400", "55006", "55P03", "57")
	}
	_, isNetwork := errors.AsType[net.Error](err)
	_, isConnect := errors.AsType[*pgconn.ConnectError](err)
	return isNetwork || isConnect || pgconn.SafeToRetry(err) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, errTargetBusy) || errors.Is(err, errCommitOrder)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
