package schema

import (
	"iter"
	"slices"
)

// This file lets a snapshot that is older than a rewrite read the storage that the rewrite has replaced.

const (
	// maxFormers bounds the chain of Table.Former.
	maxFormers = 4
	// neverComplete is the Since of a storage that was created and replaced within one transaction.
	neverComplete = ^Timestamp(0)
)

// KeepFormer notes that t, which is being rewritten, gets exactly the rows of old.
func (t *Table) KeepFormer(old *Table) { t.Former = old.storageOnly(maxFormers) }

// storageOnly returns a descriptor with only what is needed to read the rows of t, and at most
// length-1 of its former storages. It declares the row key as the primary key, because it has no indexes.
func (t *Table) storageOnly(length int) *Table {
	if t == nil || length == 0 {
		return nil
	}
	s := &Table{ID: t.ID, Namespace: t.Namespace, Name: t.Name, Former: t.Former.storageOnly(length - 1)}
	for _, c := range t.Columns {
		s.Columns = append(s.Columns, Column{ID: c.ID, Name: c.Name, Type: c.Type, NotNull: c.NotNull, Missing: c.Missing})
	}
	s.useStorage(t)
	return s
}

// useStorage gives t the storage and the layout of o. It returns false if t lacks a column of that layout.
func (t *Table) useStorage(o *Table) bool {
	ordinals := func(list []int) (own []int) {
		for _, i := range list {
			own = append(own, t.ColumnByID(o.Columns[i].ID))
		}
		return own
	}
	t.StorageID, t.Since, t.Changed = o.StorageID, o.Since, o.Changed
	t.Key, t.Declared, t.OrderBy, t.OrderedKeys, t.OrderSource = ordinals(o.Key), nil, ordinals(o.OrderBy), o.OrderedKeys, OrderFromOption
	t.Partitions, t.PartitionBy, t.PartitionStripe, t.StripesNarrow = o.Partitions, ordinals(o.PartitionBy), o.PartitionStripe, o.StripesNarrow
	t.Time, t.TimeUnit, t.Origin, t.Width, t.MaxRows = -1, o.TimeUnit, o.Origin, o.Width, o.MaxRows
	if o.Sliced() {
		t.Time = t.ColumnByID(o.Columns[o.Time].ID)
	}
	return t.Sliced() == o.Sliced() && !slices.Contains(slices.Concat(t.Key, t.OrderBy, t.PartitionBy), -1)
}

// SettleFormer is for the commit that gives a table another storage than its committed descriptor old
// has. It drops the former storages unless they lead back to that of old.
func (t *Table) SettleFormer(old *Table) {
	t.Former = t.Former.storageOnly(maxFormers)
	for f := t.Former; f != nil && old != nil; f = f.Former {
		if f.Storage() == old.Storage() {
			return
		}
		f.Since = neverComplete
	}
	t.Former = nil
}

// FormerStorages yields the former storages of t, each with the timestamp below which it has the table's rows.
func (t *Table) FormerStorages() iter.Seq2[TableID, Timestamp] {
	return func(yield func(TableID, Timestamp) bool) {
		for f, until := t.Former, t.Since; f != nil && yield(f.Storage(), until); f = f.Former {
			until = min(until, f.Since)
		}
	}
}

// StoredAt returns the descriptor with which a snapshot below t.Since reads t, or nil if there is none.
// It has the present name, columns and privileges, and a former storage. It must never be stored.
func (t *Table) StoredAt(at Timestamp) *Table {
	if at >= t.Since || t.Former == nil {
		return nil
	}
	c := t.Clone()
	for i := range c.Indexes {
		if x := &c.Indexes[i]; x.Unbuilt == "" {
			x.State = IndexBuilding // which no reader uses
		}
	}
	for at < c.Since {
		if c.Former == nil || !c.stepBack() {
			return nil
		}
	}
	return c
}

// stepBack makes t describe its first former storage. It returns false if the columns no longer fit that.
func (t *Table) stepBack() bool {
	f, changed := t.Former, t.Changed
	for i := range t.Columns {
		// Any other column is younger than that storage, whose rows have its Missing.
		if c, k := &t.Columns[i], f.ColumnByID(t.Columns[i].ID); k >= 0 {
			if !StoredAlike(c.Type, f.Columns[k].Type) {
				return false
			}
			c.Missing, c.NotNull = f.Columns[k].Missing, f.Columns[k].NotNull
		}
	}
	isRenamedSince := changed > t.Since
	if t.Former = f.Former; !t.useStorage(f) {
		return false
	}
	if isRenamedSince || !t.SameFace(f) {
		t.Changed = changed
	}
	return true
}
