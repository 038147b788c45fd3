package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/meta/schema"
)

// Wait says what Lock does about a key that another transaction has locked.
type Wait uint8

// The policies: wait for it, go on without it, or fail with a *LockedError.
const (
	WaitForLock Wait = iota
	SkipLocked
	NoWait
)

// BriefWait is the longest LockRequest.Timeout with which a wait cannot be part of a deadlock. Such a wait ends
// the cycle itself, so no other member has to fail.
const BriefWait = 10 * time.Millisecond

// LockRequest asks for locks that a transaction keeps until Unlock.
type LockRequest struct {
	Txn      TxnID
	Session  SessionID
	Strength Strength
	Purpose  rowlock.Purpose
	Wait     Wait
	// Limit, if not 0, ends a request with SkipLocked as soon as that many keys are Held. The answer then
	// leaves the remaining keys out.
	Limit int
	// Timeout bounds the wait for each key. 0 means no limit.
	Timeout time.Duration
	// DeadlockTimeout is how long a wait lasts before it looks for a deadlock; 0 is Options.DeadlockTimeout.
	DeadlockTimeout time.Duration
	// Level is recorded with the locks, so that Unlock can release those from a given level on. A
	// transaction may use a lower level than before only after an Unlock.
	Level uint32
	// Apart keeps the lock separate from the transaction's locks on the same key with another strength or
	// level, because those may be released first. Such a request never overtakes a waiter.
	Apart bool
	// Brief means that the transaction will end soon, and waits for no other transaction until then.
	// Requests with SkipLocked or NoWait wait for its locks, so that their clients do not notice it. A
	// transaction sets Brief in all its requests or in none.
	Brief bool
	// Keys is a mvcc.WriteSet of at most MaxInline bytes, whose writes name the keys. The leader looks up
	// the newest version only for writes of the kind mvcc.Lock.
	Keys []byte
	// Peek has further keys of a request with SkipLocked and without a Limit. They are not locked. Their
	// outcomes follow those of Keys, and tell the caller which of them are still worth a request.
	Peek []byte
}

func (r *LockRequest) waitsBriefly() bool { return r.Timeout > 0 && r.Timeout <= BriefWait }

// Locked is the outcome of a LockRequest for one key.
type Locked uint8

// The outcomes. Held means that the key is locked, and that its newest version is at or below the check
// timestamp of its block in the write set. If that version is newer, the outcome is Changed, or Gone
// for a tombstone. With SkipLocked, a key that is not Held stays locked only if the transaction had
// locked it before. A key of Peek is Free if it could have been Held.
const (
	Held Locked = iota
	Changed
	Gone
	Skipped
	Free
)

// Locks is the part of a group that locks rows before a commit. The locks themselves are in the type leader,
// because they end with its term.
type Locks struct{ g *Group }

// Locks returns the part of the group that locks rows.
func (g *Group) Locks() Locks { return Locks{g} }

// Lock locks keys for a transaction, one after the other, and appends the outcome for each to dst. It
// returns the term in which the locks are valid, for Write.LockTerm. It does so even after an error,
// because the transaction may hold some of the locks then.
//
// When Lock returns, every commit to a locked key has been applied. A snapshot of the data store that
// is taken afterwards therefore has the key's newest version.
func (lk Locks) Lock(ctx context.Context, r *LockRequest, dst []Locked) ([]Locked, uint64, error) {
	l, err := lk.g.current(ctx)
	if err == nil {
		err = l.endEarlierBookings(ctx)
	}
	if err != nil {
		return dst, 0, err
	}
	o := &rowlock.Owner{Txn: r.Txn, Session: r.Session.Or(r.Txn), Strength: r.Strength, Purpose: r.Purpose, KeepsOrder: r.Apart, Lasting: true, Level: r.Level}
	if r.Brief {
		o.Brief = make(chan struct{})
	}
	run := lockRun{l: l, r: r, o: o, got: dst, unlocked: *mvcc.ReadWrites(r.Keys), unchecked: *mvcc.ReadWrites(r.Keys)}
	run.reporter = lockReporter{watches: &lk.g.m.watches, txn: r.Txn}
	err = run.lockAll(ctx)
	return run.got, l.term, err
}

// LockedByOther reports whether another transaction holds a row so that a request with SkipLocked
// would skip it now. It takes no lock, and returns false on a replica that is not the leader.
//
// Unlike Lock, it does not ask whether a prepared holder has committed. The caller has passed the
// read barrier, so such a commit is later than its snapshot, and Lock would skip the changed row too.
func (lk Locks) LockedByOther(txn TxnID, s Strength, shard schema.ShardID, rowKey []byte) bool {
	g := lk.g
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	if g.leader == nil || g.leader.locks.Held() == 0 {
		return false
	}
	t := g.leader.locks
	h := t.Hash(&mvcc.Write{Shard: shard, Kind: mvcc.Lock, Key: rowKey})
	return t.Any(h, func(x *rowlock.Owner) bool { return x.Txn != txn && x.Brief == nil && x.Strength.Excludes(s) })
}

// errBusy is returned by lockKey for a key that it would have to wait for.
var errBusy = errors.New("replica: locked")

// lockKey takes the lock with the hash h for the owner o. ok is false if the key is to be skipped.
// pushed lists the prepared transactions whose outcome the request has already asked for, so that a
// holder of many keys is pushed only once.
func (l *leader) lockKey(ctx context.Context, o *rowlock.Owner, h uint64, r *LockRequest, pushed *[]TxnID) (ok bool, err error) {
	mu := &l.g.m.mu
	mu.Lock()
	defer mu.Unlock()
	t := l.locks
	if o.Purpose == rowlock.ToWatch {
		return true, l.awaitWriters(ctx, o, h, r)
	}
	if t.Reuse(o, h, r.Apart) {
		return true, nil
	}
	if !t.HasRoom(o.Txn, l.g.h.opts.LocksMax) {
		return false, ErrTooManyLocks
	}
	var w *rowlock.Waiter
	var waitBegan time.Time
	defer func() { l.g.waitCounter().End(waitBegan) }()
	// Every wait below releases mu. The holders or the term may change meanwhile, so each wait is
	// followed by a new round of all checks.
	for l.alive() {
		if l.isHeldBack(o.Txn) {
			if w != nil { // the holders of other locks may be queued behind it
				t.Leave(w)
				w = nil
			}
			if err := l.awaitLockGate(ctx); err != nil {
				return false, err
			}
			continue
		}
		if t.Free(o, h, w) {
			t.Keep(o, h)
			if w != nil {
				t.Leave(w)
			}
			return true, nil
		}
		// Even a request that does not wait for locks waits for a brief holder; see LockRequest.Brief.
		if x := t.Find(h, o.Outlasts); x != nil && r.Wait != WaitForLock {
			mu.Unlock()
			wire.WatchCaller(ctx) // for the same reason as in await
			err := l.waitFor(ctx, x.Brief)
			mu.Lock()
			if err != nil {
				return false, err
			}
			continue
		}
		// A committed transaction holds its locks until this group has resolved it. Its client may have the
		// answer already, and must not find the rows locked. So a request that would skip or fail pushes it
		// first.
		if x := t.Find(h, func(x *rowlock.Owner) bool { return x.Prepared.Load() }); x != nil && r.Wait != WaitForLock && !slices.Contains(*pushed, x.Txn) {
			if p := l.g.m.preps[x.Txn]; p != nil {
				*pushed = append(*pushed, x.Txn)
				mu.Unlock()
				wire.WatchCaller(ctx)
				err := l.push(ctx, p, mvcc.MaxTimestamp, false)
				mu.Lock()
				if err != nil {
					return false, err
				}
				continue
			}
		}
		switch {
		case r.Wait == SkipLocked:
			return false, nil
		case r.Wait == NoWait:
			return false, errBusy
		case w == nil:
			if w = t.Enqueue(o, h); waitBegan.IsZero() {
				waitBegan = l.g.waitCounter().Begin()
			}
			w.IsBrief = r.waitsBriefly()
		default:
			w.Again()
		}
		mu.Unlock()
		err := l.await(ctx, w, r.Timeout, r.DeadlockTimeout)
		mu.Lock()
		// The waiters of a fenced coordinator would otherwise get the lock in turn, and each keep it until a sweep.
		if err == nil && l.g.h.opts.Gone(o.Txn.Node(), o.Txn.Epoch()) {
			err = ErrAborted
		}
		if err != nil {
			t.Leave(w)
			return false, err
		}
	}
	return false, ErrNotLeader
}

// awaitWriters is lockKey for a watcher, which waits for the writers of a key but takes no lock; mu is
// held. The watcher needs only one moment without a writer. It does not check again after its turn,
// because a busy row may have its next writer by then.
func (l *leader) awaitWriters(ctx context.Context, o *rowlock.Owner, h uint64, r *LockRequest) error {
	if l.locks.Free(o, h, nil) {
		return nil
	}
	defer l.g.waitCounter().End(l.g.waitCounter().Begin())
	w := l.locks.Enqueue(o, h)
	w.IsBrief = r.waitsBriefly()
	l.g.m.mu.Unlock()
	err := l.await(ctx, w, r.Timeout, r.DeadlockTimeout)
	l.g.m.mu.Lock()
	l.locks.Leave(w)
	return err
}

// giveBackKey releases a key if the request of o has just taken it.
func (l *leader) giveBackKey(o *rowlock.Owner, h uint64) {
	l.g.m.mu.Lock()
	defer l.g.m.mu.Unlock()
	l.locks.GiveBack(o, h)
}

// Unlock releases what a transaction has locked at a level of at least from. It does
// nothing to the locks that a Commit or Prepare of the transaction has taken over.
func (lk Locks) Unlock(txn TxnID, from uint32) {
	g := lk.g
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	if g.leader != nil {
		g.leader.locks.Unlock(txn, from)
	}
}

// UnlockIfTakenOver releases all levels of a transaction's locks, like Unlock, and returns true. It
// does so only if the transaction's prepare record has taken over every lock that it got in the given
// term. Otherwise it releases nothing and returns false.
func (lk Locks) UnlockIfTakenOver(txn TxnID, term uint64) bool {
	g := lk.g
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	// The leader of another term knows nothing of the locks that have been lost.
	l := g.leader
	if l == nil || l.term != term || l.prepared[txn] == nil || l.locks.StillKeeps(txn) {
		return false
	}
	l.locks.Unlock(txn, 0)
	return true
}

// UnlockKeys releases the keys of a request that Lock has granted, whatever else the
// transaction has at that level.
func (lk Locks) UnlockKeys(r *LockRequest) error {
	lk.g.m.mu.Lock()
	defer lk.g.m.mu.Unlock()
	l := lk.g.leader
	if l == nil {
		return nil // the locks are lost with the term
	}
	o := &rowlock.Owner{Txn: r.Txn, Strength: r.Strength, Level: r.Level}
	it := mvcc.ReadWrites(r.Keys)
	for it.Next() {
		l.locks.UnlockKey(o, l.locks.Hash(&it.Write))
	}
	return it.Err()
}

// Holds reports whether locks of a term are still valid.
func (g *Group) Holds(term uint64) bool { return g.serving.Load() == term }

// lock takes all locks of a request, waiting for others until ctx or the term ends.
func (l *leader) lock(ctx context.Context, o *rowlock.Owner, r *Write) error {
	if len(o.Hashes) == 0 {
		return nil
	}
	mu := &l.g.m.mu
	mu.Lock()
	defer mu.Unlock()
	var w *rowlock.Waiter
	var waitBegan time.Time
	defer func() { l.g.waitCounter().End(waitBegan) }()
	for {
		if !l.alive() {
			return ErrNotLeader
		}
		hash, ok := l.locks.Take(o, w)
		switch {
		// The same lock is still taken, so the waiter keeps its place in the line.
		case w != nil && !ok && hash == w.Hash:
			w.Again()
		case w != nil:
			// The waiter leaves its old queue only after Take, so that no later waiter can overtake it.
			l.locks.Leave(w)
			w = nil
		}
		if ok {
			return nil
		}
		if r.Again && l.locks.Any(hash, func(x *rowlock.Owner) bool { return x.Lasting }) {
			if w != nil {
				l.locks.Leave(w)
			}
			return ErrLocked
		}
		if w == nil {
			w = l.locks.Enqueue(o, hash)
		}
		if waitBegan.IsZero() {
			waitBegan = l.g.waitCounter().Begin()
		}
		mu.Unlock()
		err := l.await(ctx, w, r.LockTimeout, 0)
		mu.Lock()
		if err != nil {
			l.locks.Leave(w)
			return err
		}
	}
}

// await waits for w's turn. After each Options.DeadlockTimeout it pushes a prepared transaction that
// holds the lock, and searches for a deadlock. If searchAfter is not 0, the first search comes after
// that time instead.
func (l *leader) await(ctx context.Context, w *rowlock.Waiter, timeout, searchAfter time.Duration) error {
	// A cancelled request that went on waiting could be granted the lock, and would block others until
	// the sweeper finds that its transaction has ended.
	wire.WatchCaller(ctx)
	admission.StepAside(ctx)
	l.g.h.waiters.add(l, w)
	defer l.g.h.waiters.remove(w)
	var late <-chan time.Time
	if timeout > 0 {
		t := time.NewTimer(timeout)
		defer t.Stop()
		late = t.C
	}
	first := l.g.h.opts.DeadlockTimeout
	if !w.Owner.Lasting {
		// Two transactions that prepare in several groups concurrently deadlock easily, so the check comes
		// sooner.
		first /= 50
	}
	searchAt := time.Now().Add(searchAfter)
	if searchAfter > 0 {
		first = min(first, searchAfter)
	}
	check := time.NewTimer(first)
	defer check.Stop()
	for {
		select {
		case <-w.Ready:
			return nil
		case <-l.lost:
			return ErrNotLeader
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-late:
			return ErrLockTimeout
		case <-check.C:
		}
		check.Reset(l.g.h.opts.DeadlockTimeout)
		if p := l.prepOf(w); p != nil {
			if err := l.push(ctx, p, mvcc.MaxTimestamp, false); err != nil {
				return err
			}
		}
		if left := time.Until(searchAt); left > 0 {
			check.Reset(min(left, l.g.h.opts.DeadlockTimeout))
			continue
		}
		if err := l.g.h.deadlock(ctx, l, w); err != nil {
			return err
		}
		if err := l.clusterDeadlock(ctx, w); err != nil {
			return err
		}
	}
}

// prepOf returns the prepare record of a transaction that holds the lock that w waits for, or nil.
func (l *leader) prepOf(w *rowlock.Waiter) (p *prep) {
	l.g.m.mu.Lock()
	defer l.g.m.mu.Unlock()
	l.locks.Any(w.Hash, func(o *rowlock.Owner) bool {
		if o.Prepared.Load() {
			p = l.g.m.preps[o.Txn]
		}
		return p != nil
	})
	return p
}

// LockedError says that a key is locked by another transaction. It unwraps to ErrLocked.
type LockedError struct {
	Shard schema.ShardID
	Key   []byte
}

func (e *LockedError) Error() string {
	return fmt.Sprintf("replica: key %x of table %d is locked", e.Key, e.Shard.Table)
}

// Unwrap lets errors.Is(err, ErrLocked) hold.
func (e *LockedError) Unwrap() error { return ErrLocked }
