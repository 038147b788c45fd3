package replica

import (
	"context"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/storage/rowlock"
)

// WaitEdge says that a session cannot go on before another has. The edges of all nodes together
// form the graph in which deadlocks across nodes are found.
type WaitEdge struct {
	Waiter, Blocker SessionID
	// Queued means that the blocker does not hold the lock, but is ahead in the queue for it.
	Queued bool
}

// WaitEdges returns the waits for row locks in the groups that this node leads.
func (h *Host) WaitEdges() (edges []WaitEdge) {
	for w, x := range h.waits() {
		if len(x.blockers)+len(x.ahead) == 0 || w.IsBrief {
			continue
		}
		session := w.Owner.Session
		if own := SessionID(0).Or(w.Owner.Txn); own != session {
			edges = append(edges, WaitEdge{Waiter: own, Blocker: session})
		}
		for _, b := range x.blockers {
			// The locks of a commit wait only for that transaction. Its session may be running
			// the next one already.
			blocker := SessionID(0).Or(b.Txn)
			if b.Lasting {
				blocker = b.Session
			}
			edges = append(edges, WaitEdge{Waiter: session, Blocker: blocker})
		}
		for _, a := range x.ahead {
			edges = append(edges, WaitEdge{Waiter: session, Blocker: a.Owner.Session, Queued: true})
		}
	}
	return edges
}

// askHoldersTimeout bounds UnlockEnded. It leaves time to answer the manager, which waits for half a second.
const askHoldersTimeout = 300 * time.Millisecond

// UnlockEnded releases the locks of ended transactions that somebody on this node waits for.
//
// Such locks remain for some seconds if a request to unlock was lost. They still bear the name of
// their session, which may be waiting in its next transaction, so they can close a cycle that is no
// deadlock. A search therefore calls UnlockEnded before it confirms a cycle.
func (h *Host) UnlockEnded(ctx context.Context) {
	groupsOf := map[TxnID][]*Group{}
	for _, x := range h.waits() {
		for _, b := range x.blockers {
			if b.Lasting && !slices.Contains(groupsOf[b.Txn], x.l.g) {
				groupsOf[b.Txn] = append(groupsOf[b.Txn], x.l.g)
			}
		}
	}
	var ended, unknown []TxnID
	for txn := range groupsOf {
		if h.opts.Gone(txn.Node(), txn.Epoch()) {
			ended = append(ended, txn)
		} else {
			unknown = append(unknown, txn)
		}
	}
	if len(unknown) > 0 {
		ctx, cancel := context.WithTimeout(ctx, askHoldersTimeout)
		defer cancel()
		ended = append(ended, h.opts.Ended(ctx, unknown)...)
	}
	for _, txn := range ended {
		for _, g := range groupsOf[txn] {
			g.Locks().Unlock(txn, 0)
		}
	}
}

// clusterDeadlock asks Options.Deadlock about a waiter and acts on the answer.
func (l *leader) clusterDeadlock(ctx context.Context, w *rowlock.Waiter) error {
	// The search must not keep a waiter from a lock that becomes free meanwhile.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ready := w.Ready
	go func() {
		select {
		case <-ready:
			cancel()
		case <-ctx.Done():
		}
	}()
	yield, err := l.g.h.opts.Deadlock(ctx, w.Owner.Session)
	switch {
	case ctx.Err() != nil:
		return nil
	case yield:
		(&wait{l: l, w: w}).overtake()
	}
	return err
}
