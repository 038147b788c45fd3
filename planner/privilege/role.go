package privilege

import (
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

// Superuser reports whether a role passes every check.
func Superuser(v *catalog.View, role schema.ObjectID) bool {
	o := v.ObjectByID(role)
	return o != nil && o.Kind == schema.RoleObject && o.Role.Superuser
}

// Inherits reports whether member has the rights of role without SET ROLE: it is
// that role, a superuser, or belongs to it through roles that inherit
// (has_privs_of_role).
func Inherits(v *catalog.View, member, role schema.ObjectID) bool {
	return Superuser(v, member) || slices.Contains(Inherited(v, member), owner(role))
}

// Member reports whether member may become role: it is that role, a superuser, or
// belongs to it (is_member_of_role).
func Member(v *catalog.View, member, role schema.ObjectID) bool {
	return Superuser(v, member) || Belongs(v, member, role)
}

// Belongs is Member for those who are not superusers by themselves
// (is_member_of_role_nosuper).
func Belongs(v *catalog.View, member, role schema.ObjectID) bool {
	return slices.Contains(reach(v, member, false), role)
}

// Inherited returns the roles whose rights a role has, itself first.
func Inherited(v *catalog.View, member schema.ObjectID) []schema.ObjectID {
	return reach(v, member, true)
}

// Admin reports whether member may grant role to others (is_admin_of_role): not itself.
func Admin(v *catalog.View, member, role schema.ObjectID) bool {
	if Superuser(v, member) {
		return true
	}
	if member == role {
		return false
	}
	for _, id := range reach(v, member, false) {
		o := v.ObjectByID(id)
		if o != nil && slices.ContainsFunc(o.Role.Members, func(m schema.Member) bool { return m.Role == role && m.Admin }) {
			return true
		}
	}
	return false
}

// reach returns the roles that member belongs to, itself first, in breadth; with
// inherit only through roles that inherit.
func reach(v *catalog.View, member schema.ObjectID, inherit bool) []schema.ObjectID {
	list := []schema.ObjectID{member}
	for i := 0; i < len(list); i++ {
		o := v.ObjectByID(list[i])
		if o == nil || o.Kind != schema.RoleObject || inherit && !o.Role.Inherit {
			continue
		}
		// The owner of the current database is the only member of pg_database_owner.
		if d := v.Database(); d != nil && owner(d.Owner) == o.ID && !slices.Contains(list, schema.DatabaseOwner) {
			list = append(list, schema.DatabaseOwner)
		}
		for _, m := range o.Role.Members {
			if !slices.Contains(list, m.Role) {
				list = append(list, m.Role)
			}
		}
	}
	return list
}

func owner(id schema.ObjectID) schema.ObjectID {
	if id == 0 {
		return schema.BootstrapRole
	}
	return id
}
