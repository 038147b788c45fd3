package backup

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// existingFunction returns the function in view that has the name and the input types of o, or nil.
func (p *planner) existingFunction(view *catalog.View, o *schema.Object) *schema.Object {
	sameType := func(saved, existing schema.Param) bool { return p.sameType(saved.Type, existing.Type) }
	for _, f := range view.Functions(o.Namespace, o.Name) {
		if slices.EqualFunc(o.Function.Inputs(), f.Function.Inputs(), sameType) {
			return f
		}
	}
	return nil
}

// sameType compares a type in the backup with one in the target. User-defined types have other
// IDs there, so they are matched by name.
func (p *planner) sameType(saved, existing types.Type) bool {
	x, y := cmp.Or(saved.Domain, saved.Def), cmp.Or(existing.Domain, existing.Def)
	if saved.ID != existing.ID || x == nil || y == nil {
		return saved.ID == existing.ID && x == y
	}
	d := p.saved[schema.ObjectID(x.OID)]
	if d.exists() {
		d = p.existing(d)
	}
	return d.exists() && d.id() == schema.ObjectID(y.OID)
}
