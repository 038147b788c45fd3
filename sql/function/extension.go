package function

import "slices"

// OfExtension reports whether a function is outside the recorded library of PostgreSQL 15: an
// extension's, our own, or a Recent one. The logic tests compare those.
func (s *Signature) OfExtension() bool {
	switch s.Name {
	case "time_bucket", "first", "last", "approx_percentile", "approx_percentile_rank", "mean", "error", "num_vals", "percentile_agg", "rollup", "histogram",
		"digest", "hmac", "gen_random_bytes", "uuid_nil", "uuid_ns_dns", "uuid_ns_url", "uuid_ns_oid", "uuid_ns_x500",
		"uuid_generate_v1", "uuid_generate_v1mc", "uuid_generate_v3", "uuid_generate_v4", "uuid_generate_v5":
		return true
	}
	return s.Recent || s.Analytic || s.ManagesTables || s.ByTime() || s.UsesSummaries() || ManagesNodes(s.Name)
}

// IsRelocatable reports whether name is that of a function which an extension has in PostgreSQL, and
// which may therefore be in any schema there.
func IsRelocatable(name string) bool {
	switch name {
	case "gen_random_uuid", "time_bucket_gapfill", // pgcrypto has its own of the first, and the binder computes the second
		"similarity", "word_similarity", "strict_word_similarity", "show_trgm", "show_limit",
		"strpos", "replace", "split_part", "translate", "min", "max", // the rest have versions for citext
		"regexp_match", "regexp_matches", "regexp_replace", "regexp_split_to_array", "regexp_split_to_table":
		return true
	}
	return !ManagesNodes(name) && !IsOwnTableFunction(name) && slices.ContainsFunc(All(), func(s *Signature) bool { return s.Name == name && !s.Recent && s.OfExtension() })
}

// ManagesNodes reports whether name is that of a function that changes the state of nodes, or changes or tells what they store.
func ManagesNodes(name string) bool {
	switch name {
	case "drain_node", "undrain_node", "decommission_node", "repair_node", "abandon_node", "rotate_secret", "confirm_clock",
		"leader_node", "move_shards", "balance_shards", "group_replicas", "recovery_report", "recover_groups",
		"schedule_backups", "unschedule_backups", "request_backup", "hold_work", "run_work", "await_idle":
		return true
	}
	return false
}

// Administers reports whether a built-in function changes definitions, jobs or nodes, or drops rows as DDL does.
func (s *Signature) Administers() bool {
	switch s.Name {
	case "leader_node", "recovery_report", "await_idle":
		return false
	case "balance_shards", "group_replicas": // without an argument, they return the setting
		return len(s.Args) > 0
	}
	return s.ChangesTables || s.Name == "run_job" || ManagesNodes(s.Name)
}

// cryptoFunctions are those of pgcrypto and uuid-ossp, and PostgreSQL's own uuid_send.
const cryptoFunctions = `
digest(text,text) bytea
digest(bytea,text) bytea
hmac(text,text,text) bytea
hmac(bytea,bytea,text) bytea
gen_random_bytes(int4) bytea v
uuid_nil() uuid
uuid_ns_dns() uuid
uuid_ns_url() uuid
uuid_ns_oid() uuid
uuid_ns_x500() uuid
uuid_generate_v1() uuid v
uuid_generate_v1mc() uuid v
uuid_generate_v3(uuid,text) uuid
uuid_generate_v5(uuid,text) uuid
uuid_send(uuid) bytea
`
