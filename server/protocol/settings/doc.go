// Package settings implements PostgreSQL's run-time parameters, those of SET, SHOW and
// set_config.
//
// A Registry defines the parameters: their names, defaults and checks. Each session has its own
// Variables, which store the values as text, the way SHOW prints them, in three scopes:
//
//	Local     SET LOCAL, until the transaction ends
//	Session   SET
//	Startup   the role's defaults and the client's start-up message; RESET returns to these
//
// The first scope that has a value wins. If none has, the value of ALTER SYSTEM applies (see
// System), or else the default. Statements do not read the texts. They read Values, which holds the
// parameters that affect them in typed form and is rebuilt whenever a parameter changes.
//
// This package does not check privileges. The session does that before it calls Set.
package settings
