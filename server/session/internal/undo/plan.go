package undo

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// missingID stands for an object that is gone. No object has this ID.
const missingID = schema.NewID - 1

// member is a table that comes back.
type member struct {
	// kept is its kept table, and saved its descriptor from before the drop.
	kept, saved *schema.Table
}

// plan turns the saved definitions of a family into a change of the present catalog. It does no I/O.
// Unless stated otherwise, the keys of its maps are the IDs in the saved definitions.
type plan struct {
	view   *catalog.View
	caller schema.ObjectID
	// members begins with the table that the user has named.
	members []member

	// tables and objects are the saved descriptors, and schemas has some of the objects by name.
	tables  map[schema.ObjectID]*schema.Table
	objects map[schema.ObjectID]*schema.Object
	schemas map[string]*schema.Object
	// storedTypes are the types as the stored rows have them.
	storedTypes map[schema.ObjectID]*types.Def
	successors  map[schema.TableID]schema.TableID
	positions   map[schema.ObjectID]schema.SequencePosition
	// keys are the foreign keys from and to the members.
	keys []foreignKey

	// ids has the present IDs, and nextID is the first reserved one that is unused.
	ids    map[schema.ObjectID]schema.ObjectID
	nextID schema.ObjectID
	// namespaces has the present names of the schemas in which the plan creates something.
	namespaces map[string]string
	// change has the members and the objects that come back with them.
	change schema.Change
	// reclaimed are the existing sequences that belong to a member again.
	reclaimed []*schema.Object
	// formerNames has the existing objects that were renamed after the drop, under their former names.
	formerNames schema.Change
	// missing describes the saved objects that are gone.
	missing []string
	notes   []string
	// err is the first reason why the family cannot come back.
	err error
}

// newPlan reads the definitions of a family of kept tables.
func newPlan(view *catalog.View, caller schema.ObjectID, family []*schema.Table) (*plan, error) {
	p := &plan{
		view: view, caller: caller, change: schema.Change{At: schema.ByVersions},
		tables: map[schema.ObjectID]*schema.Table{}, objects: map[schema.ObjectID]*schema.Object{}, schemas: map[string]*schema.Object{},
		storedTypes: map[schema.ObjectID]*types.Def{}, successors: map[schema.TableID]schema.TableID{},
		positions: map[schema.ObjectID]schema.SequencePosition{}, ids: map[schema.ObjectID]schema.ObjectID{}, namespaces: map[string]string{},
	}
	var outlines []*schema.Table
	for _, kept := range family {
		d, err := definitionOf(kept)
		if err != nil {
			return nil, err
		}
		saved := d.Tables[0]
		p.members, outlines = append(p.members, member{kept, saved}), append(outlines, d.Tables[1:]...)
		p.tables[schema.ObjectID(saved.ID)], p.ids[schema.ObjectID(saved.ID)] = saved, schema.ObjectID(kept.ID)
		p.successors[saved.ID] = kept.ID
		p.addKeys(saved)
		p.addSaved(kept.Kept, d.Objects)
	}
	for _, t := range outlines {
		if id := schema.ObjectID(t.ID); p.ids[id] == 0 { // it is no member
			p.tables[id] = t
			p.addKeys(t)
		}
	}
	return p, nil
}

// definitionOf decodes the definition in a kept table, and applies any REASSIGN OWNED since the drop to it.
func definitionOf(kept *schema.Table) (*schema.Change, error) {
	d, err := schema.DecodeChange(kept.Kept.Definition)
	if err != nil || len(d.Tables) == 0 {
		return nil, sqlerr.New(sqlerr.DataCorrupted, "the definition in kept table \"%s\" is damaged", kept.Name)
	}
	t := d.Tables[0]
	from, to := t.Owner, kept.Kept.Owner
	if from == to {
		return d, nil
	}
	t.Owner, t.ACL = to, privilege.Reowned(t.ACL, from, to)
	for i, c := range t.Columns {
		t.Columns[i].ACL = privilege.Reowned(c.ACL, from, to)
	}
	for _, o := range d.Objects {
		if o.Owner == from {
			o.Owner, o.ACL = to, privilege.Reowned(o.ACL, from, to)
		}
	}
	return d, nil
}

func (p *plan) addSaved(k *schema.Kept, objects []*schema.Object) {
	for _, o := range objects {
		if p.objects[o.ID].Rollup() != nil {
			continue // the state of a continuous aggregate has only an outline of its view
		}
		if p.objects[o.ID] = o; o.Kind == schema.NamespaceObject {
			p.schemas[o.Name] = o
		}
	}
	for _, d := range k.Types {
		p.storedTypes[schema.ObjectID(d.OID)] = d
	}
	for _, s := range k.Successors {
		p.successors[s.Dropped] = s.Kept
	}
	for _, position := range k.Positions {
		p.positions[position.ID] = position
	}
}

// maxNewIDs returns how many IDs translate needs at most.
func (p *plan) maxNewIDs() int {
	n := len(p.objects)
	for _, m := range p.members {
		n += len(m.saved.Indexes)
	}
	return n
}

func (p *plan) newID() schema.ObjectID {
	p.nextID++
	return p.nextID - 1
}

func (p *plan) note(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
}

func (p *plan) fail(err error) { p.err = cmp.Or(p.err, err) }

// translate fills p.change with descriptors that have the present IDs, but still their former names.
// reserved is the first of maxNewIDs unused IDs.
func (p *plan) translate(reserved schema.ObjectID) error {
	p.nextID = reserved
	if saved := p.savedRollup(); saved != nil {
		p.ids[saved.ID] = p.create(saved)
	}
	for _, m := range p.members {
		for _, x := range m.saved.Indexes {
			p.ids[schema.ObjectID(x.ID)] = p.newID()
		}
		p.change.Tables = append(p.change.Tables, p.restore(m))
	}
	// A sequence that belongs to a column comes back even if no default uses it.
	for _, id := range sortedKeys(p.objects) {
		if s := p.objects[id].Sequence; s != nil && p.isMember(s.OwnerTable) && !p.reclaim(p.objects[id]) {
			p.ids[id] = p.create(p.objects[id])
		}
	}
	for i, t := range p.change.Tables {
		backup.Renumber(t, nil, p.resolve)
		kept := p.members[i].kept
		t.Version, t.StorageID, t.Since, t.Changed, t.Dropped = kept.Version, kept.StorageID, kept.Since, kept.Changed, kept.Dropped
	}
	for i := 0; i < len(p.change.Objects); i++ { // resolve may add further ones
		backup.Renumber(nil, p.change.Objects[i], p.resolve)
	}
	if p.err != nil {
		return p.err
	}
	if p.rollup() != nil {
		(&schema.Change{Tables: p.change.Tables}).Renumber(nil) // it names the hidden tables after their view
	}
	return p.repair()
}

func (p *plan) isMember(id schema.ObjectID) bool {
	return slices.ContainsFunc(p.members, func(m member) bool { return schema.ObjectID(m.saved.ID) == id })
}

// restore returns the descriptor of a member without what links.go adds later. It has the saved IDs.
func (p *plan) restore(m member) *schema.Table {
	t := m.saved.Clone()
	if t.RollupID() == 0 {
		p.namespace(t.Namespace)
	}
	t.ForeignKeys, t.Referrers = nil, nil
	if m == p.members[0] && t.PartitionOf != nil {
		if t.PartitionOf = nil; t.Partitioning == nil {
			t.Depends = nil // those of its bound
		}
	}
	p.removeInheritedTriggers(t)
	t.DropUnfinishedIndexes()
	for i := range t.Policies {
		t.Policies[i].NextStartSet = policy.Restored
	}
	// The catalog adds the publications that cover the table without listing it.
	t.Feed.Publications = slices.DeleteFunc(t.Feed.Publications, func(in schema.Published) bool {
		o := p.view.ObjectByID(in.ID)
		if in.IsListed && o != nil && !privilege.Owns(p.view, p.caller, o.Owner) {
			p.note("table %s was not added to publication %q, which belongs to another role", qualified(t), o.Name)
			return true
		}
		return !in.IsListed || o == nil
	})
	if p.isGone(t.Owner) {
		p.note("the owner of table %s no longer exists, so the current role owns it", qualified(t))
	}
	p.restorePrivileges(&t.Owner, &t.ACL, t.Columns, p.isGone(t.Owner))
	policies := &t.RowSecurity.Policies
	for i := range *policies {
		(*policies)[i].Roles = slices.DeleteFunc((*policies)[i].Roles, p.isGone)
	}
	*policies = slices.DeleteFunc(*policies, func(rule schema.RowPolicy) bool {
		if len(rule.Roles) == 0 {
			p.note("policy %q of table %s was left out, because its roles no longer exist", rule.Name, qualified(t))
		}
		return len(rule.Roles) == 0
	})
	return t
}

// isGone reports whether a role has been dropped. A new role of the same name is another role.
func (p *plan) isGone(role schema.ObjectID) bool { return role != 0 && p.view.ObjectByID(role) == nil }

// restorePrivileges removes the grants of dropped roles. If passesOn is set, the current role becomes the owner.
func (p *plan) restorePrivileges(owner *schema.ObjectID, acl *[]schema.Grant, columns []schema.Column, passesOn bool) {
	lists := []*[]schema.Grant{acl}
	for i := range columns {
		lists = append(lists, &columns[i].ACL)
	}
	for _, list := range lists {
		if passesOn {
			*list = privilege.Reowned(*list, *owner, p.caller)
		}
		before := len(*list)
		if *list = slices.DeleteFunc(*list, func(g schema.Grant) bool { return p.isGone(g.Grantee) || p.isGone(g.Grantor) }); len(*list) < before {
			p.note("the privileges of roles that no longer exist were left out")
		}
	}
	if passesOn {
		*owner = p.caller
	}
}

// repair leaves out the parts that need a missing object. It fails if one of them is a policy, because the
// table could then show rows that it used to hide, or if it says in which partition the rows are.
func (p *plan) repair() error {
	if o := p.rollup(); o != nil {
		isBroken := false
		if o.Needs(func(d schema.Dependency) { isBroken = isBroken || d.ID == missingID }); isBroken {
			return p.errMissing(p.describe(p.savedRollup().ID))
		}
	}
	for _, t := range p.change.Tables {
		if (t.Partitioning != nil || t.PartitionOf != nil) && slices.Contains(t.Depends, schema.Dependency{ID: missingID}) {
			return p.errMissing("the partitioning of table " + qualified(t))
		}
		for i := range t.RowSecurity.Policies {
			rule, isBroken := &t.RowSecurity.Policies[i], false
			rule.Needs(func(d schema.Dependency) { isBroken = isBroken || d.ID == missingID })
			if isBroken {
				return p.errMissing(fmt.Sprintf("policy \"%s\" of table %s", rule.Name, qualified(t)))
			}
		}
	}
	notes, err := backup.Repair(&p.change, p.view)
	p.notes = append(p.notes, notes...)
	return err
}

// errMissing is the error for a part of the table without which it must not come back.
func (p *plan) errMissing(part string) error {
	err := sqlerr.New(sqlerr.UndefinedObject, "%s needs an object that no longer exists or has changed", part).
		WithHint("Bring that object back or create it again, and then repeat the call.")
	if len(p.missing) > 0 {
		err = err.WithDetail("These objects are missing: %s.", join(p.missing))
	}
	return err
}
