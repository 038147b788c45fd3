package replica

import (
	"slices"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// This file tells the watches about row locks, which hide a row from SKIP LOCKED.

// RowLocked is called with a row after a transaction has locked it. The key is valid only during
// the call.
type RowLocked func(txn TxnID, shard schema.ShardID, rowKey []byte)

// lockReporter passes the row locks of one request to the watches. It asks them for their interest
// only when the storage changes.
type lockReporter struct {
	watches *indexWatches
	txn     TxnID
	storage schema.TableID
	wanted  []RowLocked
}

// isWanted reports whether any watch wants to know the locks in a storage.
func (r *lockReporter) isWanted(storage schema.TableID) bool {
	list := r.watches.list.Load()
	if list != nil && storage != r.storage {
		r.storage, r.wanted = storage, r.wanted[:0]
		for _, watch := range *list {
			if locked := watch.Locks(storage); locked != nil {
				r.wanted = append(r.wanted, locked)
			}
		}
	}
	return len(r.wanted) > 0
}

// report passes on the lock of a write, unless it concerns an index entry or a new row.
func (r *lockReporter) report(w *mvcc.Write) {
	if w.Index || w.Kind == mvcc.Insert || w.Kind == mvcc.Pack || !r.isWanted(w.Shard.Table) {
		return
	}
	for _, locked := range r.wanted {
		locked(r.txn, w.Shard, w.Key)
	}
}

// reportLocks reports the rows that a commit or a prepare has locked.
func (l *leader) reportLocks(r *Write, w *writes) error {
	reporter := lockReporter{watches: &l.g.m.watches, txn: r.Txn}
	if len(w.hashes) == 0 || !slices.ContainsFunc(w.shards, func(u shardUse) bool { return reporter.isWanted(u.id.Table) }) {
		return nil
	}
	return l.eachWrite(r, func(ws []byte) error {
		if len(ws) == 0 {
			return nil
		}
		it := mvcc.ReadWrites(ws)
		for it.Next() {
			reporter.report(&it.Write)
		}
		return it.Err()
	})
}

// Holders returns the transactions that may hold row locks in the group, each with a number
// that falls when it releases any. The map is empty on a replica that is not the leader.
func (lk Locks) Holders() map[TxnID]int {
	lk.g.m.mu.Lock()
	defer lk.g.m.mu.Unlock()
	holders := map[TxnID]int{}
	if l := lk.g.leader; l != nil {
		// The locks of a commit or a prepare are released all at once, so they count as one.
		for txn := range l.active {
			holders[txn] = 1
		}
		for txn := range l.prepared {
			holders[txn] = 1
		}
		for txn := range l.locks.Transactions() {
			holders[txn] += l.locks.KeptBy(txn)
		}
	}
	return holders
}
