package ast

import "reflect"

// Walk calls visit with node and, where that returns true, with all that it holds:
// expressions, queries and tables are pointers, clauses too. It is for checks that few
// statements need; nothing that runs for each should use it.
func Walk(node any, visit func(node any) bool) { walk(reflect.ValueOf(node), visit) }

func walk(v reflect.Value, visit func(node any) bool) {
	switch v.Kind() {
	case reflect.Interface:
		walk(v.Elem(), visit)
	case reflect.Pointer:
		if !v.IsNil() && visit(v.Interface()) {
			walk(v.Elem(), visit)
		}
	case reflect.Slice:
		for i := range v.Len() {
			walk(v.Index(i), visit)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			walk(v.Field(i), visit)
		}
	}
}
