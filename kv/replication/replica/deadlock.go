package replica

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/storage/rowlock"
)

// DeadlockError reports the cycle of waits that a request has broken by giving up.
type DeadlockError struct {
	// Circle lists the sessions of the cycle. It begins and ends with the one that gave up.
	Circle []SessionID
}

func (e *DeadlockError) Error() string {
	var b strings.Builder
	b.WriteString("replica: deadlock")
	for _, s := range e.Circle {
		fmt.Fprintf(&b, " %d", s)
	}
	return b.String()
}

// wait is a waiter as the search for deadlocks sees it.
type wait struct {
	l *leader
	w *rowlock.Waiter
	// blockers hold the key, ahead stands in line before it.
	blockers []*rowlock.Owner
	ahead    []*rowlock.Waiter
}

// overtakings bounds how many cycles one search breaks by reordering wait queues.
const overtakings = 16

// deadlock breaks a cycle of waits that includes w, among the groups of this node. If each member waits
// for a lock that the next one holds, w leaves its queue with a *DeadlockError, and the other members
// go on. If a member is only queued behind the next one, it overtakes that waiter instead.
//
// The groups are examined one after the other, so the waits that are found may never have existed
// together. A cycle is therefore checked a second time. If each of its waits is unchanged, all of them
// existed between the two checks.
func (h *Host) deadlock(ctx context.Context, l *leader, w *rowlock.Waiter) error {
	if !h.waiters.mayBeAwaited(l, w) || circleOf(h.waits(), w, true) == nil {
		return nil
	}
	// This may call other nodes, so it runs before the lock is taken.
	h.UnlockEnded(ctx)
	h.detecting.Lock()
	defer h.detecting.Unlock()
	for range overtakings {
		waits := h.waits()
		circle := circleOf(waits, w, false)
		hard := circle != nil
		if !hard {
			circle = circleOf(waits, w, true)
		}
		for i, x := range circle {
			if !x.stands(circle[(i+1)%len(circle)]) {
				return nil
			}
		}
		switch {
		case hard:
			return circle[0].giveUp(circle)
		case circle == nil:
			return nil
		}
		for i, x := range circle {
			if slices.Contains(x.ahead, circle[(i+1)%len(circle)].w) {
				x.overtake()
			}
		}
	}
	return nil
}

// overtake puts x before all others in its line.
func (x *wait) overtake() {
	mu := &x.l.g.m.mu
	mu.Lock()
	defer mu.Unlock()
	x.l.locks.Overtake(x.w)
}

// giveUp takes x out of its line.
func (x *wait) giveUp(circle []*wait) error {
	mu := &x.l.g.m.mu
	mu.Lock()
	defer mu.Unlock()
	if x.w.Woken {
		return nil
	}
	x.l.locks.Leave(x.w)
	e := &DeadlockError{}
	for _, y := range circle {
		e.Circle = append(e.Circle, y.w.Owner.Session)
	}
	e.Circle = append(e.Circle, x.w.Owner.Session)
	return e
}

// waits returns all waiters in the groups of this node.
func (h *Host) waits() map[*rowlock.Waiter]*wait {
	all := map[*rowlock.Waiter]*wait{}
	for _, g := range h.list() {
		g.m.mu.Lock()
		if l := g.leader; l != nil {
			for w := range l.locks.Waiters() {
				if !w.Woken {
					all[w] = l.describe(w)
				}
			}
		}
		g.m.mu.Unlock()
	}
	return all
}

// Waits returns, for each session that waits for a lock in the groups of this node, the sessions that
// it waits for. All the returned waits have existed at the same moment.
func (h *Host) Waits() map[SessionID][]SessionID {
	// The groups are read one after the other. A wait that two consecutive passes both find existed
	// between them.
	first, second := h.blockers(), h.blockers()
	for s, all := range second {
		second[s] = slices.DeleteFunc(all, func(b SessionID) bool { return !slices.Contains(first[s], b) })
	}
	return second
}

func (h *Host) blockers() map[SessionID][]SessionID {
	all := map[SessionID][]SessionID{}
	for w, x := range h.waits() {
		s := w.Owner.Session
		for _, b := range x.blockers {
			all[s] = append(all[s], b.Session)
		}
		for _, a := range x.ahead {
			all[s] = append(all[s], a.Owner.Session)
		}
	}
	return all
}

func (l *leader) describe(w *rowlock.Waiter) *wait {
	x := &wait{l: l, w: w}
	x.blockers, x.ahead = l.locks.Blockers(w)
	return x
}

// waitsFor reports whether x cannot go on before y has.
func (x *wait) waitsFor(y *wait) bool {
	return slices.Contains(x.ahead, y.w) || slices.ContainsFunc(x.blockers, y.w.Owner.Delays)
}

// circleOf returns a cycle of waits that begins with w, or nil. If lines is true, a waiter also counts
// as waiting for those ahead of it in its queue.
func circleOf(all map[*rowlock.Waiter]*wait, w *rowlock.Waiter, lines bool) []*wait {
	start := all[w]
	if start == nil {
		return nil
	}
	// The waiters are indexed by session and by transaction, because a lock's holder is known by either.
	bySession, byTxn := map[SessionID][]*wait{}, map[TxnID][]*wait{}
	for _, x := range all {
		if x.w.IsBrief {
			continue
		}
		bySession[x.w.Owner.Session] = append(bySession[x.w.Owner.Session], x)
		byTxn[x.w.Owner.Txn] = append(byTxn[x.w.Owner.Txn], x)
	}
	seen := map[*wait]bool{}
	var path []*wait
	var visit func(x *wait) bool
	visit = func(x *wait) bool {
		if seen[x] {
			return x == start
		}
		seen[x] = true
		path = append(path, x)
		for _, q := range x.ahead {
			if y := all[q]; lines && y != nil && visit(y) {
				return true
			}
		}
		for _, b := range x.blockers {
			next := byTxn[b.Txn]
			if b.Lasting {
				next = bySession[b.Session]
			}
			for _, y := range next {
				if y.w.Owner.Delays(b) && visit(y) {
					return true
				}
			}
		}
		path = path[:len(path)-1]
		return false
	}
	if !visit(start) {
		return nil
	}
	return path
}

// stands reports whether x is still waiting, and is still blocked by next.
func (x *wait) stands(next *wait) bool {
	mu := &x.l.g.m.mu
	mu.Lock()
	defer mu.Unlock()
	return x.l.alive() && !x.w.Woken && x.l.describe(x.w).waitsFor(next)
}
