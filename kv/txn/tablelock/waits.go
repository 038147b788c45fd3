package tablelock

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// deadlock returns an error if the waiter o is part of a cycle and has to give up. The caller holds
// mu, which is released during a search across nodes.
func (l *Manager) deadlock(ctx context.Context, o *Holder) error {
	if l.opts.InCluster != nil && l.opts.InCluster() {
		l.mu.Unlock()
		defer l.mu.Lock()
		return l.opts.ClusterDeadlock(ctx, o.Session)
	}
	if cycle := l.cycle(o); cycle != nil {
		return &replica.DeadlockError{Circle: cycle}
	}
	return nil
}

// cycle returns the sessions of a cycle of waits that begins and ends with o, or nil if there is
// none. Some of the sessions may wait for rows.
func (l *Manager) cycle(o *Holder) []replica.SessionID {
	waits := l.waits()
	seen := map[replica.SessionID]bool{}
	var path []replica.SessionID
	var visit func(x replica.SessionID) bool
	visit = func(x replica.SessionID) bool {
		path = append(path, x)
		if seen[x] && x == o.Session {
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
	if !visit(o.Session) {
		return nil
	}
	return path
}

// waits returns whom each session waits for, because of rows or of tables; mu is held.
func (l *Manager) waits() map[replica.SessionID][]replica.SessionID {
	waits := l.opts.RowWaits()
	for x := range l.waiters {
		if t := l.m[x.waits]; t != nil {
			for _, b := range t.blockers(x, x.mode) {
				waits[x.Session] = append(waits[x.Session], b.Session)
			}
		}
	}
	return waits
}

// Blockers returns whom each session on this node waits for, because of rows or of tables. That includes
// the waiters that it lets go first for a while.
func (l *Manager) Blockers() map[replica.SessionID][]replica.SessionID {
	l.mu.Lock()
	defer l.mu.Unlock()
	waits := l.waits()
	for x := range l.waiters {
		if len(waits[x.Session]) > 0 {
			continue
		}
		for first := range l.waiters {
			if first.waits == x.waits && first.mode > x.mode && first.mode.conflicts(x.mode) {
				waits[x.Session] = append(waits[x.Session], first.Session)
			}
		}
	}
	return waits
}

// Wait says that one session waits for a table lock behind another.
type Wait struct {
	Waiter, Blocker replica.SessionID
	// WaiterRev and BlockerRev are the revisions of their claims, or 0 for a Holder of this node.
	WaiterRev, BlockerRev int64
}

// Waits returns all waits for table locks on this node, including those of claims.
func (l *Manager) Waits() (waits []Wait) {
	add := func(waiter *Holder, blockers []*Holder) {
		for _, b := range blockers {
			waits = append(waits, Wait{waiter.Session, b.Session, waiter.claimRev, b.claimRev})
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for o := range l.waiters {
		if t := l.m[o.waits]; t != nil {
			add(o, t.blockers(o, o.mode))
		}
	}
	for _, t := range l.m {
		for i, c := range t.claims {
			if !c.isGranted {
				add(&c.holder, t.claimBlockers(i))
			}
		}
	}
	return waits
}

// Entry is a table lock that a session holds or waits for.
type Entry struct {
	Session replica.SessionID
	Storage schema.TableID
	Mode    Mode
	Granted bool
}

// List returns the locks of this node's transactions, in no particular order. isOwn reports whether
// a transaction of this node still wants a claim; it must not call the Manager.
func (l *Manager) List(isOwn func(live.LockID) bool) (list []Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for o := range l.waiters {
		list = append(list, Entry{o.Session, o.waits, o.mode, false})
	}
	for storage, t := range l.m {
		from := len(list)
		for _, h := range t.holders {
			if h.claimRev == 0 {
				list = append(list, Entry{h.Session, storage, h.mode, true})
			}
		}
		// That this node has granted a claim says nothing about the other nodes. The transaction
		// waits until it appears among the holders itself.
		for _, c := range t.claims {
			held := slices.Contains(list[from:], Entry{c.holder.Session, storage, c.mode, true})
			if !held && isOwn(c.id) {
				list = append(list, Entry{c.holder.Session, storage, c.mode, false})
			}
		}
	}
	return list
}
