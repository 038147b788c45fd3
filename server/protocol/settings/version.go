package settings

import "strconv"

// ServerVersionName is the parameter that says which major version of PostgreSQL a session is told.
// Its default, auto, means NewestVersion for all clients but pg_dump and pg_dumpall.
const ServerVersionName = "fasti.server_version"

// The versions of PostgreSQL that a session can be told.
const (
	OldestVersion = 15
	NewestVersion = 18
)

func versionSetting() Definition {
	choices := []string{"auto"}
	for major := OldestVersion; major <= NewestVersion; major++ {
		choices = append(choices, strconv.Itoa(major))
	}
	return Definition{
		Name: ServerVersionName, Default: "auto", check: enum(ServerVersionName, choices...),
		Description: "Sets the version of PostgreSQL that the client is told.",
	}
}

// serverVersion returns the major version that the session is told.
func (v *Variables) serverVersion() int {
	if major, err := strconv.Atoi(v.text(ServerVersionName)); err == nil {
		return major
	}
	return NewestVersion
}

// SettleVersion chooses the version for pg_dump and pg_dumpall, once the start-up settings are known. They refuse a server
// that is newer than themselves, and do not say their own version. So they are told the oldest one.
//
// pg_dumpall reads the options of memberships only from version 16 on, and would otherwise widen them. If
// hasMembershipOptions reports any, it is therefore told at least 16, which pg_dumpall 15 refuses.
func (v *Variables) SettleVersion(hasMembershipOptions func() bool) {
	client, major := v.text("application_name"), v.serverVersion()
	if client != "pg_dump" && client != "pg_dumpall" {
		return
	}
	if v.text(ServerVersionName) == "auto" {
		major = OldestVersion
	}
	if client == "pg_dumpall" && hasMembershipOptions() {
		major = max(major, 16)
	}
	v.store(Startup, ServerVersionName, strconv.Itoa(major))
}
