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
}

func follow(ctx context.Context, o Options, source *pgconn.Config) error {
	f := &follower{Options: o, source: source, noted: map[string]bool{}}
	err := f.retry(ctx)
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
func (f *follower) retry(ctx context.Context) error {
	for failures := 1; ; failures++ {
		began := time.Now()
		err := f.attempt(ctx)
		if err == nil || ctx.Err() != nil || f.Check || !f.hasConnected || !isTransient(err) || !f.Follow && failures == maxFailures {
			return err
		}
		if f.Follow && time.Since(began) > time.Minute {
			failures = 1
		}
		fmt.Fprintf(f.Progress, "%v; trying again\n", err)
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
		return f.inRound(ctx, func(r *round) error { return r.start(ctx) })
	case !f.Follow:
		return f.inRound(ctx, func(r *round) error { return r.settle(ctx, scope{comparesAll: true}) })
	}
	for {
		if err := f.inRound(ctx, func(r *round) error { return r.follow(ctx) }); err != nil {
			return err
		}
	}
}

// follow does the next stage of --follow: the checks, the first copy, or a settle and the stream.
func (r *round) follow(ctx context.Context) error {
	if !r.journal.isResumed {
		return r.start(ctx)
	}
	// The comparison of the first copy says nothing about the stream, so the next round compares again.
	isFirstCopy := !r.journal.has(firstCopy())
	comparesAll := !isFirstCopy && (!r.journal.has(streamComparison()) || r.Verify && !r.follower.isFollowing)
	if err := r.settle(ctx, scope{comparesAll: comparesAll}); err != nil {
		return err
	}
	if isFirstCopy || r.hasLostSlot {
		return r.journal.run(ctx, firstCopy())
	}
	if comparesAll {
		if err := r.journal.run(ctx, streamComparison()); err != nil {
			return err
		}
	}
	if err := r.releaseSnapshot(ctx); err != nil {
		return err
	}
	r.follower.isFollowing = true
	r.printOnce("following the source; to move, stop its writers and this command, and run fasti migrate --finish")
	return r.stream(ctx, noLimit, time.Now().Add(settleInterval))
}

// finish settles twice. The second round must find nothing new, and then completes the target.
func (f *follower) finish(ctx context.Context) error {
	var settled time.Time
	var copied map[uint32]checksum
	err := f.inRound(ctx, func(r *round) error {
		if r.journal.has(verification()) {
			return r.resumeCompletion(ctx)
		}
		err := r.settle(ctx, scope{comparesAll: f.Verify, includesUnlogged: true})
		settled, copied = r.snapshotTime, r.unpublished
		return err
	})
	if err != nil || settled.IsZero() {
		return err
	}
	if err := sleep(ctx, quietPeriod-time.Since(settled)); err != nil {
		return err
	}
	return f.inRound(ctx, func(r *round) error {
		if err := r.settle(ctx, scope{includesUnlogged: true}); err != nil {
			return err
		}
		if r.applied.Load() > 0 || r.hasFoundChanges || !maps.Equal(copied, r.unpublished) {
			return errors.New("the source is still changing; stop its writers, and run fasti migrate --finish again")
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
		if err := r.journal.run(ctx, verification()); err != nil {
			return err
		}
		return r.complete(ctx, f.Verify)
	})
}

// resumeCompletion goes on with a --finish that was interrupted after the rows had become final.
func (r *round) resumeCompletion(ctx context.Context) error {
	r.printf("note: an earlier run has finished the rows, so later changes of the source are not copied")
	if err := r.readSource(ctx); err != nil {
		return err
	}
	if err := r.check(ctx); err != nil {
		return err
	}
	return r.complete(ctx, false)
}

// complete creates the last objects, and removes the traces of the migration from both servers. The
// journal is dropped last, because it knows the slot's name.
func (r *round) complete(ctx context.Context, hasComparedAll bool) error {
	if err := r.apply(ctx, afterVerification); err != nil {
		return err
	}
	r.stopWatching()
	if err := dropSlotAndPublication(ctx, r.control, r.state.slot); err != nil {
		return err
	}
	r.follower.slot = ""
	r.printf("removed the replication slot and the publication %s from the source", r.state.slot)
	if err := r.journal.drop(ctx); err != nil {
		return err
	}
	r.isComplete = true
	r.follower.summary = fmt.Sprintf("the migration is complete; objects left out: %d; %s", r.refused, r.state.describe(hasComparedAll))
	return nil
}

// isTransient reports whether a new round may succeed without the user's help.
func isTransient(err error) bool {
	if stale, ok := errors.AsType[*staleError](err); ok {
		// Compression takes rows out of a chunk in silence, and a later update inserts them again.
		return stale.isExpected || stale.table.isChunk()
	}
	if errors.Is(err, errStream) { // unless the source cannot print a value, or has taken our privileges
		return !hasState(err, "22", "42501")
	}
	if _, ok := errors.AsType[*pgconn.PgError](err); ok {
		// Lost connections, conflicts, too many connections or slots, objects in use, and shutdowns.
		return hasState(err, "08", "40", "53300", "53400", "55006", "55P03", "57")
	}
	_, isNetwork := errors.AsType[net.Error](err)
	_, isConnect := errors.AsType[*pgconn.ConnectError](err)
	return isNetwork || isConnect || pgconn.SafeToRetry(err) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, errTargetBusy) || isSnapshotConflict(err)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
