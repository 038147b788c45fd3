package read

import (
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/schema"
)

// Point says as of when, and for which transaction, a node reads a table for a coordinator.
type Point struct {
	Txn replica.TxnID
	// At selects the versions, and Present is the timestamp of the read barrier.
	At, Present schema.Timestamp
	// Rev is the revision of the metadata that the node must have reached.
	Rev int64
	// Index is the index that is read, or 0 for none.
	Storage, Index schema.TableID
	// Locked means that the transaction has a lock on the table, or is the only one to know it. Then
	// the table cannot be dropped, and need not be in the catalog.
	Locked bool
	// Past means that the transaction reads AS OF SYSTEM TIME.
	Past bool
}

// Write appends the point to a message.
func (p *Point) Write(w *wire.Writer) {
	w.Raw(p.Txn[:])
	w.Uint(uint64(p.At))
	w.Uint(uint64(p.Present))
	w.Int(p.Rev)
	w.Uint(uint64(p.Storage))
	w.Uint(uint64(p.Index))
	w.Bool(p.Locked)
	w.Bool(p.Past)
}

// DecodePoint reads what Point.Write has written.
func DecodePoint(r *wire.Reader) Point {
	return Point{
		route.ReadTxnID(r), route.ReadTimestamp(r), route.ReadTimestamp(r), r.Int(),
		route.ReadTableID(r), route.ReadTableID(r), r.Bool(), r.Bool(),
	}
}
