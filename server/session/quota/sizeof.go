package quota

import (
	"reflect"
	"sync"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/charset"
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
		l := layoutOf(v.Type())
		m.bytes += l.size
		m.addReferenced(v, l)
	}
}

// addReferenced adds what v refers to, without v itself. l is the layout of its type.
func (m *measurement) addReferenced(v reflect.Value, l *layout) {
	switch l.kind {
	case reflect.String:
		if v.Len() <= shortString || m.isNew(v) {
			m.bytes += int64(v.Len())
		}
	case reflect.Interface:
		m.addBoxed(v.Elem())
	case reflect.Pointer:
		if !v.IsNil() && m.isNew(v) {
			m.bytes += l.elem.size
			m.addReferenced(v.Elem(), l.elem)
		}
	case reflect.Struct:
		for _, f := range l.fields {
			m.addReferenced(v.Field(f.index), f.layout)
		}
	case reflect.Slice:
		if v.Cap() == 0 || m.bytes > smallData && !m.isNew(v) {
			return
		}
		m.bytes += int64(v.Cap()) * l.elem.size
		fallthrough
	case reflect.Array:
		if l.elem.kind == reflect.Invalid {
			return
		}
		for i := range v.Len() {
			m.addReferenced(v.Index(i), l.elem)
		}
	case reflect.Map:
		if v.Len() == 0 {
			return
		}
		for entry := v.MapRange(); entry.Next(); {
			m.addBoxed(entry.Key())
			m.addBoxed(entry.Value())
		}
	default:
	}
}

// layout tells the walk which parts of a type can refer to memory. Most fields of a plan cannot, and
// each new statement is measured, so asking reflect about every field would cost a tenth of its planning.
type layout struct {
	size int64
	// kind is Invalid if the values refer to nothing that counts.
	kind   reflect.Kind
	elem   *layout // of a pointer, a slice or an array
	fields []fieldLayout
}

type fieldLayout struct {
	index  int
	layout *layout
}

// layouts maps a reflect.Type to its complete *layout.
var layouts sync.Map

func layoutOf(t reflect.Type) *layout {
	l, ok := layouts.Load(t)
	if !ok {
		l, _ = layouts.LoadOrStore(t, newLayout(t, map[reflect.Type]*layout{}))
	}
	return l.(*layout) //nolint:errcheck // the map holds only *layout
}

// newLayout describes t. begun has the layouts of this call, because a type may refer to itself.
func newLayout(t reflect.Type, begun map[reflect.Type]*layout) *layout {
	if l := begun[t]; l != nil {
		return l
	}
	l := &layout{size: int64(t.Size())}
	if begun[t] = l; isShared(t) {
		return l
	}
	switch l.kind = t.Kind(); l.kind {
	case reflect.String, reflect.Interface, reflect.Map:
	case reflect.Pointer, reflect.Slice, reflect.Array:
		l.elem = newLayout(t.Elem(), begun)
	case reflect.Struct:
		for f := range t.Fields() {
			if field := newLayout(f.Type, begun); field.kind != reflect.Invalid {
				l.fields = append(l.fields, fieldLayout{f.Index[0], field})
			}
		}
		if len(l.fields) == 0 {
			l.kind = reflect.Invalid
		}
	default: // numbers refer to nothing
		l.kind = reflect.Invalid
	}
	return l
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
