package settings

import (
	"math"
	"strings"
)

// tuningSettings are parameters by which people tune PostgreSQL's planner and its
// maintenance. They keep what they are set to and change nothing, which SET says.
func tuningSettings() []Definition {
	var list []Definition
	add := func(name, initial string, check func(string) (string, error), describe string) {
		list = append(list, Definition{Name: name, Default: initial, check: check, Description: describe})
	}
	for _, plan := range strings.Fields("async_append bitmapscan gathermerge hashagg hashjoin incremental_sort indexonlyscan indexscan material memoize " +
		"mergejoin nestloop parallel_append parallel_hash partition_pruning seqscan sort tidscan") {
		name := "enable_" + plan
		add(name, "on", boolean(name), "Enables the planner's use of "+strings.ReplaceAll(plan, "_", " ")+" plans.")
	}
	for _, plan := range []string{"aggregate", "join"} {
		name := "enable_partitionwise_" + plan
		add(name, "off", boolean(name), "Enables partitionwise "+plan+" plans.")
	}
	add("geqo", "on", boolean("geqo"), "Enables genetic query optimization.")
	for _, c := range [][3]string{
		{"seq_page_cost", "1", "a sequentially fetched disk page"},
		{"random_page_cost", "4", "a nonsequentially fetched disk page"},
		{"cpu_tuple_cost", "0.01", "processing each tuple (row)"},
		{"cpu_index_tuple_cost", "0.005", "processing each index entry during an index scan"},
		{"cpu_operator_cost", "0.0025", "processing each operator or function call"},
		{"parallel_setup_cost", "1000", "starting up worker processes for parallel query"},
		{"parallel_tuple_cost", "0.1", "passing each tuple (row) from worker to leader backend"},
	} {
		add(c[0], c[1], number(c[0], 0, math.MaxFloat64), "Sets the planner's estimate of the cost of "+c[2]+".")
	}
	add("default_statistics_target", "100", integer("default_statistics_target", 1, 10000), "Sets the default statistics target.")
	add("effective_io_concurrency", "1", integer("effective_io_concurrency", 0, 1000), "Number of simultaneous requests that can be handled efficiently by the disk subsystem.")
	add("from_collapse_limit", "8", integer("from_collapse_limit", 1, math.MaxInt32), "Sets the FROM-list size beyond which subqueries are not collapsed.")
	add("join_collapse_limit", "8", integer("join_collapse_limit", 1, math.MaxInt32), "Sets the FROM-list size beyond which JOIN constructs are not flattened.")
	add("max_parallel_maintenance_workers", "2", integer("max_parallel_maintenance_workers", 0, 1024), "Sets the maximum number of parallel processes per maintenance operation.")
	add("max_parallel_workers", "8", integer("max_parallel_workers", 0, 1024), "Sets the maximum number of parallel workers that can be active at one time.")
	add("max_parallel_workers_per_gather", "2", integer("max_parallel_workers_per_gather", 0, 1024), "Sets the maximum number of parallel processes per executor node.")
	add("effective_cache_size", "4GB", size("effective_cache_size"), "Sets the planner's assumption about the total size of the data caches.")
	add("maintenance_work_mem", "64MB", size("maintenance_work_mem"), "Sets the maximum memory to be used for maintenance operations.")
	add("temp_buffers", "8MB", size("temp_buffers"), "Sets the maximum number of temporary buffers used by each session.")
	// A commit is on disk in a majority of replicas, and seen by all who read after it.
	add("synchronous_commit", "on", commitLevel, "Sets the current transaction's synchronization level.")
	add("constraint_exclusion", "partition", enum("constraint_exclusion", "partition", "on", "off"), "Enables the planner to use constraints to optimize queries.")
	add("plan_cache_mode", "auto", enum("plan_cache_mode", "auto", "force_generic_plan", "force_custom_plan"), "Controls the planner's selection of custom or generic plan.")
	return list
}

// commitLevel checks synchronous_commit.
func commitLevel(text string) (string, error) {
	if b, ok := parseBool(text); ok {
		return OnOff(b), nil
	}
	return enum("synchronous_commit", "local", "remote_write", "remote_apply", "on", "off")(text)
}
