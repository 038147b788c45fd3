package catalog

import (
	"reflect"

	"github.com/dejaq/fasti/meta/schema"
)

// MaxPartitionDepth bounds the levels of a hierarchy of partitioned tables.
const MaxPartitionDepth = 16

// Parent returns the table of which t is a partition, or nil.
func (v *View) Parent(t *schema.Table) *schema.Table {
	if t.PartitionOf == nil {
		return nil
	}
	return v.TableByID(t.PartitionOf.Parent)
}

// Lineage returns t, its parent, and so on up to the root.
func (v *View) Lineage(t *schema.Table) (list []*schema.Table) {
	for ; t != nil && len(list) < MaxPartitionDepth; t = v.Parent(t) {
		list = append(list, t)
	}
	return list
}

// PartitionsOf returns the direct partitions of t, in the order of their IDs.
func (v *View) PartitionsOf(t *schema.Table) (list []*schema.Table) {
	if t.Partitioning == nil {
		return nil
	}
	for e := range v.byID.all {
		if p := e.table.PartitionOf; p != nil && p.Parent == t.ID {
			list = append(list, e.table)
		}
	}
	return list
}

// WithPartitions returns t and all partitions below it, level by level.
func (v *View) WithPartitions(t *schema.Table) []*schema.Table {
	list := []*schema.Table{t}
	for i := 0; i < len(list) && i < v.byID.length; i++ {
		list = append(list, v.PartitionsOf(list[i])...)
	}
	return list
}

// repartitions reports whether a snapshot from the time of before would find other rows in t if it
// were read through the partitions that t has in after.
func repartitions(before, after *View, t *schema.Table) bool {
	if t.Partitioning == nil {
		return false
	}
	old := before.PartitionsOf(t)
	hasDefault := false
	for _, child := range old {
		now := after.TableByID(child.ID)
		if now == nil || !reflect.DeepEqual(now.PartitionOf, child.PartitionOf) {
			return true // dropped, detached, or attached again with another bound
		}
		hasDefault = hasDefault || child.PartitionOf.IsDefault
	}
	// A new table has no rows in an older snapshot, so adding it is harmless. The exception is a
	// parent with a default partition, which may have held the rows that are now sought in the new one.
	for _, child := range after.PartitionsOf(t) {
		if was := before.TableByID(child.ID); was != nil && was.PartitionOf != nil && was.PartitionOf.Parent == t.ID {
			continue
		}
		for _, added := range after.WithPartitions(child) {
			if hasDefault || before.TableByID(added.ID) != nil {
				return true
			}
		}
	}
	return false
}
