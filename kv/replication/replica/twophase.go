package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// Prepare locks, validates and stores the transaction's writes in this group. They can then be
// committed later, even after a crash or a change of leader. A repeated request is harmless. After an
// error that wraps ErrUnknown the transaction may be prepared. After any other error this request has
// prepared nothing, and the staged chunks stay until Resolve aborts the transaction.
func (cm *Committer) Prepare(ctx context.Context, r PrepareRequest) error {
	g := cm.g
	if len(r.WriteSet) > MaxInline {
		return ErrTooLarge
	}
	l, err := g.current(ctx)
	if err != nil {
		return err
	}
	// Requests of one transaction take turns, so a repeated Prepare finds the record of the first.
	leave, err := l.enter(ctx, r.Txn)
	if err != nil {
		return err
	}
	// A late duplicate must not prepare a transaction again that has been decided or applied.
	_, err, known := cm.fate(r.Txn, r.AttemptTS, true)
	if known || cm.isPrepared(r.Txn) {
		cm.leave(leave)
		return err
	}
	a, err := l.admit(ctx, &r.Write)
	if err != nil {
		cm.leave(leave)
		return l.refuse(ctx, err)
	}
	defer a.releaseBudget()
	if r.isSmall() {
		defer g.noteSmallCommit(time.Now())
	}
	p := prep{
		txn: r.Txn, readTS: r.ReadTS, attemptTS: r.AttemptTS, anchor: r.Anchor,
		participants: r.Participants, tables: r.Tables, staged: r.Staged, isScheduled: r.IsScheduled,
	}
	ch := make(chan error, 1)
	err = l.propose(ctx, cmdPrepare, prepOverhead(&p)+len(r.WriteSet), func(b []byte) []byte {
		return appendPrep(b, &p, r.WriteSet)
	}, func(res *result) {
		if res.err == nil && !res.outcome.Committed {
			// From here on the locks belong to the prepare record, and no longer to this request (I8).
			a.o.Prepared.Store(true)
			l.prepared[r.Txn], l.positions[r.Txn] = a.o, a.positions
		} else {
			l.giveBack(a)
		}
		leave()
		ch <- res.err
	})
	if err != nil {
		g.m.mu.Lock()
		defer g.m.mu.Unlock()
		// The entry was not proposed, so the function above will not run.
		l.giveBack(a)
		leave()
		return err
	}
	select {
	case err := <-ch:
		return err
	case <-ctx.Done():
		return unknown(ctx)
	}
}

func prepOverhead(p *prep) int { return 64 + 5*len(p.participants) + 10*len(p.tables) }

func (cm *Committer) isPrepared(txn TxnID) bool {
	cm.g.m.mu.Lock()
	defer cm.g.m.mu.Unlock()
	return cm.g.m.preps[txn] != nil
}

// Decide commits or aborts a transaction whose anchor is this group. The first decision is final. Every
// later call returns it, whatever that call asks for, as long as the outcome record is kept: normally
// for an hour, and at least until Forget. After a commit, every participant needs Resolve, including
// this one.
//
// A request to commit returns ErrTxnUnknown if the transaction is not prepared here, and
// ErrSchemaChanged if one of its tables has changed. Nothing is decided then. attempt is the AttemptTS
// of the PrepareRequest. If it is so old that a record may have been dropped, ErrExpired replaces
// ErrTxnUnknown. An attempt of 0 never expires.
func (cm *Committer) Decide(ctx context.Context, txn TxnID, attempt schema.Timestamp, commit bool) (Outcome, error) {
	return cm.DecideWith(ctx, DecideRequest{Txn: txn, AttemptTS: attempt, Commit: commit})
}

// DecideRequest holds the arguments of Decide, and some that few callers need.
type DecideRequest struct {
	Txn       TxnID
	AttemptTS schema.Timestamp
	Commit    bool
	// Held lists locks that must still be valid after the commit has its timestamp. Prepare
	// records only the locks of written keys, so all others end with their leader's term.
	Held []HeldLocks
	// Booked, unless it is 0, is the commit timestamp if the oracle has not passed it yet. All
	// participants must have been prepared with IsScheduled.
	Booked schema.Timestamp
	// Doubted says that the request aborts a commit whose answer was lost, so that a delayed copy
	// cannot succeed later. It returns ErrExpired if the record of that commit may have been dropped.
	Doubted bool
	// Validate, if not nil, is called with the commit timestamp while readers at later timestamps
	// wait. If it fails, nothing is decided, and the request returns ErrAborted.
	Validate func(ctx context.Context, commit schema.Timestamp) error
}

// DecideWith is Decide with all its arguments.
func (cm *Committer) DecideWith(ctx context.Context, r DecideRequest) (Outcome, error) {
	g := cm.g
	txn, attempt, commit := r.Txn, r.AttemptTS, r.Commit
	l, err := g.current(ctx)
	if err != nil {
		return Outcome{}, err
	}
	leave, err := l.enter(ctx, txn)
	if err != nil {
		return Outcome{}, err
	}
	d := &deciding{txn: txn}
	g.m.mu.Lock()
	o, known := g.m.record(txn)
	p := g.m.preps[txn]
	switch {
	case !l.alive():
		err = ErrNotLeader
		// Below the floor, a missing record does not prove that there was no commit.
	case !known && commit && p == nil && attempt != 0 && attempt < g.m.floorTwo:
		err = ErrExpired
	// The same holds for a commit in one phase, whose records have their own floor.
	case !known && r.Doubted && p == nil && attempt < max(g.m.floorOne, g.m.floorTwo):
		err = ErrExpired
	// The anchor has not prepared the transaction, so it has no writes to commit.
	case !known && commit && p == nil:
		err = ErrTxnUnknown
	case !known:
		// The mark precedes the timestamp, so that Status cannot call a commit pending that a reader must see.
		d.locks, d.positions = l.prepared[txn], l.positions[txn]
		l.deciding[d] = struct{}{}
	}
	if known || err != nil {
		leave()
		g.m.mu.Unlock()
		return o, l.refuse(ctx, err)
	}
	g.m.mu.Unlock()
	// The client of a small transaction waits for this entry as it has for the prepare record.
	if commit && p.staged == 0 {
		defer g.noteSmallCommit(time.Now())
	}

	end := func() { // with mu held
		delete(l.deciding, d)
		l.notify()
		leave()
	}
	if err := l.stamp(ctx, d, p, &r); err != nil {
		cm.leave(end)
		return Outcome{}, err
	}
	ch := make(chan *result, 1)
	err = l.propose(ctx, cmdDecide, 32, func(b []byte) []byte {
		return appendOutcome(b, txn, Outcome{Committed: commit, TS: d.ts})
	}, func(r *result) {
		end()
		ch <- r
	})
	if err != nil {
		cm.leave(end)
		return Outcome{}, err
	}
	select {
	case r := <-ch:
		return r.outcome, r.err
	case <-ctx.Done():
		return Outcome{}, unknown(ctx)
	}
}

// stamp takes the timestamp of a decision. For a commit, it then runs the Guard's check and r.Validate
// at that timestamp. An abort gets a timestamp too, which determines when its record may be dropped.
func (l *leader) stamp(ctx context.Context, d *deciding, p *prep, r *DecideRequest) error {
	ts, rev, err := l.commitTimestamp(ctx, d.positions, r.Booked)
	if err != nil {
		return err
	}
	l.g.m.mu.Lock()
	d.ts = ts
	l.notify()
	l.g.m.mu.Unlock()
	if guard := l.g.h.guard.Load(); guard != nil && r.Commit {
		if err := (*guard).Check(ctx, rev, r.Txn, p.tables, r.Held); err != nil {
			return err
		}
	}
	if r.Validate == nil || !r.Commit {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, validateTimeout)
	defer cancel()
	if err := r.Validate(ctx, ts); err != nil {
		// Keep only the text: the caller must not take another group's failure for this one's.
		return fmt.Errorf("%w: %s", ErrAborted, err.Error())
	}
	return nil
}

// commitTimestamp returns the timestamp of a decision, and the metadata revision at which to check it.
func (l *leader) commitTimestamp(ctx context.Context, positions int, booked schema.Timestamp) (schema.Timestamp, int64, error) {
	if booked != 0 {
		// A reader above the booked timestamp may have found the transaction undecided. There is
		// none if the oracle is still below it now that the transaction is marked as deciding (B1).
		if now, rev, err := l.g.h.now(ctx, 1); err != nil || now < booked {
			return booked, rev, err
		}
	}
	ts, rev, err := l.g.h.now(ctx, positions+1)
	if err != nil {
		return 0, 0, err
	}
	ts += schema.Timestamp(positions)
	raise(&l.g.h.commits.visible, ts)
	return ts, rev, nil
}

// validateTimeout bounds DecideRequest.Validate, and so the time for which it keeps readers waiting.
const validateTimeout = 5 * time.Second

// resolution is a running call of Resolve.
type resolution struct {
	outcome Outcome
	ended   chan struct{}
}

// Resolve applies a transaction's outcome in this group. A commit turns the prepared writes into
// versions at o.TS, and an abort drops them. Resolve also drops the staged chunks and the reservations.
// It does nothing for a transaction that the group does not know. It returns when the outcome is
// applied, which takes seconds for millions of rows.
func (cm *Committer) Resolve(ctx context.Context, txn TxnID, o Outcome) error {
	g := cm.g
	l, err := g.current(ctx)
	if err != nil {
		return err
	}
	g.m.mu.Lock()
	busy := l.resolving[txn]
	// There is nothing to log. Reservations are only in the leader's memory.
	if busy == nil && g.m.preps[txn] == nil && (o.Committed || g.m.staged[txn] == nil) {
		if !o.Committed {
			l.unreserve(txn)
		}
		_, isRecorded := g.m.record(txn)
		g.m.mu.Unlock()
		if !o.Committed || isRecorded {
			return nil
		}
		// This leader may be deposed, and its successor may have the prepare record. A success would let
		// the anchor forget a commit that is not resolved here, so the leadership is confirmed first.
		return l.confirm(ctx)
	}
	// Many readers may meet the same transaction. One resolves it, and the others wait for that.
	if busy != nil {
		g.m.mu.Unlock()
		select {
		case <-busy.ended:
			return cm.Resolve(ctx, txn, o) // finds nothing to do, unless the first call has failed
		case <-l.lost:
			return ErrNotLeader
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	busy = &resolution{o, make(chan struct{})}
	l.resolving[txn] = busy
	g.m.mu.Unlock()
	end := func() { // with mu held
		delete(l.resolving, txn)
		close(busy.ended)
	}
	if o.Committed {
		// A large commit is applied in several entries, so that others need not wait for all of it.
		_, err = l.takeSteps(ctx, txn, o.TS, untilDone)
	}
	if err == nil {
		err = l.awaitCommitTime(ctx, txn, o)
	}
	if err != nil {
		cm.leave(end)
		return err
	}
	ch := make(chan error, 1)
	err = l.propose(ctx, cmdResolveAndRecord, 32, func(b []byte) []byte { return appendOutcome(b, txn, o) },
		func(r *result) {
			if r.err == nil && !o.Committed {
				l.unreserve(txn)
			}
			end()
			ch <- r.err
		})
	if err != nil {
		cm.leave(end)
		return err
	}
	select {
	case err := <-ch:
		return err
	case <-ctx.Done():
		return unknown(ctx)
	}
}

// Forget tells the anchor that every participant has resolved the transaction, so
// that its record may be dropped in time.
func (cm *Committer) Forget(txn TxnID) {
	g := cm.g
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	if l := g.leader; l != nil && g.m.two[txn] != nil {
		l.resolved[txn] = struct{}{}
	}
}

// Status returns the state of a transaction whose anchor is this group. It waits while the transaction
// is being decided.
//
// attempt is the attempt timestamp in the caller's prepare record. If it is below the floor, and the
// anchor has neither an outcome record nor a prepare record, the transaction counts as aborted. That is
// safe because the record of a commit stays until all participants have resolved it.
func (cm *Committer) Status(ctx context.Context, txn TxnID, attempt schema.Timestamp) (Status, schema.Timestamp, error) {
	return cm.StatusAt(ctx, txn, attempt, mvcc.MaxTimestamp)
}

// StatusAt is Status, except that a transaction which is being decided with a timestamp above at
// counts as pending.
func (cm *Committer) StatusAt(ctx context.Context, txn TxnID, attempt, at schema.Timestamp) (Status, schema.Timestamp, error) {
	g := cm.g
	l, err := g.current(ctx)
	if err != nil {
		return StatusUnknown, 0, err
	}
	// A deposed leader could call a transaction pending that its successor has committed.
	if err := l.confirm(ctx); err != nil {
		return StatusUnknown, 0, err
	}
	for {
		g.m.mu.Lock()
		busy := false
		for d := range l.deciding {
			busy = busy || d.txn == txn && d.ts <= at // ts is 0 until the oracle has answered
		}
		o, known := g.m.record(txn)
		prepared := g.m.preps[txn] != nil
		forgotten := attempt != 0 && attempt < g.m.floorTwo
		// The channel is taken under the same lock as the state, so no change is missed.
		alive, changed := l.alive(), l.nextChange()
		g.m.mu.Unlock()
		switch {
		case known && o.Committed:
			return StatusCommitted, o.TS, nil
		case known:
			return StatusAborted, 0, nil
		case !alive:
			return StatusUnknown, 0, ErrNotLeader
		case !busy && prepared:
			return StatusPending, 0, nil
		case !busy && forgotten:
			return StatusAborted, 0, nil
		case !busy:
			return StatusUnknown, 0, nil
		}
		if err := l.waitFor(ctx, changed); err != nil {
			return StatusUnknown, 0, err
		}
	}
}

// waitFor waits for a channel, the end of the term, or ctx.
func (l *leader) waitFor(ctx context.Context, ch <-chan struct{}) error {
	select {
	case <-ch:
		return nil
	case <-l.lost:
		return l.g.h.closedOr(ErrNotLeader)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// sleep waits for a duration, the end of the term, or ctx.
func (l *leader) sleep(ctx context.Context, d time.Duration) error {
	over := make(chan struct{})
	defer time.AfterFunc(d, func() { close(over) }).Stop()
	return l.waitFor(ctx, over)
}

// knownOutcome returns the outcome of a prepared transaction if this node knows it, and otherwise the
// zero value. A decision never changes. So the outcome in a running Resolve, or the record in a local
// follower of the anchor, is as good as an answer from the anchor's leader.
func (l *leader) knownOutcome(p *prep) (o Outcome) {
	l.g.m.mu.Lock()
	r := l.resolving[p.txn]
	l.g.m.mu.Unlock()
	if r != nil {
		return r.outcome
	}
	if anchor := l.g.h.Group(p.anchor); anchor != nil {
		anchor.m.mu.Lock()
		defer anchor.m.mu.Unlock()
		o, _ = anchor.m.record(p.txn)
	}
	return o
}

// push asks the anchor for the outcome of a prepared transaction. It resolves the transaction in this
// group if it has aborted, or has committed at or below ts. It leaves any other transaction prepared,
// because a reader at ts must not see its writes. Only a validator uses StatusAt, which nodes of
// earlier releases do not have.
func (l *leader) push(ctx context.Context, p *prep, ts schema.Timestamp, validating bool) (err error) {
	if p.isScheduled {
		// The caller wants all commits that a client may know of. Those are below a new timestamp (B4).
		if ts == mvcc.MaxTimestamp {
			if ts, _, err = l.g.h.now(ctx, 1); err != nil {
				return err
			}
		}
		if at, _ := l.scheduledAt(p.txn); at > ts {
			return nil
		}
	}
	anchor := l.g.h.participant(p.anchor)
	if anchor == nil {
		return errors.New("replica: anchor on another node")
	}
	var st Status
	var c schema.Timestamp
	if o := l.knownOutcome(p); o.Committed {
		st, c = StatusCommitted, o.TS
	} else if validating {
		st, c, err = anchor.StatusAt(ctx, p.txn, p.attemptTS, ts)
	} else {
		st, c, err = anchor.Status(ctx, p.txn, p.attemptTS)
	}
	switch {
	case err != nil:
		return err
	case st == StatusCommitted && c <= ts:
		return l.g.committer.Resolve(ctx, p.txn, Outcome{Committed: true, TS: c})
	case st == StatusCommitted && p.isScheduled:
		l.noteScheduled(p.txn, c)
	case st == StatusAborted:
		return l.g.committer.Resolve(ctx, p.txn, Outcome{})
	}
	return nil
}
