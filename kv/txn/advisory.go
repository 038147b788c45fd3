package txn

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// AdvisoryKey names an advisory lock. Only the application knows what the name means. A name of one
// number never equals a name of two numbers.
type AdvisoryKey struct {
	N    int64 // or both numbers, the first above
	Pair bool
	// Database separates the locks of different databases. It is 0 for schema.FirstDatabase.
	Database schema.ObjectID
}

// Advisory holds the advisory locks of one session. They are stored in the lock table of the system
// group, and behave like row locks there. Several goroutines of a statement may call its methods
// concurrently.
type Advisory struct {
	db      *DB
	owner   replica.TxnID
	session replica.SessionID
	// term is that of the system group in which the locks were granted, and 0 while there are none.
	term atomic.Uint64
	lost func()
	// isGuest is set for a Guest. isBorrowed says that its locks are those of its origin, which outlast it.
	isGuest, isBorrowed bool
	// listed is what pg_locks shows.
	listed advisoryList

	mu              sync.Mutex
	deadlockTimeout time.Duration
	// held counts how often the session has taken each session-level lock. before is a copy of held from
	// the start of the statement, or nil if the session had no such lock then.
	held, before map[advisoryLock]int
	// floor, unless nil, is before of the outermost running statement that has called HoldUnlocksBack.
	// lingering has those of its locks that the session has given back, and the leader still has.
	floor     map[advisoryLock]int
	lingering map[advisoryLock]bool
	// used means that the leader may have locks of the session, and inTxn some of its transaction.
	used, inTxn bool
}

type advisoryLock struct {
	key    AdvisoryKey
	shared bool
}

// advisorySession is the level of session-level advisory locks. The locks of the transaction have level
// 1, and each savepoint adds one.
const advisorySession = 0

// Advisory returns an empty set of advisory locks for a session. The caller closes it.
//
// The locks end with the term of the system group's leader. lost is then called, on any goroutine. It
// must end the session without blocking, because the application relies on locks that others can now
// take.
func (db *DB) Advisory(session replica.SessionID, lost func()) *Advisory {
	return &Advisory{db: db, owner: db.ids.Next(), session: session, lost: lost, held: map[advisoryLock]int{}}
}

func (a *Advisory) group() *route.Group { return a.db.leader(schema.SystemGroup) }

// HoldsAny reports whether the session has any lock.
func (a *Advisory) HoldsAny() bool { return a.term.Load() != 0 }

// HoldsBeyondTransaction reports whether the session has a lock that outlasts its transaction.
func (a *Advisory) HoldsBeyondTransaction() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.held) > 0
}

// endedBefore reports whether the session has locks of a term before the given one.
func (a *Advisory) endedBefore(term uint64) bool {
	held := a.term.Load()
	return held != 0 && held < term
}

// unlock sends a request that releases locks. If that fails, it may still arrive and release locks
// that were taken since, so the session has to end.
func (a *Advisory) unlock(send func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(a.db.halted, route.RetryFor)
	defer cancel()
	err := send(ctx)
	if err != nil {
		a.lost()
	} else if len(a.held)+len(a.lingering) == 0 && !a.inTxn {
		a.term.Store(0)
	}
	return txnerr.FromGroup(err)
}

// request returns the request that locks or unlocks an advisory lock.
func (a *Advisory) request(l advisoryLock) *replica.LockRequest {
	name := binary.BigEndian.AppendUint64([]byte{0}, uint64(l.key.N))
	if l.key.Pair {
		name[0] = 1
	}
	if l.key.Database != 0 {
		name = binary.BigEndian.AppendUint32(name, uint32(l.key.Database))
	}
	var w mvcc.WriteSet
	w.Begin(schema.ShardID{}, 0)
	w.Add(mvcc.Retract, mvcc.None, name, nil)
	r := &replica.LockRequest{Txn: a.owner, Session: a.session, Strength: replica.Update, Apart: true, Keys: w.Bytes()}
	if l.shared {
		r.Strength = replica.Share
	}
	return r
}

// Lock takes an advisory lock. If t is nil, the session holds the lock until it has unlocked it as
// often as it has locked it. Otherwise the lock lasts until t ends or rolls back to an earlier
// savepoint. With replica.SkipLocked, Lock returns false instead of waiting. Errors are as for
// Txn.Lock.
func (a *Advisory) Lock(ctx context.Context, t *Txn, key AdvisoryKey, shared bool, wait replica.Wait, timeout time.Duration) (bool, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	l := advisoryLock{key, shared}
	r := a.request(l)
	r.Wait, r.Timeout = wait, timeout
	switch {
	case t != nil:
		t.advisory = a
		r.Level = advisorySession + 1 + t.level
	case a.held[l] > 0 || a.lingering[l]:
		a.held[l]++
		delete(a.lingering, l)
		return true, nil
	}
	if a.db.knowsLockPurposes() {
		r.DeadlockTimeout = a.deadlockTimeout
	}
	if !a.used {
		a.used = true
		a.db.register(a.owner, a)
	}
	a.listed.request(l, wait == replica.WaitForLock)
	stepAsideFor(ctx, a.group(), wait)
	got, term, err := a.group().Lock(ctx, r, nil)
	// The request has one key. With SkipLocked, an answer without an error may still be a refusal.
	granted := err == nil && len(got) > 0 && got[0] == replica.Held
	a.listed.answer(granted, r.Level)
	if errors.Is(err, replica.ErrUnknown) && t == nil {
		// It may have been granted, and then nothing else would release it.
		_ = a.unlock(func(ctx context.Context) error { return a.group().UnlockKeys(ctx, r) })
	}
	if !granted {
		return false, txnerr.FromGroup(err)
	}
	if a.endedBefore(term) {
		a.lost()
		return false, errors.Join(ErrLost, replica.ErrLocksLost)
	}
	a.term.Store(term)
	if t == nil {
		a.held[l]++
	} else {
		a.inTxn = true
	}
	return true, nil
}

// SetDeadlockTimeout sets what Locking.DeadlockTimeout is for a transaction.
func (a *Advisory) SetDeadlockTimeout(d time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.deadlockTimeout = d
}

// Unlock undoes one Lock of a session-level lock. It returns false if the session does not hold the
// lock.
func (a *Advisory) Unlock(key AdvisoryKey, shared bool) (bool, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	l := advisoryLock{key, shared}
	if a.held[l] == 0 {
		return false, nil
	}
	return true, a.set(l, a.held[l]-1)
}

// set changes how often a lock is held; 0 gives it back.
func (a *Advisory) set(l advisoryLock, n int) error {
	if n > 0 {
		a.held[l] = n
		return nil
	}
	delete(a.held, l)
	if a.floor[l] > 0 {
		a.lingering[l] = true
		return nil
	}
	a.listed.removeSessionLock(l)
	return a.unlock(func(ctx context.Context) error { return a.group().UnlockKeys(ctx, a.request(l)) })
}

// UnlockAll releases all session-level locks. The locks of the transaction stay.
func (a *Advisory) UnlockAll() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	var errs []error
	for l := range a.held {
		errs = append(errs, a.set(l, 0))
	}
	return errors.Join(errs...)
}

// Begin notes that a statement begins, which Undo may have to undo.
func (a *Advisory) Begin() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.before = nil; len(a.held) > 0 {
		a.before = maps.Clone(a.held)
	}
}

// HoldUnlocksBack is for a statement that locks or writes rows. The locks that the session had at its beginning
// stay with the leader until End, because the statement may compute an unlock before it has its row, or restart.
func (a *Advisory) HoldUnlocksBack() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.floor == nil && a.before != nil {
		a.floor, a.lingering = a.before, map[advisoryLock]bool{}
	}
}

// End follows the last attempt of the statement that has called Begin.
func (a *Advisory) End() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.floor = nil
	for l := range a.lingering {
		delete(a.lingering, l)
		_ = a.set(l, 0) // a failure ends the session
	}
}

// Undo restores the session's locks to their state at Begin, because the statement is going to run
// again. A lock that the leader has released meanwhile is not taken again.
func (a *Advisory) Undo() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	var errs []error
	for l, n := range a.held {
		if before := a.before[l]; n > before {
			errs = append(errs, a.set(l, before))
		}
	}
	for l, before := range a.before {
		if a.held[l] > 0 || a.lingering[l] {
			a.held[l] = before
			delete(a.lingering, l)
		}
	}
	return errors.Join(errs...)
}

// Close releases all locks.
func (a *Advisory) Close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	defer a.db.unregister(a.owner)
	if !a.used || a.isBorrowed {
		return
	}
	ctx, cancel := context.WithTimeout(a.db.halted, unlockTimeout)
	defer cancel()
	_ = a.group().Unlock(ctx, a.owner, advisorySession) // else the leader finds the session gone
}

// release releases what a transaction took at its level from or above.
func (a *Advisory) release(from uint32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.inTxn = a.inTxn && from > 0
	a.listed.removeFrom(advisorySession + 1 + from)
	_ = a.unlock(func(ctx context.Context) error { return a.group().Unlock(ctx, a.owner, advisorySession+1+from) })
}
