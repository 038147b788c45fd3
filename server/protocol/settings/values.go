package settings

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/server/protocol/audit"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/charset"
)

// Values holds the parameters that affect how statements run, in typed form. It is immutable.
type Values struct {
	// SessionUser is session_authorization. Role is the role of SET ROLE, or "" if there is none.
	SessionUser, Role string
	ApplicationName   string
	// ServerVersion is the major version of PostgreSQL that the session is told.
	ServerVersion int
	// Format says how values are read and written as text: TimeZone, DateStyle and the like.
	Format value.Settings
	// ClientEncoding is nil if the client's text needs no conversion.
	ClientEncoding *charset.Encoding
	// ClientMinMessages is the least severity of the messages that the client gets.
	ClientMinMessages Severity

	// DefaultIsolation is the isolation level of new transactions, in lower case.
	DefaultIsolation  string
	DefaultReadOnly   bool
	DefaultDeferrable bool
	// ReplicaRole says that session_replication_role is replica, which turns foreign keys off.
	ReplicaRole    bool
	CopyFromAtomic bool
	// IsDump and IsRestore say that the session has the settings with which pg_dump reads, and those with
	// which its scripts begin.
	IsDump, IsRestore bool
	// IsDumpSearch says that it has those with which pg_dump looks up the patterns of its options.
	IsDumpSearch bool
	// DiscardsLateRows and ErasesHistory allow writes that cost continuous aggregates rows or buckets.
	DiscardsLateRows, ErasesHistory bool
	// CountHiddenRows shows the counts of plans under row security to a superuser who has set another role.
	CountHiddenRows bool
	// Off has the optimizations that the session does without.
	Off optimization.Set
	// ForwardsAlways lets the manager run a statement that has not proved short first.
	ForwardsAlways bool
	// ForcesBuckets is on in tests of the plans for large inputs.
	ForcesBuckets bool

	// The timeouts are 0 if there is none.
	StatementTimeout, LockTimeout, DeadlockTimeout, IdleSessionTimeout, IdleInTransactionTimeout, TransactionTimeout, WALSenderTimeout time.Duration

	// ExitsOnError is exit_on_error. RestrictsViews says that restrict_nonsystem_relation_kind names views.
	ExitsOnError, RestrictsViews bool

	// ClientChecks says how the session finds out that its client has gone.
	ClientChecks pgwire.ClientChecks

	// KeepDropped is how long the rows that DDL takes from a table are kept, or 0.
	KeepDropped time.Duration

	// LogMinDuration is the duration from which statements are logged. It is negative for none.
	LogMinDuration time.Duration
	Audit          audit.Policy

	// MaxQueryMemory, WorkMem and TempFileLimit are in bytes. TempFileLimit is -1 for no limit.
	MaxQueryMemory, WorkMem, TempFileLimit int64
	BatchRows                              int

	searchPath []string
	// system is what these values have taken from ALTER SYSTEM.
	system *systemValues
	// bytes and allocated are size and allocated of the Variables.
	bytes, allocated int64
}

// Bytes estimates the memory of all parameters that the session has set.
func (v *Values) Bytes() int64 { return v.bytes }

// BytesSince estimates the memory that a Snapshot with these values does not share with an older one.
func (v *Values) BytesSince(older *Values) int64 {
	return max(0, min(v.bytes, v.allocated-older.allocated))
}

// Severity is a level of client_min_messages. The server sends nothing below Notice.
type Severity uint8

// The severities, in ascending order.
const (
	Notice Severity = iota
	Warning
	Error
)

// CurrentUser returns the name of the role whose privileges the session has.
func (v *Values) CurrentUser() string {
	if v.Role != "" {
		return v.Role
	}
	return v.SessionUser
}

// SearchPath returns the schemas of search_path in order, with user in place of "$user".
func (v *Values) SearchPath(user string) []string {
	var path []string
	for _, name := range v.searchPath {
		if name == "$user" {
			if user == catalog.Fasti {
				continue // that schema is not the role's: its views would hide tables named nodes or groups
			}
			name = user
		}
		if name != "" && !slices.Contains(path, name) {
			path = append(path, name)
		}
	}
	return path
}

// rebuild derives Values from the texts.
func (v *Variables) rebuild() {
	values := &Values{
		SessionUser:              v.text("session_authorization"),
		ApplicationName:          v.text("application_name"),
		ServerVersion:            v.serverVersion(),
		Format:                   v.format(),
		ClientEncoding:           checked(charset.Lookup(v.text("client_encoding"))),
		DefaultIsolation:         v.text("default_transaction_isolation"),
		DefaultDeferrable:        v.text("default_transaction_deferrable") == "on",
		DefaultReadOnly:          v.text("default_transaction_read_only") == "on",
		ReplicaRole:              v.text("session_replication_role") == "replica",
		CopyFromAtomic:           v.text("copy_from_atomic") == "on",
		DiscardsLateRows:         v.text("fasti.late_rows") == "discard",
		ErasesHistory:            v.text("fasti.erase_history") == "on",
		CountHiddenRows:          v.text("fasti.count_hidden_rows") == "on",
		ForcesBuckets:            v.text("fasti.buckets") == "on",
		ForwardsAlways:           v.text("fasti.forward") == "always",
		Off:                      v.optimizationsOff(),
		ExitsOnError:             v.text("exit_on_error") == "on",
		RestrictsViews:           strings.Contains(strings.ToLower(v.text(restrictedKindsName)), "view"),
		StatementTimeout:         v.duration("statement_timeout"),
		TransactionTimeout:       v.duration("transaction_timeout"),
		DeadlockTimeout:          v.duration("deadlock_timeout"),
		LockTimeout:              v.duration("lock_timeout"),
		WALSenderTimeout:         v.duration("wal_sender_timeout"),
		IdleSessionTimeout:       v.duration("idle_session_timeout"),
		IdleInTransactionTimeout: v.duration("idle_in_transaction_session_timeout"),
		LogMinDuration:           v.duration(LogMinDurationName),
		Audit:                    policyOf(v.text),
		ClientChecks:             v.clientChecks(),
		MaxQueryMemory:           v.bytes("max_query_memory"),
		WorkMem:                  v.bytes("work_mem"),
		TempFileLimit:            v.bytes("temp_file_limit"),
		KeepDropped:              v.duration("fasti.keep_dropped"),
		BatchRows:                checked(strconv.Atoi(v.text("fasti.batch_rows"))),
	}
	values.bytes, values.allocated, values.system = v.size, v.allocated, v.system
	values.searchPath, _ = splitIdentifiers(v.text("search_path"))
	if !slices.ContainsFunc(values.searchPath, func(name string) bool { return name != "" }) {
		values.IsDump, values.IsRestore = v.text("synchronize_seqscans") == "off", v.text("check_function_bodies") == "off"
	} else if v.text("synchronize_seqscans") == "off" {
		values.IsDumpSearch = v.text("row_security") == "off" || v.text("application_name") == "pg_dump"
	}
	if role := v.text("role"); role != "none" {
		values.Role = role
	}
	switch v.text("client_min_messages") {
	case "warning":
		values.ClientMinMessages = Warning
	case "error":
		values.ClientMinMessages = Error
	}
	if v.text("fasti.spill") == "on" {
		values.WorkMem = 1 // so that every operator spills
	}
	v.publish(values)
}

// optimizationsOff combines the list of names with the settings that each stand for some of them.
func (v *Variables) optimizationsOff() (off optimization.Set) {
	names := v.text(optimizationsOffName)
	if v.text("fasti.shortcuts") == "off" {
		names += "," + string(optimization.Statement)
	}
	if names != "" {
		off = checked(optimization.Parse(names, false))
	}
	if v.text("fasti.reuse_plans") == "off" {
		off.Add(optimization.PlanTemplates, optimization.SharedPlans)
	}
	if v.text("fasti.pushdown") == "off" {
		off.Add(optimization.Pushdown, optimization.Forwarding)
	}
	if v.text("fasti.forward") == "off" {
		off.Add(optimization.Forwarding)
	}
	return off
}

func (v *Variables) format() value.Settings {
	zone, _ := v.registry.zones.Load(v.text("timezone")) // Set has loaded it before
	style, order, _ := strings.Cut(v.text("datestyle"), ", ")
	return value.Settings{
		Zone: zone, Zones: v.registry.zones,
		DateStyle: value.DateStyleOf(style), DateOrder: order, IntervalStyle: v.text("intervalstyle"),
		ExtraFloatDigits: checked(strconv.Atoi(v.text("extra_float_digits"))),
		ByteaEscape:      v.text("bytea_output") == "escape",
	}
}

// text returns the value of a parameter that is defined.
func (v *Variables) text(name string) string {
	text, _ := v.get(name)
	return text
}

func (v *Variables) duration(name string) time.Duration {
	return time.Duration(checked(parseMilliseconds(v.text(name)))) * time.Millisecond
}

func (v *Variables) bytes(name string) int64 {
	if text := v.text(name); text != "-1" {
		return checked(parseSize(text))
	}
	return -1
}

// checked returns the result of parsing a stored value. Only a parameter's own check produces
// such values, so an error is a bug.
func checked[T any](parsed T, err error) T {
	if err != nil {
		panic(fmt.Sprintf("settings: a stored value does not parse: %v", err))
	}
	return parsed
}
