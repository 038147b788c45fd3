package catalog

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// This file maintains invariant I9.

// PublicationsOf computes Feed.Publications for a table, which need not be in the view yet.
func (v *View) PublicationsOf(t *schema.Table) (list []schema.Published) {
	if !t.IsPublishable() || !v.HasObjects(schema.PublicationObject) {
		return nil
	}
	v = v.In(t.Database)
	for _, o := range v.Objects(schema.PublicationObject) {
		p := schema.Published{ID: o.ID, Name: o.Name, Operations: o.Publication.Operations, IsListed: t.IsListedIn(o), IsViaRoot: o.Publication.IsViaRoot}
		isCovered := false
		for height, x := range v.Lineage(t) { // from t up to its root
			namespace := v.Object(schema.NamespaceObject, "", x.Namespace)
			if !o.Publication.AllTables && !x.IsListedIn(o) && (namespace == nil || !slices.Contains(o.Publication.Namespaces, namespace.ID)) {
				continue
			}
			if isCovered = true; p.IsViaRoot && height > 0 {
				p.Root = schema.PublishedRoot{Height: uint32(height), ID: uint32(x.ID), Namespace: x.Namespace, Name: x.Name}
			}
		}
		if isCovered {
			list = append(list, p)
		}
	}
	return list
}

// Mispublished returns the tables whose Feed.Publications are out of date in v. That view has resulted from
// before by changes of some tables, and perhaps of publications.
func (v *View) Mispublished(before *View, changed []*schema.Table) (list []*schema.Table) {
	publications := v.All().Objects(schema.PublicationObject)
	if !slices.Equal(publications, before.All().Objects(schema.PublicationObject)) {
		list, changed = slices.Clone(v.Tables()), nil
	}
	for _, t := range changed {
		if len(publications)+len(t.Feed.Publications) > 0 {
			list = append(list, v.WithPartitions(v.TableByID(t.ID))...)
		}
	}
	return InOrder(slices.DeleteFunc(list, func(t *schema.Table) bool { return slices.Equal(t.Feed.Publications, v.PublicationsOf(t)) }))
}

// withPublished is with for a change that is not shared. It first adds to the change what follows from it for
// the publications of tables.
func (v *View) withPublished(change *schema.Change) (*View, error) {
	after, err := v.with(change)
	if err != nil {
		return nil, err
	}
	outdated := after.Mispublished(v, change.Tables)
	for _, t := range outdated {
		i := slices.IndexFunc(change.Tables, func(x *schema.Table) bool { return x.ID == t.ID })
		if i < 0 {
			// The statement has not locked this table. Its open writers fail at their commit because of the version.
			i, change.Tables = len(change.Tables), append(change.Tables, t.Clone())
			change.Tables[i].Version++
		}
		change.Tables[i].Feed.Publications = after.PublicationsOf(t)
	}
	if len(outdated) == 0 {
		return after, nil
	}
	return v.with(change)
}

// forgetDroppedPublications removes those from the tables of a new view. The stored descriptors keep them until
// their next change, because a publication may have grown to more tables than one change can hold. A writer
// with the older list only records in vain.
func (v *View) forgetDroppedPublications() {
	isDropped := func(p schema.Published) bool { return p.ID != 0 && v.ObjectByID(p.ID) == nil }
	tables := v.byID // which insert replaces
	for e := range tables.all {
		if slices.ContainsFunc(e.table.Feed.Publications, isDropped) {
			t := e.table.Clone()
			t.Feed.Publications = slices.DeleteFunc(t.Feed.Publications, isDropped)
			v.insert(entry{t, e.modRev})
		}
	}
}
