package txn

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// An open transaction stays with its origin, which lends it to another node for one statement. That node reads,
// locks and writes in its name, and gives the new state back. It keeps nothing, so the origin can run any
// later statement by itself. doc_statements.go has the proof, under "Lent transactions". loan_codec.go has
// the state.

// Loans is the part of a Txn that lends it to another node. It owns the rules for what may be lent, and
// the format of the state. During a loan, the origin keeps its state in the type loan, and the other
// node in the type borrowed.
type Loans struct{ txn *Txn }

// MayLend reports whether another node can run the next statement. Locking.Advisory must be set.
func (ln *Loans) MayLend() bool {
	t := ln.txn
	isStrong := func(h tablelock.Held) bool { return h.Mode() > tablelock.RowExclusive }
	switch {
	// The borrower takes its own snapshot, which only READ COMMITTED allows.
	case t.usable() != nil || t.broken != nil || t.outdated || t.isolation != ReadCommitted:
		return false
	// These states exist only on this node, and do not travel with a loan.
	case t.guarded || t.restores || t.provisional != nil || t.Committer.references != nil || t.nesting.needsOldSnapshot():
		return false
	}
	// A loan carries neither strong table locks nor the advisory locks that outlast the transaction.
	return t.RowLocks.level < maxLockLevels && t.buffered.MayLend() && !slices.ContainsFunc(t.locks.List(), isStrong) && !t.Advisory.HoldsBeyondTransaction()
}

// loan is the origin's state while a transaction is away.
type loan struct {
	t *Txn
	// before is the savepoint to which a statement returns that does not count, and locked is RowLocks.groups there.
	before Mark
	locked []lockedGroup
	// excluded is the time of tablelock.Manager.Excluded, and sent that of the clock.
	excluded uint64
	sent     time.Time
}

// lend appends the transaction to a request.
func (ln *Loans) lend(w *wire.Writer, mayLock bool) *loan {
	t := ln.txn
	// Leaders will ask this node whether the holders of the new locks are alive. And the statement's
	// timestamp will be above any that this node knows, so the hold covers its writes.
	t.register()
	t.db.register(t.Advisory.owner, t.Advisory)
	t.db.readers.enter(t)
	l := &loan{t: t, before: t.Savepoint(), locked: slices.Clone(t.RowLocks.groups), excluded: t.db.tables.Excluded.Now(), sent: time.Now()}
	w.Raw(t.id[:])
	w.Raw(t.Advisory.owner[:])
	w.Uint(t.Advisory.term.Load())
	if !mayLock {
		// The transaction goes on if the reply is lost, so a late borrower must know no group to unlock.
		t.RowLocks.groups = nil
		defer func() { t.RowLocks.groups = slices.Clone(l.locked) }()
	}
	ln.writeState(w, nil)
	return l
}

// takeBack ends a loan with the state that Guest.giveBack has encoded. It returns ErrNotForwarded if
// the statement's work has to be discarded.
func (l *loan) takeBack(ctx context.Context, r *wire.Reader, isConfirmed bool) error {
	t := l.t
	isKept, hasAdvisory := r.Bool(), r.Bool()
	if a := t.Advisory; hasAdvisory {
		t.advisory, a.used = a, true
	}
	readTS, rev := route.ReadTimestamp(r), r.Int()
	err := t.Loans.readGroups(r)
	// The statement counts only if the borrower has kept its work, and has turned out to be the leader still.
	if err == nil && isKept && isConfirmed {
		if err = l.adopt(ctx, r, readTS, rev); err == nil {
			return nil
		}
	}
	if isKept || err != nil { // otherwise the borrower has rolled back
		err = t.RollbackTo(l.before)
	}
	// The new locks are gone, so the end of their term must not fail the transaction.
	copy(t.RowLocks.groups, l.locked)
	for i := len(l.locked); i < len(t.RowLocks.groups); i++ {
		t.RowLocks.groups[i] = lockedGroup{group: t.RowLocks.groups[i].group}
	}
	// The statement has been undone although it did not fail, so the session runs it again here.
	if err == nil && (isKept || !isConfirmed) {
		err = ErrNotForwarded
	}
	return err
}

// adopt reads the rest of the state after a statement that has succeeded.
func (l *loan) adopt(ctx context.Context, r *wire.Reader, readTS schema.Timestamp, rev int64) error {
	t, db := l.t, l.t.db
	db.noteRev(rev)
	view, err := db.awaitViews(ctx, rev)
	if err != nil {
		return err
	}
	t.Snapshot.view = view
	err = t.Loans.readTables(r, func(storage schema.TableID, m tablelock.Mode, level uint32) error {
		// The borrower has held the lock until its reply left. Taking it here equals holding it all along,
		// unless another transaction has had a conflicting lock in between.
		err := db.lockHere(ctx, t.holder(), storage, m, level, t.lockWait(false))
		if err == nil && db.tables.Excluded.Since(storage, l.excluded) {
			err = errStale
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := t.Advisory.readBorrowed(r); err != nil {
		return err
	}
	t.Snapshot.readTS, t.Snapshot.present, t.lastStamp, t.stamped, t.spareIDs = readTS, readTS, readTS, l.sent, 0
	clear(t.Snapshot.barriers)
	t.Snapshot.vouched = nil
	return nil
}

// abandon ends a loan whose reply is lost. The borrower may yet take locks in the transaction's name, or release
// those of later statements. So the transaction gets another name if it has nothing so far, and fails otherwise.
func (l *loan) abandon() error {
	t, a := l.t, l.t.Advisory
	hasLocks := len(t.RowLocks.groups) > 0 || a.HoldsAny()
	a.rename()
	if t.advisory = nil; hasLocks || len(t.buffered.Buffers) > 0 {
		t.doomed = fmt.Errorf("%w: the node that ran the statement has not answered", ErrLost)
		return t.doomed
	}
	t.db.unregister(t.id)
	t.id, t.registered = t.db.ids.Next(), false
	t.buffered = t.db.buffers.NewSet(t.id)
	return ErrNotForwarded
}

// rename gives the advisory locks a new owner ID, and so abandons the transaction's locks, including
// those still being taken. Their leader releases them when it finds that the old owner has ended.
func (a *Advisory) rename() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.db.unregister(a.owner)
	a.owner, a.used, a.inTxn = a.db.ids.Next(), false, false
	a.term.Store(0)
	a.listed.removeFrom(advisorySession + 1)
}

// borrowed is a Guest's state of a loan.
type borrowed struct {
	t        *Txn
	advisory *Advisory
	before   Mark
	isKept   bool
	// hasLost is set when a release of advisory locks has failed, and so may yet release later ones.
	hasLost atomic.Bool
}

// borrow decodes what Loans.lend has written. The caller must call giveBack even after an error.
func (g *Guest) borrow(r *wire.Reader) error {
	db := g.db
	t := db.beginAs(route.ReadTxnID(r), ReadCommitted)
	t.guest, t.Early, t.buffered.Refuse = g, true, g.NeedOrigin
	a := &Advisory{db: db, owner: route.ReadTxnID(r), held: map[advisoryLock]int{}, isGuest: true, isBorrowed: true}
	a.term.Store(r.Uint())
	a.inTxn = a.HoldsAny()
	g.loan = &borrowed{t: t, advisory: a}
	a.lost = func() { g.loan.hasLost.Store(true) }
	err := t.Loans.readGroups(r)
	if err == nil {
		err = t.Loans.readTables(r, func(storage schema.TableID, m tablelock.Mode, level uint32) error {
			t.locks.Assume(storage, m, level)
			return nil
		})
	}
	g.loan.before = t.mark() // the origin has raised the levels
	return err
}

// KeepLoan says that the statement of a lent transaction has succeeded. Without it, all that it has done is undone.
func (g *Guest) KeepLoan() { g.loan.isKept = true }

// giveBack encodes the state after the statement, and ends the transaction on this node. Its row locks stay.
func (b *borrowed) giveBack(w *wire.Writer) (err error) {
	t := b.t
	if !b.isKept {
		err = t.RollbackTo(b.before)
	}
	w.Bool(b.isKept)
	w.Bool(t.advisory != nil)
	w.Uint(uint64(t.Snapshot.readTS))
	w.Int(t.db.neededRev())
	t.Loans.writeState(w, b.before.ends)
	b.advisory.writeBorrowed(w)
	if err = errors.Join(err, t.doomed); b.hasLost.Load() {
		err = ErrLost
	}
	t.RowLocks.groups, t.advisory = nil, nil
	t.end()
	return err
}

// writeBorrowed encodes the locks that a borrower has taken.
func (a *Advisory) writeBorrowed(w *wire.Writer) {
	w.Uint(a.term.Load())
	a.listed.mu.Lock()
	defer a.listed.mu.Unlock()
	wire.WriteList(w, slices.Collect(maps.Keys(a.listed.transaction)), func(l advisoryLock) {
		w.Int(l.key.N)
		w.Bool(l.key.Pair)
		w.Uint(uint64(l.key.Database))
		w.Bool(l.shared)
		w.Uint(uint64(a.listed.transaction[l]))
	})
}

// readBorrowed adds the locks that writeBorrowed has encoded.
func (a *Advisory) readBorrowed(r *wire.Reader) error {
	term := r.Uint()
	for range r.Len() {
		l := advisoryLock{AdvisoryKey{r.Int(), r.Bool(), schema.ObjectID(r.UintMax(math.MaxUint32))}, r.Bool()}
		a.listed.request(l, false)
		a.listed.answer(true, uint32(r.UintMax(math.MaxUint32)))
		a.inTxn = true
		a.term.Store(term)
	}
	return r.Done()
}

func (ln *Loans) isBorrowed() bool { return ln.txn.guest != nil && ln.txn.guest.loan != nil }

// lockBorrowed precedes the request for a table lock. A borrower takes only the locks that its origin can take over
// in its memory. It never waits for one, because the holder may be waiting for the origin's.
func (ln *Loans) lockBorrowed(ctx context.Context, storage schema.TableID, m tablelock.Mode, level uint32, wait lockWait) error {
	t := ln.txn
	switch {
	case !ln.isBorrowed() || t.locks.Has(storage, m):
		return nil
	case m > tablelock.RowExclusive:
		return t.guest.NeedOrigin()
	case !t.db.tables.IsWanted(storage, m) && t.db.tables.Lock(ctx, t.holder(), storage, m, level, false) == nil:
		return nil
	case wait.limit < 0:
		return replica.ErrLockTimeout
	}
	t.guest.cancel(ErrNotForwarded) // so that no exception handler lets the statement go on
	return ErrNotForwarded
}
