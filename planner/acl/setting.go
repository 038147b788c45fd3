package acl

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// roleSetting binds ALTER ROLE … [IN DATABASE …] SET and RESET.
func (b *binder) roleSetting(c *bound.Change, o *schema.Object, x ast.RoleOption) error {
	switch {
	case b.IsSuperuser():
	case o.Role.Superuser:
		return resolve.PermissionError("must be superuser to alter superusers")
	case !b.CanCreateRoles() && o.ID != b.User():
		return resolve.PermissionError("permission denied")
	}
	if x.Database != "" {
		return b.databaseSetting(c, o.ID, x.Database, x.Set)
	}
	role := c.Object(o).Role
	list, err := b.changedSettings(role.Settings, x.Set)
	role.Settings = list
	return err
}

// databaseSetting applies SET or RESET to what sessions of a role, 0 for all, begin with
// in a database.
func (b *binder) databaseSetting(c *bound.Change, role schema.ObjectID, database string, s *ast.SetVar) error {
	o := b.View().Object(schema.DatabaseObject, "", database)
	if o == nil {
		return sqlerr.New(sqlerr.InvalidCatalogName, "database \"%s\" does not exist", database)
	}
	if role == 0 {
		if err := b.CheckOwner("database", o.Name, o.Owner); err != nil {
			return err
		}
	}
	var list []string
	n := c.Object(o)
	n.Settings = slices.DeleteFunc(n.Settings, func(x schema.Setting) bool {
		if x.Role == role {
			list = append(list, x.Text)
		}
		return x.Role == role
	})
	list, err := b.changedSettings(list, s)
	for _, text := range list {
		n.Settings = append(n.Settings, schema.Setting{Role: role, Text: text})
	}
	return err
}

// changedSettings returns a list of settings, name=value each, after SET or RESET.
func (b *binder) changedSettings(list []string, s *ast.SetVar) ([]string, error) {
	if b.Options.Accounts == nil {
		return nil, sqlerr.NotSupported("ALTER … SET").At(s.Pos)
	}
	if s.Default && s.Name == "" { // RESET ALL
		return b.reservedSettings(list), nil
	}
	name, text, err := b.Options.Accounts.Setting(s)
	if err != nil {
		return nil, err
	}
	list = slices.DeleteFunc(list, func(have string) bool { return strings.HasPrefix(have, name+"=") })
	if !s.Default {
		list = append(list, name+"="+text)
	}
	return list, nil
}

// reservedSettings returns the settings that the current role may not reset. RESET ALL keeps them,
// as in PostgreSQL. Otherwise a role could turn off the logging that a superuser has set for it.
func (b *binder) reservedSettings(list []string) (reserved []string) {
	for _, setting := range list {
		name, _, _ := strings.Cut(setting, "=")
		_, _, err := b.Options.Accounts.Setting(&ast.SetVar{Name: name, Default: true})
		if err != nil && sqlerr.Code(err) == sqlerr.InsufficientPrivilege {
			reserved = append(reserved, setting)
		}
	}
	return reserved
}
