package settings

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/sql/value"
)

// Definition describes one run-time parameter.
type Definition struct {
	// Name is spelled as SHOW prints it.
	Name    string
	Default string
	// Reported says that the client is sent a ParameterStatus when the value changes.
	Reported bool
	// Fixed says that SET fails with 55P02 (cant_change_runtime_param).
	Fixed bool
	// check turns what the user wrote into the value to store, or refuses it.
	// nil takes any text.
	check func(text string) (string, error)
	// Description is the short description in pg_settings.
	Description string
}

// normalize checks a value and returns it as SHOW prints it. current supplies the parts that it leaves out.
func (d *Definition) normalize(text, current string) (string, error) {
	if d.check == nil {
		return text, nil
	}
	text, err := d.check(text)
	if err == nil && d.Name == "DateStyle" {
		text = completed(text, current)
	}
	return text, err
}

// settingList holds every parameter, by name. What Fasti cannot do differently
// accepts the one value that is true.
func settingList(version string, maxConnections int, zones *value.Zones) []Definition {
	return []Definition{
		{"application_name", "", true, false, ascii, "Sets the application name to be reported in statistics and logs."},
		{"bytea_output", "hex", false, false, enum("bytea_output", "escape", "hex"), "Sets the output format for bytea."},
		{"client_encoding", "UTF8", true, false, encoding, "Sets the client's character set encoding."},
		{"client_min_messages", "notice", false, false, enum("client_min_messages", "debug5", "debug4", "debug3", "debug2", "debug1", "log", "notice", "warning", "error"), "Sets the message levels that are sent to the client."},
		{"copy_from_atomic", "on", false, false, boolean("copy_from_atomic"), "Runs COPY FROM as one transaction; when off, it commits in batches."},
		{"DateStyle", "ISO, MDY", true, false, dateStyle, "Sets the display format for date and time values."},
		{"deadlock_timeout", "1s", false, false, millisecondsFrom("deadlock_timeout", 1), "Sets the time to wait on a lock before checking for deadlock."},
		{"default_text_search_config", "pg_catalog.english", false, false, searchConfig, "Sets default text search configuration."},
		{"default_transaction_isolation", "read committed", false, false, Isolation, "Sets the transaction isolation level of each new transaction."},
		{"default_transaction_read_only", "off", true, false, boolean("default_transaction_read_only"), "Sets the default read-only status of new transactions."},
		{"fasti.batch_rows", "4096", false, false, integer("fasti.batch_rows", 1, vector.MaxRows), "Sets the most rows that operators pass on at once; for tests."},
		{"fasti.count_hidden_rows", "off", false, false, boolean("fasti.count_hidden_rows"), "Shows all counts of a plan under row security, if the session user is a superuser."},
		{defaultGCTTLName, "0", false, false, period(defaultGCTTLName), "Sets the gc_ttl of new regular tables that have no due_column."},
		{"fasti.erase_history", "off", false, false, boolean("fasti.erase_history"), "Lets DELETE and TRUNCATE of old rows erase their buckets in continuous aggregates."},
		{keepDroppedName, "1h", false, false, period(keepDroppedName), "Sets how long the rows of dropped and truncated tables are kept; 0 erases them at once."},
		{"fasti.late_rows", "error", false, false, enum("fasti.late_rows", "error", "discard"), "Sets whether rows for frozen buckets of a continuous aggregate fail, or are left out of it."},
		{"fasti.reuse_plans", "on", false, false, boolean("fasti.reuse_plans"), "Reuses the plan of a query that comes again, perhaps with other literals."},
		{"fasti.buckets", "off", false, false, boolean("fasti.buckets"), "Makes sorts, groupings and joins divide even a few rows among workers; for tests."},
		{"fasti.forward", "on", false, false, enum("fasti.forward", "on", "off", "always"), "Runs short statements on the node that leads their rows."},
		{optimizationsOffName, "", false, false, optimizations, "Lists the optimizations that statements do without; see fasti.optimizations."},
		{"fasti.pushdown", "on", false, false, boolean("fasti.pushdown"), "Runs parts of a query on the nodes that hold its rows."},
		{"fasti.shortcuts", "on", false, false, boolean("fasti.shortcuts"), "Lets statements take shortcuts for their snapshots, locks and writes; off is for tests."},
		{"fasti.spill", "off", false, false, boolean("fasti.spill"), "Makes every operation that can use temporary files use them; for tests."},
		{"extra_float_digits", "1", false, false, integer("extra_float_digits", -15, 3), "Sets the number of digits displayed for floating-point values."},
		{"idle_in_transaction_session_timeout", "0", false, false, milliseconds("idle_in_transaction_session_timeout"), "Sets the maximum allowed idle time between queries, when in a transaction."},
		{"idle_session_timeout", "0", false, false, milliseconds("idle_session_timeout"), "Sets the maximum allowed idle time between queries, when not in a transaction."},
		{"in_hot_standby", "off", true, true, nil, "Shows whether hot standby is currently active."},
		{"integer_datetimes", "on", true, true, nil, "Shows whether datetimes are integer based."},
		{"IntervalStyle", "postgres", true, false, enum("IntervalStyle", "postgres", "postgres_verbose", "sql_standard", "iso_8601"), "Sets the display format for interval values."},
		{"is_superuser", "on", true, true, nil, "Shows whether the current user is a superuser."},
		{"lc_collate", "C", false, true, nil, "Shows the collation order locale."},
		{"lc_ctype", "C.UTF-8", false, true, nil, "Shows the character classification and case conversion locale."},
		{"lock_timeout", "0", false, false, milliseconds("lock_timeout"), "Sets the maximum allowed duration of any wait for a lock."},
		{"max_connections", strconv.Itoa(maxConnections), false, true, nil, "Sets the maximum number of concurrent connections."},
		{"max_identifier_length", "63", false, true, nil, "Shows the maximum identifier length."},
		{"max_query_memory", "1GB", false, false, size("max_query_memory"), "Sets the memory one statement may use for sorting, joining and grouping."},
		{"pg_trgm.similarity_threshold", "0.3", false, false, number("pg_trgm.similarity_threshold", 0, 1), "Sets the threshold used by the % operator."},
		{"pg_trgm.strict_word_similarity_threshold", "0.5", false, false, number("pg_trgm.strict_word_similarity_threshold", 0, 1), "Sets the threshold used by the <<% operator."},
		{"pg_trgm.word_similarity_threshold", "0.6", false, false, number("pg_trgm.word_similarity_threshold", 0, 1), "Sets the threshold used by the <% operator."},
		{"role", "none", false, false, nil, "Sets the current role."},
		{"search_path", `"$user", public`, true, false, identifiers, "Sets the schema search order for names that are not schema-qualified."},
		{"server_encoding", "UTF8", true, true, nil, "Shows the server (database) character set encoding."},
		versionSetting(),
		{"server_version", strconv.Itoa(NewestVersion) + ".0 (Fasti " + version + ")", true, true, nil, "Shows the server version."},
		{"server_version_num", strconv.Itoa(NewestVersion) + "0000", false, true, nil, "Shows the server version as an integer."},
		{"session_authorization", "", true, false, nil, "Sets the session user name."},
		{"standard_conforming_strings", "on", true, false, only("standard_conforming_strings", "on"), "Causes '...' strings to treat backslashes literally."},
		{"statement_timeout", "0", false, false, milliseconds("statement_timeout"), "Sets the maximum allowed duration of any statement."},
		{"superuser_reserved_connections", strconv.Itoa(pgwire.ReservedConnections), false, true, nil, "Sets the number of connection slots reserved for superusers."},
		{"temp_file_limit", "-1", false, false, unlimited("temp_file_limit"), "Limits the total size of all temporary files used by each statement; -1 means no limit."},
		{"TimeZone", "UTC", true, false, timeZone(zones), "Sets the time zone for displaying and interpreting time stamps."},
		{"transaction_isolation", "read committed", false, true, nil, "Shows the current transaction's isolation level."},
		{"transaction_read_only", "off", false, true, nil, "Shows the current transaction's read-only status."},
		{"transaction_timeout", "0", false, false, milliseconds("transaction_timeout"), "Sets the maximum allowed duration of any transaction."},
		{"work_mem", "256MB", false, false, size("work_mem"), "Sets the memory that each operation of a statement may use before it goes to temporary files."},
	}
}

// Registry holds the definitions of all parameters. All sessions share it, and only a System changes it.
type Registry struct {
	byName map[string]*Definition // by lower-case name
	sorted []*Definition
	tuning map[string]bool // the parameters that have no effect, by lower-case name
	zones  *value.Zones
	system atomic.Pointer[systemValues]
	// defaults has the values of the last new session, before it changed any.
	defaults atomic.Pointer[Values]
	// lastLogin has the values of the last session that has applied its startup settings.
	lastLogin atomic.Pointer[loginValues]
}

// NewRegistry returns the parameters of a server with this version and connection limit.
func NewRegistry(version string, maxConnections int, more ...Definition) *Registry {
	r := &Registry{byName: map[string]*Definition{}, tuning: map[string]bool{}, zones: value.NewZones()}
	tuning := append(tuningSettings(), ignoredSettings()...)
	for _, d := range tuning {
		r.tuning[d.Name] = true
	}
	for _, d := range slices.Concat(settingList(version, maxConnections, r.zones), auditSettings(), clientSettings(), connectionSettings(),
		strictSettings(), tuning, more) {
		r.byName[strings.ToLower(d.Name)] = &d
	}
	for _, name := range slices.Sorted(maps.Keys(r.byName)) {
		r.sorted = append(r.sorted, r.byName[name])
	}
	return r
}

// forgetValues drops the values that sessions have derived from the defaults.
func (r *Registry) forgetValues() {
	r.defaults.Store(nil)
	r.lastLogin.Store(nil)
}

// LogStatementsFrom sets the default of log_min_duration_statement, rounded up to a millisecond.
// It must be called before the registry is shared.
func (r *Registry) LogStatementsFrom(d time.Duration) {
	ms := min(max(-1, math.Ceil(float64(d)/float64(time.Millisecond))), math.MaxInt32)
	def := r.byName[LogMinDurationName]
	def.Default = checked(def.check(strconv.Itoa(int(ms))))
	r.forgetValues()
}

// Lookup returns the definition of a parameter, or nil. The name's case does not matter.
func (r *Registry) Lookup(name string) *Definition { return r.byName[strings.ToLower(name)] }

// All returns the definitions in the order of their lower-case names. The caller must not change
// them.
func (r *Registry) All() []*Definition { return r.sorted }

// HasNoEffect reports whether a parameter tunes PostgreSQL, and is accepted but ignored here.
func (r *Registry) HasNoEffect(name string) bool { return r.tuning[strings.ToLower(name)] }

// IsRole reports whether a parameter says whose privileges the session has.
func IsRole(name string) bool {
	return strings.EqualFold(name, "role") || strings.EqualFold(name, "session_authorization")
}

// IsForSuperusers reports whether a parameter guards the data or the node, so that only a superuser may change it.
func IsForSuperusers(name string) bool {
	return IsForAudit(name) || slices.Contains([]string{"session_replication_role", "temp_file_limit", "fasti.keep_dropped"}, strings.ToLower(name))
}
