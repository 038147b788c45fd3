package txn

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// TableMode is how a transaction holds a table, weakest first: the modes of PostgreSQL and
// what conflicts with what (manual 13.3.1). Reading takes none, since a scan sees its
// snapshot whatever becomes of the table.
type TableMode uint8

// Writing a table or locking rows of it takes RowExclusive, changing its definition
// AccessExclusive; the others are for LOCK TABLE.
const (
	AccessShare TableMode = iota
	RowShare
	RowExclusive
	ShareUpdateExclusive
	Share
	ShareRowExclusive
	Exclusive
	AccessExclusive
	tableModes
)

// conflicts has for each mode a bit for every mode that nobody else may have beside it.
var conflicts = [tableModes]uint8{
	AccessShare:          1 << AccessExclusive,
	RowShare:             1<<Exclusive | 1<<AccessExclusive,
	RowExclusive:         1<<Share | 1<<ShareRowExclusive | 1<<Exclusive | 1<<AccessExclusive,
	ShareUpdateExclusive: 1<<ShareUpdateExclusive | 1<<Share | 1<<ShareRowExclusive | 1<<Exclusive | 1<<AccessExclusive,
	Share:                1<<RowExclusive | 1<<ShareUpdateExclusive | 1<<ShareRowExclusive | 1<<Exclusive | 1<<AccessExclusive,
	ShareRowExclusive:    ^uint8(1<<AccessShare | 1<<RowShare),
	Exclusive:            ^uint8(1 << AccessShare),
	AccessExclusive:      ^uint8(0),
}

// conflicts reports whether nobody may have m while another has o.
func (m TableMode) conflicts(o TableMode) bool { return conflicts[m]>>o&1 != 0 }

// covers reports whether who has m need not take o.
func (m TableMode) covers(o TableMode) bool { return conflicts[o]&^conflicts[m] == 0 }

// tableLocks keeps transactions that write a table apart from those that change the
// table, and from its end (X6). It knows the transactions of this node, and those of
// other nodes by their claims.
type tableLocks struct {
	mu sync.Mutex
	m  map[schema.TableID]*tableLock
	// changed has when somebody has given back a table that he had in AccessExclusive: it
	// may be another one since.
	changed moments
	// waiters are all who wait for a table.
	waiters map[*holder]struct{}
	// rows returns who waits for whom because of rows, a map of the caller's own.
	rows func() map[replica.SessionID][]replica.SessionID
	// deadlock returns an error if a waiter must give up. It is called with mu held.
	deadlock func(context.Context, *holder) error
}

const (
	// lockPatience is how long one gives way to another who wants the table in a stronger
	// mode. It is not for ever, since transactions that wait for each other's tables
	// behind two such could not go on.
	lockPatience = time.Second
	// deadlockAfter is how long one waits before he looks whether he waits for himself.
	deadlockAfter = time.Second
)

// holder is who holds locks and waits for one. The locks' mu guards it.
type holder struct {
	session replica.SessionID // no other's
	// txn, unless zero, is the transaction. Its own claims do not block it.
	txn replica.TxnID
	// claimRev is the revision of the claim that the holder stands for, or 0.
	claimRev int64
	held     []heldTable
	// waits is the table that it waits for if it is a waiter, and mode how it wants it.
	waits schema.TableID
	mode  TableMode
}

// has reports whether o has a table in m or a mode that covers it. Only who runs o's
// transaction may ask.
func (o *holder) has(id schema.TableID, m TableMode) bool {
	return slices.ContainsFunc(o.held, func(h heldTable) bool { return h.id == id && h.mode.covers(m) })
}

// heldTable is a lock that a holder took at a level; of one table he may have several.
type heldTable struct {
	id    schema.TableID
	mode  TableMode
	level uint32
	// strong means that the lock binds all nodes. claim is then the number of its claim, or 0 if it
	// was taken while this node was alone.
	strong bool
	claim  uint64
}

// tableLock is the lock of one table that somebody holds or wants.
type tableLock struct {
	holders []tableHolder
	claims  []*claim        // granted or not, in the order of their revisions
	waiting [tableModes]int // who waits, by what he wants
	changed chan struct{}   // closed at the next release
}

type tableHolder struct {
	*holder
	mode TableMode
}

func (l *tableLocks) init(rows func() map[replica.SessionID][]replica.SessionID) {
	l.m, l.waiters, l.rows = make(map[schema.TableID]*tableLock), make(map[*holder]struct{}), rows
	l.deadlock = func(_ context.Context, o *holder) error { return l.localDeadlock(o) }
}

// lockOf returns the lock of a table, which the caller must enter before it releases mu.
func (l *tableLocks) lockOf(id schema.TableID) *tableLock {
	t := l.m[id]
	if t == nil {
		t = &tableLock{changed: make(chan struct{})}
		l.m[id] = t
	}
	return t
}

// localDeadlock returns an error if o is part of a cycle of waits within this node; mu is held.
func (l *tableLocks) localDeadlock(o *holder) error {
	if cycle := l.circle(o); cycle != nil {
		return &replica.DeadlockError{Circle: cycle}
	}
	return nil
}

// blockers returns who keeps o from having the lock.
func (t *tableLock) blockers(o *holder, m TableMode) (list []*holder) {
	for _, h := range t.holders {
		if own := h.holder == o || h.txn == o.txn && o.txn != (replica.TxnID{}); !own && m.conflicts(h.mode) {
			list = append(list, h.holder)
		}
	}
	return list
}

// wanted reports whether somebody waits for a stronger mode that conflicts with m.
func (t *tableLock) wanted(m TableMode) bool {
	for o := m + 1; o < tableModes; o++ {
		if t.waiting[o] > 0 && m.conflicts(o) {
			return true
		}
	}
	return false
}

// lock takes the lock of a table for o, and waits for it until ctx ends, or with wait
// false not at all. The level is what release refers to. It returns a
// *replica.DeadlockError when it would wait for ever, and replica.ErrLockTimeout when it
// does not wait.
func (l *tableLocks) lock(ctx context.Context, o *holder, id schema.TableID, m TableMode, level uint32, wait bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	// Who has something of the table already does not stand in line behind others, who may
	// wait for just that.
	polite := true
	for i := range o.held {
		if h := &o.held[i]; h.id == id {
			if h.mode.covers(m) {
				h.level = min(h.level, level)
				return nil
			}
			polite = false
		}
	}
	t := l.lockOf(id)
	if !wait && len(t.blockers(o, m)) > 0 {
		return replica.ErrLockTimeout
	}
	t.waiting[m]++ // which keeps t in the map
	var patience, deadlock <-chan time.Time
	for wait && polite && t.wanted(m) || len(t.blockers(o, m)) > 0 {
		if patience == nil {
			timer, search := time.NewTimer(lockPatience), time.NewTicker(deadlockAfter)
			defer timer.Stop()
			defer search.Stop()
			patience, deadlock = timer.C, search.C
		}
		o.waits, o.mode = id, m
		l.waiters[o] = struct{}{}
		changed := t.changed
		l.mu.Unlock()
		var err error
		search := false
		select {
		case <-changed:
		case <-patience:
			polite = false
		case <-deadlock:
			search = true
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
		l.mu.Lock()
		if search {
			err = l.deadlock(ctx, o)
		}
		delete(l.waiters, o)
		if err != nil {
			t.waiting[m]--
			l.wake(id, t) // who gives way to o need not any more
			return err
		}
	}
	t.waiting[m]--
	t.holders = append(t.holders, tableHolder{o, m})
	o.held = append(o.held, heldTable{id: id, mode: m, level: level})
	return nil
}

// circle returns the sessions of a circle of waits through o, who is its first and last,
// nil if there is none. Some of them may wait for rows.
func (l *tableLocks) circle(o *holder) []replica.SessionID {
	waits := l.waits()
	seen := map[replica.SessionID]bool{}
	var path []replica.SessionID
	var visit func(x replica.SessionID) bool
	visit = func(x replica.SessionID) bool {
		path = append(path, x)
		if seen[x] && x == o.session {
			return true
		}
		if !seen[x] {
			seen[x] = true
			if slices.ContainsFunc(waits[x], visit) {
				return true
			}
		}
		path = path[:len(path)-1]
		return false
	}
	if !visit(o.session) {
		return nil
	}
	return path
}

// waits returns whom each session waits for, because of rows or of tables; mu is held.
func (l *tableLocks) waits() map[replica.SessionID][]replica.SessionID {
	waits := l.rows()
	for x := range l.waiters {
		if t := l.m[x.waits]; t != nil {
			for _, b := range t.blockers(x, x.mode) {
				waits[x.session] = append(waits[x.session], b.session)
			}
		}
	}
	return waits
}

// releaseIf releases the locks of o that wanted selects.
func (l *tableLocks) releaseIf(o *holder, wanted func(h heldTable) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o.held = slices.DeleteFunc(o.held, func(h heldTable) bool {
		if !wanted(h) {
			return false
		}
		t := l.m[h.id]
		if h.mode == AccessExclusive {
			l.changed.note(h.id)
		}
		i, last := slices.Index(t.holders, tableHolder{o, h.mode}), len(t.holders)-1
		t.holders[i] = t.holders[last]
		t.holders[last] = tableHolder{}
		t.holders = t.holders[:last]
		l.wake(h.id, t)
		return true
	})
}

// wake lets all who wait look at a lock again; mu is held.
func (l *tableLocks) wake(id schema.TableID, t *tableLock) {
	t.grantClaims()
	close(t.changed)
	t.changed = make(chan struct{})
	if len(t.holders) == 0 && t.waiting == [tableModes]int{} {
		delete(l.m, id)
	}
}
