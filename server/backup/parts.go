package backup

import (
	"maps"
	"math"
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// IncompleteSchema is an empty schema that exists from the first to the last part of a restore, so
// that a restore which failed in between does not look complete.
const IncompleteSchema = "fasti_restore_incomplete"

// markerID is the key of planner.ids for the ID of IncompleteSchema. No object has this ID.
const markerID schema.ObjectID = math.MaxUint32

// cost estimates the share of an etcd request that storing or dropping d takes.
func cost(d descriptor) float64 {
	ops, record := 3, []byte(nil) // the descriptor, its name and its draft
	if d.table != nil {
		ops, record = ops+len(d.table.Indexes), schema.AppendTable(nil, d.table)
	} else {
		record = schema.AppendObject(nil, d.object)
	}
	const keyBytes = 160
	return max(float64(ops)/etcd.MaxTxnOps, float64(len(record)+ops*keyBytes)/etcd.MaxTxnBytes)
}

// maxPartCost leaves room in a request for the commit's own keys.
const maxPartCost = 0.95

// components is a union-find structure over IDs.
type components map[schema.ObjectID]schema.ObjectID

func (c components) find(id schema.ObjectID) schema.ObjectID {
	root := id
	for c[root] != 0 {
		root = c[root]
	}
	for id != root {
		next := c[id]
		c[id] = root
		id = next
	}
	return root
}

func (c components) join(a, b schema.ObjectID) {
	if a, b = c.find(a), c.find(b); a != b {
		c[a] = b
	}
}

// divide distributes the descriptors to store and the drops over parts that each fit one etcd
// request. Descriptors that refer to each other stay in one part, and so do a table and the one that
// it overwrites. Roles, schemas and new enums connect nothing, because they are in the first part.
func (p *planner) divide(stored []descriptor, c *Catalog) []*Part {
	var dropped []descriptor
	for _, id := range slices.Sorted(maps.Keys(p.dropped)) {
		dropped = append(dropped, lookUp(p.Catalog, id))
	}
	all := slices.Concat(stored, dropped)
	const firstPart = markerID
	groups, connects := components{}, map[schema.ObjectID]bool{}
	for _, d := range all {
		if o := d.object; o != nil && (o.Kind.Global() || len(o.Labels) > 0 && p.dropped[o.ID] == 0) {
			groups.join(d.id(), firstPart)
		} else {
			connects[d.id()] = true
		}
	}
	for _, d := range all {
		d.eachID(func(id schema.ObjectID) {
			if connects[id] {
				groups.join(d.id(), id)
			}
		})
	}
	for old, replacement := range p.dropped {
		groups.join(old, p.ids[replacement])
	}
	costs := map[schema.ObjectID]float64{}
	for _, d := range all {
		costs[groups.find(d.id())] += cost(d)
	}

	var parts []*Part
	partOfGroup, used := map[schema.ObjectID]*Part{}, math.Inf(1)
	partOf := func(id schema.ObjectID) *Part {
		group := groups.find(id)
		if partOfGroup[group] == nil {
			if used += costs[group]; used > maxPartCost {
				parts = append(parts, &Part{Change: schema.Change{At: schema.ByVersions}, Tables: map[schema.TableID]schema.TableID{}})
				used = costs[group]
			}
			partOfGroup[group] = parts[len(parts)-1]
		}
		return partOfGroup[group]
	}
	partOf(firstPart)
	isStored := map[schema.ObjectID]descriptor{}
	for _, d := range stored {
		isStored[d.id()] = d
		if change := &partOf(d.id()).Change; d.table != nil {
			change.Tables = append(change.Tables, d.table)
		} else {
			change.Objects = append(change.Objects, d.object)
		}
	}
	for _, d := range dropped {
		change := &partOf(d.id()).Change
		change.Drop = append(change.Drop, d.id())
	}
	for old, id := range p.ids {
		if t := isStored[id].table; t != nil && (t.RollupID() == 0 || t.StoresRollup()) {
			partOf(id).Tables[schema.TableID(old)] = t.ID
		}
	}
	for _, s := range c.Sequences {
		if s.ID = p.ids[s.ID]; isStored[s.ID].is(schema.SequenceObject) {
			part := partOf(s.ID)
			part.Sequences = append(part.Sequences, s)
		}
	}
	for _, f := range c.Frozen {
		if f.Rollup = p.ids[f.Rollup]; isStored[f.Rollup].object.Rollup() != nil {
			part := partOf(f.Rollup)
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
	marker := p.home.Object(schema.NamespaceObject, "", IncompleteSchema)
	inMarker := func(d descriptor) bool { return d.namespace() == IncompleteSchema }
	isMarker := func(o *schema.Object) bool { return o.Kind == schema.NamespaceObject && o.Name == IncompleteSchema }
	switch {
	case p.def.Table != 0, slices.ContainsFunc(first.Objects, isMarker):
		return
	case marker == nil && len(parts) == 1:
		return
	case marker == nil:
		marker = &schema.Object{
			ID: p.ids[markerID], Database: schema.StoredDatabase(p.home.DatabaseID()), Kind: schema.NamespaceObject, Name: IncompleteSchema,
			Comment: "fasti restore has not finished, so tables are missing",
		}
		first.Objects = append(first.Objects, marker)
	case slices.ContainsFunc(descriptorsOf(p.Catalog.Tables(), allObjects(p.Catalog)), inMarker):
		return
	}
	last.Drop = append(last.Drop, marker.ID)
}

// CheckDrops fails if something that the part drops has gained a dependent since it was planned.
func (p *Part) CheckDrops(now *catalog.View) (err error) {
	isDropped := map[schema.ObjectID]bool{}
	for _, id := range p.Change.Drop {
		isDropped[id] = true
	}
	for _, d := range descriptorsOf(now.Tables(), allObjects(now)) {
		d.needs(func(id schema.ObjectID) {
			if isDropped[id] && !isDropped[d.id()] {
				err = sqlerr.New(sqlerr.SerializationFailure, "%s has changed during the restore", d)
			}
		})
	}
	return err
}
