package txn

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// A client's node, its origin, may forward a whole transaction to the manager. This file is the origin's
// side, and guest.go the manager's. doc_statements.go has the proof, under "Forwarded statements".
//
// It is one stream, on which the manager sends:
//
//	forwardCommitting   before each commit: whether it waits for an answer, a commitName, and the job's reply
//	forwardCommitted    last: that reply stands; the rest is a new ticket and a recent timestamp
//	forwardAnswered     last: nothing is committed; the same, then the terms to witness, and the job's reply
const (
	methodForward       = "forward.run"
	methodCancelForward = "forward.cancel"
)

const (
	forwardCommitting = iota + 1
	forwardCommitted
	forwardAnswered
)

// ErrNotForwarded means that a forwarded job has committed nothing and never will, so its origin may run it.
var ErrNotForwarded = errors.New("txn: the manager has not run the statement")

// commitName is what it takes to ask for the outcome of a commit, or to prevent it.
type commitName struct {
	txn     replica.TxnID
	anchor  schema.GroupID
	attempt schema.Timestamp
}

func (n *commitName) write(w *wire.Writer) {
	w.Raw(n.txn[:])
	w.Uint(uint64(n.anchor))
	w.Uint(uint64(n.attempt))
}

func readCommitName(r *wire.Reader) commitName {
	return commitName{route.ReadTxnID(r), route.ReadGroupID(r), route.ReadTimestamp(r)}
}

// tickets holds unused transaction IDs of the manager. Each forwarded job takes one and brings one back, so
// there are at most as many as have ever run at once.
type tickets struct {
	mu  sync.Mutex
	ids []replica.TxnID
}

// take returns the zero ID if there is none.
func (t *tickets) take() (id replica.TxnID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := len(t.ids); n > 0 {
		id, t.ids = t.ids[n-1], t.ids[:n-1]
	}
	return id
}

func (t *tickets) put(id replica.TxnID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ids = append(t.ids, id)
}

// MayForward reports whether Forward can be of use: another node is the manager, and has answered lately.
func (db *DB) MayForward() bool {
	if !db.shared() || db.leader(schema.SystemGroup).Local() != nil || db.opts.Cluster.View().Level() < cluster.LevelForwarding {
		return false
	}
	// A node that is cut off could not learn the outcome, where a statement of its own fails for certain.
	heard := db.peers.answered.Load()
	return heard != nil && time.Since(*heard) < heardWithin
}

// forwarding is the origin's state of one job.
type forwarding struct {
	db   *DB
	id   replica.TxnID // of the request
	node schema.NodeID
	// pending names the only commit that the manager may have begun, unless its txn is zero.
	pending commitName
	// reply is the one that stands if that commit has succeeded, or nil if it has not arrived.
	reply []byte
}

// Forward has the manager run a job, and returns its reply. The error is ErrNotForwarded or ErrUnknown.
// mayWrite is false for a job that is certain to commit nothing.
//
// The end of ctx cancels the job at the manager. Forward still waits for the reply, because the job may have committed.
func (db *DB) Forward(ctx context.Context, job []byte, mayWrite bool) ([]byte, error) {
	system := db.leader(schema.SystemGroup)
	node, err := system.Leader(ctx)
	if err != nil {
		return nil, ErrNotForwarded
	}
	f := &forwarding{db: db, id: db.ids.Next(), node: node}
	if mayWrite {
		f.pending = commitName{db.tickets.take(), cluster.HomeGroup(db.opts.Cluster.View().Groups()), db.readers.last()}
	}
	w := wire.Writer{B: make([]byte, 0, 64+len(job))}
	w.Raw(f.id[:])
	f.pending.write(&w)
	w.Raw(job)

	streaming, hangUp := context.WithCancelCause(wire.Brief(context.WithoutCancel(ctx)))
	defer hangUp(nil)
	defer system.Watch(streaming, node, hangUp)()
	defer context.AfterFunc(ctx, func() { f.cancel(streaming, hangUp) })()
	reply, err := f.exchange(streaming, w.B)
	switch {
	case err == nil || errors.Is(err, ErrNotForwarded):
		return reply, err
	case errors.Is(err, wire.ErrUnreachable) || f.pending.txn == replica.TxnID{}:
		return nil, ErrNotForwarded
	}
	hangUp(nil)
	return f.learn()
}

// exchange sends the request, and reads the stream to its end.
func (f *forwarding) exchange(ctx context.Context, request []byte) ([]byte, error) {
	stream, err := f.db.Network().Stream(ctx, f.node, methodForward, request)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	for {
		message, err := stream.Recv()
		if err != nil {
			return nil, err
		}
		r := wire.NewReader(message)
		if kind := r.Uint(); kind != forwardCommitting {
			return f.finish(kind, r)
		}
		// The manager sends this only when all its earlier commits have failed.
		awaitsAnswer, name, reply := r.Bool(), readCommitName(r), r.Rest()
		if r.Err() != nil {
			return nil, r.Err()
		}
		if f.pending, f.reply = name, reply; awaitsAnswer {
			if err := stream.Send(nil); err != nil {
				return nil, err
			}
		}
	}
}

// finish reads the last message.
func (f *forwarding) finish(kind uint64, r *wire.Reader) ([]byte, error) {
	ticket, stamp := route.ReadTxnID(r), route.ReadTimestamp(r)
	if r.Err() != nil {
		return nil, r.Err()
	}
	if f.pending.anchor != schema.SystemGroup { // only a job that may write has asked for a ticket
		f.db.tickets.put(ticket)
	}
	f.db.readers.lift(stamp)
	if kind == forwardCommitted {
		return f.reply, nil
	}
	isWitnessed := true
	for range r.Len() {
		id, witness := route.ReadTarget(r)
		g := f.db.opts.Host.Group(id)
		isWitnessed = isWitnessed && g != nil && g.Witness() == witness
	}
	reply := r.Rest()
	if !isWitnessed || r.Err() != nil || f.db.opts.Peers.Registry.View().Banned(f.node) {
		return nil, ErrNotForwarded
	}
	return reply, nil
}

// cancel asks the manager to cancel the job, until the stream has ended. One call would not do, because it may
// overtake the request. It gives the stream up after learnTimeout.
func (f *forwarding) cancel(streaming context.Context, hangUp context.CancelCauseFunc) {
	defer hangUp(nil)
	ctx, stop := context.WithTimeout(streaming, learnTimeout)
	defer stop()
	defer context.AfterFunc(f.db.halted, stop)()
	for pause := time.Millisecond; ctx.Err() == nil; pause = min(2*pause, time.Second) {
		// Ending a call closes its connection, so this one is left to finish.
		call, end := context.WithTimeout(f.db.halted, time.Second)
		_, _ = f.db.Network().Call(call, f.node, methodCancelForward, f.id[:])
		end()
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

// learn finds the outcome after the stream has broken. The manager may commit yet, so it asks the anchor to
// record an abort, and the first decision stands.
func (f *forwarding) learn() ([]byte, error) {
	t := &Txn{db: f.db, id: f.pending.txn}
	o, err := t.learn(f.db.leader(f.pending.anchor), f.pending.attempt, func(context.Context) (replica.Outcome, error) {
		return replica.Outcome{}, ErrNotForwarded
	})
	if o.Committed && f.reply == nil {
		err = fmt.Errorf("%w: transaction %s has committed, but its result is lost", ErrUnknown, t.id)
	}
	if err != nil {
		return nil, err
	}
	return f.reply, nil
}
