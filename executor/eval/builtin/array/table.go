package array

import (
	"github.com/dejaq/fasti/executor/eval/builtin/compare"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Entries returns the functions and operators over arrays, records and
// enumerations.
func Entries() kernel.Table {
	arrayOf := func(f func(*nested.Array, int64) (int64, bool)) kernel.Entry { return arrayInt(f) }
	t := kernel.Table{
		"array_append(anycompatiblearray,anycompatible)":                kernel.Bound(bindAppendElement(false)),
		"array_prepend(anycompatible,anycompatiblearray)":               kernel.Bound(bindAppendElement(true)),
		"array_cat(anycompatiblearray,anycompatiblearray)":              kernel.Bound(bindCatArrays),
		"array_dims(anyarray)":                                          kernel.Row(arrayDims),
		"array_ndims(anyarray)":                                         arrayOf(arrayNdims),
		"array_length(anyarray,int4)":                                   arrayOf(arrayLength),
		"array_lower(anyarray,int4)":                                    arrayOf(arrayLower),
		"array_upper(anyarray,int4)":                                    arrayOf(arrayUpper),
		"cardinality(anyarray)":                                         arrayOf(arrayCardinality),
		"array_fill(anyelement,_int4)":                                  kernel.Bound(bindArrayFill),
		"array_fill(anyelement,_int4,_int4)":                            kernel.Bound(bindArrayFill),
		"array_position(anycompatiblearray,anycompatible)":              kernel.Bound(bindPosition(false)),
		"array_position(anycompatiblearray,anycompatible,int4)":         kernel.Bound(bindPosition(false)),
		"array_positions(anycompatiblearray,anycompatible)":             kernel.Bound(bindPosition(true)),
		"array_remove(anycompatiblearray,anycompatible)":                kernel.Bound(bindReplaceElements(true)),
		"array_replace(anycompatiblearray,anycompatible,anycompatible)": kernel.Bound(bindReplaceElements(false)),
		"array_to_string(anyarray,text)":                                kernel.Bound(bindArrayToString),
		"array_to_string(anyarray,text,text)":                           kernel.Bound(bindArrayToString),
		"parse_ident(text,bool)":                                        kernel.Bound(bindParseIdent),
		"string_to_array(text,text)":                                    kernel.Bound(bindStringToArray),
		"string_to_array(text,text,text)":                               kernel.Bound(bindStringToArray),
		"width_bucket(anycompatible,anycompatiblearray)":                kernel.Bound(bindWidthBucketArray),
		"trim_array(anyarray,int4)":                                     kernel.Bound(bindTrimArray),
		"enum_first(anyenum)":                                           kernel.Bound(bindEnumEdge(false)),
		"enum_last(anyenum)":                                            kernel.Bound(bindEnumEdge(true)),
		"enum_range(anyenum)":                                           kernel.Bound(bindEnumRange),
		"enum_range(anyenum,anyenum)":                                   kernel.Bound(bindEnumRange),

		"||(anycompatiblearray,anycompatible)":      kernel.Bound(bindAppendElement(false)),
		"||(anycompatible,anycompatiblearray)":      kernel.Bound(bindAppendElement(true)),
		"||(anycompatiblearray,anycompatiblearray)": kernel.Bound(bindCatArrays),
		"&&(anyarray,anyarray)":                     kernel.Bound(bindOverlaps),
		"@>(anyarray,anyarray)":                     kernel.Bound(bindContains(false)),
		"<@(anyarray,anyarray)":                     kernel.Bound(bindContains(true)),

		"concat(*any)":         kernel.Bound(concatSpread),
		"concat_ws(text,*any)": kernel.Bound(concatSpread),

		"fasti_array(any...)":                   kernel.Bound(bindMakeArray),
		"fasti_array_stack(any...)":             kernel.Bound(bindStackArrays),
		"fasti_element(any,int4...)":            kernel.Row(arraySubscript),
		"fasti_element(name,int4...)":           kernel.Row(nameSubscript),
		"fasti_slice(any,text,int4...)":         kernel.Bound(bindSlice),
		"fasti_set_element(any,any,int4...)":    kernel.Bound(bindSetElement),
		"fasti_set_slice(any,any,text,int4...)": kernel.Bound(bindSetSlice),
		"fasti_any(text,any,any)":               kernel.Bound(bindQuantified(false)),
		"fasti_all(text,any,any)":               kernel.Bound(bindQuantified(true)),
		"*=(record,record)":                     kernel.Bound(bindCompareRecords(compare.EQ, true)),
		"*<>(record,record)":                    kernel.Bound(bindCompareRecords(compare.NE, true)),
		"*<(record,record)":                     kernel.Bound(bindCompareRecords(compare.LT, true)),
		"*<=(record,record)":                    kernel.Bound(bindCompareRecords(compare.LE, true)),
		"*>(record,record)":                     kernel.Bound(bindCompareRecords(compare.GT, true)),
		"*>=(record,record)":                    kernel.Bound(bindCompareRecords(compare.GE, true)),
		function.Let:                            kernel.Identity, // see compiler.let
		function.AsDomain:                       kernel.Identity,
		function.ViolatesDomain:                 kernel.Row(violatesDomain),
		function.AnyElement:                     AnyElement(expr.Const{Value: vector.BoolDatum(true), T: expr.Bool}), // see compiler.call
		function.Operand:                        kernel.Identity,
		"fasti_row(any...)":                     kernel.Bound(bindMakeRecord),
		"fasti_field(any,int4)":                 kernel.Row(recordField),
		"fasti_row_is_null(any)":                kernel.Bound(bindRecordIsNull(false)),
		"fasti_row_is_not_null(any)":            kernel.Bound(bindRecordIsNull(true)),
	}
	for op, name := range compare.Names {
		op := compare.Op(op)
		t[kernel.BinaryID(name, types.Anyarray, types.Anyarray)] = kernel.Bound(bindCompareArrays(op))
		t[kernel.BinaryID(name, types.Record, types.Record)] = kernel.Bound(bindCompareRecords(op, false))
		t[kernel.BinaryID(name, types.Anyenum, types.Anyenum)] = kernel.Bulk(compare.Ints[int32](op))
	}
	return t
}

// AddCasts adds the casts of arrays, records and enumerations to t, which has
// those of the elements.
func AddCasts(t kernel.Table) {
	for _, s := range function.All() {
		if s.Kind != function.Cast || t[s.ID].Kernel != nil || t[s.ID].Bind != nil || t[s.ID].Same {
			continue
		}
		from, to := s.Args[0], s.Result
		if !kernel.IsNested(from) && !kernel.IsNested(to) {
			continue
		}
		switch {
		case from.IsArray() && to.IsArray():
			inner := t[function.MakeID(s.Name, []types.ID{from.Elem(), to.Elem()}, false)]
			t[s.ID] = kernel.Entry{Same: inner.Same && from == to, Bind: bindCastArray, Rows: true}
		case from == types.Enum && to == types.Enum:
			t[s.ID] = kernel.Identity
		case from.IsArray() || from == types.Record || from == types.Enum:
			t[s.ID] = kernel.Bound(bindOutput)
		default:
			t[s.ID] = kernel.Bound(bindInput)
		}
	}
}
