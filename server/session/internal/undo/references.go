package undo

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// This file finds or creates the objects that a saved definition refers to.

// resolve returns the present ID for a saved one, or missingID.
func (p *plan) resolve(id schema.ObjectID) schema.ObjectID {
	if present := p.existing(id); present != 0 {
		return present
	}
	o, isStored := p.objects[id], p.storedTypes[id] != nil
	_, hasPosition := p.positions[id]
	switch {
	case o != nil && o.Kind == schema.TypeObject && p.view.TypeDef(p.namespace(o.Namespace), o.Name) == nil, o != nil && hasPosition,
		o != nil && p.canCreateFunction(o):
		p.ids[id] = p.create(o)
		return p.ids[id]
	case isStored && o != nil && o.Kind == schema.TypeObject:
		p.fail(sqlerr.New(sqlerr.DatatypeMismatch, "%s is no longer the type that the rows were stored with", p.describe(id)).
			WithHint("Rename that type. The table then brings back its own."))
	case isStored: // the row type of a table or a view
		p.missing = append(p.missing, p.describe(id))
		p.fail(p.errMissing("a column of table " + qualified(p.members[0].saved)))
	case o != nil || p.tables[id] != nil:
		p.missing = append(p.missing, p.describe(id))
	}
	p.ids[id] = missingID
	return missingID
}

// canCreateFunction reports whether a saved object is a whole function that can come back. Its code must not
// pass to another owner, with whose privileges it might run.
func (p *plan) canCreateFunction(o *schema.Object) bool {
	return o.Function != nil && o.Function.Body != "" && !p.isGone(o.Owner) && privilege.Owns(p.view, p.caller, o.Owner) && p.view.Namesake(o) == nil
}

// reclaim gives a member its sequence back if another table of the same drop has returned first, and has
// brought that sequence with it. A second copy would hand out the same values again.
func (p *plan) reclaim(saved *schema.Object) bool {
	o := p.view.Object(schema.SequenceObject, p.namespace(saved.Namespace), saved.Name)
	returned := slices.Collect(maps.Values(p.successors))
	if o == nil || o.Sequence.OwnerTable != 0 || !privilege.Owns(p.view, p.caller, o.Owner) ||
		!slices.ContainsFunc(p.view.TablesNeeding(o.ID), func(t *schema.Table) bool { return slices.Contains(returned, t.ID) }) {
		return false
	}
	p.noteRename(saved, o)
	o = o.Clone()
	was, s := saved.Sequence, o.Sequence
	s.OwnerTable, s.OwnerColumn, s.Identity = p.ids[was.OwnerTable], was.OwnerColumn, was.Identity
	p.ids[saved.ID], p.reclaimed = o.ID, append(p.reclaimed, o)
	return true
}

// existing returns the ID of the present object for a saved one, or 0 if there is none that fits.
func (p *plan) existing(id schema.ObjectID) (present schema.ObjectID) {
	if present, isKnown := p.ids[id]; isKnown {
		return present
	}
	switch t, o := p.tables[id], p.objects[id]; {
	case t != nil:
		// Policies know the columns of other tables by their IDs.
		if now, isSame := p.findTable(t); now != nil && (isSame || hasColumns(now.Columns, t.Columns)) && p.canRead(id, schema.ObjectID(now.ID)) {
			present = schema.ObjectID(now.ID)
			if now.Namespace != t.Namespace || now.Name != t.Name {
				former := now.Clone()
				former.Namespace, former.Name = t.Namespace, t.Name
				p.formerNames.Tables = append(p.formerNames.Tables, former)
			}
		}
	case o != nil:
		if now := p.findObject(o); now != nil {
			present = now.ID
			p.noteRename(o, now)
		}
	case p.view.ObjectByID(id) != nil: // a role, a database or a publication
		present = id
	}
	if present != 0 {
		p.ids[id] = present
	}
	return present
}

// findTable returns the present table for a saved one, or nil. isSame is false for a namesake.
func (p *plan) findTable(saved *schema.Table) (t *schema.Table, isSame bool) {
	if t = p.view.TableByID(cmp.Or(p.successors[saved.ID], saved.ID)); t != nil && t.Kept == nil {
		return t, true
	}
	if t = p.view.Table(saved.Namespace, saved.Name); t != nil && p.trusts(t.Owner, saved.Owner) {
		return t, false
	}
	return nil, false
}

// findObject returns the present object for a saved one, or nil.
func (p *plan) findObject(saved *schema.Object) *schema.Object {
	if o := p.view.ObjectByID(saved.ID); o != nil && (saved.Kind != schema.TypeObject || p.fitsType(saved, o)) {
		return o
	}
	namesakes := []*schema.Object{p.view.Object(saved.Kind, saved.Namespace, saved.Name)}
	if saved.Function != nil {
		namesakes = p.view.Functions(saved.Namespace, saved.Name)
	}
	for _, o := range namesakes {
		if o != nil && p.canReplace(saved, o) {
			return o
		}
	}
	return nil
}

// canReplace reports whether o, which has the name of a saved object, can take its place.
func (p *plan) canReplace(saved, o *schema.Object) bool {
	isTrusted := p.trusts(o.Owner, saved.Owner)
	switch saved.Kind {
	case schema.TypeObject:
		return (isTrusted || o.Domain == nil) && p.fitsType(saved, o) // only a domain can run code
	case schema.ViewObject:
		return isTrusted && hasColumns(o.View.Columns, saved.View.Columns) && p.canRead(saved.ID, o.ID)
	case schema.FunctionObject:
		was, f := saved.Function, o.Function
		have, _ := privilege.Rights(p.view, p.caller, privilege.Object(o))
		return isTrusted && have&schema.Execute != 0 && (was.Volatility != 'i' || f.Volatility == 'i') && p.isSameType(was.Result, f.Result) &&
			slices.EqualFunc(was.Inputs(), f.Inputs(), func(a, b schema.Param) bool { return p.isSameType(a.Type, b.Type) })
	default:
		if isTrusted {
			p.note("%s was created after the drop, and may be behind the rows of the table", p.describe(saved.ID))
		}
		return isTrusted
	}
}

// trusts reports whether an object of owner may stand for a saved one that had the owner former.
func (p *plan) trusts(owner, former schema.ObjectID) bool {
	owner = cmp.Or(owner, schema.BootstrapRole)
	return owner == former || owner == p.members[0].saved.Owner || privilege.Superuser(p.view, owner)
}

// fitsType reports whether all values of a saved type are valid for the type o.
func (p *plan) fitsType(saved, o *schema.Object) bool {
	was, d := saved.Domain, o.Domain
	if was == nil || d == nil {
		return was == nil && d == nil && p.canRead(saved.ID, o.ID)
	}
	isNew := func(k schema.Check) bool {
		return !k.NotValid && !slices.ContainsFunc(was.Checks, func(old schema.Check) bool { return old.Text == k.Text && !old.NotValid })
	}
	return p.isSameType(was.Value.Type, d.Value.Type) && was.Value.Type.Mod == d.Value.Type.Mod &&
		(was.Value.NotNull || !d.Value.NotNull) && !slices.ContainsFunc(d.Checks, isNew)
}

// canRead reports whether the present type can read the stored values of a saved one, if the rows have any.
func (p *plan) canRead(saved, present schema.ObjectID) bool {
	stored := p.storedTypes[saved]
	return stored == nil || schema.CanReadAs(stored, p.view.TypeDefByID(present))
}

// isSameType compares a saved type with a present one.
func (p *plan) isSameType(saved, present types.Type) bool {
	isSame := func(a, b *types.Def) bool {
		if a == nil || b == nil || a.OID == 0 {
			return (a == nil) == (b == nil)
		}
		return p.existing(schema.ObjectID(a.OID)) == schema.ObjectID(b.OID)
	}
	return saved.ID == present.ID && isSame(saved.Def, present.Def) && isSame(saved.Domain, present.Domain)
}

// hasColumns reports whether a relation begins with the saved columns.
func hasColumns(present, saved []schema.Column) bool {
	return slices.EqualFunc(present[:min(len(present), len(saved))], saved, func(a, b schema.Column) bool {
		return a.ID == b.ID && a.Name == b.Name && a.Type.ID == b.Type.ID
	})
}

// noteRename records the former name and labels of an object, if they differ from the present ones.
func (p *plan) noteRename(saved, now *schema.Object) {
	former := now.Clone()
	former.Namespace, former.Name = saved.Namespace, saved.Name
	for i, number := range saved.Numbers {
		if k := slices.Index(former.Numbers, number); k >= 0 && saved.ID == now.ID {
			former.Labels[k] = saved.Labels[i]
		}
	}
	if former.Namespace != now.Namespace || former.Name != now.Name || !slices.Equal(former.Labels, now.Labels) {
		p.formerNames.Objects = append(p.formerNames.Objects, former)
	}
}

// namespace returns the present name of a saved schema, in which the plan is to create something. It
// creates the schema if that is gone, and checks the privileges.
func (p *plan) namespace(name string) string {
	if present, isKnown := p.namespaces[name]; isKnown {
		return present
	}
	saved := cmp.Or(p.schemas[name], &schema.Object{Kind: schema.NamespaceObject, Name: name})
	within := cmp.Or(p.view.ObjectByID(saved.ID), p.view.Object(schema.NamespaceObject, "", name))
	if within != nil {
		p.namespaces[name] = within.Name
		p.noteRename(saved, within)
	} else {
		p.namespaces[name], within = name, p.view.Database()
		p.ids[saved.ID] = p.create(saved)
	}
	if have, _ := privilege.Rights(p.view, p.caller, privilege.Object(within)); have&schema.Create == 0 {
		p.fail(privilege.Denied(within.Kind.String(), within.Name))
	}
	return p.namespaces[name]
}

// create adds a saved schema, type, function or sequence to the change, and returns its new ID.
func (p *plan) create(saved *schema.Object) schema.ObjectID {
	o := saved.Clone()
	if o.Namespace != "" {
		p.namespace(o.Namespace)
	}
	if s := o.Sequence; s != nil && !p.isMember(s.OwnerTable) {
		s.OwnerTable, s.OwnerColumn, s.Identity = 0, 0, false
	} else if s == nil && o.Rollup() == nil {
		p.note("%s was created again", p.describe(saved.ID))
	}
	// No role can create objects in the name of another.
	p.restorePrivileges(&o.Owner, &o.ACL, nil, p.isGone(o.Owner) || !privilege.Owns(p.view, p.caller, o.Owner))
	p.change.Objects = append(p.change.Objects, o)
	return p.newID()
}

// describe names a saved object for messages.
func (p *plan) describe(id schema.ObjectID) string {
	if t := p.tables[id]; t != nil {
		return "table " + qualified(t)
	}
	switch o := p.objects[id]; {
	case o == nil:
		return "an object"
	case o.Namespace == "":
		return o.Kind.String() + " " + format.Ident(o.Name)
	default:
		return o.Kind.String() + " " + format.Ident(o.Namespace) + "." + format.Ident(o.Name)
	}
}

func sortedKeys[V any](m map[schema.ObjectID]V) []schema.ObjectID { return slices.Sorted(maps.Keys(m)) }

func join(list []string) string { return strings.Join(list, ", ") }
