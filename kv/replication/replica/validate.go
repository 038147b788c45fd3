package replica

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/meta/schema"
)

// Reads describes what a serializable transaction has read of one table.
type Reads struct {
	Table schema.TableID
	// Keys lists the row keys if the transaction has only looked up a few rows. Otherwise it is nil.
	Keys [][]byte
}

// ValidationBarrier is ReadBarrier for a transaction that validates its reads just below its own
// commit timestamp. It considers only the transactions that may write what was read. It never waits
// for a transaction whose commit timestamp is above ts, so two validators cannot wait for each other.
func (g *Group) ValidationBarrier(ctx context.Context, ts schema.Timestamp, reads Reads) error {
	return g.barrier(ctx, ts, &barrierScope{reads: reads, validating: true})
}

// mayWrite reports whether an admitted or prepared transaction may write what was read. owner has its
// locks, or is nil if they are not known. The caller holds mu.
func (l *leader) mayWrite(txn TxnID, owner *rowlock.Owner, reads *Reads) bool {
	return slices.ContainsFunc(l.writing[txn], func(u shardUse) bool {
		if u.id.Table != reads.Table {
			return false
		}
		// Where the keys of the read or of the write are unknown, any write of the table counts.
		return reads.Keys == nil || owner == nil || slices.ContainsFunc(reads.Keys, func(key []byte) bool {
			return owner.Writes(u.id, l.locks.Hash(&mvcc.Write{Shard: u.id, Key: key}))
		})
	})
}
