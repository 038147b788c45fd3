// Package resolve looks up the names in a statement and checks the current role's privileges on
// what it finds. Queries, DDL and GRANT all use it, so a name means the same in each of them.
//
// A [Resolver] serves one statement and reads one immutable catalog view. It finds relations,
// namespaces, types and roles by PostgreSQL's rules for the search path and the temporary
// namespace, and returns PostgreSQL's errors as *sqlerr.Error.
//
// Privileges are checked in two ways. The Check methods fail at once, which suits DDL. The Require
// methods only record a need in Resolver.Access; the session checks that list each time it runs the
// statement, because a prepared statement may run under another role.
package resolve
