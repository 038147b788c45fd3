package monitor

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// LockKind says what is locked. The values are those of pg_locks.locktype.
type LockKind string

// The kinds of locks. As in PostgreSQL, row locks are not listed one by one. A wait for a row
// appears as a wait for the transaction that has locked the row.
const (
	RelationLock    LockKind = "relation"
	AdvisoryLock    LockKind = "advisory"
	TransactionLock LockKind = "transactionid"
)

// Lock is a lock that a session holds or waits for.
type Lock struct {
	Kind LockKind
	// PID is 0 for a background job.
	PID     uint32
	Mode    tablelock.Mode
	Granted bool
	// Storage is set for a RelationLock, and Key for an AdvisoryLock.
	Storage schema.TableID
	Key     txn.AdvisoryKey
	// Owner is set for a TransactionLock. It is the process id of the transaction's session.
	Owner uint32
}

// Locks returns the locks that the answering nodes know, ordered by process id. Several nodes
// may report the same TransactionLock.
func (m *Monitor) Locks(ctx context.Context) (all []Lock, silent []*NodeError) {
	lists, silent := m.locks.askAll(ctx, viewTimeout, struct{}{})
	all = slices.Concat(lists...)
	slices.SortFunc(all, func(a, b Lock) int {
		return cmp.Or(cmp.Compare(a.PID, b.PID), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Storage, b.Storage),
			cmp.Compare(a.Key.N, b.Key.N), cmp.Compare(a.Mode, b.Mode))
	})
	return all, silent
}

// localLocks returns the table locks and advisory locks of this node's sessions, and the waits for
// rows in the groups that this node leads.
func (m *Monitor) localLocks(context.Context, struct{}) (list []Lock, _ error) {
	for _, l := range m.opts.DB.TableLocks() {
		list = append(list, Lock{Kind: RelationLock, PID: pidOf(l.Session), Mode: l.Mode, Granted: l.Granted, Storage: l.Storage})
	}
	advisory := m.opts.DB.GuestLocks()
	for _, b := range m.opts.Activity.list(filter{}) {
		if !b.IsJob {
			advisory[replica.SessionID(b.PID)] = b.Advisory.List()
		}
	}
	for session, locks := range advisory {
		for _, l := range locks {
			mode := tablelock.Exclusive
			if l.Shared {
				mode = tablelock.Share
			}
			list = append(list, Lock{Kind: AdvisoryLock, PID: pidOf(session), Mode: mode, Granted: l.Granted, Key: l.Key})
		}
	}
	for _, w := range m.opts.DB.RowWaits() {
		owner := pidOf(w.Blocker)
		list = append(list,
			Lock{Kind: TransactionLock, PID: owner, Mode: tablelock.Exclusive, Granted: true, Owner: owner},
			Lock{Kind: TransactionLock, PID: pidOf(w.Waiter), Mode: tablelock.Share, Owner: owner})
	}
	return list, nil
}

// pidOf returns the process id of a session, or 0 for a transaction that no session runs.
func pidOf(s replica.SessionID) uint32 {
	if s > math.MaxInt32 {
		return 0
	}
	return uint32(s)
}
