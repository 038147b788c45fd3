package schema

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
)

// SameLayout reports whether rows stored under one of the descriptors are where
// the other looks for them, and say the same: storage, slices, partitions, row keys and
// the stored forms of columns agree. The layout of a storage is fixed as long as it has shards.
func (t *Table) SameLayout(o *Table) bool {
	if t.Storage() != o.Storage() || t.Sliced() != o.Sliced() || t.Partitions != o.Partitions {
		return false
	}
	if t.Sliced() && (t.Columns[t.Time].ID != o.Columns[o.Time].ID ||
		t.TimeUnit != o.TimeUnit || t.Origin != o.Origin || t.Width != o.Width) {
		return false
	}
	// A kept table may come back with other types for which CanReadAs holds.
	isKept := t.Kept != nil || o.Kept != nil
	for i := range t.Columns {
		c, k := &t.Columns[i], o.ColumnByID(t.Columns[i].ID)
		if k >= 0 && !StoredAlike(c.Type, o.Columns[k].Type) && (!isKept || c.Type.ID != o.Columns[k].Type.ID) {
			return false
		}
	}
	return t.sameColumns(t.Key, o, o.Key) &&
		t.sameColumns(t.PartitionBy, o, o.PartitionBy) && t.Stripe() == o.Stripe() &&
		t.sameColumns(t.KeyOrder(), o, o.KeyOrder())
}

// Stripe returns how many consecutive values of the partition column share a partition, or 0 if the
// values are hashed. Stripes need a single partition column of an integer type, which ALTER TABLE can change.
func (t *Table) Stripe() int64 {
	if t.PartitionStripe <= 0 || len(t.PartitionBy) != 1 {
		return 0
	}
	if id := t.Columns[t.PartitionBy[0]].Type.ID; id == types.Int8 || t.StripesNarrow && (id == types.Int4 || id == types.Int2) {
		return t.PartitionStripe
	}
	return 0
}

// SameFace reports whether statements see the same table: its name, and the names, types
// and order of its columns.
func (t *Table) SameFace(o *Table) bool {
	return t.Storage() == o.Storage() && t.Namespace == o.Namespace && t.Name == o.Name &&
		slices.EqualFunc(t.Columns, o.Columns, func(a, b Column) bool {
			return a.ID == b.ID && a.Name == b.Name && a.Type.Mod == b.Type.Mod && StoredAlike(a.Type, b.Type) && !DiffersInZone(a.Type, b.Type)
		})
}

// FilledEarly is the Since of an uncommitted new table whose rows other transactions have already stored, as
// for CREATE TABLE AS. The commit replaces it, because older snapshots would otherwise see those rows.
const FilledEarly Timestamp = 1

// IsCreatedAfter reports whether a table was FilledEarly and committed after a timestamp, and still has that storage.
func (t *Table) IsCreatedAfter(at Timestamp) bool {
	return at < t.Since && t.Storage() == t.ID && t.Partitioning == nil
}

// Settle puts another timestamp in the place of one from which on something of the table is as it
// is, and reports whether there was any.
func (t *Table) Settle(since, committed Timestamp) (found bool) {
	all := []*Timestamp{&t.Since, &t.Changed}
	for i := range t.Indexes {
		all = append(all, &t.Indexes[i].Since)
	}
	for _, at := range all {
		if *at == since {
			*at, found = committed, true
		}
	}
	return found
}

// sameColumns compares columns by their ids, since ordinals may shift.
func (t *Table) sameColumns(a []int, o *Table, b []int) bool {
	return slices.EqualFunc(a, b, func(i, j int) bool { return t.Columns[i].ID == o.Columns[j].ID })
}

// StoredAlike reports whether stored values of one type are read as they are under the
// other.
func StoredAlike(a, b types.Type) bool {
	text := func(id types.ID) bool { return id == types.Text || id == types.Varchar }
	// Definitions are interned by a view, and a descriptor on its way has others.
	def := a.Def == nil || b.Def == nil || a.Def.OID == b.Def.OID
	return a.ID == b.ID && def || text(a.ID) && text(b.ID) || DiffersInZone(a, b)
}

// DiffersInZone reports whether one type is timestamp and the other timestamptz. A stored value then
// means the same under both only in UTC.
func DiffersInZone(a, b types.Type) bool {
	return a.ID == types.Timestamp && b.ID == types.Timestamptz || a.ID == types.Timestamptz && b.ID == types.Timestamp
}
