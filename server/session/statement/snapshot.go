package statement

import (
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
	// described is the last snapshot that DescribeSnapshot was given, and description its result.
	described   txn.StatementSnapshot
	description vector.Datum
}

// TransactionID is syscat.Session's. The ID is made from a timestamp of the oracle, so it is unique in the
// cluster and above all IDs that were assigned before, whatever the nodes' clocks say.
func (r *Runner) TransactionID(ctx context.Context) (id uint64, err error) {
	if r.isWorker && r.visit.guest.IsLent() {
		if r.tx.lentXID == 0 {
			return 0, r.NeedOrigin() // only that node can list it until the transaction ends
		}
		return r.tx.lentXID, nil
	}
	r.xids.mu.Lock()
	defer r.xids.mu.Unlock()
	if r.xids.xid == nil {
		if r.xids.xid, err = r.Engine.DB.NewXID(ctx); err != nil {
			return 0, err
		}
		// The ID is late for the snapshots that have met the transaction's earlier writes.
		if r.xids.isInFirstWrite && r.xids.placeholder.ReleaseUnseen() {
			r.xids.placeholder, r.xids.isInFirstWrite = nil, false
		}
	}
	return r.xids.xid.ID(), nil
}

// noteWriter makes pg_current_snapshot list the transaction if a plan writes. It precedes the plan's calls of nextval.
func (r *Runner) noteWriter(writes bool) {
	r.xids.mu.Lock()
	defer r.xids.mu.Unlock()
	if r.xids.isInFirstWrite = writes && r.xids.xid == nil && r.xids.placeholder == nil; r.xids.isInFirstWrite {
		r.xids.placeholder = r.Engine.DB.NewPlaceholder()
	}
}

// forgetIdleWriter follows a client's statement that might have written. If the transaction has still neither written nor
// taken a value of a sequence, it must not hold xmin back: a worker may stay in it for long after an empty poll.
func (r *Runner) forgetIdleWriter() {
	if r.tx.alone || r.tx.usesSequence || r.tx.catalog != nil || r.tx.txn == nil || r.tx.txn.HasWrites() {
		return
	}
	r.xids.mu.Lock()
	defer r.xids.mu.Unlock()
	if r.xids.placeholder != nil {
		r.xids.placeholder.Release()
		r.xids.placeholder, r.xids.isInFirstWrite = nil, false
	}
}

// AssignedTransactionID is syscat.Session's.
func (r *Runner) AssignedTransactionID() uint64 {
	r.xids.mu.Lock()
	defer r.xids.mu.Unlock()
	if r.xids.xid == nil {
		return r.tx.lentXID
	}
	return r.xids.xid.ID()
}

// handOverXID makes the transaction's ID end together with t, or at once if t is nil.
func (r *Runner) handOverXID(t *txn.Txn) {
	r.xids.mu.Lock()
	defer r.xids.mu.Unlock()
	for _, xid := range [...]*txn.XID{r.xids.xid, r.xids.placeholder} {
		switch {
		case xid == nil:
		case t == nil:
			xid.Release()
		default:
			t.Carry(xid)
		}
	}
	r.xids.xid, r.xids.placeholder, r.xids.isInFirstWrite = nil, nil, false
}

// DescribeSnapshot is syscat.Session's. It asks the other nodes only once for each snapshot.
func (r *Runner) DescribeSnapshot(ctx context.Context, snapshot txn.StatementSnapshot) (vector.Datum, error) {
	if snapshot == (txn.StatementSnapshot{}) {
		return vector.NullDatum, sqlerr.NotSupported("pg_current_snapshot() in this kind of statement")
	}
	own := r.AssignedTransactionID()
	r.xids.mu.Lock()
	defer r.xids.mu.Unlock()
	if r.xids.described == snapshot {
		return r.xids.description, nil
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
	r.xids.described, r.xids.description = snapshot, result.Datum()
	return r.xids.description, nil
}

// ExportSnapshot is syscat.Session's.
func (r *Runner) ExportSnapshot() (string, error) {
	switch {
	case r.tx.txn == nil || r.tx.txn.ReadTS() == 0:
		return "", sqlerr.NotSupported("pg_export_snapshot() in this kind of statement")
	case !r.tx.asOf.IsZero():
		return "", sqlerr.NotSupported("pg_export_snapshot() with AS OF SYSTEM TIME")
	case len(r.tx.points) > 0:
		return "", sqlerr.New(sqlerr.ActiveSQLTransaction, "cannot export a snapshot from a subtransaction")
	}
	name, err := r.Engine.ExportSnapshot(r.tx.txn, r.expiryTime())
	if errors.Is(err, txn.ErrTooManyExports) {
		err = sqlerr.New(sqlerr.ProgramLimitExceeded, "a transaction can export at most %d snapshots", txn.MaxExports)
	}
	return name, err
}

// ReleaseSnapshot is syscat.Session's. It acts only for a client's query that reads no table and is alone in its transaction.
func (r *Runner) ReleaseSnapshot() {
	p := r.tx.frame.clientPlan
	if p == nil || p.Plan == nil || p.Writes || p.Calls || p.Routines || p.Procedure != nil || r.HasOtherStatements() {
		return
	}
	// In a pipeline, further statements may follow unannounced. They must not depend on this snapshot.
	if r.tx.txn != nil && r.tx.txn.Snapshot() == 0 && countScans(p.Plan) == 0 {
		r.tx.txn.HoldOnly()
	}
}

// ExportSnapshot exports the snapshot of a transaction. Its importers judge by expiry whether a row has expired,
// however late they begin. That time is the last part of the name.
func (e *Engine) ExportSnapshot(t *txn.Txn, expiry time.Time) (string, error) {
	name, err := t.ExportSnapshot()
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
func (r *Runner) importSnapshot(ctx context.Context, name string) error {
	switch {
	case r.tx.ran > 0 || len(r.tx.points) > 0 || !r.tx.asOf.IsZero():
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "SET TRANSACTION SNAPSHOT must be called before any query")
	case !r.KeepsSnapshot():
		return sqlerr.New(sqlerr.FeatureNotSupported, "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ")
	}
	snapshot, expiry := cutExpiry(name)
	err := r.Txn().ImportSnapshot(ctx, snapshot)
	if errors.Is(err, txn.ErrNoSnapshot) {
		return sqlerr.New(sqlerr.InvalidParameterValue, "invalid snapshot identifier: \"%s\"", name)
	}
	// The transaction has its snapshot now, so its isolation level can no longer change.
	r.tx.ran++
	r.tx.expiry = expiry
	return r.Translate(err)
}
