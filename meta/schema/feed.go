package schema

import (
	"errors"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// Operations is a set of the kinds of changes that a publication can send.
type Operations uint8

// The operations. The numbers are stored.
const (
	OpInsert Operations = 1 << iota
	OpUpdate
	OpDelete
	OpTruncate
	AllOperations = OpInsert | OpUpdate | OpDelete | OpTruncate
)

// Published says that a table is in a publication of its database.
type Published struct {
	Name       string
	Operations Operations
}

// ReplicaIdentity says which old values identify an updated or deleted row in a change feed.
type ReplicaIdentity uint8

// The replica identities. The numbers are stored.
const (
	ReplicaDefault ReplicaIdentity = iota
	ReplicaNothing
	ReplicaFull
	ReplicaIndex
)

// Letter returns pg_class.relreplident.
func (r ReplicaIdentity) Letter() byte { return "dnfi"[r] }

// Feed has a table's settings for change feeds.
type Feed struct {
	// Publications lists all that cover the table, directly or not. Its writers record the operations of these.
	Publications []Published
	Identity     ReplicaIdentity
	// IdentityIndex is the unique index of ReplicaIndex, or 0 for the primary key.
	IdentityIndex TableID
}

// Records reports whether a publication wants one of some operations.
func (f *Feed) Records(ops Operations) bool {
	return slices.ContainsFunc(f.Publications, func(p Published) bool { return p.Operations&ops != 0 })
}

// IdentityColumns returns the effective replica identity and the ordinals of its columns. The default for a
// table without a primary key is the whole row.
func (t *Table) IdentityColumns() (identity ReplicaIdentity, ordinals []int) {
	switch identity = t.Feed.Identity; {
	case identity == ReplicaNothing:
	case identity == ReplicaFull || identity == ReplicaDefault && len(t.PrimaryKey()) == 0:
		for i := range t.Columns {
			ordinals = append(ordinals, i)
		}
		return ReplicaFull, ordinals
	case identity == ReplicaDefault || t.Feed.IdentityIndex == 0:
		ordinals = t.PrimaryKey()
	case t.Index(t.Feed.IdentityIndex) != nil:
		for _, k := range t.Index(t.Feed.IdentityIndex).Keys {
			ordinals = append(ordinals, k.Column)
		}
	}
	return identity, ordinals
}

// RecordedColumns returns the ordinals whose old values an update or a delete needs for change feeds.
func (t *Table) RecordedColumns() []int {
	if !t.Feed.Records(OpUpdate | OpDelete) {
		return nil
	}
	_, ordinals := t.IdentityColumns()
	return slices.Concat(ordinals, t.Key)
}

// The fields of a table's descriptor.
const (
	tablePublication     = 210 // bytes, repeated: the operations, and then the name
	tableReplicaIdentity = 211 // varint
	tableIdentityIndex   = 212 // varint
)

func (f *Feed) append(b []byte) []byte {
	for _, p := range f.Publications {
		b = appendString(b, tablePublication, string([]byte{byte(p.Operations)})+p.Name)
	}
	return appendUint(appendUint(b, tableReplicaIdentity, uint64(f.Identity)), tableIdentityIndex, uint64(f.IdentityIndex))
}

func (f *Feed) decode(num protowire.Number, x field) error {
	switch {
	case num == tablePublication && len(x.bytes) > 1:
		f.Publications = append(f.Publications, Published{string(x.bytes[1:]), Operations(x.bytes[0])})
	case num == tableReplicaIdentity && x.num <= uint64(ReplicaIndex):
		f.Identity = ReplicaIdentity(x.num)
	case num == tableIdentityIndex && x.num <= math.MaxUint32:
		f.IdentityIndex = TableID(x.num)
	default:
		return errors.New("invalid setting for change feeds")
	}
	return nil
}
