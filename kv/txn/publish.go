package txn

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/cleanup"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

// With is what CommitWith passes to the change of the metadata that commits together with the rows.
type With struct {
	// Decision, unless it is empty, must be stored atomically with the change. The rows are committed
	// from then on, and FinishDecisions completes their commit after a crash.
	Decision string
	// Since is a timestamp above that of every commit that has ended and of every
	// statement that does not see the change, and below that of the rows.
	Since schema.Timestamp
	// Tables has the versions of the written tables that other transactions may have changed. The change
	// must fail unless the tables still have these versions.
	Tables map[schema.TableID]uint32
}

// CommitWith commits the transaction atomically with a change of the metadata, which publish makes. No
// reader sees one without the other. publish is called when all groups have prepared, and is the commit
// point.
//
// An error of publish must mean that the change was not made. The exceptions are etcd.ErrClosed and
// etcd.ErrUnavailable, which become ErrUnknown unless etcd.ErrNotWritten accompanies them.
func (t *Txn) CommitWith(ctx context.Context, publish func(ctx context.Context, with With) error) error {
	err := t.Committer.protectLockedRows(ctx)
	if err == nil {
		err = t.Committer.protectReads(ctx)
	}
	if err != nil {
		_ = t.Rollback(ctx)
		return err
	}
	return t.commit(ctx, func(ctx context.Context, with With) error {
		err := publish(ctx, with)
		// The metadata store may have made the change although its answer is lost.
		if (errors.Is(err, etcd.ErrClosed) || errors.Is(err, etcd.ErrUnavailable)) && !errors.Is(err, etcd.ErrNotWritten) {
			return t.Committer.doubt(err)
		}
		if err != nil {
			return err
		}
		// Statements on other nodes must see the change once it has been acknowledged.
		if err := t.db.announceCommitted(); err != nil {
			return t.Committer.doubt(err)
		}
		// Only snapshots from before the announcement can use the entries that REINDEX has replaced. If the
		// oracle does not answer, those entries are left to cleanup.Collector.ReleaseOrphanedIndexes.
		if len(t.indexes) > 0 && t.db.liftAboveAllSnapshots(ctx) != nil {
			t.indexes = slices.DeleteFunc(t.indexes, func(x cleanup.Index) bool {
				tbl := t.db.opts.Table(x.Storage)
				return tbl != nil && tbl.HasRebuilt(x.ID)
			})
		}
		return nil
	})
}

// liftAboveAllSnapshots makes readers.last exceed the snapshots that any node has taken so far.
func (db *DB) liftAboveAllSnapshots(ctx context.Context) error {
	now, err := db.Now(ctx)
	if err == nil {
		db.readers.lift(now)
	}
	return err
}

// doubt reports that this coordinator must be replaced, because the transaction can be resolved only
// after its death.
func (cm *Committer) doubt(err error) error {
	cm.txn.db.isInDoubt.Store(true)
	cm.txn.db.opts.Doubt()
	return errors.Join(ErrUnknown, err)
}

// announceCommitted announces the newest change of the catalog, for as long as it takes.
func (db *DB) announceCommitted() error {
	for db.shared() {
		if err := db.announce(db.halted, db.neededRev()); err == nil || db.halted.Err() != nil {
			return err
		}
		time.Sleep(resolvePause)
	}
	return nil
}

// protectLockedRows locks the tables in which the transaction has locked rows that it does not
// write. Such row locks end with their leader's term, and a commit with DDL cannot be refused for
// that afterwards, because its commit point comes before its timestamp.
func (cm *Committer) protectLockedRows(ctx context.Context) error {
	t := cm.txn
	if !t.db.shared() || t.done {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(t.tables)) {
		if t.tables[id].lockedRows {
			if err := t.lockTable(ctx, id, tablelock.Share, 0, t.lockWait(true)); err != nil {
				return err
			}
		}
	}
	return nil
}

// publish makes the change of the metadata, and then has the groups resolve the transaction
// accordingly.
func (cm *Committer) publish(ctx context.Context, publish func(ctx context.Context, with With) error, r resolution) error {
	t := cm.txn
	with := With{Tables: map[schema.TableID]uint32{}}
	for _, v := range cm.versions() {
		with.Tables[v.Table] = v.Version
	}
	var err error
	r.outcome, err = cm.decide(ctx, publish, with, r.anchor)
	// After ErrUnknown the decision may be stored, so the groups must stay prepared.
	switch {
	case err == nil:
		cm.committedAt = r.outcome.TS
		t.db.resolver.add(r)
	case !errors.Is(err, ErrUnknown):
		t.db.abort(t.id, r.anchor, append(r.groups, r.others...))
	}
	return err
}

// decide makes the change and tells the anchor. No statement takes its snapshot meanwhile,
// unless the decision becomes overdue.
func (cm *Committer) decide(ctx context.Context, publish func(ctx context.Context, with With) error, with With, anchor *route.Group) (o replica.Outcome, err error) {
	t := cm.txn
	t.db.publishing.Lock()
	unlock := sync.OnceFunc(t.db.publishing.Unlock)
	defer unlock()
	if with.Since, err = t.db.Now(ctx); err == nil {
		with.Decision = cm.decision(anchor, with.Since)
		err = publish(ctx, with)
	}
	if err != nil {
		return o, err
	}
	if t.db.shared() {
		// This node's statements then treat the decision as those of other nodes do.
		defer time.AfterFunc(time.Until(t.db.overdueAt(live.DecisionKey(with.Decision))), unlock).Stop()
	}
	if o, err = decide(t.db.halted, t.id, anchor); err != nil {
		return o, cm.doubt(err)
	}
	if err := t.db.closeDecision(t.db.halted, live.DecisionKey(with.Decision), with.Since, o.TS); err != nil {
		return o, cm.doubt(err) // the next coordinator does it
	}
	return o, nil
}

// closeDecision records in the catalog when a decision's rows were committed, and deletes it.
func (db *DB) closeDecision(ctx context.Context, key string, since, committed schema.Timestamp) error {
	if since != 0 {
		if err := db.opts.Settle(ctx, since, committed); err != nil {
			return err
		}
	}
	p := db.opts.Peers
	if p == nil {
		return nil
	}
	rev, err := p.Registry.DeleteDecision(ctx, key)
	if err == nil {
		_, err = p.Registry.WaitRev(ctx, rev)
	}
	if err == nil {
		err = db.announce(ctx, rev)
	}
	return err
}

// decide records a transaction's commit at its anchor. It retries until it succeeds, the answer is
// final, or ctx ends.
func decide(ctx context.Context, txn replica.TxnID, anchor *route.Group) (replica.Outcome, error) {
	for {
		o, err := anchor.Decide(ctx, txn, 0, true)
		// Repeating the request cannot change these answers.
		if err == nil || errors.Is(err, replica.ErrClosed) || errors.Is(err, replica.ErrTxnUnknown) {
			return o, err
		}
		if tick.Sleep(ctx, resolvePause) != nil {
			return o, errors.Join(err, ctx.Err())
		}
	}
}

// decision is the text of With.Decision: the transaction in hexadecimal, then its anchor, With.Since
// and its storages in decimal, with spaces between them. Older ones end with the anchor or with Since.
//
// The storages are those that the transaction has written, or has locked for more than a plain read.
// Its locks end with its coordinator, and the decision then has to protect these tables instead.
func (cm *Committer) decision(anchor *route.Group, since schema.Timestamp) string {
	t := cm.txn
	text := fmt.Appendf(nil, "%s %d %d", t.id, anchor.ID(), since)
	storages := slices.AppendSeq(t.locks.Storages(tablelock.RowShare), maps.Keys(t.tables))
	slices.Sort(storages)
	for _, id := range slices.Compact(storages) {
		text = fmt.Appendf(text, " %d", id)
	}
	return string(text)
}

// decided returns the transaction of a With.Decision; ok is false for none.
func decided(decision string) (txn replica.TxnID, ok bool) {
	text, _, _ := strings.Cut(decision, " ")
	id, err := hex.DecodeString(text)
	if err != nil || len(id) != len(txn) {
		return txn, false
	}
	return replica.TxnID(id), true
}

// finish commits the rows of a With.Decision that was stored. Several nodes may do so at once.
func (db *DB) finish(ctx context.Context, d live.Decision) error {
	decision := d.Text
	txn, ok := decided(decision)
	if !ok {
		return nil
	}
	fields := append(strings.Fields(decision), "0", "0")
	id, err := strconv.ParseUint(fields[1], 10, 32)
	since, err2 := strconv.ParseUint(fields[2], 10, 64)
	if err := errors.Join(err, err2); err != nil {
		return fmt.Errorf("txn: decision %q: %w", decision, err)
	}
	if db.opts.Cluster.View().Group(schema.GroupID(id)) == nil {
		return fmt.Errorf("txn: decision %q: %w", decision, ErrNoGroup)
	}
	o, err := decide(ctx, txn, db.leader(schema.GroupID(id))) // the sweeper tells the other groups
	if errors.Is(err, replica.ErrTxnUnknown) {
		o.TS, err = db.Now(ctx) // it was done long ago, and most likely settled
	}
	if err != nil {
		return err
	}
	return db.closeDecision(ctx, d.Key, schema.Timestamp(since), o.TS)
}

// Now returns a timestamp above that of every commit that has ended.
func (db *DB) Now(ctx context.Context) (schema.Timestamp, error) {
	ts, _, err := db.opts.Oracle.Now(ctx, 1)
	return ts, txnerr.FromGroup(err)
}
