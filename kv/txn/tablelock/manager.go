package tablelock

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// Options connects a Manager to the other kinds of waits, for finding deadlocks.
type Options struct {
	// RowWaits returns, in a new map, the sessions for whose row locks each session waits.
	RowWaits func() map[replica.SessionID][]replica.SessionID
	// InCluster reports whether a cycle of waits may include other nodes. Nil means never.
	InCluster func() bool
	// ClusterDeadlock returns an error if a session is part of a cycle and has to give up. It is
	// called instead of the local search while InCluster is true, and may call the Manager.
	ClusterDeadlock func(context.Context, replica.SessionID) error
	// Waits counts the requests that had to wait. It may be nil.
	Waits *replica.WaitCounter
}

// Manager has the table locks of one node. It is safe for concurrent use.
type Manager struct {
	// Changed records when a lock that AllowsChange was released, after which the table's definition
	// may be different.
	Changed EventClock
	// Excluded records when any lock above RowExclusive was released.
	Excluded EventClock

	opts Options
	// applied is the revision of the registry that claims reflects.
	applied atomic.Int64

	mu      sync.Mutex
	m       map[schema.TableID]*tableLock
	waiters map[*Holder]struct{}
	claims  map[live.LockID]*Claim
}

// New returns a Manager without locks.
func New(o Options) *Manager {
	if o.Waits == nil {
		o.Waits = new(replica.WaitCounter)
	}
	return &Manager{opts: o, m: make(map[schema.TableID]*tableLock), waiters: make(map[*Holder]struct{})}
}

const (
	// YieldTime is how long a request lets waiters for a stronger mode go first. It is limited because
	// two transactions that each queue behind such a waiter could otherwise block each other for ever.
	YieldTime = time.Second
	// DeadlockAfter is the time between two searches for a deadlock, and the default of Holder.DeadlockTimeout.
	DeadlockAfter = time.Second
)

// Holder is a transaction that holds locks and waits for at most one. Only the goroutine that runs
// the transaction may call its methods or pass it to the Manager.
type Holder struct {
	// Session identifies the holder in searches for deadlocks, so no other holder may have it.
	Session replica.SessionID
	// Txn is the transaction, or zero. Claims of the same transaction do not block the holder.
	Txn replica.TxnID
	// DeadlockTimeout, unless it is 0, is how long a request waits before its first search for a deadlock.
	DeadlockTimeout time.Duration
	// GiveWay, unless nil, is called when the holder's ShareUpdateExclusive blocks a request for a stronger
	// mode. It must return at once, and must not call the Manager.
	GiveWay func()
	// IsBrief marks the node's own holder that keeps its locks for a few syncs and waits for no lock. Even a
	// request that does not wait outlasts it, so that NOWAIT does not fail on a table that no client uses.
	IsBrief bool

	// claimRev is the revision of the claim that the holder stands for, or 0.
	claimRev int64
	held     []Held
	// strongest is the greatest mode that held has ever had. It spares a writer of many tables searches.
	strongest Mode
	// waits and mode are the table and the mode that a waiter wants.
	waits schema.TableID
	mode  Mode
}

func (o *Holder) isSameTxn(other *Holder) bool {
	return o == other || o.Txn == other.Txn && o.Txn != replica.TxnID{}
}

// Has reports whether o holds a table in m or in a mode that covers m.
func (o *Holder) Has(id schema.TableID, m Mode) bool {
	return min(m, AccessExclusive) <= o.strongest && slices.ContainsFunc(o.held, func(h Held) bool { return h.Storage == id && h.mode.covers(m) })
}

// Storages returns the tables that o holds in m or in a mode that covers m, possibly more than once.
func (o *Holder) Storages(m Mode) (ids []schema.TableID) {
	for _, h := range o.held {
		if h.mode.covers(m) {
			ids = append(ids, h.Storage)
		}
	}
	return ids
}

// HasAny reports whether o holds a lock.
func (o *Holder) HasAny() bool { return len(o.held) > 0 }

// List returns the locks of o. The caller must not change or keep the result.
func (o *Holder) List() []Held { return o.held }

// Assume notes a lock up to RowExclusive that the transaction holds on another node. Claims wait for it there,
// so it need not bind this node, which may even have granted one of them.
func (o *Holder) Assume(id schema.TableID, m Mode, level uint32) {
	o.held, o.strongest = append(o.held, Held{Storage: id, mode: m, Level: level, IsElsewhere: true}), max(o.strongest, m)
}

// SetClusterWide marks the lock that o has taken last as binding all nodes; see Held.
func (o *Holder) SetClusterWide(claim uint64) {
	last := &o.held[len(o.held)-1]
	last.ClusterWide, last.Claim = true, claim
}

// Held is one lock of a Holder, which may have several on one table.
type Held struct {
	Storage schema.TableID
	mode    Mode
	// Level is the savepoint level at which the lock was taken.
	Level uint32
	// ClusterWide means that the lock binds all nodes. Claim is then the number of its claim, or 0 if
	// the lock was taken while this node was alone.
	ClusterWide bool
	Claim       uint64
	// IsElsewhere is set by Holder.Assume.
	IsElsewhere bool
}

// Mode returns the mode of the lock.
func (h Held) Mode() Mode { return h.mode }

// All selects every lock in a call of ReleaseIf.
func All(Held) bool { return true }

// tableLock is the lock of one table that is held or wanted.
type tableLock struct {
	holders []tableHolder
	claims  []*Claim      // granted or not, in the order of their revisions
	queue   []*Holder     // the waiters in modes that conflict with themselves, first come first
	waiting [numModes]int // the number of waiters for each mode
	changed chan struct{} // closed at the next release; nil until a request waits
}

type tableHolder struct {
	*Holder
	mode  Mode
	since time.Time
}

// lockOf returns the lock of a table, which the caller must enter before it releases mu.
func (l *Manager) lockOf(id schema.TableID) *tableLock {
	t := l.m[id]
	if t == nil {
		t = &tableLock{}
		l.m[id] = t
	}
	return t
}

// blockers returns the holders that keep o from taking the lock in mode m.
func (t *tableLock) blockers(o *Holder, m Mode) (list []*Holder) {
	for _, h := range t.holders {
		if !h.isSameTxn(o) && m.conflicts(h.mode) {
			list = append(list, h.Holder)
		}
	}
	return list
}

// isOthersTurn reports whether an earlier waiter for m is about to take the lock. Waiters wake up in any order,
// so migrations that wait for one table would otherwise overtake each other.
func (t *tableLock) isOthersTurn(o *Holder, m Mode) bool {
	i := slices.IndexFunc(t.queue, func(x *Holder) bool { return x.mode == m })
	return i >= 0 && t.queue[i] != o && len(t.blockers(t.queue[i], m)) == 0
}

// isBusy reports whether a request that does not wait must fail.
func (t *tableLock) isBusy(o *Holder, m Mode) bool {
	return slices.ContainsFunc(t.blockers(o, m), func(h *Holder) bool { return !h.IsBrief })
}

// wanted reports whether somebody waits for a stronger mode that conflicts with m.
func (t *tableLock) wanted(m Mode) bool {
	for o := m + 1; o < numModes; o++ {
		if t.waiting[o] > 0 && m.conflicts(o) {
			return true
		}
	}
	return false
}

// mustYield reports whether a new request for m has to let waiters go first. Writers need not while a
// concurrent index build or the like keeps those waiters out anyway, because that can take hours.
func (l *Manager) mustYield(id schema.TableID, t *tableLock, m Mode) bool {
	return t.wanted(m) && (m > RowExclusive || !l.isUnderMaintenance(id, t))
}

// IsWanted reports whether a new request for m would let waiters go first. A request that does not wait passes them.
func (l *Manager) IsWanted(id schema.TableID, m Mode) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.m[id]
	return t != nil && l.mustYield(id, t, m)
}

// isUnderMaintenance reports whether a transaction holds a table in ShareUpdateExclusive, and is not
// itself waiting for a stronger mode.
func (l *Manager) isUnderMaintenance(id schema.TableID, t *tableLock) bool {
	i := slices.IndexFunc(t.holders, func(h tableHolder) bool { return h.mode == ShareUpdateExclusive })
	if i < 0 {
		return false
	}
	// The mode conflicts with itself, so all such holders are one transaction or its claim.
	h := t.holders[i].Holder
	_, isWaiting := l.waiters[h]
	return (!isWaiting || h.waits != id) && !slices.ContainsFunc(t.claims, func(c *Claim) bool { return !c.isGranted && h.isSameTxn(&c.holder) })
}

// askToGiveWay calls GiveWay for the holders whose ShareUpdateExclusive blocks o's request for m.
func (t *tableLock) askToGiveWay(o *Holder, m Mode) {
	for _, h := range t.holders {
		if h.GiveWay != nil && m > ShareUpdateExclusive && h.mode == ShareUpdateExclusive && !h.isSameTxn(o) {
			h.GiveWay()
		}
	}
}

// Lock takes the lock of a table for o, at a savepoint level. It waits until ctx ends, and returns a
// *replica.DeadlockError if it would wait for ever. If wait is false, it returns
// replica.ErrLockTimeout instead of waiting for any but brief holders.
func (l *Manager) Lock(ctx context.Context, o *Holder, id schema.TableID, m Mode, level uint32, wait bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	// A holder that has a lock on the table already does not queue behind other waiters, because
	// they may be waiting for that very lock.
	polite := true
	for i := range o.held {
		if h := &o.held[i]; h.Storage == id {
			if h.mode.covers(m) {
				h.Level = min(h.Level, level)
				return nil
			}
			polite = false
		}
	}
	t := l.lockOf(id)
	if !wait && t.isBusy(o, m) {
		return replica.ErrLockTimeout
	}
	t.waiting[m]++ // which keeps t in the map
	var patience, deadlock <-chan time.Time
	var waitBegan time.Time
	defer func() { l.opts.Waits.End(waitBegan) }()
	for wait && (polite && l.mustYield(id, t, m) || t.isOthersTurn(o, m)) || len(t.blockers(o, m)) > 0 {
		if patience == nil {
			if m.conflicts(m) {
				t.queue = append(t.queue, o)
				defer func() { t.queue = slices.DeleteFunc(t.queue, func(x *Holder) bool { return x == o }) }()
			}
			patience, deadlock = time.After(YieldTime), time.After(cmp.Or(o.DeadlockTimeout, DeadlockAfter))
			if !polite && l.isAwaitedBy(o, t.blockers(o, m), id) {
				deadlock = time.After(0)
			}
			waitBegan = l.opts.Waits.Begin()
		}
		t.askToGiveWay(o, m)
		o.waits, o.mode = id, m
		l.waiters[o] = struct{}{}
		if t.changed == nil {
			t.changed = make(chan struct{})
		}
		changed := t.changed
		l.mu.Unlock()
		var err error
		admission.StepAside(ctx)
		search := false
		select {
		case <-changed:
		case <-patience:
			polite = false
		case <-deadlock:
			search, deadlock = true, time.After(DeadlockAfter)
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
		l.mu.Lock()
		if search {
			err = l.deadlock(ctx, o)
		}
		if err == nil && !wait && t.isBusy(o, m) {
			err = replica.ErrLockTimeout
		}
		delete(l.waiters, o)
		if err != nil {
			t.waiting[m]--
			l.wake(id, t) // requests that were yielding to o can go on
			return err
		}
	}
	t.waiting[m]--
	t.grant(o, Held{Storage: id, mode: m, Level: level})
	return nil
}

// isAwaitedBy reports whether one of some holders waits for o's lock on a table. If o waits for them too, as when
// both strengthen their locks, the deadlock is certain, and o gives up at once as in PostgreSQL.
func (l *Manager) isAwaitedBy(o *Holder, holders []*Holder, id schema.TableID) bool {
	return slices.ContainsFunc(holders, func(h *Holder) bool {
		_, isWaiting := l.waiters[h]
		return isWaiting && h.waits == id && slices.Contains(l.m[id].blockers(h, h.mode), o)
	})
}

// LockIfFree takes a holder's first lock on a table, if Lock would do so without waiting. It changes
// nothing if it returns false.
func (l *Manager) LockIfFree(o *Holder, id schema.TableID, m Mode, level uint32) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.lockOf(id)
	if l.mustYield(id, t, m) || slices.ContainsFunc(t.holders, func(h tableHolder) bool { return h.Holder == o || m.conflicts(h.mode) }) {
		return false
	}
	t.grant(o, Held{Storage: id, mode: m, Level: level})
	return true
}

func (t *tableLock) grant(o *Holder, h Held) {
	t.holders = append(t.holders, tableHolder{o, h.mode, time.Now()})
	o.held, o.strongest = append(o.held, h), max(o.strongest, h.mode)
	// A claim may have arrived after o's own claim was granted, and before o has taken the lock here.
	for _, c := range t.claims {
		if o.GiveWay != nil && !c.isGranted {
			t.askToGiveWay(&c.holder, c.mode)
		}
	}
}

// OldestBlocker returns the transaction that has kept others from locking a table in mode m
// for the longest time, and that time. It is 0 if there is no such transaction.
func (l *Manager) OldestBlocker(id schema.TableID, m Mode) (txn replica.TxnID, age time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if t := l.m[id]; t != nil {
		for _, h := range t.holders {
			if held := time.Since(h.since); m.conflicts(h.mode) && held > age {
				txn, age = h.Txn, held
			}
		}
	}
	return txn, age
}

// ReleaseIf releases the locks of o that wanted selects.
func (l *Manager) ReleaseIf(o *Holder, wanted func(h Held) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o.held = slices.DeleteFunc(o.held, func(h Held) bool {
		if !wanted(h) {
			return false
		}
		if h.IsElsewhere {
			return true
		}
		t := l.m[h.Storage]
		l.noteRelease(h.Storage, h.mode)
		i := slices.IndexFunc(t.holders, func(x tableHolder) bool { return x.Holder == o && x.mode == h.mode })
		last := len(t.holders) - 1
		t.holders[i] = t.holders[last]
		t.holders[last] = tableHolder{}
		t.holders = t.holders[:last]
		l.wake(h.Storage, t)
		return true
	})
}

func (l *Manager) noteRelease(id schema.TableID, m Mode) {
	if m.AllowsChange() {
		l.Changed.Record(id)
	}
	if m > RowExclusive {
		l.Excluded.Record(id)
	}
}

// wake makes all waiters check a lock again; mu is held.
func (l *Manager) wake(id schema.TableID, t *tableLock) {
	t.grantClaims()
	if t.changed != nil {
		close(t.changed)
		t.changed = nil
	}
	if len(t.holders) == 0 && t.waiting == [numModes]int{} {
		delete(l.m, id)
	}
}
