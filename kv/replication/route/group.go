package route

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// The operations in this file are those of replica.Group and its parts, which document them. Each tries
// the local replica first, and serve.go has its other end.

const (
	methodLeader       = "group.leader"
	methodCommit       = "group.commit"
	methodCommitOn     = "group.commit-on-basis"
	methodPrepare      = "group.prepare"
	methodDecide       = "group.decide"
	methodResolve      = "group.resolve"
	methodStatus       = "group.status"
	methodForget       = "group.forget"
	methodStage        = "group.stage"
	methodChunk        = "group.chunk"
	methodReserve      = "group.reserve"
	methodLock         = "group.lock"
	methodUnlock       = "group.unlock"
	methodUnlockKeys   = "group.unlock-keys"
	methodConfirm      = "group.confirm"
	methodOpenShards   = "group.open-shards"
	methodTableBarrier = "group.table-barrier"
	methodLastCommit   = "group.last-commit"
)

func once(name string) Method       { return Method{Name: name} }
func repeatable(name string) Method { return Method{Name: name, Repeatable: true} }

// Reading returns a method that only reads.
func Reading(name string) Method { return Method{Name: name, Repeatable: true, Reads: true} }

var _ replica.Participant = (*Group)(nil)

// Commit commits a transaction of one group. A commit that succeeds also releases the
// transaction's locks in the group, which saves a call.
func (g *Group) Commit(ctx context.Context, r replica.CommitRequest) (ts schema.Timestamp, err error) {
	if local := g.Local(); local != nil {
		if ts, err = commit(ctx, local, r); !g.Moved(err) {
			return ts, err
		}
	}
	method := methodCommit
	if len(r.References) > 0 {
		method = methodCommitReferring
	} else if r.Basis != nil {
		method = methodCommitOn
	}
	err = g.Call(ctx, once(method), func(w *wire.Writer) {
		if len(r.References) > 0 {
			writeLocators(w, r.References)
			w.Bool(r.Basis != nil)
		}
		if r.Basis != nil {
			WriteBasis(w, r.Basis)
		}
		writeWrite(w, &r.Write)
	}, func(r *wire.Reader) { ts = ReadTimestamp(r) })
	return ts, err
}

func commit(ctx context.Context, g *replica.Group, r replica.CommitRequest) (schema.Timestamp, error) {
	ts, err := g.Committer().Commit(ctx, r)
	if err == nil && r.LockTerm != 0 {
		g.Locks().Unlock(r.Txn, 0)
	}
	return ts, err
}

// Prepare prepares the transaction's writes in this group. After any error they may be prepared all
// the same, so the caller must abort the transaction at its anchor.
//
// hasAllLocks says that the prepare record has taken over all the transaction's locks in the group.
// They then outlast the leader's term, and need neither Holds nor Unlock.
func (g *Group) Prepare(ctx context.Context, r replica.PrepareRequest) (hasAllLocks bool, err error) {
	if local := g.Local(); local != nil {
		if hasAllLocks, err = prepare(ctx, local, r); !g.repeat(ctx, err) {
			return hasAllLocks, err
		}
	}
	err = g.Call(ctx, repeatable(methodPrepare), func(w *wire.Writer) {
		writeWrite(w, &r.Write)
		w.Uint(uint64(r.Anchor))
		wire.WriteList(w, r.Participants, func(id schema.GroupID) { w.Uint(uint64(id)) })
		if r.IsScheduled { // earlier releases refuse this field
			w.Bool(true)
		}
	}, func(r *wire.Reader) { hasAllLocks = r.HasMore() && r.Bool() }) // earlier releases answer nothing
	return hasAllLocks, err
}

func prepare(ctx context.Context, g *replica.Group, r replica.PrepareRequest) (hasAllLocks bool, err error) {
	err = g.Committer().Prepare(ctx, r)
	return err == nil && g.Locks().UnlockIfTakenOver(r.Txn, r.LockTerm), err
}

// Decide commits or aborts a transaction whose anchor is this group.
func (g *Group) Decide(ctx context.Context, txn replica.TxnID, attempt schema.Timestamp, commit bool) (replica.Outcome, error) {
	return g.DecideWith(ctx, replica.DecideRequest{Txn: txn, AttemptTS: attempt, Commit: commit})
}

// DecideWith is Decide with all its arguments. It is not repeated after an unknown outcome: the
// refusal of a second attempt would not rule out that the first one arrives later.
func (g *Group) DecideWith(ctx context.Context, r replica.DecideRequest) (o replica.Outcome, err error) {
	if local := g.Local(); local != nil {
		if o, err = local.Committer().DecideWith(ctx, r); !g.Moved(err) {
			return o, err
		}
	}
	method := methodDecide
	if r.Validate != nil {
		method = methodDecideValidated
		g.router.deciding.Store(r.Txn, &r)
		defer g.router.deciding.Delete(r.Txn)
	}
	err = g.Call(ctx, once(method),
		func(w *wire.Writer) { writeDecide(w, &r) },
		func(r *wire.Reader) { o = readOutcome(r) })
	return o, err
}

// Resolve carries out the outcome of a transaction in this group.
func (g *Group) Resolve(ctx context.Context, txn replica.TxnID, o replica.Outcome) error {
	if local := g.Local(); local != nil {
		if err := local.Committer().Resolve(ctx, txn, o); !g.repeat(ctx, err) {
			return err
		}
	}
	return g.Call(ctx, repeatable(methodResolve), func(w *wire.Writer) {
		w.Raw(txn[:])
		writeOutcome(w, o)
	}, nil)
}

// Status returns what this group, as the anchor, knows of a transaction.
func (g *Group) Status(ctx context.Context, txn replica.TxnID, attempt schema.Timestamp) (s replica.Status, ts schema.Timestamp, err error) {
	if local := g.Local(); local != nil {
		if s, ts, err = local.Committer().Status(ctx, txn, attempt); !g.Moved(err) {
			return s, ts, err
		}
	}
	err = g.Call(ctx, Reading(methodStatus), func(w *wire.Writer) {
		w.Raw(txn[:])
		w.Uint(uint64(attempt))
	}, func(r *wire.Reader) {
		s, ts = replica.Status(r.UintMax(uint64(replica.StatusAborted))), ReadTimestamp(r)
	})
	return s, ts, err
}

// Forget tells the anchor that all groups have resolved a transaction. If the call is lost, the
// anchor finds out by itself.
func (g *Group) Forget(ctx context.Context, txn replica.TxnID) {
	if local := g.Local(); local != nil {
		local.Committer().Forget(txn)
		return
	}
	_ = g.Call(ctx, once(methodForget), func(w *wire.Writer) { w.Raw(txn[:]) }, nil)
}

// Stage stores a chunk of the transaction's writes.
func (g *Group) Stage(ctx context.Context, txn replica.TxnID, chunk uint32, ws []byte) error {
	if local := g.Local(); local != nil {
		if err := local.Stage(ctx, txn, chunk, ws); !g.Moved(err) {
			return err
		}
	}
	return g.Call(ctx, once(methodStage), func(w *wire.Writer) {
		w.Raw(txn[:])
		w.Uint(uint64(chunk))
		w.Bytes(ws)
	}, nil)
}

// Chunk returns a chunk that Stage has stored.
func (g *Group) Chunk(ctx context.Context, txn replica.TxnID, chunk uint32) (ws []byte, err error) {
	if local := g.Local(); local != nil {
		if ws, err = local.Chunk(ctx, txn, chunk); !g.Moved(err) {
			return ws, err
		}
	}
	err = g.Call(ctx, Reading(methodChunk), func(w *wire.Writer) {
		w.Raw(txn[:])
		w.Uint(uint64(chunk))
	}, func(r *wire.Reader) { ws = r.Rest() })
	return ws, err
}

// Reservation asks for room in a shard. Reserve sets Rows to the number granted.
type Reservation struct {
	Shard schema.ShardID
	Rows  int64
}

// Reserve claims room for rows in several shards. A repeated call claims too much, which is
// released when the transaction ends.
func (g *Group) Reserve(ctx context.Context, txn replica.TxnID, wanted []Reservation) error {
	if local := g.Local(); local != nil {
		if err := reserve(local, txn, wanted); !g.Moved(err) {
			return err
		}
	}
	return g.Call(ctx, repeatable(methodReserve), func(w *wire.Writer) {
		w.Raw(txn[:])
		w.Len(len(wanted))
		for _, x := range wanted {
			WriteShardID(w, x.Shard)
			w.Int(x.Rows)
		}
	}, func(r *wire.Reader) {
		for i := range wanted {
			wanted[i].Rows = r.Int()
		}
	})
}

func reserve(g *replica.Group, txn replica.TxnID, wanted []Reservation) error {
	for i, x := range wanted {
		granted, err := g.Reserve(txn, x.Shard, x.Rows)
		if err != nil {
			return err
		}
		wanted[i].Rows = granted
	}
	return nil
}

// Lock locks keys for a transaction. After an error the term may be 0 although some keys are locked.
func (g *Group) Lock(ctx context.Context, r *replica.LockRequest, dst []replica.Locked) (got []replica.Locked, term uint64, err error) {
	if local := g.Local(); local != nil {
		if got, term, err = local.Locks().Lock(ctx, r, dst); !g.Moved(err) {
			return got, term, err
		}
	}
	got, term = dst, 0
	err = g.Call(ctx, repeatable(methodLock), func(w *wire.Writer) { WriteLock(w, r) }, func(r *wire.Reader) {
		got, term = ReadLocked(r, dst)
	})
	return got, term, err
}

// Unlock releases what a transaction has locked at a level of at least from.
func (g *Group) Unlock(ctx context.Context, txn replica.TxnID, from uint32) error {
	if local := g.Local(); local != nil {
		local.Locks().Unlock(txn, from)
		return nil
	}
	return g.Call(ctx, once(methodUnlock), func(w *wire.Writer) {
		w.Raw(txn[:])
		w.Uint(uint64(from))
	}, nil)
}

// UnlockKeys releases the keys of a request that Lock has granted.
func (g *Group) UnlockKeys(ctx context.Context, r *replica.LockRequest) error {
	if local := g.Local(); local != nil {
		return local.Locks().UnlockKeys(r)
	}
	return g.Call(ctx, once(methodUnlockKeys), func(w *wire.Writer) { WriteLock(w, r) }, nil)
}

// Holds returns nil if the group's term had not ended when the call began, so that locks of that
// term were still valid. Otherwise it returns replica.ErrLocksLost.
func (g *Group) Holds(ctx context.Context, term uint64) error {
	if local := g.Local(); local != nil {
		return holds(ctx, local, term)
	}
	return g.Call(ctx, Reading(methodConfirm), func(w *wire.Writer) { w.Uint(term) }, nil)
}

func holds(ctx context.Context, g *replica.Group, term uint64) error {
	err := g.Confirm(ctx, term)
	if errors.Is(err, replica.ErrNotLeader) {
		return replica.ErrLocksLost
	}
	return err
}

// OpenShards makes shards take writes.
func (g *Group) OpenShards(ctx context.Context, shards []replica.ShardOpen, rev int64) error {
	if local := g.Local(); local != nil {
		if err := local.OpenShards(ctx, shards, rev); !g.repeat(ctx, err) {
			return err
		}
	}
	return g.Call(ctx, repeatable(methodOpenShards), func(w *wire.Writer) {
		w.Int(rev)
		wire.WriteList(w, shards, func(s replica.ShardOpen) {
			WriteShardID(w, s.ID)
			w.Int(s.MaxRows)
		})
	}, nil)
}

// TableBarrier returns when the leader has applied every commit to a storage at or below ts.
func (g *Group) TableBarrier(ctx context.Context, ts schema.Timestamp, storage schema.TableID) error {
	if local := g.Local(); local != nil {
		if _, err := local.TableBarrier(ctx, ts, storage); !g.Moved(err) {
			return err
		}
	}
	return g.Call(ctx, Reading(methodTableBarrier), func(w *wire.Writer) {
		w.Uint(uint64(ts))
		w.Uint(uint64(storage))
	}, nil)
}

// LastCommit returns the timestamp of the newest commit that the leader has applied to a storage.
func (g *Group) LastCommit(ctx context.Context, storage schema.TableID) (ts schema.Timestamp, err error) {
	err = g.Call(ctx, Reading(methodLastCommit),
		func(w *wire.Writer) { w.Uint(uint64(storage)) },
		func(r *wire.Reader) { ts = ReadTimestamp(r) })
	return ts, err
}
