package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// Functions returns the functions and procedures of a name, in the order of their IDs. The slice
// belongs to the view and must not be changed.
func (v *View) Functions(namespace, name string) []*schema.Object {
	list := v.Objects(schema.FunctionObject)
	first, _ := slices.BinarySearchFunc(list, name, func(o *schema.Object, name string) int {
		return cmp.Or(strings.Compare(o.Namespace, namespace), strings.Compare(o.Name, name))
	})
	end := first
	for end < len(list) && list[end].Namespace == namespace && list[end].Name == name {
		end++
	}
	return list[first:end:end]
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

// linkFunctions puts the view's type definitions into the parameters and results of functions.
func (v *View) linkFunctions() {
	for i, e := range v.objectsByID {
		if e.object.Function == nil {
			continue
		}
		var cols []schema.Column
		e.object.Function.EachType(func(t *types.Type) { cols = append(cols, schema.Column{Type: *t}) })
		if !v.unlinked(cols) {
			continue
		}
		v.linkColumns(cols)
		o := e.object.Clone()
		o.Function.EachType(func(t *types.Type) { *t, cols = cols[0].Type, cols[1:] })
		v.objectsByID[i].object = o
	}
}
