// Package hba reads PostgreSQL 15's pg_hba.conf, and finds the rule for a client. It does not check
// passwords or certificates; package pgwire does that as the rule says.
//
// token.go splits the file into fields, rule.go turns those into rules, match.go applies them, and
// file.go keeps them up to date. The error texts are PostgreSQL's.
//
// # Why unsupported lines are errors
//
// A line that Fasti skipped could be the one that rejects a client, or that asks for more than a later
// line does. So one such line makes the whole file invalid. That includes the regular expressions of
// PostgreSQL 16, which PostgreSQL 15 would take for plain names. The exception is a local line on a node
// without a Unix socket. It matches no client, so it may have any of PostgreSQL's methods.
//
// # Limits
//
// A file and all that it includes can have 1 MiB, and includes can be nested ten deep.
package hba
