package syscat

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/server/protocol/settings"
)

func (r *Reader) defaultACLRows(e *emitter) error {
	for _, o := range r.view.Objects(schema.DefaultsObject) {
		role, namespace, letter := schema.DefaultsOf(o)
		e.add(uint32(o.ID), uint32(role), uint32(namespace), string(letter), r.acl(o.ACL))
	}
	return nil
}

// acl writes an access control list as aclitem[] does; an empty one is NULL.
func (r *Reader) acl(list []schema.Grant) any {
	if len(list) == 0 {
		return nil
	}
	items := make([]string, 0, len(list))
	for _, g := range r.dumpedGrants(list) {
		if g.Privileges == 0 {
			continue // everything has been revoked
		}
		var b strings.Builder
		if g.Grantee != 0 {
			b.WriteString(quote(r.roleByID(g.Grantee)))
		}
		b.WriteByte('=')
		for bit := schema.Privilege(1); bit <= g.Privileges; bit <<= 1 {
			if g.Privileges&bit != 0 {
				b.WriteString(bit.String())
				if g.GrantOption&bit != 0 {
					b.WriteByte('*')
				}
			}
		}
		items = append(items, b.String()+"/"+quote(r.roleByID(g.Grantor)))
	}
	return items
}

// dumpedGrants splits each entry that has all privileges on a table but MAINTAIN, or all grant options but that one,
// if the reader is pg_dump. Before version 17, it would write such an entry as GRANT ALL, which includes MAINTAIN.
func (r *Reader) dumpedGrants(list []schema.Grant) (dumped []schema.Grant) {
	if r.dump != DumpReads || r.version >= 17 {
		return list
	}
	const older = schema.TablePrivileges &^ schema.Maintain
	for _, g := range list {
		switch {
		case g.Privileges != older && g.GrantOption != older:
		case g.Grantee == g.Grantor: // the owner has it anyway
			g.Privileges |= schema.Maintain
		default:
			part := g
			part.Privileges, g.Privileges = schema.CreateTrigger, g.Privileges&^schema.CreateTrigger
			dumped = append(dumped, part)
		}
		dumped = append(dumped, g)
	}
	return dumped
}

// roleByID returns the name of a role without asking pg_authid.
func (r *Reader) roleByID(id schema.ObjectID) string {
	if o := r.view.ObjectByID(schema.ObjectID(owner(id))); o != nil {
		return o.Name
	}
	return number10(int(id))
}

func (r *Reader) namespaceRows(e *emitter) error {
	for _, o := range r.view.Objects(schema.NamespaceObject) {
		if o.ID != schema.CatalogNamespace && o.ID != schema.InformationSchema {
			id, acl := owner(o.Owner), r.acl(o.ACL)
			if o.ID == schema.PublicNamespace && o.Owner == 0 && acl == nil {
				id, acl = uint32(schema.DatabaseOwner), []string{"pg_database_owner=UC/pg_database_owner", "=U/pg_database_owner"}
			}
			e.add(uint32(o.ID), o.Name, id, acl)
		}
	}
	return nil
}

// ownACL is that of the views of the extension: everybody reads them.
func ownACL() []schema.Grant {
	return []schema.Grant{{Grantor: schema.BootstrapRole, Privileges: schema.Select}}
}

// initialACLRows says that the views of the extension came with their privileges, or pg_dump
// would grant them.
func (r *Reader) initialACLRows(e *emitter) error {
	for _, t := range r.ownRelations() {
		e.add(tableOID(t), r.catalogOID("pg_class"), 0, "e", r.acl(ownACL()))
	}
	return nil
}

func (r *Reader) databaseRows(e *emitter) error {
	for _, o := range r.view.Objects(schema.DatabaseObject) {
		e.add(uint32(o.ID), o.Name, owner(o.Owner), encodingUTF8, "c", o.Options.IsTemplate, !o.Options.RefusesConnections,
			o.Options.ConnectionLimit(), "0", "1", oidDefaultSpace, "C", "C.UTF-8", r.acl(o.ACL))
	}
	return nil
}

// lockedPassword returns the rolpassword of a role whose password was cleared. That is NULL, as in PostgreSQL. But
// pg_dumpall would then write a role that never had one, and that trusts local clients. PASSWORD ” locks it again.
func (r *Reader) lockedPassword() any {
	if r.q != nil && r.q.Session.Setting != nil { // a reader that only looks names up has no query
		if name, _ := r.q.Session.Setting("application_name"); name == "pg_dumpall" {
			return ""
		}
	}
	return nil
}

func (r *Reader) roleRows(e *emitter) error {
	for _, o := range r.view.Objects(schema.RoleObject) {
		if predefined(o) {
			continue // the archive has it
		}
		a, password := o.Role, textOrNil(o.Role.Password)
		if a.Password == schema.LockedPassword {
			password = r.lockedPassword()
		}
		e.add(uint32(o.ID), o.Name, a.Superuser, a.Inherit, a.CreateRole, a.CreateDB, a.Login, a.Replication, a.BypassRLS, a.Limit,
			password, textOrNil(a.ValidUntil))
	}
	return nil
}

// predefined reports whether a role is one that PostgreSQL has too, beside the first.
func predefined(role *schema.Object) bool { return strings.HasPrefix(role.Name, "pg_") }

func (r *Reader) memberRows(e *emitter) error {
	for _, o := range r.view.Objects(schema.RoleObject) {
		for i, m := range o.Role.Members {
			if predefined(o) && predefined(r.view.ObjectByID(m.Role)) {
				continue
			}
			e.add(derived(uint32(o.ID), partLabel, i), uint32(m.Role), uint32(o.ID), r.shownGrantor(m), m.Admin, o.Role.Inherits(m), !m.DeniesSet)
		}
	}
	return nil
}

// shownGrantor returns the grantor of a membership if that role has the ADMIN option itself, and otherwise the first
// superuser. PostgreSQL records it so since version 16, and pg_dumpall relies on it to order the grants.
func (r *Reader) shownGrantor(m schema.Member) uint32 {
	var seen []schema.ObjectID
	for id := m.Grantor; r.version >= 16; {
		var own []schema.Member
		if o := r.view.ObjectByID(id); o != nil && o.Role != nil && !o.Role.Superuser {
			own = o.Role.Members
		}
		i := slices.IndexFunc(own, func(x schema.Member) bool { return x.Role == m.Role && x.Admin })
		if i < 0 && seen == nil || slices.Contains(seen, id) { // grants that form a cycle have no order either
			return oidBootstrapRole
		}
		if i < 0 {
			break
		}
		seen, id = append(seen, id), own[i].Grantor
	}
	return owner(m.Grantor)
}

// shownSettings returns the settings of a role or a function in a form that a dump can set again.
func shownSettings(stored []string) []string {
	shown := make([]string, len(stored))
	for i, setting := range stored {
		shown[i] = settings.ShownStored(setting)
	}
	return shown
}

func (r *Reader) roleSettingRows(e *emitter) error {
	for _, o := range r.view.Objects(schema.DatabaseObject) {
		lists := map[schema.ObjectID][]string{}
		for _, s := range o.Settings {
			lists[s.Role] = append(lists[s.Role], settings.ShownStored(s.Text))
		}
		for _, role := range slices.Sorted(maps.Keys(lists)) {
			e.add(uint32(o.ID), uint32(role), lists[role])
		}
	}
	for _, o := range r.view.Objects(schema.RoleObject) {
		if len(o.Role.Settings) > 0 {
			e.add(0, uint32(o.ID), shownSettings(o.Role.Settings))
		}
	}
	return nil
}

// catalogOID returns the OID of a catalog.
func (r *Reader) catalogOID(table string) uint32 {
	return uint32(r.relations[name{pgCatalog, table}].def.ID)
}

func (r *Reader) descriptionRows(e *emitter) error {
	relations, constraints := r.catalogOID("pg_class"), r.catalogOID("pg_constraint")
	r.routineDescriptions(e)
	for _, x := range extensions() {
		e.add(x.oid, r.catalogOID("pg_extension"), 0, x.comment)
	}
	add := func(oid, class uint32, column int, text string) {
		if text != "" {
			e.add(oid, class, column, text)
		}
	}
	for _, o := range r.view.Objects(schema.PublicationObject) {
		add(uint32(o.ID), r.catalogOID("pg_publication"), 0, o.Comment)
	}
	r.eachTrigger(func(t *schema.Table, g *schema.Trigger) {
		add(triggerOID(t, g), r.catalogOID("pg_trigger"), 0, g.Comment)
	})
	for _, t := range r.userTables() {
		id := tableOID(t)
		add(id, relations, 0, t.Comment)
		for _, c := range t.Columns {
			add(id, relations, int(c.ID), c.Comment)
		}
		add(derived(id, partConstraint, 0), constraints, 0, t.KeyComment)
		add(derived(id, partKeyIndex, 0), relations, 0, t.KeyIndexComment)
		for _, p := range t.RowSecurity.Policies {
			add(rowPolicyOID(t, &p), r.catalogOID("pg_policy"), 0, p.Comment)
		}
		for i, c := range t.Checks {
			add(derived(id, partConstraint, i+1), constraints, 0, c.Comment)
		}
		for _, k := range t.ForeignKeys {
			add(foreignKeyOID(t, &k), constraints, 0, k.Comment)
		}
		for _, x := range t.Indexes {
			add(uint32(x.ID), relations, 0, x.Comment)
			add(derived(uint32(x.ID), partUnique, 0), constraints, 0, x.ConstraintComment)
		}
	}
	for _, o := range r.view.Objects(schema.ViewObject) {
		add(uint32(o.ID), relations, 0, o.Comment)
		for i, c := range o.View.Columns {
			add(uint32(o.ID), relations, i+1, c.Comment)
		}
	}
	for _, o := range r.view.Objects(schema.SequenceObject) {
		add(uint32(o.ID), relations, 0, o.Comment)
	}
	for _, o := range r.view.Objects(schema.TypeObject) {
		add(uint32(o.ID), r.catalogOID("pg_type"), 0, o.Comment)
		for _, c := range o.TypedColumns() {
			add(uint32(o.ID), relations, int(c.ID), c.Comment)
		}
	}
	r.eachDomainCheck(func(_ *schema.Object, oid uint32, k *schema.Check) { add(oid, constraints, 0, k.Comment) })
	for _, o := range r.view.Objects(schema.NamespaceObject) {
		if o.ID != schema.CatalogNamespace && o.ID != schema.InformationSchema {
			add(uint32(o.ID), r.catalogOID("pg_namespace"), 0, o.Comment)
		}
	}
	return nil
}

func (r *Reader) sharedDescriptionRows(e *emitter) error {
	for kind, table := range map[schema.ObjectKind]string{schema.RoleObject: "pg_authid", schema.DatabaseObject: "pg_database"} {
		for _, o := range r.view.Objects(kind) {
			if o.Comment != "" {
				e.add(uint32(o.ID), r.catalogOID(table), o.Comment)
			}
		}
	}
	return nil
}

func (r *Reader) sequenceRows(e *emitter) error {
	for _, o := range r.view.Objects(schema.SequenceObject) {
		s := o.Sequence
		e.add(uint32(o.ID), sequenceType(s.Type), s.Start, s.Increment, s.Max, s.Min, s.Cache, s.Cycle)
	}
	return nil
}

// sequenceType is the OID of a sequence's type.
func sequenceType(name string) uint32 {
	return map[string]uint32{"smallint": 21, "integer": 23, "bigint": 20}[name]
}

// ruleRows has the rule that PostgreSQL keeps for each view.
func (r *Reader) ruleRows(e *emitter) error {
	for _, o := range bind.StoredQueries(r.view) {
		e.add(derived(uint32(o.ID), partRule, 0), "_RETURN", uint32(o.ID), "1", "O", true, "<>", r.ruleTree(o))
	}
	return nil
}

// ruleTree returns as much of PostgreSQL's node tree as says where the columns of a view come from. PostgREST turns
// the tree into JSON by replacing text, and so finds the foreign keys of views.
func (r *Reader) ruleTree(o *schema.Object) string {
	var entries []string
	for i, source := range bind.ViewSources(r.storedOptions(), o) {
		entries = append(entries, fmt.Sprintf("{TARGETENTRY :resno %d :resorigtbl %d :resorigcol %d :resjunk false}", i+1, source.Relation, source.Column))
	}
	list := "<>"
	if entries != nil {
		list = "(" + strings.Join(entries, " ") + ")"
	}
	return "({QUERY :commandType 1 :targetList " + list + " :stmt_len 0})"
}

// dependRows has what clients look for: which sequence belongs to which column,
// which index to which constraint, what a view reads, and the namespaces.
func (r *Reader) dependRows(e *emitter) error {
	relations, constraints, namespaces := r.catalogOID("pg_class"), r.catalogOID("pg_constraint"), r.catalogOID("pg_namespace")
	defaults, rules, kinds := r.catalogOID("pg_attrdef"), r.catalogOID("pg_rewrite"), r.catalogOID("pg_type")
	r.addTriggerDependencies(e)
	r.routineDependencies(e)
	r.addPublicationDependencies(e)
	r.addIndexLiteralDependencies(e)
	for _, own := range []schema.ObjectID{schema.FastiNamespace, schema.TimescaleSchema} {
		e.add(namespaces, uint32(own), 0, r.catalogOID("pg_extension"), oidExtension, 0, "e")
	}
	for _, t := range r.ownRelations() {
		e.add(relations, tableOID(t), 0, r.catalogOID("pg_extension"), oidExtension, 0, "e")
	}
	for _, t := range r.userTables() {
		id := tableOID(t)
		e.add(relations, id, 0, namespaces, r.namespaceOID(t.Namespace), 0, "n")
		e.add(kinds, id, 0, relations, id, 0, "i")
		if t.PartitionOf != nil {
			e.add(relations, id, 0, relations, uint32(t.PartitionOf.Parent), 0, "a")
		}
		for _, c := range t.Columns {
			if defaultText(r, &c) != "" {
				d := derived(id, partDefault, int(c.ID))
				e.add(defaults, d, 0, relations, id, int(c.ID), "a")
				if c.Sequence != 0 {
					e.add(defaults, d, 0, relations, uint32(c.Sequence), 0, "n")
				}
				for _, on := range c.Depends {
					if o := r.view.ObjectByID(on.ID); o != nil && o.Kind == schema.SequenceObject {
						e.add(defaults, d, 0, relations, uint32(on.ID), 0, "n")
					}
				}
			}
			r.addTypeDependency(e, relations, id, int(c.ID), c.Type)
		}
		if len(t.PrimaryKey()) > 0 {
			con := derived(id, partConstraint, 0)
			for _, c := range ids(t, t.PrimaryKey()) {
				e.add(constraints, con, 0, relations, id, c, "a")
			}
			e.add(relations, derived(id, partKeyIndex, 0), 0, constraints, con, 0, "i")
		}
		for i, c := range t.Checks {
			for _, column := range c.Columns {
				e.add(constraints, derived(id, partConstraint, i+1), 0, relations, id, int(column), "a")
			}
		}
		for i := range t.ForeignKeys {
			k := &t.ForeignKeys[i]
			con := foreignKeyOID(t, k)
			for _, column := range k.Columns {
				e.add(constraints, con, 0, relations, id, int(column), "a")
			}
			to := r.view.TableByID(k.Table)
			for _, column := range k.Referenced {
				e.add(constraints, con, 0, relations, tableOID(to), int(column), "n")
			}
			e.add(constraints, con, 0, relations, referencedIndex(to, k.Referenced), 0, "n")
		}
		for i := range t.Indexes {
			x := &t.Indexes[i]
			con := derived(uint32(x.ID), partUnique, 0)
			if x.Constraint {
				e.add(relations, uint32(x.ID), 0, constraints, con, 0, "i")
			}
			for _, k := range x.Keys {
				switch {
				case k.Column < 0:
				case x.Constraint:
					e.add(constraints, con, 0, relations, id, int(t.Columns[k.Column].ID), "a")
				default:
					e.add(relations, uint32(x.ID), 0, relations, id, int(t.Columns[k.Column].ID), "a")
				}
			}
		}
	}
	earlyKeys := ddl.FindEarlyKeys(r.view)
	for _, o := range bind.StoredQueries(r.view) {
		id, rule := uint32(o.ID), derived(uint32(o.ID), partRule, 0)
		if r.view.ObjectByID(o.ID) != nil { // a materialized view has these two as a table
			e.add(relations, id, 0, namespaces, r.namespaceOID(o.Namespace), 0, "n")
			e.add(kinds, id, 0, relations, id, 0, "i")
		}
		e.add(rules, rule, 0, relations, id, 0, "i")
		for _, table := range o.View.GroupedKeys { // pg_dump must restore the key before the view
			if !earlyKeys.Groups(table) {
				e.add(rules, rule, 0, constraints, derived(uint32(table), partConstraint, 0), 0, "n")
			}
		}
		for _, d := range o.Depends {
			if r.view.TableByID(schema.TableID(d.ID)) != nil || r.view.ObjectByID(d.ID) != nil && r.view.ObjectByID(d.ID).Kind.Relation() {
				e.add(rules, rule, 0, relations, uint32(d.ID), int(d.Column), "n")
			} else if r.view.TypeDefByID(d.ID) != nil {
				e.add(rules, rule, 0, kinds, uint32(d.ID), 0, "n")
			}
		}
	}
	for _, o := range r.view.Objects(schema.SequenceObject) {
		e.add(relations, uint32(o.ID), 0, namespaces, r.namespaceOID(o.Namespace), 0, "n")
		if s := o.Sequence; s.OwnerTable != 0 {
			kind := "a"
			if s.Identity {
				kind = "i"
			}
			e.add(relations, uint32(o.ID), 0, relations, uint32(s.OwnerTable), int(s.OwnerColumn), kind)
		}
	}
	r.userTypeDependRows(e)
	return nil
}
