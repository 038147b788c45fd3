package backup

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// repairer removes the references to objects that are not restored. Most are temporary objects,
// which any role can use in a permanent definition. It removes what DROP … CASCADE would, except
// that it keeps all rows and columns.
type repairer struct {
	byID map[schema.ObjectID]descriptor
	// indexes has the IDs of all indexes, which are not descriptors of their own.
	indexes map[schema.ObjectID]bool
	// isExternal reports whether an object exists although it is not among the descriptors.
	isExternal func(schema.ObjectID) bool
	notes      []string
}

// repair changes the descriptors until they need only each other and external objects. It returns
// those that remain, and a note for each change.
func repair(list []descriptor, isExternal func(schema.ObjectID) bool) ([]descriptor, []string, error) {
	r := &repairer{byID: indexByID(list), indexes: map[schema.ObjectID]bool{}, isExternal: isExternal}
	for _, d := range list {
		for _, x := range d.indexes() {
			r.indexes[schema.ObjectID(x.ID)] = true
		}
	}
	// Leaving out an object can break others. In this order, only cycles need another round.
	ordered := slices.Concat(inDependencyOrder(list)...)
	for before := -1; before != len(r.byID); {
		before = len(r.byID)
		for _, d := range ordered {
			if r.byID[d.id()].exists() && r.mentionsMissing(d.table, d.object) {
				r.repairDescriptor(d)
			}
		}
	}
	list = slices.DeleteFunc(list, func(d descriptor) bool { return !r.byID[d.id()].exists() })
	if i := slices.IndexFunc(list, r.needsMissing); i >= 0 {
		return nil, nil, errInvalid("%s needs a missing object", list[i])
	}
	return list, r.notes, nil
}

func (r *repairer) isMissing(id schema.ObjectID) bool {
	return !r.byID[id].exists() && !isFixed(id) && !r.indexes[id] && !r.isExternal(id)
}

func (r *repairer) needsMissing(d descriptor) (found bool) {
	d.needs(func(id schema.ObjectID) { found = found || r.isMissing(id) })
	return found
}

// mentionsMissing reports whether one of the pointers leads to the ID of a missing object.
func (r *repairer) mentionsMissing(pointers ...any) (found bool) {
	for _, pointer := range pointers {
		renumberValue(reflect.ValueOf(pointer), func(id schema.ObjectID) schema.ObjectID {
			found = found || r.isMissing(id)
			return id
		})
	}
	return found
}

func (r *repairer) note(d descriptor, format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf("%s uses an object that is temporary or missing; %s", d, fmt.Sprintf(format, args...)))
}

// withoutBroken removes the properties of d, such as its triggers, that mention a missing object.
func withoutBroken[T any](r *repairer, d descriptor, list []T, kind string, name func(T) string) []T {
	return slices.DeleteFunc(list, func(x T) bool {
		isBroken := r.mentionsMissing(&x)
		if isBroken {
			r.note(d, "%s %q was left out", kind, name(x))
		}
		return isBroken
	})
}

func (r *repairer) repairDescriptor(d descriptor) {
	d.walk(func(pointer any) {
		switch p := pointer.(type) {
		case *[]schema.Grant:
			*p = slices.DeleteFunc(*p, func(g schema.Grant) bool { return r.isMissing(g.Grantee) })
		case *[]schema.Member:
			*p = slices.DeleteFunc(*p, func(m schema.Member) bool { return r.isMissing(m.Role) })
		case *[]schema.Setting:
			*p = slices.DeleteFunc(*p, func(s schema.Setting) bool { return r.isMissing(s.Role) })
		case *[]schema.Check:
			*p = withoutBroken(r, d, *p, "constraint", func(c schema.Check) string { return c.Name })
		case *[]schema.Trigger:
			*p = withoutBroken(r, d, *p, "trigger", func(t schema.Trigger) string { return t.Name })
		}
	})
	if d.table != nil {
		r.repairTable(d)
		return
	}
	o := d.object
	switch {
	case o.Sequence != nil && r.isMissing(o.Sequence.OwnerTable):
		disown(o.Sequence)
	case o.Domain != nil:
		r.repairColumn(d, &o.Domain.Value)
	case o.Composite != nil:
		for i := range o.Composite.Columns {
			r.repairColumn(d, &o.Composite.Columns[i])
		}
	}
	switch {
	case o.View == nil && o.Function == nil && o.Job == nil && !d.is(schema.DefaultsObject):
		// Tables may need such an object, so it is never left out.
		o.Depends = r.existingOf(o.Depends)
		r.repairOwner(d, &o.Owner)
	case !r.needsMissing(d):
	case o.Rollup() != nil:
		rows := r.byID[schema.ObjectID(o.Rollup().Rows)].table
		if rows != nil {
			rows.Namespace, rows.Name, rows.ACL, rows.Depends = o.Namespace, o.Name, o.ACL, nil
			rows.RemovePolicy(schema.JobRefresh)
			rows.RemovePolicy(schema.JobRefreshPolicy)
		}
		delete(r.byID, schema.ObjectID(o.Rollup().State))
		delete(r.byID, o.ID)
		r.note(d, "its frozen buckets were restored as a table")
	default:
		delete(r.byID, o.ID)
		r.note(d, "it was left out")
	}
}

func (r *repairer) existingOf(list []schema.Dependency) []schema.Dependency {
	return slices.DeleteFunc(list, func(on schema.Dependency) bool { return r.isMissing(on.ID) })
}

func (r *repairer) repairOwner(d descriptor, owner *schema.ObjectID) {
	if r.isMissing(*owner) {
		*owner = schema.BootstrapRole
		r.note(d, "the first superuser owns it now")
	}
}

func (r *repairer) repairTable(d descriptor) {
	t := d.table
	if t.Materialized != nil && r.needsMissing(descriptor{table: &schema.Table{Owner: t.Owner, Depends: t.Depends, Columns: t.Columns}}) {
		r.note(d, "its rows were restored as a table")
		t.Materialized, t.Depends = nil, nil
	}
	t.Depends = r.existingOf(t.Depends)
	r.repairOwner(d, &t.Owner)
	t.Indexes = withoutBroken(r, d, t.Indexes, "index", func(x schema.Index) string { return x.Name })
	t.ForeignKeys = withoutBroken(r, d, t.ForeignKeys, "foreign key", func(k schema.ForeignKey) string { return k.Name })
	for i := range t.Columns {
		r.repairColumn(d, &t.Columns[i])
	}
	policies := &t.RowSecurity.Policies
	losesRestriction := slices.ContainsFunc(*policies, func(p schema.RowPolicy) bool { return p.Restrictive && r.mentionsMissing(&p) })
	*policies = withoutBroken(r, d, *policies, "policy", func(p schema.RowPolicy) string { return p.Name })
	if losesRestriction && len(*policies) > 0 {
		*policies = nil
		r.note(d, "the other policies were left out too, because they would reveal more rows without the restrictive one")
	}
}

// repairColumn gives a column a type that can hold the text of its values, and removes a broken default.
func (r *repairer) repairColumn(d descriptor, c *schema.Column) {
	losesType := r.mentionsMissing(&c.Type)
	if losesType {
		if c.Type.Domain = nil; r.mentionsMissing(&c.Type) {
			isArray := c.Type.ID.IsArray()
			if c.Type = types.Of(types.Text); isArray {
				c.Type = c.Type.Array()
			}
		}
		r.note(d, "column %q has the type %s now", c.Name, c.Type)
	}
	if losesType && c.Default != "" || r.mentionsMissing(&c.Depends, &c.Sequence) {
		*c = schema.Column{ID: c.ID, Name: c.Name, Type: c.Type, NotNull: c.NotNull, Collation: c.Collation, Comment: c.Comment, ACL: c.ACL}
		r.note(d, "the default or the expression of column %q was left out", c.Name)
	}
}
