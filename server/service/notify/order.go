package notify

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Notifications are published after their commit, when its locks are free. A transaction that has waited for
// one of those could then commit and publish first. So each commit takes a turn before it begins. The broker keeps
// the turns, because the two transactions may commit on different nodes, even if their clients use the same.

// takeTurn precedes a commit with notifications. The caller then calls end once: with the notifications if the
// commit has succeeded, and otherwise with nil.
func (h *Hub) takeTurn(ctx context.Context, epoch uint64) (end func([]Notification), err error) {
	if !h.opts.SharesTurns() {
		return h.takeOwnTurn(ctx, epoch)
	}
	number := h.lastTurn.Add(1)
	u, err := h.declare(ctx, epoch, number)
	return func(notifications []Notification) {
		if notifications == nil {
			h.call(u, request{turn: number, kind: kindGiveUp}) // a failure ends the link, and its turns
			return
		}
		_ = h.publish(epoch, number, notifications) // it reports a loss itself
	}, err
}

// takeOwnTurn is takeTurn among the commits of this node alone.
func (h *Hub) takeOwnTurn(ctx context.Context, epoch uint64) (end func([]Notification), err error) {
	if _, err := h.declare(ctx, epoch, 0); err != nil {
		return nil, err
	}
	t := h.turns.take()
	return func(notifications []Notification) {
		if notifications == nil {
			h.turns.giveUp(t)
			return
		}
		h.turns.send(t, notifications, func(all []Notification) { _ = h.publish(epoch, 0, all) })
	}, nil
}

// turnPatience is how long a finished commit waits for earlier ones that are still running. Such a commit is
// large or blocked. If it had released a lock for the later one, it would have ended long before.
const turnPatience = time.Second

// turns is a queue of commits with notifications. A session has at most one of them.
type turns struct {
	mu    sync.Mutex
	queue []*turn
	// isSending is set while one session publishes for others too.
	isSending bool
	// changed is closed at the next change. It is nil until somebody waits.
	changed chan struct{}
}

// turn is a place in that queue. notifications is nil until its commit has succeeded.
type turn struct {
	notifications []Notification
	// isOver is set once they are published, or the turn is given up.
	isOver bool
}

func (q *turns) take() *turn {
	q.mu.Lock()
	defer q.mu.Unlock()
	t := new(turn)
	q.queue = append(q.queue, t)
	return t
}

// giveUp ends the turn of a commit that has failed, or whose node has gone.
func (q *turns) giveUp(t *turn) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.queue = slices.DeleteFunc(q.queue, func(x *turn) bool { return x == t })
	t.isOver = true
	q.wake()
}

// send returns when some call of publish has had the notifications of a turn, after those of the earlier turns.
// Commits that end together share a call. It also returns if the turn is given up.
func (q *turns) send(t *turn, notifications []Notification, publish func([]Notification)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	t.notifications = notifications
	for passes, limit := false, time.Now().Add(turnPatience); !t.isOver; {
		if ready := q.takeReady(passes); len(ready) > 0 {
			var all []Notification
			for _, x := range ready {
				all = append(all, x.notifications...)
			}
			q.isSending = true
			q.mu.Unlock()
			publish(all)
			q.mu.Lock()
			q.isSending = false
			for _, x := range ready {
				x.isOver = true
			}
			q.wake()
			continue
		}
		if q.changed == nil {
			q.changed = make(chan struct{})
		}
		changed, late := q.changed, (<-chan time.Time)(nil)
		if !passes {
			late = time.After(time.Until(limit))
		}
		q.mu.Unlock()
		select {
		case <-changed:
		case <-late:
			passes = true
		}
		q.mu.Lock()
	}
}

// takeReady removes the turns that can be published now, in order. With passes, it leaves running commits behind.
func (q *turns) takeReady(passes bool) (ready []*turn) {
	bytes, isStopped := 0, q.isSending
	q.queue = slices.DeleteFunc(q.queue, func(t *turn) bool {
		if isStopped || t.notifications == nil {
			isStopped = isStopped || !passes
			return false
		}
		bytes += message{notifications: t.notifications}.size()
		if isStopped = len(ready) > 0 && bytes > maxTransactionBytes; !isStopped {
			ready = append(ready, t)
		}
		return !isStopped
	})
	return ready
}

func (q *turns) wake() {
	if q.changed != nil {
		close(q.changed)
		q.changed = nil
	}
}
