package catalog

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// concerns reports whether others may have changed, between two views, what a change is
// about: what it replaces or drops, or what that needs, is another one in v, or something
// has come that needs it.
func (v *View) concerns(change *schema.Change, on *View) bool {
	same := map[schema.ObjectID]bool{} // must be as they were
	ours := map[schema.ObjectID]bool{}
	note := func(id schema.ObjectID, needs []schema.ObjectID) {
		ours[id] = true
		for _, id := range append(needs, id) {
			same[id] = same[id] || on.has(schema.Dependency{ID: id})
		}
	}
	for _, t := range change.Tables {
		note(schema.ObjectID(t.ID), tableNeeds(t))
	}
	tuned := map[schema.ObjectID]bool{}
	for _, o := range change.Objects {
		if tuned[o.ID] = on.onlyTunes(o); tuned[o.ID] {
			same[o.ID] = true
		} else {
			note(o.ID, objectNeeds(o))
		}
	}
	for _, id := range change.Drop {
		note(id, nil)
	}
	needsOurs := func(id schema.ObjectID) bool { return ours[id] }
	for t := range v.tablesChangedSince(on) {
		if same[schema.ObjectID(t.ID)] || slices.ContainsFunc(tableNeeds(t), needsOurs) {
			return true
		}
	}
	for o := range v.objectsChangedSince(on) {
		if on.onlyTunes(o) && !ours[o.ID] && !tuned[o.ID] {
			continue
		}
		if same[o.ID] || slices.ContainsFunc(objectNeeds(o), needsOurs) {
			return true
		}
	}
	for id, is := range same {
		if is && !v.has(schema.Dependency{ID: id}) {
			return true // dropped
		}
	}
	return false
}

// onlyTunes reports whether o is a sequence of v with the same name and table. What it counts concerns no table.
func (v *View) onlyTunes(o *schema.Object) bool {
	old := v.ObjectByID(o.ID)
	return old != nil && old.Sequence != nil && o.Sequence != nil && !o.Dropped && old.Name == o.Name && old.Namespace == o.Namespace &&
		old.Sequence.OwnerTable == o.Sequence.OwnerTable && old.Sequence.OwnerColumn == o.Sequence.OwnerColumn
}

// tableNeeds returns the objects that a table depends on.
func tableNeeds(t *schema.Table) []schema.ObjectID {
	if t.Kept != nil {
		return nil
	}
	needs := objectIDs(t.Depends)
	for i := range t.Columns {
		c := &t.Columns[i]
		needs = append(needs, objectIDs(c.Depends)...)
		if c.Sequence != 0 {
			needs = append(needs, c.Sequence)
		}
		if c.Type.Def != nil && c.Type.Def.OID != 0 {
			needs = append(needs, schema.ObjectID(c.Type.Def.OID))
		}
	}
	return needs
}

func objectNeeds(o *schema.Object) []schema.ObjectID {
	needs := objectIDs(o.Depends)
	if o.Sequence != nil && o.Sequence.OwnerTable != 0 {
		needs = append(needs, o.Sequence.OwnerTable)
	}
	return needs
}

func objectIDs(list []schema.Dependency) (ids []schema.ObjectID) {
	for _, d := range list {
		ids = append(ids, d.ID)
	}
	return ids
}
