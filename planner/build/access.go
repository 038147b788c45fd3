package build

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/ast"
)

// secretTables are the system tables that PostgreSQL grants to nobody: all others
// are read by everybody.
var secretTables = [...]string{
	"pg_authid", "pg_backend_memory_contexts", "pg_config", "pg_file_settings", "pg_hba_file_rules", "pg_ident_file_mappings", "pg_largeobject",
	"pg_replication_origin_status", "pg_shadow", "pg_shmem_allocations", "pg_statistic", "pg_statistic_ext_data", "pg_subscription", "pg_user_mapping",
}

// uses notes that the statement does something with a table; the columns are the
// caller's to note.
func (b *binder) uses(t *schema.Table, virtual bool, need schema.Privilege) *privilege.Access {
	if virtual {
		if slices.Contains(secretTables[:], t.Name) {
			b.access = append(b.access, &privilege.Access{Kind: "table", Name: t.Name, As: b.viewOwner, Need: need})
		}
		return nil
	}
	a := &privilege.Access{Relation: schema.ObjectID(t.ID), Kind: "table", Name: t.Name, As: b.viewOwner, Need: need}
	b.access = append(b.access, a)
	return a
}

// usesObject is uses for a view or a sequence.
func (b *binder) usesObject(o *schema.Object, need schema.Privilege) *privilege.Access {
	a := &privilege.Access{Relation: o.ID, Kind: o.Kind.String(), Name: o.Name, Need: need}
	if o.Kind == schema.ViewObject {
		a.As = b.viewOwner
	}
	b.access = append(b.access, a)
	return a
}

// calls notes a call of a function over a sequence.
func (b *binder) calls(function string, o *schema.Object) {
	b.access = append(b.access, privilege.SequenceCall(function, o))
}

// read notes that an expression reads the column.
func (c itemCol) read() { c.from.Reads(c.column) }

// of makes the columns of an item those of the relation that a is for.
func (it *item) of(a *privilege.Access, columns []schema.Column) {
	for i := range it.cols {
		if i < len(columns) {
			it.cols[i].from, it.cols[i].column = a, columns[i].ID
		}
	}
	for i := range it.system {
		it.system[i].from, it.system[i].column = a, privilege.SystemColumn
	}
}

// readable returns a copy of it, a row of t, whose columns are read as those of a.
func (it *item) readable(a *privilege.Access, t *schema.Table) *item {
	c := *it
	c.cols, c.system = slices.Clone(it.cols), slices.Clone(it.system)
	c.of(a, t.Columns)
	return &c
}

// columnIDs returns the ids of columns by ordinal.
func columnIDs(t *schema.Table, ordinals []int) []schema.ColumnID {
	ids := make([]schema.ColumnID, len(ordinals))
	for i, o := range ordinals {
		ids[i] = t.Columns[o].ID
	}
	return ids
}

// usable checks that the current role may use the schema of a qualified name.
func (b *binder) usable(n ast.Name) error {
	if len(n.Parts) < 2 || b.viewOwner != 0 {
		return nil
	}
	return b.onSchema(n.Parts[len(n.Parts)-2], schema.Usage)
}

// onSchema checks a privilege on a schema; one that is not there is not its concern.
func (b *binder) onSchema(name string, p schema.Privilege) error {
	o := b.view().Object(schema.NamespaceObject, "", name)
	if o == nil || schema.TemporaryNamespace(name) {
		return nil
	}
	if have, _ := privilege.Rights(b.view(), b.user(), privilege.Object(o)); have&p == 0 {
		return privilege.Denied("schema", name)
	}
	return nil
}

// mayStore checks USAGE on the type of a column.
func (b *binder) mayStore(t types.Type) error {
	if t.Def == nil {
		return nil
	}
	o := b.view().ObjectByID(schema.ObjectID(t.Def.OID))
	if o == nil {
		return nil
	}
	if have, _ := privilege.Rights(b.view(), b.user(), privilege.Object(o)); have&schema.Usage == 0 {
		return privilege.Denied("type", b.display(o.Namespace, o.Name))
	}
	return nil
}

// mustOwn checks that the current role owns an object.
func (b *binder) mustOwn(kind, name string, owner schema.ObjectID) error {
	if privilege.Owns(b.view(), b.user(), owner) {
		return nil
	}
	return denied("must be owner of %s %s", kind, name)
}

// mustOwnRelation is mustOwn for a relation.
func (b *binder) mustOwnRelation(r relation) error {
	if r.virtual {
		return nil
	}
	if r.object != nil {
		return b.mustOwn(r.kind(), r.name(), r.object.Owner)
	}
	return b.mustOwn("table", r.name(), r.table.Owner)
}

// mayDrop checks that the current role owns a relation, or the schema that it is in.
func (b *binder) mayDrop(kind, name, namespace string, owner schema.ObjectID) error {
	if ns := b.view().Object(schema.NamespaceObject, "", namespace); ns != nil && privilege.Owns(b.view(), b.user(), ns.Owner) {
		return nil
	}
	return b.mustOwn(kind, name, owner)
}

// newOwner finds the role of OWNER TO, to which the current one must belong. It must
// be able to create in namespace, unless that is "".
func (b *binder) newOwner(name, namespace string) (schema.ObjectID, error) {
	o, err := b.role(name)
	if err != nil {
		return 0, err
	}
	if b.superuser() {
		return o.ID, nil
	}
	if !privilege.Member(b.view(), b.user(), o.ID) {
		return 0, denied("must be member of role \"%s\"", o.Name)
	}
	if ns := b.view().Object(schema.NamespaceObject, "", namespace); ns != nil {
		if have, _ := privilege.Rights(b.view(), o.ID, privilege.Object(ns)); have&schema.Create == 0 {
			return 0, privilege.Denied("schema", namespace)
		}
	}
	return o.ID, nil
}

// mayCreateSchema checks CREATE on the database.
func (b *binder) mayCreateSchema() error {
	for _, o := range b.view().Objects(schema.DatabaseObject) {
		if have, _ := privilege.Rights(b.view(), b.user(), privilege.Object(o)); have&schema.Create == 0 {
			return privilege.Denied("database", o.Name)
		}
	}
	return nil
}

// mayCreateTemporary checks TEMP on the database.
func (b *binder) mayCreateTemporary() error {
	for _, o := range b.view().Objects(schema.DatabaseObject) {
		if have, _ := privilege.Rights(b.view(), b.user(), privilege.Object(o)); have&schema.CreateTemp == 0 {
			return denied("permission denied to create temporary tables in database \"%s\"", o.Name)
		}
	}
	return nil
}

// reown makes a role the owner of something: its place in the access control list
// passes on too, and in those of its columns.
func (b *binder) reown(from schema.ObjectID, to, namespace string, owner *schema.ObjectID, acl *[]schema.Grant, columns []schema.Column) error {
	id, err := b.newOwner(to, namespace)
	if err != nil {
		return err
	}
	*owner, *acl = id, privilege.Reowned(*acl, from, id)
	for i := range columns {
		columns[i].ACL = privilege.Reowned(columns[i].ACL, from, id)
	}
	return nil
}
