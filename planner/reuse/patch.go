package reuse

import (
	"reflect"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
)

// A patch lists the paths from a value in a plan to the placeholders below it. It works by
// reflection, so that it cannot miss a new kind of plan node or a new field.
type patch struct {
	// index is the number of the field or element in the value above.
	index int
	// below is nil at a placeholder, which is replaced by the constant with the number hole.
	below []patch
	hole  int
}

// apply replaces the placeholders in v. It copies what lies on their paths, and shares the rest.
func (p *patch) apply(v reflect.Value, constants []expr.Expr) {
	if p.below == nil {
		v.Set(reflect.ValueOf(&constants[p.hole]).Elem())
		return
	}
	switch v.Kind() {
	case reflect.Interface:
		// reflect.Value.Set would check the method set of the type each time, which is slow.
		copied := p.copyOf(v.Elem(), constants).Elem()
		switch to := v.Addr().Interface().(type) {
		case *expr.Expr:
			*to, _ = copied.Interface().(expr.Expr)
		case *physical.Node:
			*to, _ = copied.Interface().(physical.Node)
		default:
			v.Set(copied)
		}
	case reflect.Pointer:
		v.Set(p.copyOf(v.Elem(), constants))
	case reflect.Struct:
		for i := range p.below {
			p.below[i].apply(v.Field(p.below[i].index), constants)
		}
	default:
		copied := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(copied, v)
		for i := range p.below {
			p.below[i].apply(copied.Index(p.below[i].index), constants)
		}
		v.Set(copied)
	}
}

// copyOf returns a pointer to a patched copy of v.
func (p *patch) copyOf(v reflect.Value, constants []expr.Expr) reflect.Value {
	copied := reflect.New(v.Type())
	copied.Elem().Set(v)
	p.apply(copied.Elem(), constants)
	return copied
}

// findPatch returns the patch of v, and reports whether v has placeholders. It also measures v, and
// notes in t what rules out reusing it.
func (t *template) findPatch(v reflect.Value) (p patch, found bool) {
	if t.bytes > maxTemplateBytes || !v.IsValid() || !v.CanInterface() || v.Type() == reflect.TypeFor[types.Type]() {
		return p, false
	}
	add := func(index int, part reflect.Value) {
		if below, ok := t.findPatch(part); ok {
			below.index = index
			p.below = append(p.below, below)
			t.bytes += int(reflect.TypeFor[patch]().Size())
		}
	}
	switch v.Kind() {
	case reflect.Interface, reflect.Pointer:
		if v.IsNil() {
			break
		}
		switch x := v.Interface().(type) {
		case *schema.Table:
			return p, false
		case expr.Expr:
			if hole, ok := t.holeOf(x); ok && v.Kind() == reflect.Interface {
				return patch{hole: hole}, true
			}
			// The position for errors would be wrong after a literal of another length.
			call, _ := x.(expr.Call)
			t.isUnfit = t.isUnfit || call.Pos != 0 || t.appliesModifier(call)
		}
		t.bytes += int(v.Elem().Type().Size())
		return t.findPatch(v.Elem())
	case reflect.Struct:
		for i, n := 0, v.NumField(); i != n; i++ {
			add(i, v.Field(i))
		}
	case reflect.Slice:
		t.bytes += v.Cap() * int(v.Type().Elem().Size())
		for i := range v.Len() {
			add(i, v.Index(i))
		}
	case reflect.String:
		t.bytes += v.Len()
	default:
	}
	return p, p.below != nil
}

// holeOf returns the number of the hole for a placeholder, or for a cast of one that the planner
// would have folded into a constant.
func (t *template) holeOf(e expr.Expr) (int, bool) {
	var h hole
	switch e := e.(type) {
	case expr.Param:
		if e.N < resolve.FirstPlaceholder {
			return 0, false
		}
		h = hole{source: e.N - resolve.FirstPlaceholder, typ: e.T}
		if e.N >= resolve.FirstConverted {
			h.source, h.isCast = e.N-resolve.FirstConverted, true
		}
	case expr.Call:
		if !logical.WidensInteger(e) {
			return 0, false
		}
		operand, ok := t.holeOf(e.Args[0])
		if !ok {
			return 0, false
		}
		h = hole{source: operand, typ: e.T, isCast: true}
	default:
		return 0, false
	}
	if !slices.Contains(t.holes, h) {
		t.holes = append(t.holes, h)
	}
	return slices.Index(t.holes, h), true
}

// appliesModifier reports whether a call fits a placeholder to the length or the scale of a column. The
// binder drops that call for some values.
func (t *template) appliesModifier(call expr.Call) bool {
	if len(call.Args) != 1 || call.T.Mod < 0 {
		return false
	}
	_, isHole := t.holeOf(call.Args[0])
	return isHole
}
