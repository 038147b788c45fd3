package replica

import (
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/storage/rowlock"
)

// waiterIndex finds the keys that a session or a transaction waits for, in all groups of this node. With it,
// a waiter can rule a deadlock out by looking at a few keys. The whole graph of waits would cost each of
// n waiters n steps, under the mutexes that the holders need to finish. The zero value is ready for concurrent use.
type waiterIndex struct {
	mu sync.Mutex
	// Each waiter is listed under its session, and under the session that stands for its transaction.
	bySession map[SessionID][]indexedWaiter
}

type indexedWaiter struct {
	l *leader
	w *rowlock.Waiter
}

// awaitedKey is a key of one group.
type awaitedKey struct {
	l    *leader
	hash uint64
}

// namesOf returns the sessions under which the waits of an owner are listed. They may be equal.
func namesOf(o *rowlock.Owner) [2]SessionID { return [2]SessionID{o.Session, SessionID(0).Or(o.Txn)} }

func (x *waiterIndex) add(l *leader, w *rowlock.Waiter) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.bySession == nil {
		x.bySession = map[SessionID][]indexedWaiter{}
	}
	for _, name := range namesOf(w.Owner) {
		x.bySession[name] = append(x.bySession[name], indexedWaiter{l, w})
	}
}

func (x *waiterIndex) remove(w *rowlock.Waiter) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, name := range namesOf(w.Owner) {
		if rest := slices.DeleteFunc(x.bySession[name], func(i indexedWaiter) bool { return i.w == w }); len(rest) > 0 {
			x.bySession[name] = rest
		} else {
			delete(x.bySession, name)
		}
	}
}

// delaying returns the waiters that keep the locks of some holders from being released.
func (x *waiterIndex) delaying(holders []*rowlock.Owner) (waiters []indexedWaiter) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, holder := range holders {
		for _, name := range namesOf(holder) {
			for _, i := range x.bySession[name] {
				if i.w.Owner.Delays(holder) {
					waiters = append(waiters, i)
				}
			}
		}
	}
	return waiters
}

// mayBeAwaited reports whether the holders of w's key may be waiting, directly or not, for a lock that
// w delays. If not, w need not search. It can still stand in a queue that a cycle runs through, but
// every cycle has a member that holds a lock, and that member's search resolves it.
func (x *waiterIndex) mayBeAwaited(l *leader, w *rowlock.Waiter) bool {
	start := awaitedKey{l, w.Hash}
	seen := map[awaitedKey]bool{start: true}
	for todo := []awaitedKey{start}; len(todo) > 0; todo = todo[1:] {
		key := todo[0]
		key.l.g.m.mu.Lock()
		holders := key.l.locks.Holders(key.hash)
		key.l.g.m.mu.Unlock()
		for _, next := range x.delaying(holders) {
			if next.w == w {
				return true
			}
			if key := (awaitedKey{next.l, next.w.Hash}); !seen[key] {
				seen[key], todo = true, append(todo, key)
			}
		}
	}
	return false
}
