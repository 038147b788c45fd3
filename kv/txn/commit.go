package txn

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/replication/liveness"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/readset"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

const (
	// learnTimeout bounds how long Commit tries to learn the outcome of a request whose answer was lost.
	// The outcome also stays unknown if the group has dropped its record (replica.Options).
	learnTimeout = 10 * time.Second
	learnPause   = 20 * time.Millisecond
	// recentStamp is the greatest age at which a statement's timestamp can serve as the attempt timestamp
	// of the commit.
	recentStamp = 100 * time.Millisecond
)

// Committer is the part of a Txn that runs the commit protocol, once Txn.Commit has chosen one or two phases.
// It owns what the commit has yet to check, and its outcome.
type Committer struct {
	txn *Txn
	// references has the locators of the rows that the commit must check; see ReferAtCommit.
	references [][]byte
	// settleLater tries once more to end a commit of unknown outcome, and reports whether it is over.
	settleLater func(context.Context) bool
	// xid is what Carry was given. committedAt is the commit timestamp, or an upper bound of it if
	// the outcome is unknown.
	xid         *XID
	committedAt schema.Timestamp
}

// participant is a group in which a transaction has writes.
type participant struct {
	list   *writebuf.Buffer
	staged uint32
	rest   []byte
}

func (p *participant) finish() (err error) {
	p.staged, p.rest, err = p.list.Finish()
	return err
}

func groupsOf(parts []participant) []*route.Group {
	groups := make([]*route.Group, len(parts))
	for i, p := range parts {
		groups[i] = p.list.Group
	}
	return groups
}

// Commit makes the transaction's writes durable, and visible all at once. The transaction is over
// afterwards, whatever Commit returns.
//
// Commit returns a *ConflictError or a *DuplicateKeyError if another transaction wrote a key first. It
// may also return ErrTableGone, or the error of an earlier write that has failed. After an error
// nothing is committed, except that after ErrUnknown the transaction may have committed.
func (t *Txn) Commit(ctx context.Context) error { return t.commit(ctx, nil) }

// commit is Commit, or CommitWith unless publish is nil.
func (t *Txn) commit(ctx context.Context, publish func(ctx context.Context, with With) error) error {
	if t.done {
		return ErrDone
	}
	if err := cmp.Or(t.broken, t.doomed); err != nil {
		_ = t.abandon(ctx) // the cause matters more than a failure to notify the groups
		return err
	}
	if t.outdated {
		_ = t.abandon(ctx)
		return ErrConflict
	}
	parts, err := t.Committer.finish()
	if err != nil {
		_ = t.abandon(ctx)
		return txnerr.FromGroup(err)
	}
	if len(parts) > 0 {
		admission.StepAside(ctx) // most of what follows is a wait for the log
		t.countAppends()
	}
	held, err := t.RowLocks.held(publish != nil)
	switch {
	case err != nil || len(held) == 0:
	case publish != nil:
		publish = t.Committer.confirmBefore(publish, held)
	case len(parts) == 0:
		// Without writes there is no anchor to confirm the locks, so the coordinator does that.
		err = t.Committer.commitError(liveness.Confirm(ctx, t.db.router, held))
	}
	if err != nil {
		_ = t.abandon(ctx)
		return err
	}
	// A transaction without writes is serialized at its snapshot, and CommitWith has validated already.
	var reads *readset.Validator
	if len(parts) > 0 && publish == nil {
		if reads = t.Committer.newValidator(); reads != nil && readsOnlyWrittenRows(reads, parts) {
			reads = nil
		}
	}
	// Referenced rows that were left unlocked are checked only by a commit that neither validates reads nor changes the
	// catalog.
	if t.Committer.references != nil && (reads != nil || publish != nil) {
		_ = t.abandon(ctx)
		return ErrConflict // such a commit would not check them
	}
	// One log entry can commit the transaction if it has one group, no other step to wait for, and writes that apply quickly.
	onePhase := len(parts) == 1 && publish == nil && reads == nil && !t.db.isLarge(parts[0])
	var local localCommit
	// Locks in other groups, and leaders that the transaction has relied on, must still be valid at the commit timestamp.
	if onePhase && (len(held) > 0 || t.Reliance != nil) {
		// The only participant checks its own locks when it commits, and on the manager also the advisory ones.
		group := parts[0].list.Group
		local = t.db.newLocalCommit(group)
		for _, h := range held {
			if h.Group != group.ID() {
				local.isNeeded, onePhase = true, onePhase && local.covers(replica.GroupTerm{Group: h.Group, Term: h.Term})
			}
		}
	}
	if !onePhase {
		local = localCommit{}
		// The anchor can run only one check, and a booked timestamp says nothing about the oracle's present term.
		hasPlainDecision := publish == nil && reads == nil && t.Committer.references == nil && !slices.ContainsFunc(parts, t.db.isLarge)
		if t.Reliance != nil && len(parts) > 0 && hasPlainDecision {
			local = t.Committer.newLocalTwoPhase(groupsOf(parts))
		}
	}
	if err = t.provisional.beforeCommit(ctx, parts, onePhase); err == nil {
		err = local.takeOver(t.Reliance)
	}
	if err != nil {
		_ = t.abandon(ctx)
		return err
	}
	switch {
	case len(parts) == 0 && publish != nil:
		var with With
		if with.Since, err = t.db.Now(ctx); err == nil {
			err = publish(ctx, with)
		}
		if errors.Is(err, ErrUnknown) {
			t.Committer.endUnknown(true)
		} else {
			_ = t.abandon(ctx)
		}
		return err
	case len(parts) == 0:
		_ = t.abandon(ctx) // there is nothing that could fail to commit
		return nil
	case onePhase:
		err = t.Committer.commitOne(ctx, parts[0], &local)
	default:
		err = t.Committer.commitTwo(ctx, parts, held, reads, &local, publish)
	}
	if err != nil {
		local.giveBack(t.Reliance)
	}
	err = t.provisional.afterCommit(ctx, t.Committer.explainDuplicate(ctx, err))
	if errors.Is(err, ErrUnknown) {
		t.Committer.endUnknown(publish != nil)
	} else {
		t.end()
	}
	return err
}

// confirmBefore returns a publish function that first confirms that the locks are still held. A commit
// with DDL is decided by publish, so no anchor can refuse it. The locks are confirmed as late as
// possible, after Prepare has finished waiting for other transactions.
func (cm *Committer) confirmBefore(publish func(context.Context, With) error, held []replica.HeldLocks) func(context.Context, With) error {
	return func(ctx context.Context, with With) error {
		if err := liveness.Confirm(ctx, cm.txn.db.router, held); err != nil {
			return cm.commitError(err)
		}
		return publish(ctx, with)
	}
}

// lingerFor is how long a transaction of unknown outcome keeps its locks and its timestamp. Groups
// refuse a delayed commit that is older than their records (replica.Options.RecordAge).
const lingerFor = 2 * time.Minute

// endUnknown ends a transaction whose commit may still take effect. That commit relies on the
// transaction's locks and on its hold on the safepoint. In a cluster, the transaction therefore keeps
// both until it is certainly over. A transaction with DDL keeps them until this coordinator has died.
func (cm *Committer) endUnknown(withDDL bool) {
	t := cm.txn
	t.indexes = nil // a committed descriptor may have them, so they must not be removed
	// The commit may come at any time until the groups refuse it, so only this bound is known.
	cm.committedAt = schema.Timestamp(time.Now().Add(lingerFor).UnixMilli()) << schema.LogicalBits
	if !t.db.shared() || !withDDL && cm.settleLater == nil {
		t.end()
		return
	}
	t.done = true
	if a := t.advisory; a != nil {
		t.advisory = nil
		a.release(0)
	}
	if withDDL {
		return
	}
	t.db.peers.loops.Go(func() {
		ctx, cancel := context.WithTimeout(t.db.halted, lingerFor)
		defer cancel()
		for ctx.Err() == nil && !cm.settleLater(ctx) {
			time.Sleep(resolvePause)
		}
		t.end()
	})
}

// finish stages the writes that are too large for the commit request, and returns the participants in
// the order of their group IDs. It leaves out buffers that a rollback to a savepoint has emptied.
func (cm *Committer) finish() ([]participant, error) {
	t := cm.txn
	if len(t.buffered.Buffers) == 0 {
		return nil, nil
	}
	if err := t.buffered.EndRecords(t.db.opts.EmptyRecord); err != nil {
		return nil, err
	}
	parts := make([]participant, len(t.buffered.Buffers))
	for i, l := range t.buffered.Buffers {
		parts[i].list = l
	}
	var err error
	if len(parts) == 1 { // the usual case, which needs no goroutine
		err = parts[0].finish()
	} else {
		var all errgroup.Group
		for i := range parts {
			all.Go(parts[i].finish)
		}
		err = all.Wait()
	}
	if err != nil {
		return nil, err
	}
	parts = slices.DeleteFunc(parts, func(p participant) bool { return p.staged == 0 && len(p.rest) == 0 })
	slices.SortFunc(parts, func(a, b participant) int { return int(a.list.Group.ID()) - int(b.list.Group.ID()) })
	return parts, nil
}

// write returns the part of a commit or prepare request that describes the transaction's writes in p.
func (cm *Committer) write(p participant, attempt schema.Timestamp) replica.Write {
	t := cm.txn
	w := replica.Write{
		Txn: t.id, ReadTS: t.Snapshot.readTS, AttemptTS: attempt, Staged: p.staged, WriteSet: p.rest, Tables: cm.versions(),
		Session: t.Session, LockTimeout: t.Timeout, Again: t.CallerRetries,
	}
	if t.guest != nil {
		w.Client = t.guest.origin
	}
	for _, l := range t.RowLocks.groups {
		if l.group == p.list.Group {
			w.LockTerm = l.term
		}
	}
	return w
}

// versions returns the descriptor versions of the written tables that other transactions may have
// changed. The leaders check them at the commit timestamp.
func (cm *Committer) versions() (list []replica.TableVersion) {
	t := cm.txn
	for id, tb := range t.tables {
		// The catalog cannot change a table under a transaction that guards or changes it, so those need no check.
		if tb.isWritten && !t.guarded && !t.isChanging(id) {
			list = append(list, replica.TableVersion{Table: tb.tbl.ID, Version: tb.version})
		}
	}
	return list
}

// attempt returns the attempt timestamp, which is taken before any request that could commit the
// transaction. A group compares it with its floor to tell whether it may have dropped the transaction's
// outcome record.
func (cm *Committer) attempt(ctx context.Context, anchor *route.Group) (schema.Timestamp, error) {
	t := cm.txn
	if t.guest != nil {
		return t.guest.announce(ctx, t, anchor)
	}
	return cm.freshAttempt(ctx)
}

// freshAttempt returns a recent timestamp.
func (cm *Committer) freshAttempt(ctx context.Context) (schema.Timestamp, error) {
	t := cm.txn
	if t.lastStamp != 0 && time.Since(t.stamped) < recentStamp {
		return t.lastStamp, nil
	}
	return t.db.Now(ctx)
}

// commitOne commits, in one phase, a transaction that has written to a single group.
func (cm *Committer) commitOne(ctx context.Context, p participant, local *localCommit) error {
	t := cm.txn
	attempt, err := cm.attempt(ctx, p.list.Group)
	r := replica.CommitRequest{Write: cm.write(p, attempt), References: cm.references}
	if t.provisional.amend(&r); err == nil {
		err = local.amend(&r)
	}
	if err == nil {
		cm.committedAt, err = p.list.Group.Commit(ctx, r)
		if (t.provisional != nil || t.guest != nil) && errors.Is(err, replica.ErrExpired) {
			// The attempt's timestamp was not fresh. No earlier copy of this request exists, so it has not committed.
			err = errStale
		}
		if errors.Is(err, replica.ErrUnknown) {
			var o replica.Outcome
			o, err = cm.learn(p.list.Group, attempt, func(limited context.Context) (replica.Outcome, error) {
				if ctx.Err() != nil { // the request may have been waiting for a lock, and must not do so again
					return replica.Outcome{}, context.Cause(ctx)
				}
				ts, err := p.list.Group.Commit(limited, r)
				return replica.Outcome{Committed: true, TS: ts}, err
			})
			cm.committedAt = o.TS
		} else if err == nil { // the commit has released the locks in its group
			t.RowLocks.groups = slices.DeleteFunc(t.RowLocks.groups, func(l lockedGroup) bool { return l.group == p.list.Group && l.term != 0 })
			if !t.db.shared() { // otherwise a copy of the request may still be on its way
				p.list.Recycle()
			}
		}
	}
	// The commit may yet arrive, and then needs its staged writes.
	if errors.Is(err, ErrUnknown) {
		return err
	}
	cm.releaseOthers(ctx, p, err == nil)
	return cm.commitError(err)
}

// releaseOthers makes the groups drop the reservations and staged chunks that a one-phase commit has
// not used. committed says whether the commit in p has succeeded.
func (cm *Committer) releaseOthers(ctx context.Context, p participant, committed bool) {
	t := cm.txn
	var groups []*route.Group
	for _, l := range t.buffered.Buffers {
		// The group that has committed has released its own share with the commit.
		if l.NeedsRelease() && (l != p.list || !committed) {
			groups = append(groups, l.Group)
		}
	}
	if err := t.db.release(ctx, t.id, groups); err != nil {
		t.db.opts.Logger.Debug("failed to release a transaction's staged writes",
			slog.String("txn", t.id.String()), slog.Any("error", err))
	}
}

// commitTwo commits a transaction in two phases. First all participants prepare, and then the anchor
// decides. The participants then resolve the transaction, usually in the background.
//
// If publish is not nil, it decides in place of the anchor. If reads is not nil, the reads are
// validated at the commit timestamp.
func (cm *Committer) commitTwo(ctx context.Context, parts []participant, held []replica.HeldLocks, reads *readset.Validator, local *localCommit, publish func(ctx context.Context, with With) error) error {
	t := cm.txn
	groups, ids := groupsOf(parts), make([]schema.GroupID, len(parts))
	for i, g := range groups {
		ids[i] = g.ID()
	}
	// Savepoints may have undone all writes in a group. Such a group only releases what it holds.
	var others []*route.Group
	for _, l := range t.buffered.Buffers {
		if l.NeedsRelease() && !slices.Contains(groups, l.Group) {
			others = append(others, l.Group)
		}
	}
	anchor := cm.chooseAnchor(groups)
	// DDL, and the checks of reads and of references, need a commit timestamp that has already come.
	// Nobody reads what a guarded transaction writes.
	isScheduled := publish == nil && reads == nil && cm.references == nil && !t.guarded && slices.ContainsFunc(parts, t.db.isLarge)
	attempt, err := cm.attempt(ctx, anchor)
	if err == nil {
		held, err = cm.prepare(ctx, parts, groups, held, replica.PrepareRequest{Anchor: anchor.ID(), Participants: ids, IsScheduled: isScheduled}, attempt)
	}
	var scheduled *scheduledCommit
	if err == nil && isScheduled {
		scheduled, err = cm.book(ctx, parts)
	}
	if err != nil {
		// Only this coordinator could commit the transaction, and it never will, so the abort is safe.
		t.db.abort(t.id, anchor, append(groups, others...))
		if errors.Is(err, replica.ErrExpired) { // it has waited too long for locks
			return errors.Join(ErrConflict, err)
		}
		return cm.commitError(err)
	}
	if publish != nil {
		return cm.publish(ctx, publish, resolution{txn: t.id, anchor: anchor, groups: groups, others: others})
	}
	// From here on a cancelled statement does not stop the commit.
	ctx, cancel := context.WithTimeout(t.db.halted, learnTimeout)
	defer cancel()
	request := replica.DecideRequest{Txn: t.id, AttemptTS: attempt, Commit: true, Held: held}
	switch {
	case reads != nil:
		request.Validate = reads.Validate
	case cm.references != nil:
		request.Validate = cm.referenceCheck()
	case len(local.taken) > 0:
		request.Validate = local.oracleCheck(t.Reliance)
	}
	if isScheduled {
		request.Booked = scheduled.ts
	}
	decide := func(ctx context.Context) (replica.Outcome, error) { return anchor.DecideWith(ctx, request) }
	o, err := decide(ctx)
	if errors.Is(err, replica.ErrUnknown) {
		o, err = cm.learn(anchor, attempt, decide)
	}
	if isScheduled {
		err = scheduled.finish(o, err)
	}
	switch {
	case errors.Is(err, ErrUnknown):
		return err // the groups' sweepers resolve the transaction
	case err != nil:
		t.db.abort(t.id, anchor, append(groups, others...))
		return cm.commitError(reads.Explain(err))
	case !o.Committed:
		t.db.abort(t.id, anchor, append(groups, others...))
		return ErrConflict
	}
	cm.committedAt = o.TS
	// A scheduled or large commit takes long to apply, so its own statement waits for that.
	if j := (resolution{t.id, o, anchor, groups, others}); isScheduled || len(parts) == 1 && t.db.isLarge(parts[0]) {
		t.db.resolver.run(j) // as in one phase, the time counts for this statement and not for the next
	} else {
		t.db.resolver.add(j)
	}
	return nil
}

// chooseAnchor returns the participant whose log decides the commit.
func (cm *Committer) chooseAnchor(groups []*route.Group) *route.Group {
	if records := cm.txn.buffered.RecordBuffer(); records != nil {
		return records.Group // only this group knows how many timestamps the commit needs
	}
	// The anchor releases its row locks with the decision, a Raft round before the other participants.
	// Programs lock their most contended rows last, so that group gains most.
	for _, l := range slices.Backward(cm.txn.RowLocks.groups) {
		if l.term != 0 && slices.Contains(groups, l.group) {
			return l.group
		}
	}
	return groups[0]
}

// prepare sends Prepare to all participants, and returns the most informative of their errors. It also
// returns those of the held locks that still need a confirmation.
func (cm *Committer) prepare(ctx context.Context, parts []participant, groups []*route.Group, held []replica.HeldLocks, common replica.PrepareRequest, attempt schema.Timestamp) ([]replica.HeldLocks, error) {
	hasAllLocks := make([]bool, len(parts))
	errs := route.ForAll(ctx, groups, func(ctx context.Context, i int) (err error) {
		r := common
		r.Write = cm.write(parts[i], attempt)
		hasAllLocks[i], err = groups[i].Prepare(ctx, r)
		return err
	})
	// A lease writes every row that it has locked, so its prepare records are all that it needs from here on.
	// The system group is left out, because a session's advisory locks there are not the transaction's.
	isSettled := func(id schema.GroupID) bool {
		i := slices.Index(common.Participants, id)
		return i >= 0 && hasAllLocks[i] && id != schema.SystemGroup
	}
	locks := &cm.txn.RowLocks
	locks.groups = slices.DeleteFunc(locks.groups, func(l lockedGroup) bool { return isSettled(l.group.ID()) })
	held = slices.DeleteFunc(slices.Clone(held), func(h replica.HeldLocks) bool { return isSettled(h.Group) })
	// A conflict takes precedence over a duplicate key. The transaction has then read outdated rows, and
	// the key may be taken only because another transaction made the same change first. A duplicate takes
	// precedence over the remaining errors, because it names a key.
	for _, kind := range []error{replica.ErrConflict, replica.ErrDuplicateKey} {
		for _, err := range errs {
			if errors.Is(err, kind) {
				return nil, err
			}
		}
	}
	return held, cmp.Or(errs...)
}

// learn finds out the outcome of a request to commit whose answer was lost, by repeating it. It
// returns ErrUnknown when time is up.
//
// A refusal of the repetition does not settle the matter, because the first copy may still arrive
// and find its locks free. So the transaction is then aborted explicitly, and the first decision in
// the group's log counts.
func (cm *Committer) learn(g *route.Group, attempt schema.Timestamp, again func(context.Context) (replica.Outcome, error)) (replica.Outcome, error) {
	t := cm.txn
	// The outcome matters even if the client has gone, so its context does not count.
	ctx, cancel := context.WithTimeout(t.db.halted, learnTimeout)
	defer cancel()
	abort := func(ctx context.Context) (replica.Outcome, error) {
		return g.DecideWith(ctx, replica.DecideRequest{Txn: t.id, AttemptTS: attempt, Doubted: true})
	}
	hopeless := func(err error) bool { return errors.Is(err, replica.ErrExpired) || errors.Is(err, replica.ErrClosed) }
	for {
		o, err := again(ctx)
		if err == nil {
			return o, nil
		}
		// Any other error is a refusal of this copy only. The abort decides whether the first copy has committed.
		if refusal := err; !hopeless(err) && !errors.Is(err, replica.ErrUnknown) && !errors.Is(err, replica.ErrNotLeader) {
			if o, err = abort(ctx); err == nil && o.Committed {
				return o, nil
			} else if err == nil {
				return o, refusal
			}
		}
		if !hopeless(err) {
			if tick.Sleep(ctx, learnPause) == nil {
				continue
			}
			// The client hears ErrUnknown now. endUnknown keeps the locks, and goes on trying.
			cm.settleLater = func(ctx context.Context) bool {
				_, err := abort(ctx)
				return err == nil || hopeless(err)
			}
		}
		return replica.Outcome{}, fmt.Errorf("%w: transaction %s", ErrUnknown, t.id)
	}
}

// commitError translates a group's refusal of a commit into an error of this package.
func (cm *Committer) commitError(err error) error {
	if err == nil {
		return nil
	}
	var dup *replica.DuplicateKeyError
	var conflict *replica.ConflictError
	switch {
	case errors.As(err, &dup):
		if tb := cm.txn.tables[dup.Shard.Table]; tb != nil {
			return tb.duplicateAt(dup)
		}
		return ErrDuplicateKey
	case errors.As(err, &conflict):
		if tb := cm.txn.tables[conflict.Shard.Table]; tb != nil {
			e := &ConflictError{Table: tb.tbl}
			if !conflict.Index {
				e.Key = keyDatums(tb.codec, conflict.Key)
			}
			return e
		}
		return ErrConflict
	case errors.Is(err, replica.ErrAborted), errors.Is(err, replica.ErrTxnUnknown), errors.Is(err, replica.ErrLocked):
		return errors.Join(ErrConflict, err)
	case errors.Is(err, replica.ErrLocksLost), errors.Is(err, replica.ErrShardFull): // the rows had a reservation
		return errors.Join(ErrLost, err)
	case errors.Is(err, replica.ErrSchemaChanged):
		return errors.Join(ErrTableGone, err)
	case errors.Is(err, replica.ErrExpired):
		return errors.Join(ErrUnknown, err)
	}
	return txnerr.FromGroup(err)
}

// duplicateAt returns the error for a key that a group has found taken.
func (w *table) duplicateAt(dup *replica.DuplicateKeyError) error {
	e := &DuplicateKeyError{Table: w.tbl}
	id := schema.TableID(0)
	if !dup.Index {
		e.Key = keyDatums(w.codec, dup.Key)
		e.Row, e.InBatch = w.uncheckedRow(dup.Key)
	} else if len(dup.Key) > 4 {
		id = schema.TableID(binary.BigEndian.Uint32(dup.Key))
		for i := range w.entries.list {
			if x := &w.entries.list[i]; x.ID == id {
				e.Index = x.Index
				e.Key, _ = x.Decode(dup.Key) // an error leaves the detail out
			}
		}
	}
	if w.everArbiter[id] || w.rerunsUpsert() {
		return &ConflictError{Table: w.tbl}
	}
	return e
}
