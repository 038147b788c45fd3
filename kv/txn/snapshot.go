package txn

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/kv/txn/internal/readset"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// Snapshot is the part of a Txn that says what its current statement sees. It owns the read timestamp, the view of the
// cluster that goes with it, the record of what was read, and the hold that keeps those versions from being collected.
type Snapshot struct {
	txn *Txn

	// readTS is the statement's read timestamp, and 0 before the first statement. view is new enough for
	// readTS. barriers has the groups whose read barrier has been passed at readTS.
	readTS schema.Timestamp
	view   *cluster.View
	// firstView is the view of the snapshot that a RepeatableRead transaction keeps, once view has moved on.
	firstView *cluster.View
	// moment and changes are when the statement began, for Leaders.Emptied and tablelock.Manager.Changed.
	moment   uint64
	changes  uint64
	barriers localscan.Barriers
	// present equals readTS, unless the transaction reads the past. It is a newer timestamp then, because
	// groups refuse a barrier below their horizon.
	present schema.Timestamp
	// vouched has the leaders that the statement's barriers need not confirm, or is nil. It counts only
	// while view has the PlacementRev vouchedFor.
	vouched    *replica.Vouched
	vouchedFor int64
	// query is nil unless the statement may read from followers. nextQuery is the same for the next statement.
	query, nextQuery *Query
	// past is set by ReadAt.
	past bool
	// pastChecked maps a storage ID to the TableShardsRev at which checkPastOfAllGroups has passed.
	pastChecked *sync.Map
	// reads is nil unless the transaction is serializable. readsSince is its snapshot then, even during Newest.
	reads      *readset.Set
	readsSince schema.Timestamp

	// hold is the oldest timestamp whose versions the transaction may need; see readers.
	hold schema.Timestamp
	// scope limits hold to some tables, or is nil.
	scope *holdScope
	// exported means that DB.exports has snapshots of the transaction. endLease gives up a snapshot
	// that it has imported from another node.
	exported bool
	endLease context.CancelFunc
	// coordinators lists the nodes that RunningXIDs has to ask for the current snapshot.
	coordinators *live.View
}

// ReadTS returns the timestamp of the current statement, 0 before the first.
func (sn *Snapshot) ReadTS() schema.Timestamp { return sn.readTS }

// FixedTS returns the timestamp that all statements of the transaction read at, 0 when
// each has its own or none has begun.
func (sn *Snapshot) FixedTS() schema.Timestamp {
	if sn.txn.isolation == ReadCommitted {
		return 0
	}
	return sn.readTS
}

// take returns a timestamp to read at, and a view of the cluster that is new enough for it.
// reliance may be nil.
func (sn *Snapshot) take(ctx context.Context, reliance *Reliance) (schema.Timestamp, *cluster.View, error) {
	t := sn.txn
	db, spare := t.db, 0
	// A commit with DDL holds this lock between its change of the catalog and the commit of its rows.
	db.publishing.RLock()
	defer db.publishing.RUnlock()
	if db.shared() {
		// The caller may have planned over a change of the catalog whose rows have no timestamp yet.
		if err := t.awaitDecisions(ctx); err != nil {
			return 0, nil, err
		}
		spare = statementIDs
	}
	// The hold comes before the timestamp, so that no version is collected between the two.
	db.readers.enter(t)
	coordinators := db.peers.coordinators.Load()
	before := db.opts.Cluster.View()
	s, err := sn.stampForStatement(ctx, reliance, 1+spare, before)
	if err != nil {
		return 0, nil, err
	}
	ts, rev, view := s.first, s.rev, s.view
	sn.vouched, sn.vouchedFor = s.vouched, before.PlacementRev()
	db.readers.read(t, ts)
	if spare > 0 {
		t.stamped, t.lastStamp, t.spareIDs = time.Now(), ts, spare
		sn.coordinators = db.noteCoordinators(coordinators, rev)
		// Waiting for the views may have released table locks. The catalog has their changes, and
		// the caller compares its plan with the catalog after this.
		sn.changes = db.tables.Changed.Now()
	}
	return ts, view, nil
}

// Newest runs f, whose statements see everything that is committed by now, even under RepeatableRead.
// It serves checks that must not miss the writes of other transactions. The transaction must have
// written before.
func (sn *Snapshot) Newest(f func() error) error {
	t := sn.txn
	if t.isolation == ReadCommitted {
		return f()
	}
	readTS, present := sn.readTS, sn.present
	t.isolation = ReadCommitted
	// The barriers were passed for the newer timestamps, so they are forgotten when the old one is
	// restored.
	defer func() {
		t.isolation, sn.readTS, sn.present = RepeatableRead, readTS, present
		clear(sn.barriers)
	}()
	return f()
}

// ReadAt makes all statements of the transaction read at a past timestamp, which must be at or below
// one that the oracle has issued. The call must precede the first statement, and the transaction must
// not write. A scan returns a *read.PastError if its table may have lost versions that it needs.
func (sn *Snapshot) ReadAt(ctx context.Context, at schema.Timestamp) error {
	t := sn.txn
	if err := t.usable(); err != nil {
		return err
	}
	// The histories that reach back to at now do so until t ends. Other tables keep nothing for it.
	now, view, err := sn.take(ctx, nil)
	if err != nil {
		return err
	}
	t.isolation, sn.readTS, sn.present, sn.past = RepeatableRead, at, now, at != now
	sn.pastChecked = new(sync.Map)
	sn.view, sn.moment = view, t.db.Leaders.Emptied.Now()
	return nil
}

// checkTable returns an error if the statement cannot read a table, as far as this node knows.
func (sn *Snapshot) checkTable(tbl *schema.Table) error {
	t := sn.txn
	id := tbl.Storage()
	if t.isBarred(id) {
		return errUndecided
	}
	err := t.db.local.CheckTable(tbl, sn.readTS, sn.past)
	if err == nil && t.db.Leaders.Emptied.Since(id, sn.moment) {
		return ErrTableGone
	}
	return err
}

// remembered is site.Verify on a single node, where all groups are led here.
func (sn *Snapshot) remembered(storage schema.TableID) error {
	t := sn.txn
	isCollected := func(g *replica.Group) bool { return g.IsCollected(storage, sn.present) }
	// The horizon passes a reader that holds only some tables, so for such a reader only its own table counts.
	if sn.present < t.db.opts.Host.Horizon() && (sn.scope == nil || slices.ContainsFunc(t.db.opts.Host.Groups(), isCollected)) {
		return replica.ErrTooOld
	}
	if sn.past && slices.ContainsFunc(t.db.opts.Host.Groups(), func(g *replica.Group) bool { return g.Forgot(storage) > sn.readTS }) {
		return txnerr.ErrForgotten
	}
	return nil
}
