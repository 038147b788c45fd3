package syscat

import (
	"cmp"

	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/monitor"
)

const lockColumns = "locktype database relation transactionid classid objid objsubid pid mode granted fastpath"

// lockModes has PostgreSQL's names of the modes.
var lockModes = map[tablelock.Mode]string{
	tablelock.AccessShare: "AccessShareLock", tablelock.RowShare: "RowShareLock", tablelock.RowExclusive: "RowExclusiveLock",
	tablelock.ShareUpdateExclusive: "ShareUpdateExclusiveLock", tablelock.Share: "ShareLock", tablelock.ShareRowExclusive: "ShareRowExclusiveLock",
	tablelock.Exclusive: "ExclusiveLock", tablelock.AccessExclusive: "AccessExclusiveLock",
	tablelock.Redefine: "ShareRowExclusiveLock", tablelock.Remap: "ShareRowExclusiveLock", tablelock.RedefineParent: "ShareUpdateExclusiveLock",
}

// lockRows are the rows of pg_locks, which every role may read.
func (r *Reader) lockRows(e *emitter) error {
	locks, silent := r.monitor.Locks(r.q.Go)
	r.warnOfSilent(silent)
	seen := map[monitor.Lock]bool{}
	for _, l := range locks {
		var relation, transaction, class, object, parts, pid any
		database := any(uint32(r.view.DatabaseID()))
		switch l.Kind {
		case monitor.RelationLock:
			// A table that is being rewritten has two storages. A table that another transaction is
			// creating is not in the catalog, and its storage has the table's future OID.
			if t := cmp.Or(r.view.Stored(l.Storage), r.Tables.catalog.Stored(l.Storage)); t != nil {
				l.Storage, database = t.ID, uint32(t.DatabaseID())
			}
			relation = uint32(l.Storage)
		case monitor.AdvisoryLock:
			database = uint32(cmp.Or(l.Key.Database, schema.FirstDatabase))
			class, object, parts = uint32(l.Key.N>>32), uint32(l.Key.N), 1
			if l.Key.Pair {
				parts = 2
			}
		case monitor.TransactionLock:
			database, transaction = nil, l.Owner
		}
		if l.PID != 0 {
			pid = l.PID
		}
		// Each node that a transaction keeps waiters on reports that transaction's lock.
		if !seen[l] {
			seen[l] = true
			e.add(string(l.Kind), database, relation, transaction, class, object, parts, pid, lockModes[l.Mode], l.Granted, false)
		}
	}
	return nil
}
