package privilege

import (
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

// RowSecurityApplies reports whether the policies of t restrict a role. Superusers and roles with
// BYPASSRLS are exempt, and so is the table's owner unless row level security is forced.
func RowSecurityApplies(v *catalog.View, role schema.ObjectID, t *schema.Table) bool {
	if !t.RowSecurity.Enabled {
		return false
	}
	if o := v.ObjectByID(role); o != nil && o.Kind == schema.RoleObject && (o.Role.Superuser || o.Role.BypassRLS) {
		return false
	}
	return t.RowSecurity.Forced || !Owns(v, role, t.Owner)
}
