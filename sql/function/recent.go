package function

import (
	"fmt"
	"slices"
	"strings"
)

// recentFunctions are the small functions of PostgreSQL 16 to 18.
const recentFunctions = `
uuidv4() uuid v t
uuidv7() uuid v
uuidv7(interval) uuid v
uuid_extract_version(uuid) int2
uuid_extract_timestamp(uuid) timestamptz
date_add(timestamptz,interval) timestamptz s
date_add(timestamptz,interval,text) timestamptz
date_subtract(timestamptz,interval) timestamptz s
date_subtract(timestamptz,interval,text) timestamptz
timezone(timestamp) timestamptz s
timezone(timestamptz) timestamp s
timezone(timetz) timetz s
random(int4,int4) int4 v
random(int8,int8) int8 v
random(numeric,numeric) numeric v
random_normal(float8,float8) float8 v
erf(float8) float8
erfc(float8) float8
gamma(float8) float8
lgamma(float8) float8
to_bin(int4) text
to_bin(int8) text
to_oct(int4) text
to_oct(int8) text
crc32(bytea) int8
crc32c(bytea) int8
reverse(bytea) bytea
casefold(text) text
unicode_version() text
unicode_assigned(text) bool
array_reverse(anyarray) anyarray
array_sort(anyarray) anyarray
array_sort(anyarray,bool) anyarray
array_sort(anyarray,bool,bool) anyarray
array_shuffle(anyarray) anyarray v
array_sample(anyarray,int4) anyarray v
fasti_input_is_valid(text,any) bool s n
`

const recentNames = `
random(int4,int4) min max
random(int8,int8) min max
random(numeric,numeric) min max
random_normal(float8,float8) mean=0 stddev=1
uuidv7(interval) shift
array_sort(anyarray,bool) array descending
array_sort(anyarray,bool,bool) array descending nulls_first
`

// InputIsValid reports whether a text is valid input for the type of its second argument, a NULL.
const InputIsValid ID = "fasti_input_is_valid(text,any)"

// sendFunctions lists the types whose binary form a function returns. An underscore after a type's
// name is part of the function's name, as in date_send.
const sendFunctions = "bool int2 int4 int8 float4 float8 oid bytea numeric_ date_ time_ timetz_ timestamp_ timestamptz_ interval_ " +
	"inet_ cidr_ bit_ varbit_ json_ jsonb_ tsvector tsquery text varchar bpchar name"

// IsSend reports whether s returns the binary form of its argument.
func (s *Signature) IsSend() bool { return s.Recent && strings.HasSuffix(s.Name, "send") }

// addRecent adds the functions that need cluster.LevelRecentSQL.
func (t *table) addRecent() {
	first := len(t.all)
	t.addLines(Scalar, recentFunctions+sqlJSONFunctions)
	t.addLines(Aggregate, "any_value(anyelement) anyelement")
	t.addLines(SetReturning, "generate_series(timestamptz,timestamptz,interval,text) timestamptz\nfasti_json_table(jsonb,jsonb,text,any...) record s n")
	for name := range strings.FieldsSeq(sendFunctions) {
		t.addLines(Scalar, fmt.Sprintf("%ssend(%s) bytea", name, strings.TrimSuffix(name, "_")))
	}
	t.addSearch()
	t.addNames(recentNames)
	for _, s := range t.all[first:] {
		s.Recent = true
	}
}

// IsRecentName reports whether all built-in functions with a name are Recent. Users may have written
// their own function of that name while Fasti lacked it.
func IsRecentName(name string) bool {
	return !slices.ContainsFunc(signatures().byName[name], func(s *Signature) bool { return !s.Recent }) && len(signatures().byName[name]) > 0
}
