package backup

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

// existingFunction returns the function in view that has the name and the input types of o, or nil.
func (p *planner) existingFunction(view *catalog.View, o *schema.Object) *schema.Object {
	for _, f := range view.Functions(o.Namespace, o.Name) {
		if slices.EqualFunc(o.Function.Inputs(), f.Function.Inputs(), p.sameType) {
			return f
		}
	}
	return nil
}

// sameType compares a parameter in the backup with one in the target. User-defined types have other
// IDs there, so they are matched by name.
func (p *planner) sameType(saved, existing schema.Param) bool {
	x, y := cmp.Or(saved.Type.Domain, saved.Type.Def), cmp.Or(existing.Type.Domain, existing.Type.Def)
	if saved.Type.ID != existing.Type.ID || x == nil || y == nil {
		return saved.Type.ID == existing.Type.ID && x == y
	}
	i := slices.IndexFunc(p.wanted, func(d descriptor) bool { return d.id() == schema.ObjectID(x.OID) })
	if i < 0 {
		return false
	}
	d := p.existing(p.wanted[i])
	return d.exists() && d.id() == schema.ObjectID(y.OID)
}
