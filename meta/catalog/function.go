package catalog

import (
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// Functions returns the functions and procedures of a name, in the order of their IDs.
func (v *View) Functions(namespace, name string) (list []*schema.Object) {
	v = v.named()
	compare := seekObjectName(schema.FunctionObject, v.database, namespace, name)
	for o := range v.objectsByName.from(compare) {
		if compare(o) != 0 || !v.shows(o) {
			break
		}
		list = append(list, o)
	}
	return list
}

// Namesake returns the object that has the kind, namespace and name of o, or nil. For a function,
// the types of the input parameters must agree too.
func (v *View) Namesake(o *schema.Object) *schema.Object {
	if o.Kind != schema.FunctionObject {
		return v.Object(o.Kind, o.Namespace, o.Name)
	}
	for _, f := range v.Functions(o.Namespace, o.Name) {
		if f.Overload() == o.Overload() {
			return f
		}
	}
	return nil
}

// linkFunction puts the view's type definitions into the parameters and the result of a function.
func (v *View) linkFunction(e objectEntry) {
	var cols []schema.Column
	e.object.Function.EachType(func(t *types.Type) { cols = append(cols, schema.Column{Type: *t}) })
	if !v.unlinked(cols) {
		return
	}
	v.linkColumns(cols)
	e.object = e.object.Clone()
	e.object.Function.EachType(func(t *types.Type) { *t, cols = cols[0].Type, cols[1:] })
	v.putObject(e)
}
