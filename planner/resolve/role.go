package resolve

import (
	"fmt"
	"strings"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// RoleName returns the name of a role for a message.
func (r *Resolver) RoleName(id schema.ObjectID) string {
	if o := r.View().ObjectByID(id); o != nil {
		return o.Name
	}
	return strings.TrimSpace(fmt.Sprint(uint32(id)))
}

// LookupRole finds a role by the name or the word that a statement gives.
func (r *Resolver) LookupRole(name string) (*schema.Object, error) {
	id := schema.ObjectID(0)
	switch name {
	case "current_user", "current_role":
		id = r.User()
	case "session_user":
		id = r.SessionUser()
	}
	if o := r.View().ObjectByID(id); id != 0 && o != nil {
		return o, nil
	}
	if name == "none" {
		return nil, sqlerr.New(sqlerr.ReservedName, "role name \"none\" is reserved")
	}
	if o := r.View().Object(schema.RoleObject, "", name); o != nil {
		// The previous release does not know this role, so no grant or owner may name it before the upgrade is final.
		if o.ID == schema.MaintainAll {
			return o, r.RequireLevel(cluster.LevelMaintain, "the role "+name)
		}
		return o, nil
	}
	return nil, sqlerr.New(sqlerr.UndefinedObject, "role \"%s\" does not exist", name)
}

// User returns the role that the statement runs as.
func (r *Resolver) User() schema.ObjectID { return r.roleID(r.Options.User) }

// SessionUser returns the role of SESSION_USER.
func (r *Resolver) SessionUser() schema.ObjectID {
	if r.Options.SessionUser == "" {
		return r.User()
	}
	return r.roleID(r.Options.SessionUser)
}

// roleID returns the id of a role; of a name that is not there it is none that has
// any right.
func (r *Resolver) roleID(name string) schema.ObjectID {
	if name == "" {
		return schema.BootstrapRole
	}
	if o := r.View().Object(schema.RoleObject, "", name); o != nil {
		return o.ID
	}
	return schema.NewID - 1
}

// IsSuperuser reports whether the statement runs as one.
func (r *Resolver) IsSuperuser() bool { return privilege.Superuser(r.View(), r.User()) }

// CanCreateRoles reports whether the current role may make others.
func (r *Resolver) CanCreateRoles() bool {
	o := r.View().ObjectByID(r.User())
	return o != nil && (o.Role.Superuser || o.Role.CreateRole)
}
