package json

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/json"
)

func jsonEntries() kernel.Table {
	perValue := func(b func(kernel.Site) kernel.Func) kernel.Entry {
		return kernel.Entry{Bind: b, Rows: true, PerValue: true}
	}
	part := func(b func(kernel.Site) kernel.Func) kernel.Entry {
		return kernel.Entry{Bind: b, Rows: true, PerValue: true, Alias: true}
	}
	contains := kernel.PerValue(jsonbContains(false))
	contained := kernel.Row(jsonbContains(true))
	exists := kernel.PerValue(jsonbTest(func(v json.Value, key []byte) bool { return v.Exists(key) }))
	t := kernel.Table{
		"->(json,text)":   part(jsonPart(jsonByKey)),
		"->(json,int4)":   part(jsonPart(jsonByIndex)),
		"->>(json,text)":  perValue(jsonPartText(jsonByKey)),
		"->>(json,int4)":  perValue(jsonPartText(jsonByIndex)),
		"->(jsonb,text)":  kernel.PartOfValue(jsonbPart(jsonbByKey)),
		"->(jsonb,int4)":  kernel.PartOfValue(jsonbPart(jsonbByIndex)),
		"->>(jsonb,text)": kernel.PerValue(jsonbPartText(jsonbByKey)),
		"->>(jsonb,int4)": kernel.PerValue(jsonbPartText(jsonbByIndex)),

		"@>(jsonb,jsonb)": contains,
		"<@(jsonb,jsonb)": contained,
		"?(jsonb,text)":   exists,
		"||(jsonb,jsonb)": kernel.Bound(jsonbBuilt(jsonbConcat)),
		"-(jsonb,text)":   perValue(jsonbBuilt(jsonbDeleteKey)),
		"-(jsonb,int4)":   perValue(jsonbBuilt(jsonbDeleteIndex)),

		"to_json(anyelement)":                        perValue(toJSON),
		"to_jsonb(anyelement)":                       perValue(jsonbBuilt(toJSONB)),
		"json_populate_record(anyelement,json,bool)": kernel.Bound(populateRecord(false)),
		"jsonb_populate_record(anyelement,jsonb)":    kernel.Bound(populateRecord(true)),
		"row_to_json(record)":                        kernel.Bound(nestedToJSON(value.AppendJSONRecord)),
		"row_to_json(record,bool)":                   kernel.Bound(nestedToJSON(value.AppendJSONRecord)),
		"array_to_json(anyarray)":                    kernel.Bound(nestedToJSON(value.AppendJSONArray)),
		"array_to_json(anyarray,bool)":               kernel.Bound(nestedToJSON(value.AppendJSONArray)),
		"json_build_array()":                         kernel.Bound(jsonOf(buildJSONArray)),
		"json_build_array(*any)":                     kernel.Bound(jsonOf(buildJSONArray)),
		"json_build_array(any...)":                   kernel.Bound(jsonOf(buildJSONArray)),
		"json_build_object()":                        kernel.Bound(jsonOf(buildJSONObject)),
		"json_build_object(*any)":                    kernel.Bound(jsonOf(buildJSONObject)),
		"json_build_object(any...)":                  kernel.Bound(jsonOf(buildJSONObject)),
		"jsonb_build_array()":                        kernel.Bound(jsonbOf(buildJSONBArray)),
		"jsonb_build_array(*any)":                    kernel.Bound(jsonbOf(buildJSONBArray)),
		"jsonb_build_array(any...)":                  kernel.Bound(jsonbOf(buildJSONBArray)),
		"jsonb_build_object()":                       kernel.Bound(jsonbOf(buildJSONBObject)),
		"jsonb_build_object(*any)":                   kernel.Bound(jsonbOf(buildJSONBObject)),
		"jsonb_build_object(any...)":                 kernel.Bound(jsonbOf(buildJSONBObject)),
		"json_array_length(json)":                    kernel.PerValue(jsonArrayLength),
		"jsonb_array_length(jsonb)":                  kernel.PerValue(jsonbArrayLength),
		"json_typeof(json)":                          kernel.PerValue(jsonTypeOf),
		"jsonb_typeof(jsonb)":                        kernel.PerValue(jsonbTypeOf),
		"json_strip_nulls(json)":                     kernel.PerValue(jsonStripNulls),
		"json_strip_nulls(json,bool)":                kernel.PerValue(jsonStripNulls),
		"jsonb_strip_nulls(jsonb,bool)":              perValue(jsonbBuilt(jsonbStripNulls)),
		"jsonb_strip_nulls(jsonb)":                   perValue(jsonbBuilt(jsonbStripNulls)),
		"jsonb_pretty(jsonb)":                        kernel.PerValue(jsonbPretty),
		"jsonb_cmp(jsonb,jsonb)":                     kernel.Bound(compareJSONBToInt),

		"@?(jsonb,jsonpath)": perValue(bindJSONPath(false, jsonPathExists)),
		"@@(jsonb,jsonpath)": perValue(bindJSONPath(false, jsonPathMatch)),

		"cast(json,jsonb)": perValue(jsonToJSONB),
		"cast(jsonb,json)": kernel.PerValue(jsonbToJSON),
	}
	for _, f := range [][2]function.ID{
		{"json_object_field(json,text)", "->(json,text)"},
		{"json_object_field_text(json,text)", "->>(json,text)"},
		{"json_array_element(json,int4)", "->(json,int4)"},
		{"json_array_element_text(json,int4)", "->>(json,int4)"},
		{"jsonb_object_field(jsonb,text)", "->(jsonb,text)"},
		{"jsonb_object_field_text(jsonb,text)", "->>(jsonb,text)"},
		{"jsonb_array_element(jsonb,int4)", "->(jsonb,int4)"},
		{"jsonb_array_element_text(jsonb,int4)", "->>(jsonb,int4)"},
		{"jsonb_contains(jsonb,jsonb)", "@>(jsonb,jsonb)"},
		{"jsonb_contained(jsonb,jsonb)", "<@(jsonb,jsonb)"},
		{"jsonb_exists(jsonb,text)", "?(jsonb,text)"},
		{"jsonb_concat(jsonb,jsonb)", "||(jsonb,jsonb)"},
		{"jsonb_delete(jsonb,text)", "-(jsonb,text)"},
		{"jsonb_delete(jsonb,int4)", "-(jsonb,int4)"},
		{"jsonb_path_exists_opr(jsonb,jsonpath)", "@?(jsonb,jsonpath)"},
		{"jsonb_path_match_opr(jsonb,jsonpath)", "@@(jsonb,jsonpath)"},
	} {
		t[f[0]] = t[f[1]]
	}
	for name, holds := range map[string]func(c int) bool{
		"= eq": func(c int) bool { return c == 0 }, "<> ne": func(c int) bool { return c != 0 },
		"< lt": func(c int) bool { return c < 0 }, "<= le": func(c int) bool { return c <= 0 },
		"> gt": func(c int) bool { return c > 0 }, ">= ge": func(c int) bool { return c >= 0 },
	} {
		op, word := name[:len(name)-3], name[len(name)-2:]
		e := perValue(compareJSONB(holds))
		t[kernel.BinaryID(op, types.JSONB, types.JSONB)], t[kernel.BinaryID("jsonb_"+word, types.JSONB, types.JSONB)] = e, e
	}
	for _, to := range []types.ID{types.Bool, types.Numeric, types.Int2, types.Int4, types.Int8, types.Float4, types.Float8} {
		t[kernel.BinaryID("cast", types.JSONB, to)] = perValue(jsonbToScalar(to))
	}
	args := []types.ID{types.JSONB, types.JSONPath, types.JSONB, types.Bool}
	for suffix, zoned := range map[string]bool{"": false, "_tz": true} {
		t[function.MakeID("jsonb_path_exists"+suffix, args, false)] = perValue(bindJSONPath(zoned, jsonPathExists))
		t[function.MakeID("jsonb_path_match"+suffix, args, false)] = perValue(bindJSONPath(zoned, jsonPathMatch))
		t[function.MakeID("jsonb_path_query_array"+suffix, args, false)] = perValue(bindJSONPath(zoned, jsonPathQueryArray))
		t[function.MakeID("jsonb_path_query_first"+suffix, args, false)] = perValue(bindJSONPath(zoned, jsonPathQueryFirst))
	}
	return t
}

// Entries returns the functions, operators and casts over json, jsonb and jsonpath.
func Entries() kernel.Table {
	return kernel.Merge(jsonEntries(), jsonArrayEntries(), standardEntries(), kernel.Table{function.JSONBKey: kernel.Row(indexKey)})
}
