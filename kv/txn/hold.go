package txn

import (
	"github.com/dejaq/fasti/meta/schema"
)

// A snapshot normally holds back garbage collection and packing in all tables. This file lets a long
// reader name its tables. The horizons of the groups then pass its timestamp, so its reads are checked
// against what each group has forgotten of the table (read.Point.HoldsTables).

// maxHeldTables bounds the tables that one reader adds to each heartbeat, and to each log entry of
// garbage collection. While a reader has more, it holds all tables.
const maxHeldTables = 1024

// holdScope is the set of storages for which a transaction holds its timestamp. The pins of its scans
// and of its exported snapshots share the set. readers.mu guards it.
type holdScope struct{ storages map[schema.TableID]struct{} }

// HoldOnly declares that the transaction reads only these storages, and writes nothing, until it takes
// another snapshot. A read of another table may then fail with replica.ErrTooOld. The call does nothing
// and returns false if earlier writes, cursors or outer statements need the snapshot.
func (sn *Snapshot) HoldOnly(storages ...schema.TableID) bool {
	t := sn.txn
	// Buffered writes and recorded reads are checked at the snapshot when the transaction commits.
	if t.buffered.Bytes() > 0 || t.nesting.needsOldSnapshot() || sn.reads != nil {
		return false
	}
	scope := &holdScope{storages: make(map[schema.TableID]struct{}, len(storages))}
	for _, storage := range storages {
		scope.storages[storage] = struct{}{}
	}
	t.db.readers.mu.Lock()
	defer t.db.readers.mu.Unlock()
	sn.scope = scope
	return true
}

// ReleaseHold gives up one of the storages of HoldOnly, also for the importers of t's snapshot.
func (sn *Snapshot) ReleaseHold(storage schema.TableID) {
	sn.txn.db.readers.mu.Lock()
	defer sn.txn.db.readers.mu.Unlock()
	if sn.scope != nil {
		delete(sn.scope.storages, storage)
	}
}
