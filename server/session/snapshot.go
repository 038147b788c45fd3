package session

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// This file has the transaction's ID, and the ways in which a client sees and shares snapshots.

// xidState is what the workers of a statement share about transaction IDs.
type xidState struct {
	mu  sync.Mutex
	xid *txn.XID // nil until the transaction asks for one
	// described is the last snapshot that DescribeSnapshot was given, and description its result.
	described   txn.StatementSnapshot
	description vector.Datum
}

// TransactionID is syscat.Session's. The ID is a timestamp from the oracle, so it is unique in the
// cluster and above all IDs that were assigned before, whatever the nodes' clocks say.
func (s *Session) TransactionID(ctx context.Context) (id uint64, err error) {
	s.xids.mu.Lock()
	defer s.xids.mu.Unlock()
	if s.xids.xid == nil {
		if s.xids.xid, err = s.engine.DB.NewXID(ctx); err != nil {
			return 0, err
		}
	}
	return s.xids.xid.ID(), nil
}

// AssignedTransactionID is syscat.Session's.
func (s *Session) AssignedTransactionID() uint64 {
	s.xids.mu.Lock()
	defer s.xids.mu.Unlock()
	if s.xids.xid == nil {
		return 0
	}
	return s.xids.xid.ID()
}

// handOverXID makes the transaction's ID end together with t, or at once if t is nil.
func (s *Session) handOverXID(t *txn.Txn) {
	s.xids.mu.Lock()
	defer s.xids.mu.Unlock()
	switch xid := s.xids.xid; {
	case xid == nil:
	case t == nil:
		xid.Release()
	default:
		t.Carry(xid)
	}
	s.xids.xid = nil
}

// requireSharedSnapshots refuses a feature that nodes of an earlier release cannot serve.
func (s *Session) requireSharedSnapshots(feature string) error {
	if s.engine.Cluster.View().Level() < cluster.LevelSharedSnapshots {
		return sqlerr.NotSupported("%s before all nodes have been upgraded", feature)
	}
	return nil
}

// DescribeSnapshot is syscat.Session's. It asks the other nodes only once for each snapshot.
func (s *Session) DescribeSnapshot(ctx context.Context, snapshot txn.StatementSnapshot) (vector.Datum, error) {
	if snapshot == (txn.StatementSnapshot{}) {
		return vector.NullDatum, sqlerr.NotSupported("pg_current_snapshot() in this kind of statement")
	}
	if err := s.requireSharedSnapshots("pg_current_snapshot()"); err != nil {
		return vector.NullDatum, err
	}
	own := s.AssignedTransactionID()
	s.xids.mu.Lock()
	defer s.xids.mu.Unlock()
	if s.xids.described == snapshot {
		return s.xids.description, nil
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
	s.xids.described, s.xids.description = snapshot, result.Datum()
	return s.xids.description, nil
}

// runningIDs is pg_snapshot_xip.
func runningIDs(_ *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
	if args[0].Null {
		return nil
	}
	snapshot, err := value.ParseSnapshot(args[0].S)
	for i := 0; i < len(snapshot.Running) && err == nil; i++ {
		err = add([]vector.Datum{value.Xid8Datum(snapshot.Running[i])})
	}
	return err
}

// ExportSnapshot is syscat.Session's.
func (s *Session) ExportSnapshot() (string, error) {
	switch {
	case s.tx.txn == nil || s.tx.txn.ReadTS() == 0:
		return "", sqlerr.NotSupported("pg_export_snapshot() in this kind of statement")
	case !s.tx.asOf.IsZero():
		return "", sqlerr.NotSupported("pg_export_snapshot() with AS OF SYSTEM TIME")
	case len(s.tx.points) > 0:
		return "", sqlerr.New(sqlerr.ActiveSQLTransaction, "cannot export a snapshot from a subtransaction")
	}
	if err := s.requireSharedSnapshots("pg_export_snapshot()"); err != nil {
		return "", err
	}
	name, err := s.tx.txn.ExportSnapshot()
	if errors.Is(err, txn.ErrTooManyExports) {
		err = sqlerr.New(sqlerr.ProgramLimitExceeded, "a transaction can export at most %d snapshots", txn.MaxExports)
	}
	return name, err
}

// importSnapshot is SET TRANSACTION SNAPSHOT.
func (s *Session) importSnapshot(ctx context.Context, name string) error {
	switch {
	case s.tx.ran > 0 || len(s.tx.points) > 0 || !s.tx.asOf.IsZero():
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "SET TRANSACTION SNAPSHOT must be called before any query")
	case !s.tx.keepsSnapshot(s):
		return sqlerr.New(sqlerr.FeatureNotSupported, "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ")
	}
	t, err := s.transaction()
	if err == nil {
		err = t.ImportSnapshot(ctx, name)
	}
	if errors.Is(err, txn.ErrNoSnapshot) {
		return sqlerr.New(sqlerr.InvalidParameterValue, "invalid snapshot identifier: \"%s\"", name)
	}
	// The transaction has its snapshot now, so its isolation level can no longer change.
	s.tx.ran++
	return s.translate(err)
}
