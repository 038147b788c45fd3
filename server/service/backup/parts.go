package backup

import (
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// IncompleteSchema is an empty schema that exists from the first to the last part of a restore, so
// that a restore which failed in between does not look complete.
const IncompleteSchema = "fasti_restore_incomplete"

// markerID is the key of planner.ids for the ID of IncompleteSchema. No object has this ID.
const markerID schema.ObjectID = math.MaxUint32

// arrange schedules the descriptors to store, and the drops. Connected descriptors are restored in
// one transaction together with those that they overwrite, unless they are too many for that.
// survivors are the existing tables that lose a referring table.
func (p *planner) arrange(stored, survivors []descriptor) *schedule {
	groups, replaces := components{}, map[schema.ObjectID]bool{}
	var foundation, connected, jobs []descriptor
	s := newSchedule(p.Catalog)
	for _, old := range slices.Sorted(maps.Keys(p.dropped)) {
		// A job may use any table, so the old jobs are dropped first and the new ones stored last.
		if d := lookUp(p.Catalog, old); d.is(schema.JobObject) {
			s.step(nil, []descriptor{d})
			continue
		}
		replacement := p.ids[p.dropped[old]]
		groups.join(old, replacement)
		replaces[replacement], connected = true, append(connected, lookUp(p.Catalog, old))
	}
	// Roles, schemas and new enums come first, because they would otherwise connect everything.
	for _, d := range slices.Concat(stored, survivors) {
		if d.is(schema.JobObject) {
			jobs = append(jobs, d)
		} else if o := d.object; o != nil && (o.Kind.Global() || len(o.Labels) > 0 && !replaces[o.ID]) {
			foundation = append(foundation, d)
		} else {
			connected = append(connected, d)
		}
	}
	s.createGradually(foundation)
	groups.joinRelated(connected)
	isSurvivor := indexByID(survivors)
	for _, group := range groupBy(connected, func(d descriptor) schema.ObjectID { return groups.find(d.id()) }) {
		store := slices.DeleteFunc(slices.Clone(group), func(d descriptor) bool { return p.dropped[d.id()] != 0 })
		drop := slices.DeleteFunc(slices.Clone(group), func(d descriptor) bool { return p.dropped[d.id()] == 0 })
		if cost(group...) <= maxPartCost {
			s.step(store, drop)
			continue
		}
		s.dropGradually(drop) // this also updates the survivors
		s.createGradually(slices.DeleteFunc(store, func(d descriptor) bool { return isSurvivor[d.id()].exists() }))
	}
	s.createGradually(jobs)
	return s
}

// divide returns a part for each transaction of the schedule.
func (p *planner) divide(s *schedule, c *Catalog, final *catalog.View) (parts []*Part) {
	creator, writes := map[schema.ObjectID]*Part{}, map[schema.ObjectID]uint32{}
	for _, edits := range s.transactions {
		part := &Part{Change: schema.Change{At: schema.ByVersions}, Tables: map[schema.TableID]schema.TableID{}, Created: c.Created, Final: final, dropped: p.dropped}
		parts = append(parts, part)
		for _, id := range slices.Sorted(maps.Keys(edits)) {
			e, old := edits[id], lookUp(p.Catalog, id)
			if e.drops {
				part.Change.Drop = append(part.Change.Drop, id)
				continue
			}
			if writes[id] == 0 && !old.exists() {
				creator[id] = part
			}
			// With the version that the earlier parts leave, the catalog detects DDL of other sessions.
			if e.table != nil {
				if e.table.Version = writes[id]; old.exists() {
					e.table.Version += old.table.Version
				}
			}
			writes[id]++
			e.addTo(&part.Change)
		}
	}
	for old, id := range p.ids {
		if t := final.TableByID(schema.TableID(id)); t != nil && creator[id] != nil && hasSavedRows(t) {
			creator[id].Tables[schema.TableID(old)] = t.ID
		}
	}
	for _, s := range c.Sequences {
		if s.ID = p.ids[s.ID]; creator[s.ID] != nil && lookUp(final, s.ID).is(schema.SequenceObject) {
			part := creator[s.ID]
			part.Sequences = append(part.Sequences, s)
		}
	}
	for _, f := range c.Frozen {
		if f.Rollup = p.ids[f.Rollup]; creator[f.Rollup] != nil && final.ObjectByID(f.Rollup).Rollup() != nil {
			part := creator[f.Rollup]
			part.Frozen = append(part.Frozen, f)
		}
	}
	p.markIncomplete(parts)
	return parts
}

// markIncomplete lets the first of several parts create IncompleteSchema, and the last one drop it.
// A complete restore also drops the schema that an earlier attempt has left.
func (p *planner) markIncomplete(parts []*Part) {
	first, last := &parts[0].Change, &parts[len(parts)-1].Change
	home := p.home.DatabaseID()
	if p.database != 0 {
		// Only that database is incomplete. It can be marked as soon as it exists.
		home = p.ids[p.database]
		for _, part := range slices.Backward(parts) {
			if p.Catalog.ObjectByID(home) == nil && slices.ContainsFunc(part.Change.Objects, func(o *schema.Object) bool { return o.ID == home }) {
				first = &part.Change
			}
		}
	}
	marker := p.Catalog.In(home).Object(schema.NamespaceObject, "", IncompleteSchema)
	inMarker := func(d descriptor) bool { return d.namespace() == IncompleteSchema }
	isMarker := func(o *schema.Object) bool { return o.Kind == schema.NamespaceObject && o.Name == IncompleteSchema }
	switch {
	case p.def.Table != 0, slices.ContainsFunc(parts, func(part *Part) bool { return slices.ContainsFunc(part.Change.Objects, isMarker) }):
		return
	case marker == nil && first == last:
		return
	case marker == nil:
		marker = &schema.Object{
			ID: p.ids[markerID], Database: schema.StoredDatabase(home), Kind: schema.NamespaceObject, Name: IncompleteSchema,
			Comment: "fasti restore has not finished, so tables are missing",
		}
		first.Objects = append(first.Objects, marker)
	case slices.ContainsFunc(descriptorsOf(p.Catalog.Tables(), allObjects(p.Catalog)), inMarker):
		return
	}
	last.Drop = append(last.Drop, marker.ID)
}

// Rebase adapts the part to the catalog in which it is about to be applied. It fails if something
// that the part drops has gained a dependent since it was planned.
func (p *Part) Rebase(now *catalog.View) (err error) {
	for _, t := range p.Change.Tables {
		if old := now.TableByID(t.ID); old != nil {
			t.Since, t.Changed = old.Since, old.Changed // the commit of an earlier part has set them
		}
	}
	isDropped := map[schema.ObjectID]bool{}
	for _, id := range p.Change.Drop {
		isDropped[id] = true
	}
	for _, d := range descriptorsOf(now.Tables(), allObjects(now)) {
		d.needs(func(id schema.ObjectID) {
			switch {
			case !isDropped[id] || isDropped[d.id()] || p.dropped[d.id()] != 0:
			case isMetricView(now, d):
				// The metric is newer than the plan. It gets its view again with its next sample.
				isDropped[d.id()], p.Change.Drop = true, append(p.Change.Drop, d.id())
			default:
				err = sqlerr.New(sqlerr.SerializationFailure, "%s has changed during the restore", d)
			}
		})
	}
	return err
}

// Changes yields "drop" or "store" with the name of each table and object that the part changes in a catalog.
func (p *Part) Changes(before *catalog.View) iter.Seq2[string, string] {
	return func(yield func(action, object string) bool) {
		for _, id := range p.Change.Drop {
			if d := lookUp(before, id); d.exists() && !yield("drop", d.fullName(before)) {
				return
			}
		}
		for _, d := range descriptorsOf(p.Change.Tables, p.Change.Objects) {
			if !yield("store", d.fullName(p.Final)) {
				return
			}
		}
	}
}
