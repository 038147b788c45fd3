package route

import (
	"errors"
	"math"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Errors returns the errors of groups that keep their identity between nodes.
func Errors() wire.Errors {
	return wire.Errors{
		Sentinels: []error{
			replica.ErrNotLeader, replica.ErrUnknown, replica.ErrExpired, replica.ErrConflict, replica.ErrLocked,
			replica.ErrLockTimeout, replica.ErrTooManyLocks, replica.ErrLocksLost, replica.ErrDuplicateKey, replica.ErrAborted,
			replica.ErrTxnUnknown, replica.ErrShardFull, replica.ErrShardNotOpen, replica.ErrSchemaChanged, replica.ErrTooLarge,
			replica.ErrTooOld, replica.ErrClosed, store.ErrReplaced,
		},
		Details: []wire.Detail{
			wire.DetailOf(
				func(w *wire.Writer, e *replica.ConflictError) { writeKey(w, e.Shard, e.Key, e.Index) },
				func(r *wire.Reader) *replica.ConflictError {
					return &replica.ConflictError{Shard: ReadShardID(r), Key: r.Bytes(), Index: r.Bool()}
				}),
			wire.DetailOf(
				func(w *wire.Writer, e *replica.DuplicateKeyError) { writeKey(w, e.Shard, e.Key, e.Index) },
				func(r *wire.Reader) *replica.DuplicateKeyError {
					return &replica.DuplicateKeyError{Shard: ReadShardID(r), Key: r.Bytes(), Index: r.Bool()}
				}),
			wire.DetailOf(
				func(w *wire.Writer, e *replica.DeadlockError) {
					wire.WriteList(w, e.Circle, func(s replica.SessionID) { w.Uint(uint64(s)) })
				},
				func(r *wire.Reader) *replica.DeadlockError {
					cycle := wire.ReadList(r, func() replica.SessionID { return replica.SessionID(r.Uint()) })
					if len(cycle) == 0 {
						r.Fail("empty cycle")
					}
					return &replica.DeadlockError{Circle: cycle}
				}),
		},
	}
}

// Misrouted reports whether a request failed because the node that got it, or should have got it,
// does not lead the group. Another node may be able to serve it.
func Misrouted(err error) bool {
	return errors.Is(err, replica.ErrNotLeader) || errors.Is(err, replica.ErrClosed) || errors.Is(err, store.ErrReplaced) ||
		errors.Is(err, wire.ErrUnreachable)
}

func writeKey(w *wire.Writer, shard schema.ShardID, key []byte, index bool) {
	WriteShardID(w, shard)
	w.Bytes(key)
	w.Bool(index)
}

// WriteShardID appends the id of a shard.
func WriteShardID(w *wire.Writer, id schema.ShardID) {
	w.Uint(uint64(id.Table))
	w.Int(id.Start)
	w.Uint(uint64(id.PackedPartition()))
	w.Uint(uint64(id.Sequence))
}

// ReadShardID reads what WriteShardID wrote.
func ReadShardID(r *wire.Reader) schema.ShardID {
	id := schema.ShardID{Table: ReadTableID(r), Start: r.Int()}
	id.Partition, id.Tier = schema.UnpackPartition(uint16(r.UintMax(math.MaxUint16)))
	id.Sequence = uint16(r.UintMax(math.MaxUint16))
	return id
}

// WriteShardIDs appends a list of shards.
func WriteShardIDs(w *wire.Writer, ids []schema.ShardID) {
	wire.WriteList(w, ids, func(id schema.ShardID) { WriteShardID(w, id) })
}

// ReadShardIDs reads what WriteShardIDs wrote.
func ReadShardIDs(r *wire.Reader) []schema.ShardID {
	return wire.ReadList(r, func() schema.ShardID { return ReadShardID(r) })
}

// ReadTableID reads the id of a table, storage or index.
func ReadTableID(r *wire.Reader) schema.TableID { return schema.TableID(readUint32(r)) }

// ReadGroupID reads the id of a group.
func ReadGroupID(r *wire.Reader) schema.GroupID { return schema.GroupID(readUint32(r)) }

// ReadTimestamp reads a timestamp.
func ReadTimestamp(r *wire.Reader) schema.Timestamp { return schema.Timestamp(r.Uint()) }

// ReadTxnID reads the id of a transaction, which is written raw.
func ReadTxnID(r *wire.Reader) (id replica.TxnID) {
	copy(id[:], r.Raw(len(id)))
	return id
}

// WriteTable appends the descriptor of a table.
func WriteTable(w *wire.Writer, t *schema.Table) { w.Bytes(schema.AppendTable(nil, t)) }

// ReadTable reads what WriteTable wrote. It returns nil after an error.
func ReadTable(r *wire.Reader) *schema.Table {
	t, err := schema.DecodeTable(r.Bytes())
	if err != nil {
		r.Fail(err.Error())
		return nil
	}
	return t
}

func readUint32(r *wire.Reader) uint32 { return uint32(r.UintMax(math.MaxUint32)) }

func writeOutcome(w *wire.Writer, o replica.Outcome) {
	w.Bool(o.Committed)
	w.Uint(uint64(o.TS))
}

func readOutcome(r *wire.Reader) replica.Outcome {
	return replica.Outcome{Committed: r.Bool(), TS: ReadTimestamp(r)}
}

func writeWrite(w *wire.Writer, x *replica.Write) {
	w.Raw(x.Txn[:])
	w.Uint(uint64(x.ReadTS))
	w.Uint(uint64(x.AttemptTS))
	w.Uint(x.LockTerm)
	w.Uint(uint64(x.Session))
	w.Int(int64(x.LockTimeout))
	w.Bool(x.Again)
	w.Uint(uint64(x.Staged))
	w.Bytes(x.WriteSet)
	wire.WriteList(w, x.Tables, func(t replica.TableVersion) {
		w.Uint(uint64(t.Table))
		w.Uint(uint64(t.Version))
	})
}

func readWrite(r *wire.Reader) replica.Write {
	return replica.Write{
		Txn: ReadTxnID(r), ReadTS: ReadTimestamp(r), AttemptTS: ReadTimestamp(r), LockTerm: r.Uint(),
		Session: replica.SessionID(r.Uint()), LockTimeout: time.Duration(r.Int()), Again: r.Bool(),
		Staged: readUint32(r), WriteSet: r.Bytes(),
		Tables: wire.ReadList(r, func() replica.TableVersion {
			return replica.TableVersion{Table: ReadTableID(r), Version: readUint32(r)}
		}),
	}
}

// WriteBasis encodes the metadata of a provisional statement.
func WriteBasis(w *wire.Writer, b *replica.Basis) {
	w.Int(b.Definitions)
	w.Int(b.ShardsAt)
	wire.WriteList(w, b.Storages, func(id schema.TableID) { w.Uint(uint64(id)) })
}

// ReadBasis decodes the result of WriteBasis.
func ReadBasis(r *wire.Reader) *replica.Basis {
	return &replica.Basis{Definitions: r.Int(), ShardsAt: r.Int(), Storages: wire.ReadList(r, func() schema.TableID { return ReadTableID(r) })}
}

// These stand for replica.SkipLocked in a request whose Limit or Peek follows. Other requests are encoded
// without them. Peek needs cluster.LevelLockedRows.
const (
	skipLockedWithLimit = replica.NoWait + 1 + iota
	skipLockedWithPeek
)

// WriteLock appends a request for locks, which must end its message.
func WriteLock(w *wire.Writer, x *replica.LockRequest) {
	w.Raw(x.Txn[:])
	w.Uint(uint64(x.Session))
	w.Uint(uint64(x.Strength))
	switch {
	case x.Limit > 0:
		w.Uint(uint64(skipLockedWithLimit))
		w.Len(x.Limit)
	case len(x.Peek) > 0:
		w.Uint(uint64(skipLockedWithPeek))
		w.Bytes(x.Peek)
	default:
		w.Uint(uint64(x.Wait))
	}
	w.Int(int64(x.Timeout))
	w.Uint(uint64(x.Level))
	w.Bool(x.Apart)
	w.Bool(x.Brief)
	w.Bytes(x.Keys)
	WriteLockPurpose(w, x.Purpose, x.DeadlockTimeout)
}

// WriteLockPurpose ends a request for locks. It writes nothing for the zero values, which are the only ones
// below cluster.LevelLockPurposes.
func WriteLockPurpose(w *wire.Writer, p rowlock.Purpose, deadlockTimeout time.Duration) {
	if p != rowlock.ToHold || deadlockTimeout != 0 {
		w.Uint(uint64(p))
		w.Int(int64(deadlockTimeout))
	}
}

// ReadLockPurpose reads what WriteLockPurpose has written.
func ReadLockPurpose(r *wire.Reader) (p rowlock.Purpose, deadlockTimeout time.Duration) {
	if !r.HasMore() {
		return rowlock.ToHold, 0
	}
	return rowlock.Purpose(r.UintMax(uint64(rowlock.ToWatch))), time.Duration(r.Int())
}

// WriteLocked appends the answer to a request for locks.
func WriteLocked(w *wire.Writer, got []replica.Locked, term uint64) {
	w.Uint(term)
	wire.WriteList(w, got, func(l replica.Locked) { w.Uint(uint64(l)) })
}

// ReadLocked reads what WriteLocked has written, and appends the outcomes to dst.
func ReadLocked(r *wire.Reader, dst []replica.Locked) (got []replica.Locked, term uint64) {
	term = r.Uint()
	for range r.Len() {
		dst = append(dst, replica.Locked(r.UintMax(uint64(replica.Free))))
	}
	return dst, term
}

// ReadLock reads what WriteLock has written.
func ReadLock(r *wire.Reader) *replica.LockRequest {
	x := &replica.LockRequest{
		Txn: ReadTxnID(r), Session: replica.SessionID(r.Uint()),
		Strength: replica.Strength(r.UintMax(uint64(replica.Update))), Wait: replica.Wait(r.UintMax(uint64(skipLockedWithPeek))),
	}
	if x.Wait == skipLockedWithLimit {
		x.Wait, x.Limit = replica.SkipLocked, int(r.UintMax(replica.MaxInline))
	}
	if x.Wait == skipLockedWithPeek {
		x.Wait, x.Peek = replica.SkipLocked, r.Bytes()
	}
	x.Timeout, x.Level, x.Apart, x.Brief, x.Keys = time.Duration(r.Int()), readUint32(r), r.Bool(), r.Bool(), r.Bytes()
	x.Purpose, x.DeadlockTimeout = ReadLockPurpose(r)
	return x
}

func writeDecide(w *wire.Writer, x *replica.DecideRequest) {
	w.Raw(x.Txn[:])
	w.Uint(uint64(x.AttemptTS))
	w.Bool(x.Commit)
	w.Bool(x.Doubted)
	wire.WriteList(w, x.Held, func(h replica.HeldLocks) {
		w.Uint(uint64(h.Group))
		w.Uint(h.Term)
	})
	if x.Booked != 0 { // earlier releases refuse this field
		w.Uint(uint64(x.Booked))
	}
}

func readDecide(r *wire.Reader) replica.DecideRequest {
	x := replica.DecideRequest{
		Txn: ReadTxnID(r), AttemptTS: ReadTimestamp(r), Commit: r.Bool(), Doubted: r.Bool(),
		Held: wire.ReadList(r, func() replica.HeldLocks { return replica.HeldLocks{Group: ReadGroupID(r), Term: r.Uint()} }),
	}
	if r.HasMore() {
		x.Booked = ReadTimestamp(r)
	}
	return x
}
