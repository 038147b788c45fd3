package resolve

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// secretTables are the system tables that PostgreSQL grants to nobody: all others
// are read by everybody.
var secretTables = [...]string{
	"pg_authid", "pg_backend_memory_contexts", "pg_config", "pg_file_settings", "pg_hba_file_rules", "pg_ident_file_mappings", "pg_largeobject",
	"pg_replication_origin_status", "pg_shadow", "pg_shmem_allocations", "pg_statistic", "pg_statistic_ext_data", "pg_user_mapping",
}

// RequireTable records that the statement needs a privilege on a table. The caller adds the
// columns to the result, which is nil for a system table.
func (r *Resolver) RequireTable(t *schema.Table, virtual bool, need schema.Privilege) *privilege.Access {
	if virtual {
		if slices.Contains(secretTables[:], t.Name) {
			r.Access = append(r.Access, &privilege.Access{Kind: "table", Name: t.Name, As: r.ViewOwner, Need: need})
		}
		return nil
	}
	a := &privilege.Access{Relation: schema.ObjectID(t.ID), Kind: t.Kind(), Name: t.Name, As: r.ViewOwner, Need: need}
	a.Unpopulated, a.IsKept = t.Materialized != nil && !t.Materialized.Populated, t.Kept != nil
	r.Access = append(r.Access, a)
	return a
}

// RequireObject is RequireTable for a view or a sequence.
func (r *Resolver) RequireObject(o *schema.Object, need schema.Privilege) *privilege.Access {
	a := &privilege.Access{Relation: o.ID, Kind: o.Kind.String(), Name: o.Name, Need: need}
	if o.Kind == schema.ViewObject {
		a.As = r.ViewOwner
	}
	r.Access = append(r.Access, a)
	return a
}

// RequireSequence notes a call of a function over a sequence.
func (r *Resolver) RequireSequence(function string, o *schema.Object) {
	a := privilege.SequenceCall(function, o)
	// An identity column needs no privilege on its sequence, and a running statement cannot tell that
	// column's calls from those that name the sequence. So the latter are checked beforehand.
	a.OnCall = !o.Sequence.Identity
	r.Access = append(r.Access, a)
}

// ColumnIDs returns the ids of columns by ordinal.
func ColumnIDs(t *schema.Table, ordinals []int) []schema.ColumnID {
	ids := make([]schema.ColumnID, len(ordinals))
	for i, o := range ordinals {
		ids[i] = t.Columns[o].ID
	}
	return ids
}

// CheckSchemaUsage checks that the current role may use the schema of a qualified name.
func (r *Resolver) CheckSchemaUsage(n ast.Name) error {
	if len(n.Parts) < 2 || r.ViewOwner != 0 || r.Stored != nil {
		return nil
	}
	return r.CheckSchemaPrivilege(n.Parts[len(n.Parts)-2], schema.Usage)
}

// CheckSchemaPrivilege checks a privilege on a schema. It accepts a schema that does not exist.
func (r *Resolver) CheckSchemaPrivilege(name string, p schema.Privilege) error {
	if name == schema.KeptNamespace && !r.IsSuperuser() {
		return privilege.Denied("schema", name)
	}
	o := r.View().Object(schema.NamespaceObject, "", name)
	if o == nil || schema.TemporaryNamespace(name) {
		return nil
	}
	if have, _ := privilege.Rights(r.View(), r.User(), privilege.Object(o)); have&p == 0 {
		return privilege.Denied("schema", name)
	}
	return nil
}

// CheckTypeUsage checks USAGE on the type of a column.
func (r *Resolver) CheckTypeUsage(t types.Type) error {
	d := cmp.Or(t.Domain, t.Def)
	if d == nil {
		return nil
	}
	o := r.View().ObjectByID(schema.ObjectID(d.OID))
	if o == nil || o.Kind != schema.TypeObject {
		return nil
	}
	if have, _ := privilege.Rights(r.View(), r.User(), privilege.Object(o)); have&schema.Usage == 0 {
		return privilege.Denied("type", r.DisplayName(o.Namespace, o.Name))
	}
	return nil
}

// CheckOwner checks that the current role owns an object.
func (r *Resolver) CheckOwner(kind, name string, owner schema.ObjectID) error {
	if privilege.Owns(r.View(), r.User(), owner) {
		return nil
	}
	return PermissionError("must be owner of %s %s", kind, name)
}

// CheckRelationOwner is CheckOwner for a relation.
func (r *Resolver) CheckRelationOwner(rel Relation) error {
	if rel.Virtual {
		return nil
	}
	if rel.Object != nil {
		return r.CheckOwner(rel.Kind(), rel.Name(), rel.Object.Owner)
	}
	return r.CheckOwner(rel.Kind(), rel.Name(), rel.Table.Owner)
}

// CheckMaintain checks that the current role has MAINTAIN on t. kind and name are what the error calls the object.
func (r *Resolver) CheckMaintain(kind, name string, t *schema.Table) error {
	if privilege.Maintains(r.View(), r.User(), t) {
		return nil
	}
	return privilege.Denied(kind, name)
}

// CheckDrop checks that the current role owns a relation, or the schema that it is in.
func (r *Resolver) CheckDrop(kind, name, namespace string, owner schema.ObjectID) error {
	if ns := r.View().Object(schema.NamespaceObject, "", namespace); ns != nil && privilege.Owns(r.View(), r.User(), ns.Owner) {
		return nil
	}
	return r.CheckOwner(kind, name, owner)
}

// NewOwner finds the role of OWNER TO, which the current one must be able to become. It must
// be able to create in namespace, unless that is "".
func (r *Resolver) NewOwner(name, namespace string) (schema.ObjectID, error) {
	o, err := r.LookupRole(name)
	if err != nil {
		return 0, err
	}
	if r.IsSuperuser() {
		return o.ID, nil
	}
	if !privilege.CanBecome(r.View(), r.User(), o.ID) {
		return 0, PermissionError("must be able to SET ROLE \"%s\"", o.Name)
	}
	if ns := r.View().Object(schema.NamespaceObject, "", namespace); ns != nil && !schema.TemporaryNamespace(namespace) {
		if have, _ := privilege.Rights(r.View(), o.ID, privilege.Object(ns)); have&schema.Create == 0 {
			return 0, privilege.Denied("schema", namespace)
		}
	}
	return o.ID, nil
}

// CheckCreateSchema checks CREATE on the database.
func (r *Resolver) CheckCreateSchema() error {
	if o := r.View().Database(); o != nil {
		if have, _ := privilege.Rights(r.View(), r.User(), privilege.Object(o)); have&schema.Create == 0 {
			return privilege.Denied("database", o.Name)
		}
	}
	return nil
}

// mayCreateTemporary checks TEMP on the database.
func (r *Resolver) mayCreateTemporary() error {
	if o := r.View().Database(); o != nil {
		if have, _ := privilege.Rights(r.View(), r.User(), privilege.Object(o)); have&schema.CreateTemp == 0 {
			return PermissionError("permission denied to create temporary tables in database \"%s\"", o.Name)
		}
	}
	return nil
}

// IsOwner reports whether the role of OWNER TO is the owner already. As in PostgreSQL, such a
// statement skips the checks of a change, so that an ordinary role can restore a dump.
func (r *Resolver) IsOwner(role string, owner schema.ObjectID) bool {
	o, err := r.LookupRole(role)
	return err == nil && o.ID == cmp.Or(owner, schema.BootstrapRole)
}

// ChangeOwner makes a role the owner of something: its place in the access control list
// passes on too, and in those of its columns.
func (r *Resolver) ChangeOwner(from schema.ObjectID, to, namespace string, owner *schema.ObjectID, acl *[]schema.Grant, columns []schema.Column) error {
	if r.IsOwner(to, from) {
		return nil
	}
	id, err := r.NewOwner(to, namespace)
	if err != nil {
		return err
	}
	*owner, *acl = id, privilege.Reowned(*acl, from, id)
	for i := range columns {
		columns[i].ACL = privilege.Reowned(columns[i].ACL, from, id)
	}
	return nil
}

// CheckSelectAll checks that the current role may read all of a relation that LIKE names.
func (r *Resolver) CheckSelectAll(kind, name string, virtual bool, t privilege.Target) error {
	if virtual {
		if slices.Contains(secretTables[:], name) && !r.IsSuperuser() {
			return privilege.Denied(kind, name)
		}
		return nil
	}
	if have, _ := privilege.Rights(r.View(), r.User(), t); have&schema.Select == 0 {
		return privilege.Denied(kind, name)
	}
	return nil
}
