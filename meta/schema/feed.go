package schema

import "slices"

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
	// ID is 0 in a change that the catalog has yet to complete.
	ID         ObjectID
	Name       string
	Operations Operations
	// IsListed says that the publication names this very table. All else follows from the publications.
	IsListed bool
	// IsViaRoot is that of the publication. Root is then the highest ancestor that it covers, if there is one.
	IsViaRoot bool
	Root      PublishedRoot
}

// PublishedRoot is the partitioned table under whose name a partition's changes are sent.
type PublishedRoot struct {
	// Height counts the levels above the partition, and is 0 if there is no such table.
	Height uint32
	// ID is not a TableID, because a restore computes it again instead of renumbering it.
	ID              uint32
	Namespace, Name string
}

// Is reports whether p stands for a publication.
func (p Published) Is(o *Object) bool { return p.ID == o.ID || p.ID == 0 && p.Name == o.Name }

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
	// IdentityKey has the columns of the unique index of ReplicaIndex.
	IdentityKey []ColumnID
	// IsUnlogged keeps the table out of all publications. UNLOGGED has no other effect.
	IsUnlogged bool
}

// Find returns the place of a publication in Publications, or -1.
func (f *Feed) Find(o *Object) int {
	return slices.IndexFunc(f.Publications, func(p Published) bool { return p.Is(o) })
}

// Records reports whether a publication wants one of some operations.
func (f *Feed) Records(ops Operations) bool {
	return slices.ContainsFunc(f.Publications, func(p Published) bool { return p.Operations&ops != 0 })
}

// IdentityKey returns the ordinals of the key that the replica identity names, or nil if there is none.
func (t *Table) IdentityKey() []int {
	if t.Feed.Identity == ReplicaDefault {
		return t.PrimaryKey()
	}
	if _, exists := t.Identifier(t.Feed.IdentityKey); exists && t.Feed.Identity == ReplicaIndex {
		return t.Ordinals(t.Feed.IdentityKey)
	}
	return nil
}

// IdentityColumns returns the effective replica identity and the ordinals of its columns. The default for a
// table without a primary key is the whole row. That also replaces a key with a generated column, which is not sent.
func (t *Table) IdentityColumns() (identity ReplicaIdentity, ordinals []int) {
	identity, key := t.Feed.Identity, t.IdentityKey()
	lacksKey := identity == ReplicaDefault && len(key) == 0 || slices.ContainsFunc(key, func(o int) bool { return t.Columns[o].Generated })
	if identity != ReplicaFull && !lacksKey {
		return identity, key
	}
	for i := range t.Columns {
		ordinals = append(ordinals, i)
	}
	return ReplicaFull, ordinals
}

// RecordedColumns returns the ordinals whose old values an update or a delete needs for change feeds.
func (t *Table) RecordedColumns() []int {
	if !t.Feed.Records(OpUpdate | OpDelete) {
		return nil
	}
	_, ordinals := t.IdentityColumns()
	return slices.Concat(ordinals, t.Key)
}
