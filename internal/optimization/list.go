package optimization

// The optimizations. Their numbers may change in any release, because only their names are stored.
const (
	// Rules rewrite a statement before its paths are chosen.

	JoinOrder ID = iota
	LateralsFirst
	MergedProjections
	UnreadJoins
	LeaseFetch
	EarlyLimits
	WindowLimits
	WindowBounds
	TopN
	FirstRowLookups
	FirstRows
	LastRows
	LastRowsOfJoins
	FirstBuckets
	KeptSmallTables
	PrecomputedValues
	ParallelSteps

	// Paths are the ways in which scans and joins find their rows.

	KeySearches
	IndexScans
	OrderedScans
	ScanUnions
	PartialEntries
	LimitedChanges
	CountedChoices
	GivingWay
	Extremes
	GroupLeaps
	FirstGroups
	JoinFeeds
	JoinPreviews
	MergeJoins
	LookupJoins
	NestedLoops
	AsofSearches
	TimeRuns
	MergedMembers
	ChunkedTests
	StoredSubqueries

	// Shortcuts of scans and of other operators let them read or compute less.

	SeriesSearches
	SeriesEnds
	ScanLimits
	SkipScans
	LockedEntries
	StoredForms
	ImpliedBounds
	ZoneMaps
	LateDecoding
	KeyFilters
	SubqueryMemos
	CallMemos

	// Shortcuts of statements save planning, timestamps, locks and round trips.

	PlanTemplates
	SharedPlans
	Pushdown
	Forwarding
	FollowerReads
	LateLocks
	RecentSnapshots
	ProvisionalStatements
	LateConfirmation
	QuickDescriptions
	DraftLoads
	DirectInserts
	KeyProbes

	// Caches belong to a node. One that has a budget in package store has its name too.

	RowCache
	GreatestKeys
	WrittenRows
	SegmentColumns
	SegmentChanges
	KeySummaries
	SortedRows
	LogEntries
	Gaps
	ConsumedEntries
	FoundVersions
	TermCounts

	count
)

// list describes each ID. docs/optimizations.md has the same table.
var list = [count]Entry{
	JoinOrder:         {"join_order", Rule, "Orders inner joins by their estimated rows, instead of as they are written."},
	LateralsFirst:     {"laterals_first", Rule, "Calls a function in FROM before the joins with tables that it does not read."},
	MergedProjections: {"merged_projections", Rule, "Computes two select lists in one step."},
	UnreadJoins:       {"unread_joins", Rule, "Removes subqueries whose values nothing reads before the joins are ordered."},
	LeaseFetch:        {"lease_fetch", Rule, "Lets UPDATE and DELETE fetch the rows that a subquery has locked, instead of joining them."},
	EarlyLimits:       {"early_limits", Rule, "Applies LIMIT before the subqueries of the select list."},
	WindowLimits:      {"window_limits", Rule, "Gives a window function only the rows that a LIMIT needs."},
	WindowBounds:      {"window_bounds", Rule, "Passes bounds on the order of a window function to its scan."},
	TopN:              {"top_n", Rule, "Lets a sort keep only the rows that a LIMIT needs."},
	FirstRowLookups:   {"first_row_lookups", Rule, "Looks up the row of a correlated subquery with LIMIT 1 for each outer row."},
	FirstRows:         {"first_rows", Rule, "Finds the first row of each key without sorting all rows."},
	LastRows:          {"last_rows", Rule, "Recognizes other spellings of the last row of each series."},
	LastRowsOfJoins:   {"last_rows_of_joins", Rule, "Finds the last row of each series before joining it."},
	FirstBuckets:      {"first_buckets", Rule, "Reads only the first or last buckets of a continuous aggregate."},
	KeptSmallTables:   {"kept_small_tables", Rule, "Reads a small table once for all runs of a correlated subquery."},
	PrecomputedValues: {"precomputed_values", Rule, "Computes values ahead of row security, so that their conditions can use keys."},
	ParallelSteps:     {"parallel_steps", Rule, "Divides large sorts, windows and aggregations among workers."},

	KeySearches:      {"key_searches", Path, "Searches the primary key."},
	IndexScans:       {"index_scans", Path, "Searches other indexes."},
	OrderedScans:     {"ordered_scans", Path, "Reads rows in the order of a key or of the slices, instead of sorting them."},
	ScanUnions:       {"scan_unions", Path, "Gives each arm of an OR, and each partial index that a parameter may select, its own scan."},
	PartialEntries:   {"partial_entries", Path, "Answers a query from the entries of a partial index alone."},
	LimitedChanges:   {"limited_changes", Path, "Lets an UPDATE or DELETE with LIMIT choose its rows by their index entries."},
	CountedChoices:   {"counted_choices", Path, "Counts index entries when a statement runs, to choose between keys."},
	GivingWay:        {"giving_way", Path, "Lets a scan in the order of an index give way to a sort if it finds too few rows."},
	Extremes:         {"extremes", Path, "Finds min and max at the ends of a key."},
	GroupLeaps:       {"group_leaps", Path, "Leaps from one group to the next for DISTINCT, min and max."},
	FirstGroups:      {"first_groups", Path, "Computes only the groups and window partitions that a LIMIT needs."},
	JoinFeeds:        {"join_feeds", Path, "Lets one side of a join search for the values of the other."},
	JoinPreviews:     {"join_previews", Path, "Reads the first rows of one side of a join before it builds the other."},
	MergeJoins:       {"merge_joins", Path, "Joins two sides that come in the wanted order."},
	LookupJoins:      {"lookup_joins", Path, "Joins a few rows at a time, and keeps their order."},
	NestedLoops:      {"nested_loops", Path, "Searches one side of a join for each row of the other."},
	AsofSearches:     {"asof_searches", Path, "Searches the right side of an ASOF join near the times of the left rows."},
	TimeRuns:         {"time_runs", Path, "Summarizes the rows of a series as they are stored, and sorts only those summaries."},
	MergedMembers:    {"merged_members", Path, "Merges the key ranges of the values of a short subquery."},
	ChunkedTests:     {"chunked_tests", Path, "Tests NOT IN for only as many rows as a LIMIT needs."},
	StoredSubqueries: {"stored_subqueries", Path, "Keeps the rows of a subquery with side effects, so that the plan around it may be repeated."},

	SeriesSearches: {"series_searches", Scan, "Reads only the wanted series of sorted rows."},
	SeriesEnds:     {"series_ends", Scan, "Skips the further rows of a series whose first row has been found."},
	ScanLimits:     {"scan_limits", Scan, "Ends a scan after the buckets or series that a LIMIT needs."},
	SkipScans:      {"skip_scans", Scan, "Tests conditions on index entries, and seeks past those that fail."},
	LockedEntries:  {"locked_entries", Scan, "Skips the index entries of locked rows for SKIP LOCKED."},
	StoredForms:    {"stored_forms", Scan, "Aggregates numbers and times without decoding them in full."},
	ImpliedBounds:  {"implied_bounds", Scan, "Does not test the times of rows whose morsel is within the bounds."},
	ZoneMaps:       {"zone_maps", Scan, "Skips morsels whose least and greatest values rule a condition out."},
	LateDecoding:   {"late_decoding", Scan, "Decodes only the rows that can still be among the first of a sort."},
	KeyFilters:     {"key_filters", Scan, "Drops rows in a scan if a hash join has no partner for them."},
	SubqueryMemos:  {"subquery_memos", Scan, "Remembers the rows of a correlated subquery for equal outer values."},
	CallMemos:      {"call_memos", Scan, "Calls a stable function only once in a statement for equal constant arguments."},

	PlanTemplates:         {"plan_templates", Statement, "Reuses the plan of a query that comes again with other literals."},
	SharedPlans:           {"shared_plans", Statement, "Reuses the plan of a text that comes again, also in another session."},
	Pushdown:              {"pushdown", Statement, "Runs parts of a query on the nodes that hold its rows."},
	Forwarding:            {"forwarding", Statement, "Runs a short statement on the node that leads its rows."},
	FollowerReads:         {"follower_reads", Statement, "Lets a query read from the replicas on its own node, although others lead them."},
	LateLocks:             {"late_locks", Statement, "Lets an autocommit statement lock its rows and check its keys at the commit."},
	RecentSnapshots:       {"recent_snapshots", Statement, "Lets an autocommit statement read below the commits that still wait for the disk."},
	ProvisionalStatements: {"provisional_statements", Statement, "Lets an autocommit statement begin without a timestamp."},
	LateConfirmation:      {"late_confirmation", Statement, "Confirms the leaders that a request has used only before its answer."},
	QuickDescriptions:     {"quick_descriptions", Statement, "Describes a prepared statement without asking for the newest catalog."},
	DraftLoads:            {"draft_loads", Statement, "Loads an empty table without staging its rows."},
	DirectInserts:         {"direct_inserts", Statement, "Inserts the rows of senders without a plan."},
	KeyProbes:             {"key_probes", Statement, "Checks a foreign key by locking the primary key that it refers to."},

	RowCache:        {"rows", Cache, "Keeps rows that are read by key."},
	GreatestKeys:    {"greatest_keys", Cache, "Keeps the greatest keys of each series, so that an insert need not look for a duplicate."},
	WrittenRows:     {"written_rows", Cache, "Keeps the keys of written rows for continuous aggregates over joins."},
	SegmentColumns:  {"segment_columns", Cache, "Keeps decoded columns of packed rows."},
	SegmentChanges:  {"segment_changes", Cache, "Keeps the changes of packed rows."},
	KeySummaries:    {"key_summaries", Cache, "Keeps summaries of the keys in packed shards."},
	SortedRows:      {"sorted_rows", Cache, "Keeps the rows of open slices sorted by series."},
	LogEntries:      {"log_entries", Cache, "Keeps the newest entries of each Raft log."},
	Gaps:            {"gaps", Cache, "Keeps the ranges whose keys are all deleted, so that a scan of a queue steps over them."},
	ConsumedEntries: {"consumed_entries", Cache, "Keeps up to where the entries of a packed index are outdated."},
	FoundVersions:   {"found_versions", Cache, "Keeps the timestamps of stored rows that have been read, so that their change needs no second search."},
	TermCounts:      {"term_counts", Cache, "Keeps how many rows have a term of an inverted index."},
}
