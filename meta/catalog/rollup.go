package catalog

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// RollupSource returns the time-partitioned table that a continuous aggregate is computed from,
// directly or through other continuous aggregates.
func (v *View) RollupSource(o *schema.Object) *schema.Table {
	id := o.ID
	for r := o.Rollup(); r != nil; r = v.ObjectByID(id).Rollup() {
		id = r.Source
	}
	return v.TableByID(schema.TableID(id))
}

// RollupsOn returns the continuous aggregates whose source is the given table or continuous aggregate.
func (v *View) RollupsOn(source schema.ObjectID) []*schema.Object {
	return slices.DeleteFunc(slices.Clone(v.Objects(schema.ViewObject)), func(o *schema.Object) bool {
		return o.Rollup() == nil || o.Rollup().Source != source
	})
}
