package txn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/replication/liveness"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// A provisional statement is an autocommit statement that begins without asking the oracle. It uses this
// node's metadata, and reads what its group's leader has applied. Both may be out of date, so its
// client must learn nothing of it before a confirmation. Usually the commit is that confirmation.
// doc_statements.go has the proof.

const (
	// MaxProvisionalBytes is how much a statement writes before it is confirmed. It bounds the work that
	// is lost if the confirmation fails.
	MaxProvisionalBytes = 1 << 20
	// A node begins provisional statements only while it has had a timestamp within freshFor, and an
	// answer to its heartbeat within heardWithin. Safety needs neither. Without the first, groups would
	// refuse the commits as too old. Without the second, a node that is cut off would send commits whose
	// outcome it cannot learn, where an ordinary statement fails for certain.
	freshFor, heardWithin = 10 * time.Second, time.Second
)

// errStale ends a provisional statement that cannot be confirmed. An ordinary one may succeed.
var errStale = fmt.Errorf("%w: the statement has to run again with a timestamp of its own", ErrConflict)

// Footprint says what a plan does with tables. It is safe for concurrent use.
type Footprint struct {
	// Storages has all tables that the plan uses, and Written those in which it writes or locks rows.
	Storages []schema.TableID
	Written  []*schema.Table
	// Reads is false for a plan that only inserts rows, and may leave their keys to its commit.
	Reads bool
	// ReadsRecent says that the plan writes nothing, and probably reads only the last slices of its only table.
	ReadsRecent bool

	// narrowed, unless it is 0, is a regular table of which the statement uses only the rows of one partition.
	narrowed  schema.TableID
	partition uint16

	home atomic.Pointer[home]
}

// InPartition returns the footprint of a run that depends on, locks and writes only those rows of a regular table
// which belong to one partition. The caller must be sure of that, because the statement's timestamp may be too
// low for any other. Its scans may still visit other partitions, if they drop all rows from there.
func (f *Footprint) InPartition(storage schema.TableID, partition uint16) *Footprint {
	return &Footprint{Storages: f.Storages, Written: f.Written, Reads: f.Reads, narrowed: storage, partition: partition}
}

// Add notes that the plan uses a table.
func (f *Footprint) Add(t *schema.Table, isWritten bool) {
	if !slices.Contains(f.Storages, t.Storage()) {
		f.Storages = append(f.Storages, t.Storage())
	}
	if isWritten && !slices.ContainsFunc(f.Written, func(w *schema.Table) bool { return w.Storage() == t.Storage() }) {
		f.Written = append(f.Written, t)
	}
}

// home describes the group in which a statement reads. It is valid for one revision of the shards.
type home struct {
	shardsRev int64
	group     schema.GroupID
	// isPartial says that the group has only the rows from a time on, which a plan with ReadsRecent may exceed.
	isPartial bool
	from      int64
}

// shardsRev returns a revision at or after the last change of the tables' shards.
func (f *Footprint) shardsRev(v *cluster.View) (rev int64) {
	for _, id := range f.Storages {
		rev = max(rev, v.TableShardsRev(id))
	}
	return rev
}

// GroupOf returns the group that has all shards which a statement may use, or the system group if there is none.
// With isPartial, that group only probably has them, and a Guest finds that out.
func (db *DB) GroupOf(f *Footprint) (_ schema.GroupID, isPartial bool) {
	h := f.homeIn(db.opts.Cluster.View())
	return h.group, h.isPartial && h.group != schema.SystemGroup
}

func (f *Footprint) homeIn(v *cluster.View) *home {
	rev := f.shardsRev(v)
	if h := f.home.Load(); h != nil && h.shardsRev == rev {
		return h
	}
	h := &home{shardsRev: rev, group: schema.SystemGroup}
	for _, id := range f.Storages {
		groups := v.GroupsOf(id, func(shard schema.ShardID) bool { return id != f.narrowed || shard.Partition == f.partition })
		// A table that has never had a row, such as a list of paused queues, is in no group. If it gets a shard
		// meanwhile, the confirmation fails, as it does for a new shard of any other table.
		if len(groups) == 0 {
			continue
		}
		// The storages are in several groups. SystemGroup stands for that.
		if len(groups) > 1 || h.group != schema.SystemGroup && groups[0] != h.group {
			h.group = schema.SystemGroup
			break
		}
		h.group = groups[0]
	}
	if h.group == schema.SystemGroup && f.ReadsRecent {
		h.group, h.from = lastGroup(v, f.Storages[0])
		h.isPartial = true
	}
	f.home.Store(h)
	return h
}

// baseline has the timestamps below which a provisional statement must not read, because a group's
// highest commit says nothing about them. Each is that of an ordinary statement.
type baseline struct {
	mu sync.Mutex
	// at was taken after this node had seen these revisions of the catalog and of the placement, and
	// with no unfinished decision. Tables and indexes are usable from timestamps that are not those of
	// commits, and a shard that has moved brings commits that its new group has not made.
	at                     schema.Timestamp
	definitions, placement int64
	// terms has, for each group, a timestamp that was taken in a term of its leader on this node. That is
	// above the commits of all earlier terms.
	terms map[schema.GroupID]termStamp
	// freshAt is when the oracle last gave this node a timestamp.
	freshAt time.Time
}

type termStamp struct {
	term uint64
	at   schema.Timestamp
}

// floor returns the lowest timestamp at which a statement may read a group in a term, or 0 if it needs a
// new one. The zero GroupTerm is for a statement that reads nothing.
func (b *baseline) floor(definitions, placement int64, in replica.GroupTerm) schema.Timestamp {
	b.mu.Lock()
	defer b.mu.Unlock()
	stamp := b.terms[in.Group]
	// The baseline's timestamp is known to follow only the catalog, the placement and the term that it was noted with.
	if b.at == 0 || b.definitions != definitions || b.placement != placement || stamp.term != in.Term || time.Since(b.freshAt) > freshFor {
		return 0
	}
	return max(b.at, stamp.at)
}

// note records a timestamp that was requested after the other arguments had been read.
func (b *baseline) note(at schema.Timestamp, definitions, placement int64, in replica.GroupTerm) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.at == 0 || b.definitions != definitions || b.placement != placement {
		b.at, b.definitions, b.placement = max(b.at, at), definitions, placement
	}
	if in.Term > b.terms[in.Group].term {
		if b.terms == nil {
			b.terms = map[schema.GroupID]termStamp{}
		}
		b.terms[in.Group] = termStamp{in.Term, at}
	}
}

// noteFresh records a timestamp that the oracle has just given.
func (db *DB) noteFresh(ts schema.Timestamp) {
	db.readers.lift(ts)
	db.baseline.mu.Lock()
	defer db.baseline.mu.Unlock()
	db.baseline.freshAt = time.Now()
}

// AllowsProvisional reports whether BeginProvisional can help, which it does only in a cluster.
func (db *DB) AllowsProvisional() bool {
	return db.shared()
}

// provisional is the state of a provisional statement. Its methods do nothing on nil.
type provisional struct {
	t         *Txn
	footprint *Footprint
	basis     replica.Basis
	// group has the rows that the statement reads. It is nil if the statement reads none.
	group *route.Group
	// home says which rows that group has.
	home *home
	// term is that of the leader on this node from which the statement reads. It is 0 for a blind
	// statement, whose read timestamp is not high enough for any read.
	term        uint64
	isBlind     bool
	isConfirmed bool
}

// BeginProvisional is Statement for the only statement of a transaction, if the DB AllowsProvisional.
// definitions is the catalog revision that it was planned with. The statement begins without a round
// trip if it can, and like any other if not.
//
// The caller must pass on neither rows nor success before Commit has returned, and must put any other
// error through ConfirmFailure. An error that wraps ErrConflict asks for another attempt with Statement.
func (t *Txn) BeginProvisional(ctx context.Context, definitions int64, f *Footprint) error {
	view := t.db.opts.Cluster.View()
	if t.usable() != nil || t.Snapshot.readTS != 0 || t.isolation != ReadCommitted {
		return t.Statement(ctx)
	}
	p := &provisional{t: t, footprint: f, isBlind: true}
	var local *replica.Group
	if f.Reads {
		if p.home = f.homeIn(view); p.home.group != schema.SystemGroup {
			p.group = t.db.leader(p.home.group)
			local = p.group.Local()
		}
		// A query gains only if its origin confirms it, and not on the manager, whose timestamps are free. But one
		// for the latest rows also gains by leaving the other groups out.
		if local == nil || len(f.Written) == 0 && (t.guest == nil || t.Reliance != nil && !p.home.isPartial) {
			return t.Statement(ctx)
		}
	}
	return p.begin(ctx, definitions, view, local)
}

// begin begins the statement, provisionally if the baseline allows it. local is the leader that it
// reads, or nil.
func (p *provisional) begin(ctx context.Context, definitions int64, view *cluster.View, local *replica.Group) error {
	t, db := p.t, p.t.db
	p.basis = replica.Basis{Definitions: definitions, ShardsAt: view.Rev(), Storages: p.footprint.Storages}
	var in replica.GroupTerm
	if local != nil {
		in = replica.GroupTerm{Group: local.ID(), Term: local.Serving()}
		p.term, p.isBlind = in.Term, false
	}
	at, heard := db.baseline.floor(definitions, view.PlacementRev(), in), db.peers.answered.Load()
	// A node that has not heard from the manager lately may be cut off, and its statements would only fail their confirmation.
	ok := at != 0 && heard != nil && time.Since(*heard) < heardWithin
	if ok && local != nil {
		var highest schema.Timestamp
		highest, ok = local.HighestCommit(in.Term, p.footprint.Storages)
		at = max(at, highest)
	}
	if !ok {
		err := t.Statement(ctx)
		if err == nil {
			err = t.Reliance.Confirm() // other sessions will build on this timestamp
		}
		if err == nil && len(t.barred) == 0 {
			db.baseline.note(t.Snapshot.readTS, definitions, view.PlacementRev(), in)
		}
		return err
	}
	t.nesting.beginStatement()
	t.Snapshot.changes, t.Snapshot.moment, t.Snapshot.view = db.tables.Changed.Now(), db.Leaders.Emptied.Now(), view
	t.Snapshot.readTS = db.readers.holdFrom(t, at)
	t.Snapshot.present, t.Snapshot.readsSince = t.Snapshot.readTS, t.Snapshot.readTS
	t.lastStamp, t.stamped = db.readers.last(), time.Now() // for the commit's attempt
	if local != nil {
		t.Snapshot.vouched, t.Snapshot.vouchedFor = &replica.Vouched{UpTo: t.Snapshot.readTS, Terms: []replica.GroupTerm{in}}, view.PlacementRev()
	}
	t.provisional = p
	return nil
}

// LockWritten locks the tables that a provisional statement writes. Otherwise its first row does that.
func (t *Txn) LockWritten(ctx context.Context) error {
	for _, tbl := range t.provisional.footprint.Written {
		if _, err := t.writes(ctx, tbl); err != nil {
			return err
		}
	}
	return nil
}

// WatchTables returns a function that reports whether nobody has held an exclusive lock on a table of
// the provisional statement since it began. The function may outlive the transaction.
func (t *Txn) WatchTables() (areUntouched func() bool) {
	changed, since, storages := &t.db.tables.Changed, t.Snapshot.changes, t.provisional.footprint.Storages
	return func() bool {
		return !slices.ContainsFunc(storages, func(id schema.TableID) bool { return changed.Since(id, since) })
	}
}

// IsProvisional reports whether the statement of t still awaits its confirmation.
func (t *Txn) IsProvisional() bool { return t.provisional != nil && !t.provisional.isConfirmed }

// Confirm makes a provisional statement an ordinary one, at the cost of a round trip unless it has a Reliance.
// It fails with an error that wraps ErrConflict if the statement has used a deposed leader or outdated metadata.
func (t *Txn) Confirm(ctx context.Context) error {
	if !t.IsProvisional() {
		return nil
	}
	p := t.provisional
	s, err := t.Reliance.stamp(ctx, t.db, 1)
	if err != nil {
		return err
	}
	if !t.db.isCurrent(&p.basis, s.view) {
		return errStale
	}
	if p.isBlind {
		// It has read nothing, so it can simply go on at the new timestamp.
		t.Snapshot.readTS, t.Snapshot.present, t.Snapshot.view, p.isBlind = s.first, s.first, s.view, false
	} else if !s.vouched.Has(p.group.ID(), p.term) && !t.Reliance.Rely(p.groupTerm()) {
		if err := p.confirmTerm(ctx); err != nil {
			return err
		}
	}
	t.lastStamp, t.spareIDs, t.stamped, p.isConfirmed = s.first, 0, time.Now(), true
	return nil
}

// isCurrent reports whether a statement's metadata is that of a view from awaitViews, and its coordinator lives.
func (db *DB) isCurrent(b *replica.Basis, view *cluster.View) bool {
	_, definitions := db.opts.Peers.Catalog()
	return liveness.IsCurrent(b, definitions, view) && !db.opts.Peers.Registry.View().Dead(db.self())
}

func (p *provisional) groupTerm() replica.GroupTerm {
	return replica.GroupTerm{Group: p.group.ID(), Term: p.term}
}

// confirmTerm returns nil if the leader from which the statement reads has not been deposed.
func (p *provisional) confirmTerm(ctx context.Context) error {
	local := p.group.Local()
	if local == nil {
		return errStale
	}
	err := local.Confirm(ctx, p.term)
	if errors.Is(err, replica.ErrNotLeader) {
		return errStale
	}
	return err
}

// ConfirmFailure returns the error to report for a statement that has failed with err before its
// commit. Outdated rows or privileges could have caused err, so a provisional statement returns it only
// if it can be confirmed. Any other statement returns err. The transaction must be rolled back
// afterwards.
func (t *Txn) ConfirmFailure(ctx context.Context, err error) error {
	if t.provisional == nil || t.done {
		return err
	}
	return t.provisional.confirmError(ctx, err)
}

func (p *provisional) confirmError(ctx context.Context, err error) error {
	switch {
	case p.isConfirmed:
		return err
	case errors.Is(err, ErrConflict), errors.Is(err, ErrTableGone), errors.Is(err, ErrLost), errors.Is(err, ErrNoGroup):
		return err // these say nothing about rows
	case ctx.Err() != nil:
		return context.Cause(ctx)
	}
	if failure := p.t.Confirm(ctx); failure != nil {
		return failure
	}
	return err
}

// beforeRead gives a blind statement a timestamp, because it has to read after all.
func (p *provisional) beforeRead(ctx context.Context) error {
	if p == nil || !p.isBlind {
		return nil
	}
	return p.t.Confirm(ctx)
}

// beforeCommit confirms the statement, unless its commit will do so. That is the case for a one-phase
// commit in the group that the statement has read.
func (p *provisional) beforeCommit(ctx context.Context, parts []participant, onePhase bool) error {
	switch {
	case p == nil:
		return nil
	case onePhase && (p.group == nil || parts[0].list.Group == p.group):
		return nil
	}
	return p.t.Confirm(ctx)
}

// amend adds the checks to a commit request that make it the statement's confirmation.
func (p *provisional) amend(r *replica.CommitRequest) {
	if p == nil || p.isConfirmed {
		return
	}
	r.Basis = &p.basis
	if p.term != 0 {
		r.LockTerm = p.term
	}
}

// afterCommit returns what to report of a commit that has returned err.
func (p *provisional) afterCommit(ctx context.Context, err error) error {
	switch {
	case p == nil || errors.Is(err, ErrUnknown):
		return err
	case err == nil:
		p.t.db.noteFresh(p.t.Committer.committedAt)
		return nil
	}
	return p.confirmError(ctx, err)
}
