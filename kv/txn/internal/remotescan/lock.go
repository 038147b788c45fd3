package remotescan

import (
	"context"
	"math"
	"time"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// lockRowMethod may be repeated, because locking a row twice does no harm. It does not only read, so its
// request brings a witness of its own, which only its read barrier uses.
var lockRowMethod = route.Method{Name: "site.lock-row", Repeatable: true, Errors: Errors}

// RowLock asks for the lock and the newest version of a row. The transaction holds the lock of the table.
type RowLock struct {
	Txn replica.TxnID
	// Rev is the revision of the metadata that the site must have reached.
	Rev     int64
	Locator []byte
	// The rest is as in replica.LockRequest.
	Session         replica.SessionID
	Strength        replica.Strength
	Timeout         time.Duration
	Level           uint32
	Purpose         rowlock.Purpose
	DeadlockTimeout time.Duration
}

// LockedRow is the answer to a RowLock.
type LockedRow struct {
	// Term is that of the lock. It is 0 if nothing was locked, because there was no row.
	Term uint64
	// Value is the newest version for as long as the lock lasts, and TS its commit timestamp. Value is
	// empty if the row has gone during the wait for its lock.
	TS    schema.Timestamp
	Value []byte
}

// LockRow locks a row at its leader if it exists, and reads it. It needs no read timestamp.
// The row may be locked even after an error.
func (e *Env) LockRow(ctx context.Context, g *route.Group, l *RowLock) (row LockedRow, err error) {
	err = g.Call(ctx, lockRowMethod, func(w *wire.Writer) {
		g.WriteTarget(w)
		w.Raw(l.Txn[:])
		w.Int(l.Rev)
		wire.WriteList(w, [][]byte{l.Locator}, w.Bytes)
		w.Uint(uint64(l.Session))
		w.Uint(uint64(l.Strength))
		w.Int(int64(l.Timeout))
		w.Uint(uint64(l.Level))
		route.WriteLockPurpose(w, l.Purpose, l.DeadlockTimeout)
	}, func(r *wire.Reader) {
		row = LockedRow{Term: r.Uint(), TS: route.ReadTimestamp(r), Value: r.Bytes()}
	})
	return row, txnerr.FromGroup(err)
}

func (e *Env) serveLockRow(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) (err error) {
	defer e.SurvivePanic(&err)
	id, witness := route.ReadTarget(in)
	l := RowLock{Txn: route.ReadTxnID(in), Rev: in.Int()}
	list := readStoreKeys(in, g.ID())
	l.Session, l.Strength = replica.SessionID(in.Uint()), replica.Strength(in.UintMax(uint64(replica.Update)))
	l.Timeout, l.Level = time.Duration(in.Int()), uint32(in.UintMax(math.MaxUint32))
	l.Purpose, l.DeadlockTimeout = route.ReadLockPurpose(in)
	if err := in.Done(); err != nil {
		return err
	}
	if len(list) != 1 || !localscan.IsRowKey(list[0]) {
		return wire.ErrCorrupt
	}
	l.Locator = list[0]
	point := read.Point{
		Txn: l.Txn, At: mvcc.MaxTimestamp, Present: mvcc.MaxTimestamp, Rev: l.Rev, Storage: localscan.ShardOfKey(l.Locator).Table, Locked: true,
	}
	// The barrier proves that this leader has every commit that was acknowledged before the request left.
	mark := e.Local.Data.Mark()
	if err := e.barrierFor(replica.WithWitness(ctx, id, witness), g, &point, list); err != nil {
		return err
	}
	row, err := e.LockLocalRow(ctx, g, &l)
	if err != nil {
		return err
	}
	out.Uint(row.Term)
	out.Uint(uint64(row.TS))
	out.Bytes(row.Value)
	return e.Node.VerifyGroup(ctx, point, mark, g)
}

// LockLocalRow is LockRow for a leader on this node. It passes no read barrier, so it may miss a new row.
func (e *Env) LockLocalRow(ctx context.Context, g *replica.Group, l *RowLock) (LockedRow, error) {
	// A statement that finds no row must neither wait for an insert of its key nor hold one up.
	if before, err := e.newestRow(l.Locator); len(before.Value) == 0 || err != nil {
		return LockedRow{}, err
	}
	var key mvcc.WriteSet
	key.Begin(localscan.ShardOfKey(l.Locator), 0)
	key.Add(mvcc.Retract, mvcc.None, l.Locator[keys.RowOffset:], nil) // this kind is only locked, and not looked up
	request := replica.LockRequest{
		Txn: l.Txn, Session: l.Session, Strength: l.Strength, Purpose: l.Purpose, Timeout: l.Timeout, DeadlockTimeout: l.DeadlockTimeout,
		Level: l.Level, Keys: key.Bytes(),
	}
	_, term, err := g.Locks().Lock(ctx, &request, nil)
	if err != nil {
		return LockedRow{}, err
	}
	v, err := e.newestRow(l.Locator)
	return LockedRow{Term: term, TS: v.TS, Value: v.Value}, err
}

// newestRow returns the newest version of a row. Its value is empty for a forwarding entry too.
func (e *Env) newestRow(locator []byte) (mvcc.Version, error) {
	v, err := e.Local.Get(locator, mvcc.MaxTimestamp)
	if len(v.Value) > 0 && mvcc.IsStub(v.Value) {
		v.Value = nil
	}
	return v, err
}
