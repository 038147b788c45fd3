package settings

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/textsearch"
)

// ignoredSettings are the remaining parameters that a session of PostgreSQL 15 to 18 can set. They
// concern things that Fasti lacks. Like tuningSettings, they keep their values and have no effect.
func ignoredSettings() (list []Definition) {
	// add takes words of the form name=default.
	add := func(check func(name string) func(string) (string, error), words string) {
		for word := range strings.FieldsSeq(words) {
			name, initial, _ := strings.Cut(word, "=")
			list = append(list, Definition{Name: name, Default: initial, check: check(name), Description: "Has no effect in Fasti."})
		}
	}
	among := func(values string) func(string) func(string) (string, error) {
		return func(name string) func(string) (string, error) {
			check := enum(name, strings.Fields(values)...)
			return func(text string) (string, error) {
				if b, ok := parseBool(text); ok && strings.HasSuffix(values, "on off") {
					return OnOff(b), nil
				}
				return check(text)
			}
		}
	}
	add(boolean, `allow_in_place_tablespaces=off allow_system_table_mods=off debug_pretty_print=on debug_print_parse=off
		debug_print_plan=off debug_print_rewritten=off enable_distinct_reordering=on enable_group_by_reordering=on enable_presorted_aggregate=on
		enable_self_join_elimination=on event_triggers=on ignore_checksum_failure=off jit_dump_bitcode=off jit_expressions=on
		jit_tuple_deforming=on lo_compat_privileges=off log_duration=off log_executor_stats=off log_lock_failures=off log_lock_waits=off
		log_parser_stats=off log_planner_stats=off log_replication_commands=off log_statement_stats=off md5_password_warnings=on
		parallel_leader_participation=on trace_notify=off trace_sort=off track_activities=on track_cost_delay_timing=off track_io_timing=off
		track_wal_io_timing=off update_process_title=on vacuum_truncate=on wal_init_zero=on wal_recycle=on
		zero_damaged_pages=off`)
	add(func(name string) func(string) (string, error) { return integer(name, 0, math.MaxInt32) }, `commit_delay=0 commit_siblings=5
		debug_discard_caches=0 geqo_effort=5 geqo_generations=0 geqo_pool_size=0 geqo_threshold=12 gin_fuzzy_search_limit=0
		maintenance_io_concurrency=10 scram_iterations=4096 vacuum_cost_limit=200 vacuum_cost_page_dirty=20
		vacuum_cost_page_hit=1 vacuum_cost_page_miss=2 vacuum_failsafe_age=1600000000 vacuum_freeze_min_age=50000000
		vacuum_freeze_table_age=150000000 vacuum_multixact_failsafe_age=1600000000 vacuum_multixact_freeze_min_age=5000000
		vacuum_multixact_freeze_table_age=150000000`)
	add(func(name string) func(string) (string, error) { return number(name, -1, math.MaxFloat64) }, `cursor_tuple_fraction=0.1 geqo_seed=0
		geqo_selection_bias=2 hash_mem_multiplier=2 jit_above_cost=100000 jit_inline_above_cost=500000 jit_optimize_above_cost=500000
		log_statement_sample_rate=1 log_transaction_sample_rate=0 recursive_worktable_factor=10 vacuum_max_eager_freeze_failure_rate=0.03`)
	add(func(name string) func(string) (string, error) { return millisecondsFrom(name, -1) }, `
		log_min_duration_sample=-1 vacuum_cost_delay=0`)
	add(quantity, `backend_flush_after=0 gin_pending_list_limit=4MB io_combine_limit=128kB log_parameter_max_length=-1
		log_parameter_max_length_on_error=0 log_temp_files=-1 logical_decoding_work_mem=64MB max_stack_depth=2MB min_parallel_index_scan_size=512kB
		min_parallel_table_scan_size=8MB vacuum_buffer_usage_limit=2MB wal_skip_threshold=2MB`)
	add(func(string) func(string) (string, error) { return nil }, `backtrace_functions default_tablespace
		dynamic_library_path=$libdir extension_control_path=$system local_preload_libraries
		session_preload_libraries temp_tablespaces wal_consistency_checking`)
	const levels = "debug5 debug4 debug3 debug2 debug1 info notice warning error log fatal panic"
	add(among(levels), "log_min_messages=warning log_min_error_statement=error")
	add(among("disabled "+levels), "icu_validation_level=warning")
	add(among("safe_encoding on off"), "backslash_quote=safe_encoding")
	add(among("auto regress on off"), "compute_query_id=auto")
	add(among("regress on off"), "debug_parallel_query=off force_parallel_mode=off")
	add(among("buffered immediate"), "debug_logical_replication_streaming=buffered")
	add(among("pglz lz4"), "default_toast_compression=pglz")
	add(among("copy clone"), "file_copy_method=copy")
	add(among("terse default verbose"), "log_error_verbosity=default")
	add(among("md5 scram-sha-256"), "password_encryption=scram-sha-256")
	add(among("none cache snapshot"), "stats_fetch_consistency=cache")
	add(among("none pl all"), "track_functions=none")
	add(among("pglz lz4 zstd on off"), "wal_compression=off")
	add(among("base64 hex"), "xmlbinary=base64")
	return list
}

// strictSettings change results or guard a session in PostgreSQL. A notice reaches no program, so each of their
// values either takes effect or is refused.
func strictSettings() []Definition {
	only := func(name, value string, check func(string) (string, error)) Definition {
		return Definition{Name: name, Default: value, Description: "Can only be " + value + " in Fasti.", check: func(text string) (string, error) {
			text, err := check(text)
			if err == nil && !strings.EqualFold(text, value) {
				err = sqlerr.New(sqlerr.FeatureNotSupported, "%s can only be %s", name, value)
			}
			return value, err
		}}
	}
	return []Definition{
		only("array_nulls", "on", boolean("array_nulls")),
		only("transform_null_equals", "off", boolean("transform_null_equals")),
		only("timezone_abbreviations", "Default", func(text string) (string, error) { return text, nil }),
		{Name: "exit_on_error", Default: "off", check: boolean("exit_on_error"), Description: "Terminate session on any error."},
		{Name: restrictedKindsName, check: listOf(restrictedKindsName, "view", "foreign-table"), Description: "Prohibits access to non-system relations of specified kinds."},
		{Name: "createrole_self_grant", check: listOf("createrole_self_grant", "set", "inherit"), Description: "Sets the options with which a CREATEROLE user gets a role that it creates."},
	}
}

const restrictedKindsName = "restrict_nonsystem_relation_kind"

// listOf checks a list of some words.
func listOf(name string, words ...string) func(string) (string, error) {
	return func(text string) (string, error) {
		list, ok := splitIdentifiers(text)
		if !ok || slices.ContainsFunc(list, func(word string) bool { return !slices.Contains(words, word) }) {
			return "", Invalid(name, text)
		}
		return text, nil
	}
}

// quantity checks a number with an optional unit of size or time, and keeps it as it is written.
func quantity(name string) func(string) (string, error) {
	return func(text string) (string, error) {
		_, notSize := parseSize(text)
		if _, notTime := parseMilliseconds(text); notSize != nil && notTime != nil {
			return "", Invalid(name, text)
		}
		return strings.TrimSpace(text), nil
	}
}

// number checks a number without a unit.
func number(name string, least, most float64) func(string) (string, error) {
	return func(text string) (string, error) {
		n, unit, err := split(text)
		if err != nil || unit != "" {
			return "", Invalid(name, text)
		}
		shown := strconv.FormatFloat(n, 'g', 6, 64)
		if n < least || n > most {
			return "", sqlerr.New(sqlerr.InvalidParameterValue, "%s is outside the valid range for parameter %q (%.6g .. %.6g)", shown, name, least, most)
		}
		return shown, nil
	}
}

func searchConfig(text string) (string, error) {
	c, ok := textsearch.ConfigNamed(text)
	if !ok {
		return "", textsearch.UnsupportedConfig(text)
	}
	return "pg_catalog." + c.Name(), nil
}
