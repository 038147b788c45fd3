package statement

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// This file has the transaction's ID, and the ways in which a client sees and shares snapshots.

// xidState is what the workers of a statement share about transaction IDs.
type xidState struct {
	mu  sync.Mutex
	xid *txn.XID // nil until the transaction asks for one
	// placeholder lists a transaction that has written without an ID. isInFirstWrite is set until the next plan opens.
	placeholder    *txn.XID
	isInFirstWrite bool
	// listedAs is the number under which the origin lists a worker's transaction, or 0. It outlasts a retry.
	listedAs uint64
	// described is the last snapshot that DescribeSnapshot was given, and description its result.
	described   txn.StatementSnapshot
	description vector.Datum
}

// TransactionID implements syscat.Session. The ID is made from a timestamp of the oracle. It is
// therefore unique in the cluster and above all IDs that were assigned before, whatever the nodes'
// clocks say.
func (tx *Transaction) TransactionID(ctx context.Context) (id uint64, err error) {
	r := tx.runner
	if r.Worker.isWorker && r.Worker.visit.guest.IsLent() {
		if tx.lentXID == 0 {
			return 0, r.Worker.NeedOrigin() // only that node can list it until the transaction ends
		}
		return tx.lentXID, nil
	}
	tx.xids.mu.Lock()
	defer tx.xids.mu.Unlock()
	if tx.xids.xid == nil {
		if tx.xids.xid, err = r.Engine.DB.NewXID(ctx); err != nil {
			return 0, err
		}
		// The ID is late for the snapshots that have met the transaction's earlier writes.
		if tx.xids.isInFirstWrite && tx.xids.placeholder.ReleaseUnseen() {
			tx.xids.placeholder, tx.xids.isInFirstWrite = nil, false
		}
	}
	return tx.xids.xid.ID(), nil
}

// noteWriter makes pg_current_snapshot list the transaction if a plan writes. It precedes the plan's calls of nextval.
func (tx *Transaction) noteWriter(writes bool) {
	tx.xids.mu.Lock()
	defer tx.xids.mu.Unlock()
	if tx.xids.isInFirstWrite = writes && tx.xids.xid == nil && tx.xids.placeholder == nil; tx.xids.isInFirstWrite {
		tx.xids.placeholder = tx.runner.Engine.DB.NewPlaceholder(tx.xids.listedAs)
	}
}

// listedNumber returns the number under which snapshots list the transaction, or 0.
func (tx *Transaction) listedNumber() uint64 {
	tx.xids.mu.Lock()
	defer tx.xids.mu.Unlock()
	if x := cmp.Or(tx.xids.xid, tx.xids.placeholder); x != nil {
		return x.ID()
	}
	return 0
}

// forgetIdleWriter runs after each statement of the client. It releases the transaction's placeholder
// if the transaction has neither written nor taken a value of a sequence. A worker may stay in such a
// transaction for long after an empty poll, and must not hold xmin back.
func (tx *Transaction) forgetIdleWriter() {
	// An autocommit statement ends its transaction anyway. DDL counts as a write.
	if tx.alone || tx.usesSequence || tx.catalog != nil && !tx.catalog.Idle() || tx.txn == nil || tx.txn.HasWrites() {
		return
	}
	tx.xids.mu.Lock()
	defer tx.xids.mu.Unlock()
	if tx.xids.placeholder != nil {
		tx.xids.placeholder.Release()
		tx.xids.placeholder, tx.xids.isInFirstWrite = nil, false
	}
}

// AssignedTransactionID implements syscat.Session.
func (tx *Transaction) AssignedTransactionID() uint64 {
	tx.xids.mu.Lock()
	defer tx.xids.mu.Unlock()
	if tx.xids.xid == nil {
		return tx.lentXID
	}
	return tx.xids.xid.ID()
}

// handOverXID makes the transaction's ID end together with t, or at once if t is nil.
func (tx *Transaction) handOverXID(t *txn.Txn) {
	tx.xids.mu.Lock()
	defer tx.xids.mu.Unlock()
	for _, xid := range [...]*txn.XID{tx.xids.xid, tx.xids.placeholder} {
		switch {
		case xid == nil:
		case t == nil:
			xid.Release()
		default:
			t.Committer.Carry(xid)
		}
	}
	tx.xids.xid, tx.xids.placeholder, tx.xids.isInFirstWrite = nil, nil, false
}

// DescribeSnapshot implements syscat.Session. It asks the other nodes only once for each snapshot.
func (tx *Transaction) DescribeSnapshot(ctx context.Context, snapshot txn.StatementSnapshot) (vector.Datum, error) {
	if snapshot == (txn.StatementSnapshot{}) {
		return vector.NullDatum, sqlerr.NotSupported("pg_current_snapshot() in this kind of statement")
	}
	own := tx.AssignedTransactionID()
	tx.xids.mu.Lock()
	defer tx.xids.mu.Unlock()
	if tx.xids.described == snapshot {
		return tx.xids.description, nil
	}
	running, next, err := snapshot.RunningXIDs(ctx)
	if err != nil {
		return vector.NullDatum, err
	}
	result := value.Snapshot{Xmin: uint64(slices.Min(append(running, next))), Xmax: uint64(next)}
	for _, id := range running {
		if uint64(id) != own { // as in PostgreSQL, the transaction's own ID only holds xmin back
			result.Running = append(result.Running, uint64(id))
		}
	}
	tx.xids.described, tx.xids.description = snapshot, result.Datum()
	return tx.xids.description, nil
}

// ExportSnapshot implements syscat.Session.
func (tx *Transaction) ExportSnapshot() (string, error) {
	switch {
	case tx.txn == nil || tx.txn.Snapshot.ReadTS() == 0:
		return "", sqlerr.NotSupported("pg_export_snapshot() in this kind of statement")
	case !tx.asOf.IsZero():
		return "", sqlerr.NotSupported("pg_export_snapshot() with AS OF SYSTEM TIME")
	case len(tx.points) > 0:
		return "", sqlerr.New(sqlerr.ActiveSQLTransaction, "cannot export a snapshot from a subtransaction")
	}
	name, err := tx.runner.Engine.ExportSnapshot(tx.txn, tx.expiryTime())
	if errors.Is(err, txn.ErrTooManyExports) {
		err = sqlerr.New(sqlerr.ProgramLimitExceeded, "a transaction can export at most %d snapshots", txn.MaxExports)
	}
	return name, err
}

// ReleaseSnapshot implements syscat.Session. It acts only for a client's query that reads no table and
// is alone in its transaction.
func (tx *Transaction) ReleaseSnapshot() {
	p := tx.frame.clientPlan
	if p == nil || p.Plan == nil || p.Writes || p.Calls || p.Routines || p.Procedure != nil || tx.HasOtherStatements() {
		return
	}
	// In a pipeline, further statements may follow unannounced. They must not depend on this snapshot.
	if tx.txn != nil && tx.txn.Snapshot.FixedTS() == 0 && countScans(p.Plan) == 0 {
		tx.txn.Snapshot.HoldOnly()
	}
}

// ExportSnapshot exports the snapshot of a transaction. Its importers use the time expiry to decide
// whether a row has expired, however late they begin. That time is the last part of the name.
func (e *Engine) ExportSnapshot(t *txn.Txn, expiry time.Time) (string, error) {
	name, err := t.Snapshot.Export()
	if err == nil {
		name += "-" + strconv.FormatInt(expiry.UnixMicro(), 10)
	}
	return name, err
}

// cutExpiry divides a result of Engine.ExportSnapshot. The time is zero if the name has none.
func cutExpiry(name string) (snapshot string, expiry time.Time) {
	if strings.Count(name, "-") == 2 {
		last := strings.LastIndexByte(name, '-')
		if micros, err := strconv.ParseInt(name[last+1:], 10, 64); err == nil {
			return name[:last], time.UnixMicro(micros)
		}
	}
	return name, time.Time{}
}

// importSnapshot is SET TRANSACTION SNAPSHOT.
func (tx *Transaction) importSnapshot(ctx context.Context, name string) error {
	switch {
	case tx.ran > 0 || len(tx.points) > 0 || !tx.asOf.IsZero():
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "SET TRANSACTION SNAPSHOT must be called before any query")
	case !tx.KeepsSnapshot():
		return sqlerr.New(sqlerr.FeatureNotSupported, "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ")
	}
	snapshot, expiry := cutExpiry(name)
	err := tx.Txn().Snapshot.Import(ctx, snapshot)
	if errors.Is(err, txn.ErrNoSnapshot) {
		return sqlerr.New(sqlerr.InvalidParameterValue, "invalid snapshot identifier: \"%s\"", name)
	}
	// The transaction has its snapshot now, so its isolation level can no longer change.
	tx.ran++
	tx.expiry = expiry
	return tx.runner.Translate(err)
}
