package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
)

// maxLockedLag is how many bytes of the source's log a round may apply while it holds its snapshot.
const maxLockedLag = 64 << 20

// A round is one connected stretch of a migration that follows its source.
type round struct {
	*migration
	follower *follower
	// applied counts the changes that this round has applied.
	applied      atomic.Int64
	stopWatching func()

	// settle sets these. unpublished has the checksums of the copied tables that no stream covers.
	// hasFoundChanges means that a published table or a hypertable was stale.
	snapshotTime    time.Time
	unpublished     map[uint32]checksum
	sourceTables    map[uint32]sourceTable
	hasFoundChanges bool

	isComplete bool
}

// A scope says what a settle does besides copying the stale tables and comparing those.
type scope struct{ comparesAll, includesUnlogged bool }

// A staleError says that the stream cannot keep a table current any longer.
type staleError struct {
	table *followedTable
	cause error
	// isExpected means that the cause is no sign of damage, so the command goes on by itself.
	isExpected bool
}

func (e *staleError) Error() string {
	part := "that table"
	if e.table.isChunk() {
		part = "that time range"
	}
	return fmt.Sprintf("failed to apply the changes of %s: %v; the next attempt copies %s again", e.table.Name, e.cause, part)
}

func (e *staleError) Unwrap() error { return e.cause }

// inRound connects to both servers, and calls work.
func (f *follower) inRound(ctx context.Context, work func(context.Context, *round) error) (err error) {
	r := &round{migration: &migration{Options: f.Options, source: f.source, noted: f.noted}, follower: f, stopWatching: func() {}}
	defer func() {
		r.stopWatching()
		r.close(ctx)
		if r.state != nil && !r.isComplete && !f.Check {
			f.summary = "the migration is not finished; " + r.state.describe(false)
		}
	}()
	if err := r.open(ctx); err != nil {
		return err
	}
	if r.control, err = connect(ctx, r.source, controlSettings); err != nil {
		return fmt.Errorf("source: %w", err)
	}
	f.hasConnected, r.usesTemporarySlot = true, f.needsTemporarySlots
	if err = r.enter(ctx); r.state != nil {
		f.slot = r.state.slot
	}
	if err != nil {
		return err
	}
	err = r.givingWay(ctx, func(ctx context.Context) error { return work(ctx, r) })
	switch stale, isStale := errors.AsType[*staleError](err); {
	case isStale:
		return cmp.Or(r.state.unfollow(ctx, stale.table.oid), err)
	case errors.Is(err, errCommitOrder):
		f.needsTemporarySlots = true
	case errors.Is(err, errStream) && hasState(err, "22"):
		r.printf("note: the source cannot send one of its changes in UTF-8, so all tables are copied again")
		return cmp.Or(r.state.reset(ctx), err)
	}
	return err
}

// start checks the source and the schema, and creates the journal. It changes nothing on the source,
// so the journal knows the slot's name before the slot exists.
func (r *round) start(ctx context.Context) error {
	if err := checkFollowable(ctx, r.control); err != nil {
		return err
	}
	if err := r.readSource(ctx); err != nil {
		return err
	}
	if err := r.checkObjects(ctx); err != nil {
		return err
	}
	planErr := r.reportPlan()
	if err := r.noteOutdatedViews(ctx); err != nil {
		return err
	}
	if err := errors.Join(planErr, r.reportObstacles(ctx)); err != nil {
		return err
	}
	if r.Check {
		r.printf("%d objects can move, and %d cannot; the source can be followed", len(r.plan.steps)-r.refused, r.refused)
		return nil
	}
	return r.journal.create(ctx, r.plan, createFollowState(newSlotName()))
}

// noteOutdatedViews warns of the materialized views and buckets that --finish would refuse. While
// writers run, they differ from their queries most of the time, so that is no reason to stop.
func (r *round) noteOutdatedViews(ctx context.Context) error {
	n := len(r.plan.steps)
	err := r.checkDerivedRows(ctx)
	for _, s := range r.plan.steps[n:] {
		r.printOnce("note: --finish would refuse the %s: %s", s.label, s.refusal)
	}
	r.plan.steps = r.plan.steps[:n]
	return err
}

// settle brings the schema and all tables to one new snapshot of the source, which it leaves open.
func (r *round) settle(ctx context.Context, s scope) error {
	if err := checkFollowable(ctx, r.control); err != nil {
		return err
	}
	if err := r.prepareSlot(ctx); err != nil {
		return err
	}
	if err := r.publish(ctx); err != nil {
		return err
	}
	r.stopWatching = r.watch(ctx)
	if err := r.catchUp(ctx); err != nil {
		return err
	}
	r.usesSlot = true
	if err := r.readSource(ctx); err != nil {
		return err
	}
	r.snapshotTime = time.Now()
	if err := r.checkObjects(ctx); err != nil {
		return err
	}
	if err := r.reportPlan(); err != nil {
		return err
	}
	if err := r.undoOutdated(ctx); err != nil {
		return err
	}
	return r.settleRows(ctx, s)
}

// settleRows brings the tables to the snapshot, and creates the new objects around them.
func (r *round) settleRows(ctx context.Context, s scope) error {
	sourceTables, err := r.unfollowChanged(ctx, r.workers[0].source)
	if err != nil {
		return err
	}
	r.sourceTables = sourceTables
	isLeftOut := func(t *table) bool {
		return t.step.refusal != "" || sourceTables[t.oid].isUnlogged && !s.includesUnlogged
	}
	hypertables := slices.DeleteFunc(slices.Clone(r.plan.tables), func(t *table) bool { return !t.isHypertable || isLeftOut(t) })
	if err := r.readRanges(ctx, hypertables, sourceTables); err != nil {
		return err
	}
	if err := r.unfollowChangedRanges(ctx, hypertables, sourceTables); err != nil {
		return err
	}
	if err := r.stream(ctx, r.snapshotEnd); err != nil {
		return err
	}
	var stale, followed []*table
	var unread []*piece
	for _, t := range r.plan.tables {
		switch f := r.state.tables[t.oid]; {
		case t.isHypertable || isLeftOut(t):
		case f == nil:
			stale = append(stale, t)
		case s.comparesAll || f.compared == 0:
			followed, unread = append(followed, t), append(unread, t.pieces...)
		}
	}
	r.plan.tables = stale
	if err := r.reconcile(ctx); err != nil {
		return err
	}
	if err := r.emptyStaleRanges(ctx, hypertables); err != nil {
		return err
	}
	if err := r.apply(ctx, beforeRows); err != nil {
		return err
	}
	// The target may have refused a new table just now.
	stale = slices.DeleteFunc(stale, isLeftOut)
	hypertables, unreadRanges, err := r.copyStaleRanges(ctx, slices.DeleteFunc(hypertables, isLeftOut), s.comparesAll)
	if err != nil {
		return err
	}
	if err := r.copyStale(ctx, stale, sourceTables); err != nil {
		return err
	}
	if err := r.apply(ctx, afterRows); err != nil {
		return err
	}
	compared := slices.Concat(stale, followed, hypertables)
	if len(compared) == 0 && s.comparesAll && r.Verify {
		return errors.New("--verify has found no table to compare")
	}
	return r.compareTables(ctx, compared, append(unread, unreadRanges...))
}

// catchUp applies a long backlog before the round takes its snapshot.
func (r *round) catchUp(ctx context.Context) error {
	if _, err := r.unfollowChanged(ctx, r.control); err != nil {
		return err
	}
	for len(r.state.tables) > 0 {
		end, err := queryPosition(ctx, r.control, "pg_current_wal_flush_lsn()")
		if err != nil || end <= r.state.position.lsn+maxLockedLag {
			return err
		}
		if err := r.stream(ctx, streamEnd{lsn: end}); err != nil {
			return err
		}
	}
	return nil
}

// unfollowChanged makes the tables stale whose rows may have changed without a word in the stream.
// It returns the tables that the connection sees. Chunks are left to unfollowChangedRanges.
func (r *round) unfollowChanged(ctx context.Context, source connection) (map[uint32]sourceTable, error) {
	tables, err := readSourceTables(ctx, source, r.state.slot, true)
	if err != nil {
		return nil, err
	}
	for oid, t := range r.state.tables {
		if !t.isChunk() && (tables[oid].definition != t.definition || tables[oid].isHypertable) {
			r.printf("note: the source has altered %s, so its changes are no longer applied", t.Name)
			if err := r.state.unfollow(ctx, oid); err != nil {
				return nil, err
			}
		}
	}
	return tables, nil
}

// copyStale copies tables at the snapshot. A published table is followed as soon as it is complete, so
// an interrupted first copy does not have to repeat it.
func (r *round) copyStale(ctx context.Context, tables []*table, sourceTables map[uint32]sourceTable) error {
	var pieces []*piece
	remaining := map[*table]*atomic.Int64{}
	for _, t := range tables {
		pieces, remaining[t] = append(pieces, t.pieces...), new(atomic.Int64)
		remaining[t].Store(int64(len(t.pieces)))
	}
	err := r.eachPiece(ctx, "copying", pieces, func(ctx context.Context, w *worker, p *piece) error {
		t := sourceTables[p.table.oid]
		if err := r.copyPiece(ctx, w, p); err != nil || remaining[p.table].Add(-1) > 0 || !t.isPublished {
			return err
		}
		entry, err := newFollowedTable(p.table.oid, t.definition)
		if err != nil {
			return err
		}
		return r.state.follow(ctx, w.target, entry)
	})
	r.unpublished = map[uint32]checksum{}
	for _, t := range tables {
		if sourceTables[t.oid].isPublished {
			r.hasFoundChanges = true
		} else {
			r.unpublished[t.oid] = t.copied()
		}
	}
	return err
}

// compareTables verifies tables. unread lists their pieces that the stream has kept current, whose
// checksums no copy has computed.
func (r *round) compareTables(ctx context.Context, tables []*table, unread []*piece) error {
	if r.plan.tables = tables; len(tables) == 0 {
		return nil
	}
	err := r.eachPiece(ctx, "reading", unread, func(ctx context.Context, w *worker, p *piece) error {
		return w.readPiece(ctx, p, func(line []byte) error {
			p.copied.addRow(line)
			return nil
		})
	})
	if err != nil {
		return err
	}
	if err := r.verifyTables(ctx); err != nil {
		return err
	}
	if err := r.state.recordComparison(ctx, r.plan.tables); err != nil {
		return err
	}
	if r.differs {
		return errors.New("the copy differs from the source; the next attempt copies the different tables again")
	}
	r.printf("verified %d rows of %d tables at position %s", r.rows, len(r.plan.tables), r.state.position.lsn)
	return nil
}

// releaseSnapshot lets the source vacuum and run DDL again, and closes the connections that the stream does not need.
func (r *round) releaseSnapshot(ctx context.Context) error {
	err := r.releaseLocks(ctx)
	r.guard.close(ctx)
	for i, w := range r.workers {
		w.source.close(ctx)
		if w.batch = nil; i > 0 {
			w.target.close(ctx)
		}
	}
	return err
}
