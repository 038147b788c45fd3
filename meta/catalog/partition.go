package catalog

import "github.com/dejaq/fasti/meta/schema"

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
	for _, e := range v.byID {
		if p := e.table.PartitionOf; p != nil && p.Parent == t.ID {
			list = append(list, e.table)
		}
	}
	return list
}

// WithPartitions returns t and all partitions below it, level by level.
func (v *View) WithPartitions(t *schema.Table) []*schema.Table {
	list := []*schema.Table{t}
	for i := 0; i < len(list) && i < len(v.byID); i++ {
		list = append(list, v.PartitionsOf(list[i])...)
	}
	return list
}
