package replica

import (
	"fmt"
	"slices"
	"strings"
)

// DeadlockError says in which circle of waits a request was the one to give up.
type DeadlockError struct {
	// Circle begins and ends with who gave up.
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

// wait is a waiter as the search for circles sees it.
type wait struct {
	l *leader
	w *waiter
	// blockers hold the key, ahead stands in line before it.
	blockers []*owner
	ahead    []*waiter
}

// overtakings bounds how many circles one search ends by changing the order of lines.
const overtakings = 16

// deadlock ends a circle of waits that w is part of, in the groups of this node. If each
// waits for a lock that the next one's transaction holds, w leaves its line with a
// *DeadlockError, so that one of the circle gives up and no more. Where somebody merely
// stands in line behind another, they change places instead.
//
// The groups are looked at one after the other. A circle that is found is therefore
// looked at again: if each of its waits still is what it was, all of them were there
// between the two looks.
func (h *Host) deadlock(w *waiter) error {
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
	t := x.l.locks
	q := t.queues[x.w.hash]
	if i := slices.Index(q, x.w); i > 0 {
		copy(q[1:], q[:i])
		q[0] = x.w
		t.wake(x.w.hash)
	}
}

// giveUp takes x out of its line.
func (x *wait) giveUp(circle []*wait) error {
	mu := &x.l.g.m.mu
	mu.Lock()
	defer mu.Unlock()
	if x.w.woken {
		return nil
	}
	x.l.locks.leave(x.w)
	e := &DeadlockError{}
	for _, y := range circle {
		e.Circle = append(e.Circle, y.w.o.session)
	}
	e.Circle = append(e.Circle, x.w.o.session)
	return e
}

// waits returns all who wait in the groups of this node.
func (h *Host) waits() map[*waiter]*wait {
	all := map[*waiter]*wait{}
	for _, g := range h.list() {
		g.m.mu.Lock()
		if l := g.leader; l != nil {
			for hash, q := range l.locks.queues {
				for i, w := range q {
					if !w.woken {
						all[w] = l.describe(hash, q[:i], w)
					}
				}
			}
		}
		g.m.mu.Unlock()
	}
	return all
}

// Waits returns whom each session waits for that waits for a lock in the groups of this
// node; all of it holds at one moment.
func (h *Host) Waits() map[SessionID][]SessionID {
	// What is there in two looks, one after the other, is there between them.
	first, second := h.blockers(), h.blockers()
	for s, all := range second {
		second[s] = slices.DeleteFunc(all, func(b SessionID) bool { return !slices.Contains(first[s], b) })
	}
	return second
}

func (h *Host) blockers() map[SessionID][]SessionID {
	all := map[SessionID][]SessionID{}
	for w, x := range h.waits() {
		s := w.o.session
		for _, b := range x.blockers {
			all[s] = append(all[s], b.session)
		}
		for _, a := range x.ahead {
			all[s] = append(all[s], a.o.session)
		}
	}
	return all
}

func (l *leader) describe(hash uint64, before []*waiter, w *waiter) *wait {
	x := &wait{l: l, w: w}
	l.locks.any(hash, func(o *owner) bool {
		if !w.o.passes(o) && o.strength.excludes(w.o.strength) {
			x.blockers = append(x.blockers, o)
		}
		return false
	})
	if l.locks.any(hash, w.o.passes) {
		return x
	}
	for _, q := range slices.Backward(before) {
		if !q.o.strength.excludes(w.o.strength) {
			continue
		}
		x.ahead = append(x.ahead, q)
		if q.o.strength >= w.o.strength {
			break // it waits for all before it that w waits for
		}
	}
	return x
}

// waitsFor reports whether x cannot go on before y has.
func (x *wait) waitsFor(y *wait) bool {
	return slices.Contains(x.ahead, y.w) || slices.ContainsFunc(x.blockers, y.w.o.delays)
}

// delays reports whether o, which waits, keeps b from being released. A request that
// holds its locks waits for nothing, its PREP for the transaction's other requests.
func (o *owner) delays(b *owner) bool {
	switch {
	case b.lasting:
		return o.session == b.session
	case b.prepared.Load():
		return o.txn == b.txn
	}
	return false
}

// circleOf returns a circle of waits through w, which is its first. lines says that who
// stands in line before somebody counts too.
func circleOf(all map[*waiter]*wait, w *waiter, lines bool) []*wait {
	start := all[w]
	if start == nil {
		return nil
	}
	// Who waits, by what others may wait for.
	bySession, byTxn := map[SessionID][]*wait{}, map[TxnID][]*wait{}
	for _, x := range all {
		bySession[x.w.o.session] = append(bySession[x.w.o.session], x)
		byTxn[x.w.o.txn] = append(byTxn[x.w.o.txn], x)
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
			next := byTxn[b.txn]
			if b.lasting {
				next = bySession[b.session]
			}
			for _, y := range next {
				if y.w.o.delays(b) && visit(y) {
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

// stands reports whether x still waits, and still for what next delays.
func (x *wait) stands(next *wait) bool {
	mu := &x.l.g.m.mu
	mu.Lock()
	defer mu.Unlock()
	q := x.l.locks.queues[x.w.hash]
	i := slices.Index(q, x.w)
	return x.l.alive() && i >= 0 && !x.w.woken && x.l.describe(x.w.hash, q[:i], x.w).waitsFor(next)
}
