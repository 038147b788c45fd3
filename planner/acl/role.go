package acl

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value"
)

// newRoleName checks the name of a role that is made.
func (b *binder) newRoleName(name string) error {
	switch name {
	case "public", "none":
		return sqlerr.New(sqlerr.ReservedName, "role name \"%s\" is reserved", name)
	case "current_user", "session_user", "current_role":
		return sqlerr.New(sqlerr.ReservedName, "%s cannot be used as a role name here", strings.ToUpper(name))
	}
	if strings.HasPrefix(name, "pg_") {
		return sqlerr.New(sqlerr.ReservedName, "role name \"%s\" is reserved", name).WithDetail("Role names starting with \"pg_\" are reserved.")
	}
	if b.View().Object(schema.RoleObject, "", name) != nil {
		return sqlerr.New(sqlerr.DuplicateObject, "role \"%s\" already exists", name)
	}
	return nil
}

// onlyRolesWith refuses a statement about a role, such as "create", because its action needs an attribute.
func onlyRolesWith(attribute, verb, action string) error {
	return sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied to %s role", verb).
		WithDetail("Only roles with the %s attribute may %s.", attribute, action)
}

// createRole binds CREATE ROLE, USER and GROUP.
func (b *binder) createRole(s *ast.CreateRole) (*bound.Statement, error) {
	c := bound.NewChange(b.View())
	st := c.Statement("CREATE ROLE")
	r := &schema.Role{Inherit: true, Login: s.Kind == "USER", Limit: -1}
	if err := b.roleOptions(st, r, s.Options); err != nil {
		return nil, err
	}
	switch {
	case b.IsSuperuser():
	case r.Superuser:
		return nil, onlyRolesWith("SUPERUSER", "create", "create roles with the SUPERUSER attribute")
	case r.Replication:
		return nil, onlyRolesWith("SUPERUSER", "create", "create roles with the REPLICATION attribute")
	case r.BypassRLS:
		return nil, onlyRolesWith("SUPERUSER", "create", "create roles with the BYPASSRLS attribute")
	case !b.CanCreateRoles():
		return nil, onlyRolesWith("CREATEROLE", "create", "create roles")
	}
	if s.IfNotExists && b.View().Object(schema.RoleObject, "", s.Name) != nil {
		st.Notice("role \"%s\" already exists, skipping", s.Name)
		return st, nil
	}
	if err := b.newRoleName(s.Name); err != nil {
		return nil, err
	}
	o := c.AddObject(&schema.Object{Kind: schema.RoleObject, Name: s.Name, Role: r})
	g := granting{binder: b, change: c, st: st, grantor: b.User()}
	for _, x := range s.Options {
		for _, name := range x.Roles {
			other, err := b.LookupRole(name)
			if err != nil {
				return nil, err
			}
			if x.Kind == "IN ROLE" {
				if err = g.may("grant", other); err == nil {
					err = g.add(other, o, ast.MembershipOptions{})
				}
			} else {
				err = g.add(o, other, ast.MembershipOptions{Admin: map[string]*bool{"ADMIN": new(true)}[x.Kind]})
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return st, g.addCreator(o)
}

// addCreator gives the current role the membership in a new role that createrole_self_grant asks for.
func (g granting) addCreator(role *schema.Object) error {
	if g.IsSuperuser() || g.Options.Setting == nil {
		return nil
	}
	options, _ := g.Options.Setting("createrole_self_grant")
	if options = strings.ToLower(options); strings.TrimSpace(options) == "" {
		return nil
	}
	return g.add(role, g.current(g.User()), ast.MembershipOptions{Set: new(strings.Contains(options, "set")), Inherit: new(strings.Contains(options, "inherit"))})
}

// roleOptions applies the attributes among the options to r.
func (b *binder) roleOptions(st *bound.Statement, r *schema.Role, options []ast.RoleOption) error {
	seen := map[string]bool{}
	for _, o := range options {
		attribute, no := strings.CutPrefix(o.Kind, "NO")
		if seen[attribute] {
			return sqlerr.New(sqlerr.SyntaxError, "conflicting or redundant options").At(o.Pos)
		}
		seen[attribute] = true
		switch attribute {
		case "SUPERUSER":
			r.Superuser = !no
		case "INHERIT":
			r.Inherit = !no
		case "CREATEROLE":
			r.CreateRole = !no
		case "CREATEDB":
			r.CreateDB = !no
		case "LOGIN":
			r.Login = !no
		case "REPLICATION":
			r.Replication = !no
		case "BYPASSRLS":
			r.BypassRLS = !no
		case "CONNECTION LIMIT":
			if o.Limit < -1 {
				return sqlerr.New(sqlerr.InvalidParameterValue, "invalid connection limit: %d", o.Limit)
			}
			r.Limit = o.Limit
		case "PASSWORD":
			if err := b.password(st, r, o); err != nil {
				return err
			}
		case "VALID UNTIL":
			text, err := b.validUntil(*o.Text)
			if err != nil {
				return err
			}
			r.ValidUntil = text
		case "SYSID":
			st.Notice("SYSID can no longer be specified")
		}
	}
	return nil
}

// password stores the verifier of a password. One that is a verifier already stays
// as it is. Clearing it locks the role, as in PostgreSQL, although a role that never had one trusts local clients.
func (b *binder) password(st *bound.Statement, r *schema.Role, o ast.RoleOption) error {
	r.Password = schema.LockedPassword
	switch {
	case o.Text == nil:
		return nil
	case *o.Text == "":
		st.Notice("empty string is not a valid password, clearing password")
		return nil
	case len(*o.Text) == 35 && strings.HasPrefix(*o.Text, "md5"):
		return sqlerr.NotSupported("an MD5 password").At(o.Pos)
	case b.Options.Accounts == nil:
		return sqlerr.NotSupported("PASSWORD").At(o.Pos)
	}
	var err error
	r.Password, err = b.Options.Accounts.Verifier(*o.Text)
	return err
}

// validUntil normalizes the time of VALID UNTIL.
func (b *binder) validUntil(text string) (string, error) {
	t := types.Of(types.Timestamptz)
	d, err := value.Parse(t, text, b.Options.Values)
	if err != nil {
		return "", err
	}
	return value.Text(t, d, value.Default()), nil
}

// alterRole binds ALTER ROLE, USER and GROUP.
func (b *binder) alterRole(s *ast.CreateRole) (*bound.Statement, error) {
	c := bound.NewChange(b.View())
	st := c.Statement("ALTER ROLE")
	kind := ""
	if len(s.Options) > 0 {
		kind = s.Options[0].Kind
	}
	switch s.Name {
	case "":
		if s.Options[0].Database == "" {
			return nil, sqlerr.NotSupported("ALTER ROLE ALL SET without IN DATABASE").WithHint("Use ALTER SYSTEM.").At(s.Pos)
		}
		return st, b.databaseSetting(c, 0, s.Options[0].Database, s.Options[0].Set)
	case "current_user", "session_user", "current_role":
		if kind == "RENAME" {
			return nil, sqlerr.New(sqlerr.ReservedName, "%s cannot be used as a role name here", strings.ToUpper(s.Name))
		}
	}
	o, err := b.LookupRole(s.Name)
	if err != nil {
		return nil, err
	}
	if strings.HasPrefix(o.Name, "pg_") && kind != "RENAME" {
		return nil, sqlerr.New(sqlerr.ReservedName, "role name \"%s\" is reserved", o.Name).WithDetail("Cannot alter reserved roles.")
	}
	switch kind {
	case "RENAME":
		return st, b.renameRole(c, o, s.Options[0].Roles[0])
	case "SET":
		return st, b.roleSetting(c, o, s.Options[0])
	case "ADD USER", "DROP USER":
		g := granting{binder: b, change: c, st: st, grantor: b.User()}
		for _, name := range s.Options[0].Roles {
			member, err := b.LookupRole(name)
			if err == nil {
				err = g.may("alter", o)
			}
			if err != nil {
				return nil, err
			}
			if kind == "ADD USER" {
				err = g.add(o, member, ast.MembershipOptions{})
			} else {
				err = g.remove(o, member, ast.MembershipOptions{})
			}
			if err != nil {
				return nil, err
			}
		}
		return st, nil
	}
	n := c.Object(o)
	if err := b.roleOptions(st, n.Role, s.Options); err != nil {
		return nil, err
	}
	sets := func(words ...string) bool {
		return slices.ContainsFunc(s.Options, func(x ast.RoleOption) bool {
			return slices.Contains(words, strings.TrimPrefix(x.Kind, "NO"))
		})
	}
	onlyPassword := !slices.ContainsFunc(s.Options, func(x ast.RoleOption) bool { return x.Kind != "PASSWORD" })
	switch {
	case b.IsSuperuser():
	case o.Role.Superuser || sets("SUPERUSER"):
		return nil, onlyRolesWith("SUPERUSER", "alter", "alter roles with the SUPERUSER attribute, or change it")
	case o.Role.Replication || sets("REPLICATION"):
		return nil, onlyRolesWith("SUPERUSER", "alter", "alter roles with the REPLICATION attribute, or change it")
	case sets("BYPASSRLS"):
		return nil, onlyRolesWith("SUPERUSER", "alter", "change the BYPASSRLS attribute")
	case !b.CanCreateRoles() && (!onlyPassword || o.ID != b.User()):
		return nil, onlyRolesWith("CREATEROLE", "alter", "alter roles")
	}
	// The attribute INHERIT is only the default for later grants, so existing memberships keep the old one.
	// Until the cluster's level allows that, they follow the attribute.
	if n.Role.Inherit != o.Role.Inherit && b.requireMembershipOptions() == nil {
		for i, m := range n.Role.Members {
			n.Role.SetInherits(&n.Role.Members[i], o.Role.Inherits(m))
		}
	}
	// Whoever gives fasti a password takes the node for closed, and may not know of the second superuser.
	if other := b.View().ObjectByID(schema.BootstrapRole); o.ID == schema.FastiRole && sets("PASSWORD") && other.Role.Login && other.Role.Password == "" {
		c.Object(other).Role.Password = schema.LockedPassword
		st.Notice("superuser \"%s\" now needs a password too", other.Name)
	}
	return st, nil
}

func (b *binder) renameRole(c *bound.Change, o *schema.Object, to string) error {
	switch {
	case o.ID == b.SessionUser():
		return sqlerr.New(sqlerr.FeatureNotSupported, "session user cannot be renamed")
	case o.ID == b.User():
		return sqlerr.New(sqlerr.FeatureNotSupported, "current user cannot be renamed")
	case strings.HasPrefix(o.Name, "pg_"):
		return b.newRoleName(o.Name)
	}
	if err := b.newRoleName(to); err != nil {
		return err
	}
	switch {
	case b.IsSuperuser():
	case o.Role.Superuser:
		return onlyRolesWith("SUPERUSER", "rename", "rename roles with the SUPERUSER attribute")
	case !b.CanCreateRoles():
		return onlyRolesWith("CREATEROLE", "rename", "rename roles")
	}
	c.Object(o).Name = to
	return nil
}

// dropRole binds DROP ROLE.
func (b *binder) dropRole(s *ast.Drop) (*bound.Statement, error) {
	if !b.CanCreateRoles() {
		return nil, onlyRolesWith("CREATEROLE", "drop", "drop roles")
	}
	c := bound.NewChange(b.View())
	st := c.Statement("DROP ROLE")
	for _, n := range s.Names {
		name := n.Parts[0]
		switch name {
		case "current_user", "session_user", "current_role", "public":
			return nil, sqlerr.New(sqlerr.InvalidParameterValue, "cannot use special role specifier in DROP ROLE")
		}
		o := b.View().Object(schema.RoleObject, "", name)
		switch {
		case o == nil && s.IfExists:
			st.Notice("role \"%s\" does not exist, skipping", name)
			continue
		case o == nil:
			return nil, sqlerr.New(sqlerr.UndefinedObject, "role \"%s\" does not exist", name)
		case o.ID == b.User():
			return nil, sqlerr.New(sqlerr.ObjectInUse, "current user cannot be dropped")
		case o.ID == b.SessionUser():
			return nil, sqlerr.New(sqlerr.ObjectInUse, "session user cannot be dropped")
		case o.Role.Superuser && !b.IsSuperuser():
			return nil, onlyRolesWith("SUPERUSER", "drop", "drop roles with the SUPERUSER attribute")
		case o.ID == schema.BootstrapRole, strings.HasPrefix(name, "pg_"):
			return nil, sqlerr.New(sqlerr.DependentObjectsStillExist, "cannot drop role %s because it is required by the database system", name)
		}
		if !slices.Contains(c.Plan.Change.Drop, o.ID) {
			c.Plan.Change.Drop = append(c.Plan.Change.Drop, o.ID)
		}
	}
	for _, id := range c.Plan.Change.Drop {
		if lines := b.dependentOnRole(id); len(lines) > 0 {
			return nil, sqlerr.New(sqlerr.DependentObjectsStillExist, "role \"%s\" cannot be dropped because some objects depend on it", b.View().ObjectByID(id).Name).
				WithDetail("%s", strings.Join(lines, "\n"))
		}
	}
	// Memberships go with either side. Those that a role has only granted stay, as in earlier releases, and show the first
	// superuser as their grantor. PostgreSQL refuses the drop instead.
	for _, o := range c.View.Objects(schema.RoleObject) {
		gone := func(m schema.Member) bool { return slices.Contains(c.Plan.Change.Drop, m.Role) }
		if !slices.Contains(c.Plan.Change.Drop, o.ID) && slices.ContainsFunc(o.Role.Members, gone) {
			n := c.Object(o)
			n.Role.Members = slices.DeleteFunc(n.Role.Members, gone)
		}
	}
	gone := func(s schema.Setting) bool { return slices.Contains(c.Plan.Change.Drop, s.Role) }
	for _, o := range c.View.Objects(schema.DatabaseObject) {
		if slices.ContainsFunc(o.Settings, gone) {
			n := c.Object(o)
			n.Settings = slices.DeleteFunc(n.Settings, gone)
		}
	}
	return st, nil
}
