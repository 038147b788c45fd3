package load

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
)

// admit returns the plans whose tables have room, and postpones the others. A request may exceed the quota of a
// table that had room, because otherwise one that is larger than the quota could never be stored.
func (l *loader) admit(plans []*plan) []*plan {
	l.admitted = map[schema.TableID]bool{}
	return slices.DeleteFunc(plans, func(p *plan) bool {
		// A role that may not insert must get that error instead.
		if p.target.MaxSize == 0 || !l.mayInsert(p.target) {
			return false
		}
		err := l.session.CheckQuota(p.target)
		if l.admitted[p.target.ID] = err == nil; err != nil {
			l.postponed = err
		}
		return err != nil
	})
}

// mayInsert reports whether the role may insert into any column of a table.
func (l *loader) mayInsert(t *schema.Table) bool {
	view := l.view()
	return l.mayUseSchema(l.role) && slices.ContainsFunc(t.Columns, func(c schema.Column) bool {
		need := &privilege.Access{Relation: schema.ObjectID(t.ID), Kind: t.Kind(), Name: t.Name, Need: schema.Insert, Inserted: []schema.ColumnID{c.ID}}
		return privilege.Check(view, l.role, []*privilege.Access{need}) == nil
	})
}

// mayInsertPoints reports whether the role may insert into all existing columns that the accepted points of p fill.
func (l *loader) mayInsertPoints(p *plan) bool {
	t := p.target
	need := &privilege.Access{Relation: schema.ObjectID(t.ID), Kind: t.Kind(), Name: t.Name, Need: schema.Insert, Inserted: []schema.ColumnID{t.Columns[p.time].ID}}
	for _, c := range p.columns {
		if c.used && c.exists {
			need.Inserted = append(need.Inserted, t.Columns[c.ordinal].ID)
		}
	}
	return l.mayUseSchema(l.role) && privilege.Check(l.view(), l.role, []*privilege.Access{need}) == nil
}

func (l *loader) mayUseSchema(role schema.ObjectID) bool {
	view := l.view()
	namespace := view.Object(schema.NamespaceObject, "", l.namespace)
	if namespace == nil {
		return false
	}
	have, _ := privilege.Rights(view, role, privilege.Object(namespace))
	return have&schema.Usage != 0
}

// isAdmitted reports whether the request may exceed the quota of a table.
func (l *loader) isAdmitted(t *schema.Table) bool { return l.admitted[t.ID] }
