package syscat

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/privilege"
)

// rowSecurityApplies reports whether the policies of t restrict the current role.
func (r *Reader) rowSecurityApplies(t *schema.Table) bool {
	if r.user == "" {
		return false
	}
	role := r.view.Object(schema.RoleObject, "", r.user)
	return role == nil || privilege.RowSecurityApplies(r.view, role.ID, t)
}

// rowSecurityActive is row_security_active.
func (c *call) rowSecurityActive() (vector.Datum, error) {
	var id uint32
	if c.sig.Args[0] == types.Text {
		w, err := c.objectNamed(privilegedKinds()["table"], c.text(0))
		if err != nil {
			return vector.NullDatum, err
		}
		id = w.oid("oid")
	} else {
		id = c.oid(0)
	}
	t := c.view.TableByID(schema.TableID(id))
	return vector.BoolDatum(t != nil && c.rowSecurityApplies(t)), nil
}
