package read

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/storage/txnid"
	"github.com/dejaq/fasti/meta/schema"
)

// Point says as of when, and for which transaction, a node reads a table for a coordinator.
type Point struct {
	Txn txnid.ID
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
	// HoldsTables means that the transaction holds the versions of only some tables, so the horizons
	// of the groups may have passed Present.
	HoldsTables bool
	// Placement is the cluster.View.PlacementRev by which the coordinator has chosen the groups.
	Placement int64
	// Vouched has the leaders on the coordinator's node that need no confirmation, or is nil. It is not encoded.
	Vouched *Vouched
	// UsesFollowers lets the followers on the coordinator's node serve the read. It is not encoded either.
	UsesFollowers bool
}

// Vouched lists the leaders on this node for which the reader answers: each has been confirmed in
// its term since UpTo was reserved, or will be before the reader uses what it has read.
type Vouched struct {
	UpTo  schema.Timestamp
	Terms []GroupTerm
	// Rely, unless nil, is asked about any other term. If it returns true, the reader has noted the term,
	// and will confirm it.
	Rely func(GroupTerm) bool
}

// GroupTerm names one term of a group.
type GroupTerm struct {
	Group schema.GroupID
	Term  uint64
}

// Has reports whether a term is listed. v may be nil.
func (v *Vouched) Has(group schema.GroupID, term uint64) bool {
	return v != nil && slices.Contains(v.Terms, GroupTerm{group, term})
}

// These flags end an encoded Point. Placement follows only if it is set, which it never is in a
// cluster with nodes that would not expect it.
const flagPast, flagPlacement, flagHoldsTables = 1, 2, 4

// Write appends the point to a message.
func (p *Point) Write(w *wire.Writer) {
	w.Raw(p.Txn[:])
	w.Uint(uint64(p.At))
	w.Uint(uint64(p.Present))
	w.Int(p.Rev)
	w.Uint(uint64(p.Storage))
	w.Uint(uint64(p.Index))
	w.Bool(p.Locked)
	flags := uint64(0)
	if p.Past {
		flags = flagPast
	}
	if p.HoldsTables {
		flags |= flagHoldsTables
	}
	if p.Placement == 0 {
		w.Uint(flags)
		return
	}
	w.Uint(flags | flagPlacement)
	w.Int(p.Placement)
}

// DecodePoint reads what Point.Write has written.
func DecodePoint(r *wire.Reader) Point {
	var p Point
	copy(p.Txn[:], r.Raw(len(p.Txn)))
	p.At, p.Present, p.Rev = schema.Timestamp(r.Uint()), schema.Timestamp(r.Uint()), r.Int()
	p.Storage, p.Index = schema.TableID(r.UintMax(math.MaxUint32)), schema.TableID(r.UintMax(math.MaxUint32))
	p.Locked = r.Bool()
	flags := r.UintMax(flagPast | flagPlacement | flagHoldsTables)
	p.HoldsTables = flags&flagHoldsTables != 0
	if p.Past = flags&flagPast != 0; flags&flagPlacement != 0 {
		p.Placement = r.Int()
	}
	return p
}
