package foreignkey

import (
	"cmp"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
)

// As in PostgreSQL, a foreign key reads and changes each table with the privileges of that table's
// owner. An owner who has revoked DELETE from itself thereby stops cascading deletes too.

// mayLookUp checks that the owner of t may search it by some columns. Locking the rows needs UPDATE.
func (f *Enforcer) mayLookUp(t *schema.Table, columns []schema.ColumnID) error {
	return f.checkOwner(t, &privilege.Access{Need: schema.Select | schema.Update, Read: columns})
}

// mayAct checks that the owner of the referring table may carry out the action of a set.
func (f *Enforcer) mayAct(set *keySet, k *schema.ForeignKey, from *schema.Table) error {
	if set.deletesReferrers() {
		return f.checkOwner(from, &privilege.Access{Need: schema.Select | schema.Delete, Read: k.Columns})
	}
	return f.checkOwner(from, &privilege.Access{Need: schema.Select | schema.Update, Read: k.Columns, Updated: set.changedColumns(k)})
}

func (f *Enforcer) checkOwner(t *schema.Table, a *privilege.Access) error {
	view, owner := f.session.View(), cmp.Or(t.Owner, schema.BootstrapRole)
	if o := view.Object(schema.NamespaceObject, "", t.Namespace); o != nil && !schema.TemporaryNamespace(t.Namespace) {
		if have, _ := privilege.Rights(view, owner, privilege.Object(o)); have&schema.Usage == 0 {
			return privilege.Denied("schema", t.Namespace)
		}
	}
	a.Relation, a.Kind, a.Name = schema.ObjectID(t.ID), "table", t.Name
	return privilege.Check(view, owner, []*privilege.Access{a})
}
