package quota

import (
	"reflect"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/charset"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/value"
)

// SizeOf estimates the bytes of plain data, such as a syntax tree or a plan, with all that it refers
// to. The length of the SQL text would not do, because views and folded constants make large plans
// from short texts. What all sessions share, such as the descriptors of tables, is left out.
func SizeOf(data any) int64 {
	m := measurement{seen: map[uintptr]struct{}{}}
	m.addBoxed(reflect.ValueOf(data))
	return m.bytes
}

// measurement is the state of SizeOf.
type measurement struct {
	bytes int64
	seen  map[uintptr]struct{}
}

// Looking up an address costs more than the rest of the walk. Strings up to shortString bytes are
// therefore counted each time that they occur, and so are slices until the total reaches smallData.
const (
	shortString = 256
	smallData   = 16 << 10
)

// isNew reports whether the walk meets what v points to for the first time.
func (m *measurement) isNew(v reflect.Value) bool {
	before := len(m.seen)
	m.seen[v.Pointer()] = struct{}{}
	return len(m.seen) > before
}

// addBoxed adds a value that has an allocation of its own.
func (m *measurement) addBoxed(v reflect.Value) {
	if v.IsValid() {
		m.bytes += int64(v.Type().Size())
		m.addReferenced(v)
	}
}

// addReferenced adds what v refers to, without v itself.
func (m *measurement) addReferenced(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		if v.Len() <= shortString || m.isNew(v) {
			m.bytes += int64(v.Len())
		}
	case reflect.Interface:
		m.addBoxed(v.Elem())
	case reflect.Pointer:
		if !v.IsNil() && !isShared(v.Type()) && m.isNew(v) {
			m.addBoxed(v.Elem())
		}
	case reflect.Struct:
		if isShared(v.Type()) {
			return
		}
		for i, n := 0, v.NumField(); i != n; i++ { // Value.Fields would also build a description of each field
			m.addReferenced(v.Field(i))
		}
	case reflect.Slice:
		if v.Cap() == 0 || m.bytes > smallData && !m.isNew(v) {
			return
		}
		m.bytes += int64(v.Cap()) * int64(v.Type().Elem().Size())
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			m.addReferenced(v.Index(i))
		}
	case reflect.Map:
		for entry := v.MapRange(); entry.Next(); {
			m.addBoxed(entry.Key())
			m.addBoxed(entry.Value())
		}
	default: // numbers refer to nothing
	}
}

// isShared reports whether the values of a type refer only to memory that the node owns.
func isShared(t reflect.Type) bool {
	switch t {
	case reflect.TypeFor[types.Type](), reflect.TypeFor[*types.Def](), reflect.TypeFor[*schema.Table](), reflect.TypeFor[*schema.Object](),
		reflect.TypeFor[*catalog.View](), reflect.TypeFor[*function.Signature](), reflect.TypeFor[value.Settings](), reflect.TypeFor[*charset.Encoding]():
		return true
	}
	return false
}
