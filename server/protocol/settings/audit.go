package settings

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/server/protocol/audit"
)

// The parameters of the audit trail.
const (
	LogMinDurationName    = "log_min_duration_statement"
	LogStatementName      = "log_statement"
	LogConnectionsName    = "log_connections"
	LogDisconnectionsName = "log_disconnections"
)

func auditSettings() []Definition {
	return []Definition{
		{Name: LogConnectionsName, Default: "off", check: boolean(LogConnectionsName), Description: "Logs each successful connection."},
		{Name: LogDisconnectionsName, Default: "off", check: boolean(LogDisconnectionsName), Description: "Logs end of a session, including duration."},
		{Name: LogStatementName, Default: "none", check: enum(LogStatementName, audit.LevelNames()...), Description: "Sets the type of statements logged."},
		{
			Name: LogMinDurationName, Default: "-1", check: millisecondsFrom(LogMinDurationName, -1),
			Description: "Sets the minimum execution time above which all statements will be logged.",
		},
	}
}

// IsForAudit reports whether a parameter controls the audit trail.
func IsForAudit(name string) bool {
	return IsFixedAtLogin(name) || slices.Contains([]string{LogStatementName, LogMinDurationName}, strings.ToLower(name))
}

// IsFixedAtLogin reports whether a session keeps the value that a parameter had at its start.
func IsFixedAtLogin(name string) bool {
	return strings.EqualFold(name, LogConnectionsName) || strings.EqualFold(name, LogDisconnectionsName) || strings.EqualFold(name, ServerVersionName)
}

// SetAuditDefaults sets the defaults of the parameters in a Policy. It must be called before the registry is shared.
func (r *Registry) SetAuditDefaults(p audit.Policy) {
	r.byName[LogConnectionsName].Default, r.byName[LogDisconnectionsName].Default = OnOff(p.Connections), OnOff(p.Disconnections)
	r.byName[LogStatementName].Default = audit.LevelNames()[p.Statements]
	r.forgetValues()
}

// AuditPolicy returns the policy of a new session whose database and role have these settings, name=value each.
func (r *Registry) AuditPolicy(stored []string) audit.Policy {
	return policyOf(func(key string) string {
		d := r.byName[key]
		for _, setting := range slices.Backward(stored) {
			if name, text, _ := strings.Cut(setting, "="); name == key {
				text, _ = d.check(text) // ALTER ROLE has checked it, but stores it as it was written
				return text
			}
		}
		return r.system.Load().valueOf(key, d)
	})
}

func policyOf(text func(key string) string) audit.Policy {
	return audit.Policy{
		Connections: text(LogConnectionsName) == "on", Disconnections: text(LogDisconnectionsName) == "on",
		Statements: audit.LevelNamed(text(LogStatementName)),
	}
}
