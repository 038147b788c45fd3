package txn

import (
	"cmp"

	"github.com/dejaq/fasti/meta/schema"
)

// Readers of an outbox wait at a gap in serial IDs until all transactions of their snapshot have ended. So a
// snapshot must list every open writer, but an XID costs a call to the oracle. A writer gets a placeholder instead:
// a number that is not above any later snapshot, and that other writers may share. SQL never learns
// it as the transaction's ID. If it equals the XID of another transaction, that one seems to run a little longer.

// maxPlaceholders bounds the committed placeholders that a node remembers for older snapshots.
const maxPlaceholders = 4096

// NewPlaceholder lists a transaction that is about to write. It makes no remote call. listedAs is the number
// under which another node lists the same transaction, or 0. With that number, a snapshot counts it once.
func (db *DB) NewPlaceholder(listedAs uint64) *XID {
	l, lastRead := &db.xids, db.readers.last()
	l.mu.Lock()
	defer l.mu.Unlock()
	// A writer must not hold back the readers whose snapshots came before it.
	x := &XID{db: db, id: cmp.Or(schema.Timestamp(listedAs), SpacedXID(max(lastRead, l.described+1)))}
	l.add(x)
	return x
}

// ReleaseUnseen is Release for a placeholder that no snapshot has listed. It reports whether x is one.
func (x *XID) ReleaseUnseen() bool {
	l := &x.db.xids
	l.mu.Lock()
	defer l.mu.Unlock()
	if x.id <= SpacedXID(l.described) {
		return false
	}
	delete(l.running, x)
	return true
}

// addPlaceholder appends to a list of commits. In a full list, it first merges neighbours into one transaction
// that spans both. An old snapshot then gets a lower xmin than necessary, but never a higher one.
func addPlaceholder(list []committedXID, c committedXID) []committedXID {
	if len(list) == maxPlaceholders {
		for i := range maxPlaceholders / 2 {
			a, b := list[2*i], list[2*i+1]
			list[i] = committedXID{min(a.id, b.id), max(a.at, b.at)}
		}
		list = list[:maxPlaceholders/2]
	}
	return append(list, c)
}
