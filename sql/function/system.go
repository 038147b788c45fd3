package function

import "strings"

const systemFunctions = `
gen_random_uuid() uuid v t
uuid_generate_v4() uuid v t
fasti_jsonb_key(jsonb) jsonb
setseed(float8) void v
pg_sleep(float8) void v
pg_sleep_for(interval) void v
pg_sleep_until(timestamptz) void v
pg_column_size(any) int4 s
current_query() text v n
version() text s t
current_database() name s t
current_catalog() name s t
current_user() name s t
current_role() name s t
session_user() name s t
user() name s t
pg_backend_pid() int4 s t
current_setting(text) text s
current_setting(text,bool) text s
pg_typeof(any) regtype s n t
pg_is_in_recovery() bool v t
fasti_sequence(regclass,text) oid v
fasti_nextval(oid) int8 v
fasti_currval(oid) int8 v
fasti_lastval() int8 v
fasti_setval(oid,int8) int8 v
fasti_setval(oid,int8,bool) int8 v
fasti_let(any,any) any n t
fasti_operand(any) any n t
fasti_as_domain(any) any n t
fasti_violates_domain(bool,text,text,text,text) bool n
fasti_any_element(bool,any,text) bool
fasti_unexpired(any,int8) bool s n t
fasti_unexpired(any,int8,text) bool s n t
fasti_policy_violation(text) bool v
num_nulls(any...) int4 n t
num_nonnulls(any...) int4 n t
`

// unsupported names functions that PostgreSQL or TimescaleDB has and that
// people do call; calling one says that it is not there rather than that it
// does not exist.
func unsupported() map[string]bool {
	out := make(map[string]bool)
	for name := range strings.FieldsSeq(`
grouping range_agg xmlagg
ts_debug ts_lexize ts_parse ts_rewrite ts_stat querytree set_limit pg_stat_reset
pg_read_file pg_stat_file pg_stat_reset_single_table_counters pg_column_toast_chunk_id has_largeobject_privilege
jsonb_populate_record_valid pg_basetype to_regtypemod pg_get_acl xmltext icu_unicode_version
pg_restore_relation_stats pg_restore_attribute_stats pg_clear_relation_stats pg_clear_attribute_stats pg_get_sequence_data
multirange int4multirange int8multirange nummultirange datemultirange tsmultirange tstzmultirange range_intersect_agg
point box circle line lseg path polygon macaddr money xpath
nextval currval setval lastval
uddsketch tdigest with_bounds extrapolated_delta extrapolated_rate
`) {
		out[name] = true
	}
	return out
}

// Let and Operand compute a volatile or large expression once although several places read it.
// Let(e, x) is e, in which Operand(NULL), with the NULL of x's type, is the value of x of the
// nearest enclosing Let. An Operand looks like a constant, so it must never be moved out of its Let.
const (
	Let     ID = "fasti_let(any,any)"
	Operand ID = "fasti_operand(any)"
)

// The functions with which the binder enforces domains.
const (
	// AsDomain returns its argument. The type of the call notes the domain.
	AsDomain ID = "fasti_as_domain(any)"
	// ViolatesDomain raises an error if its first argument is false, and returns false otherwise.
	// The other arguments are the domain's namespace, its name, its name for the message, and the
	// constraint's name, which is empty for NOT NULL.
	ViolatesDomain ID = "fasti_violates_domain(bool,text,text,text,text)"
	// AnyElement reports whether its first argument is true for any element of the second, an array.
	// Operand stands for the element. The third argument must differ between different conditions.
	AnyElement ID = "fasti_any_element(bool,any,text)"
)

// PolicyViolation fails with 42501 (insufficient_privilege) and its argument as the message.
const PolicyViolation ID = "fasti_policy_violation(text)"

// Unexpired reports whether a row with the given value in its table's ttl_column is still visible to
// the statement. The second argument is the column's schema.Deadline.Unit.
const Unexpired ID = "fasti_unexpired(any,int8)"

// UnexpiredInZone is Unexpired for a column with a schema.Deadline.Zone, which is the third argument.
const UnexpiredInZone ID = "fasti_unexpired(any,int8,text)"

// JSONBKey returns a jsonb in a form whose bytes are the same for all equal values. Indexes store it.
const JSONBKey ID = "fasti_jsonb_key(jsonb)"
