package partition

import (
	"reflect"
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// ColumnsIn returns the IDs that some columns of one table have in another with the same column names.
func ColumnsIn(ids []schema.ColumnID, from, to *schema.Table) (list []schema.ColumnID) {
	for _, o := range from.Ordinals(ids) {
		list = append(list, to.Columns[to.Column(from.Columns[o].Name)].ID)
	}
	return list
}

// SameKey reports whether a partition has the primary key of its parent.
func SameKey(parent, child *schema.Table) bool {
	return len(parent.PrimaryKey()) > 0 && slices.EqualFunc(parent.PrimaryKey(), child.PrimaryKey(), func(p, c int) bool { return parent.Columns[p].Name == child.Columns[c].Name })
}

// copyIndex returns the definition of an index of one table for another with the same column names.
// The copy has no ID and no name.
func copyIndex(x *schema.Index, from, to *schema.Table) schema.Index {
	c := *x
	c.ID, c.FirstID, c.Name, c.State, c.Since, c.Comment, c.ConstraintComment = 0, 0, "", schema.IndexReady, 0, "", ""
	c.Keys, c.Include, c.Depends = slices.Clone(x.Keys), nil, slices.Clone(x.Depends)
	for i, k := range x.Keys {
		if k.Column >= 0 {
			c.Keys[i].Column = to.Column(from.Columns[k.Column].Name)
		}
	}
	for _, o := range x.Include {
		c.Include = append(c.Include, to.Column(from.Columns[o].Name))
	}
	return c
}

// SameIndex reports whether index x of one table and index y of another have the same definition.
func SameIndex(xTable *schema.Table, x *schema.Index, yTable *schema.Table, y *schema.Index) bool {
	if len(x.Keys) != len(y.Keys) || x.Predicate != y.Predicate || x.Unique != y.Unique || y.State == schema.IndexBuilding {
		return false
	}
	essence := func(c schema.Index) schema.Index {
		c.Depends, c.Options, c.Constraint = nil, nil, c.Constraint && x.Constraint
		for i := range c.Keys {
			c.Keys[i].Type = types.Type{}
		}
		return c
	}
	return reflect.DeepEqual(essence(copyIndex(x, xTable, yTable)), essence(copyIndex(y, yTable, yTable)))
}

// IndexesOf returns, for each index of parent, its counterpart in a partition or nil. No index of the
// partition stands for two of the parent.
func IndexesOf(parent, child *schema.Table) []*schema.Index {
	found := make([]*schema.Index, len(parent.Indexes))
	// A constraint can also stand for a plain unique index, but constraints have the first choice.
	for _, isExact := range []bool{true, false} {
		for i := range parent.Indexes {
			for k := 0; k < len(child.Indexes) && found[i] == nil; k++ {
				x, y := &parent.Indexes[i], &child.Indexes[k]
				if (x.Constraint == y.Constraint) == isExact && !slices.Contains(found, y) && SameIndex(parent, x, child, y) {
					found[i] = y
				}
			}
		}
	}
	return found
}

// Counterpart returns the index of a partition that stands for an index of parent. The ID 0 means the
// primary key.
func Counterpart(parent, child *schema.Table, id schema.TableID) (_ schema.TableID, ok bool) {
	if id == 0 {
		return 0, SameKey(parent, child)
	}
	for i, x := range IndexesOf(parent, child) {
		if parent.Indexes[i].ID == id && x != nil {
			return x.ID, true
		}
	}
	return 0, false
}

// IsComplete reports whether all partitions below t have an index of t. They may lack it after
// CREATE INDEX ON ONLY. The ID 0 means the primary key.
func IsComplete(view *catalog.View, t *schema.Table, id schema.TableID) bool {
	return !slices.ContainsFunc(view.WithPartitions(t)[1:], func(child *schema.Table) bool {
		_, ok := Counterpart(t, child, id)
		return !ok
	})
}

// InheritedTrigger returns the trigger of parent that a partition's trigger of that name copies, or
// nil. parent may be nil.
func InheritedTrigger(parent *schema.Table, name string) *schema.Trigger {
	if parent != nil {
		if g := schema.TriggerNamed(parent.Triggers, name); g != nil && g.ForEachRow {
			return g
		}
	}
	return nil
}

// CheckNamed returns the CHECK constraint of t with that name, or nil. t may be nil.
func CheckNamed(t *schema.Table, name string) *schema.Check {
	for i := 0; t != nil && i < len(t.Checks); i++ {
		if t.Checks[i].Name == name {
			return &t.Checks[i]
		}
	}
	return nil
}
