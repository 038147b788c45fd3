package function

// Timescale reports whether a function is TimescaleDB's, or ours after its
// model, and not PostgreSQL's.
func (s *Signature) OfExtension() bool {
	switch s.Name {
	case "time_bucket", "first", "last", "approx_percentile", "approx_percentile_rank", "mean", "error", "num_vals", "percentile_agg", "rollup", "histogram",
		"uuid_generate_v4":
		return true
	}
	return s.ManagesTables || s.ByTime() || s.UsesSummaries() || ManagesNodes(s.Name)
}

// ManagesNodes reports whether name is that of a function that changes the state of nodes, or what they store.
func ManagesNodes(name string) bool {
	switch name {
	case "drain_node", "undrain_node", "decommission_node", "repair_node", "abandon_node", "rotate_secret",
		"move_shards", "balance_shards", "group_replicas", "recovery_report", "recover_groups":
		return true
	}
	return false
}
