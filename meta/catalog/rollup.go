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

// Rollups returns the continuous aggregates in the order of Objects.
func (v *View) Rollups() []*schema.Object {
	return slices.DeleteFunc(v.listObjectsUnder(derivedKey), func(o *schema.Object) bool { return o.Rollup() == nil })
}

// RollupsOn returns the continuous aggregates whose source is the given table or continuous aggregate.
func (v *View) RollupsOn(source schema.ObjectID) []*schema.Object {
	return slices.DeleteFunc(v.Rollups(), func(o *schema.Object) bool { return o.Rollup().Source != source })
}

// JoinedBy returns the tables that the query of a continuous aggregate reads beside its source.
func (v *View) JoinedBy(o *schema.Object) (joined []*schema.Table) {
	for _, ref := range o.View.Refs {
		if t := v.TableByID(schema.TableID(ref.ID)); t != nil && ref.ID != o.Rollup().Source {
			joined = append(joined, t)
		}
	}
	return joined
}

// TrackedStorages returns a function that gives the storages of the tables that continuous aggregates
// currently join, and of those that others lists. That function takes no lock, and its result must not be changed.
func (c *Catalog) TrackedStorages(others func(*View) []*schema.Table) func() map[schema.TableID]bool {
	return perView(c, func(v *View) map[schema.TableID]bool {
		storages := map[schema.TableID]bool{}
		for _, o := range v.Rollups() {
			for _, t := range v.JoinedBy(o) {
				storages[t.Storage()] = true
			}
		}
		for _, t := range others(v) {
			storages[t.Storage()] = true
		}
		return storages
	})
}
