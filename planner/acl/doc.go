// Package acl binds the statements about roles and privileges: CREATE, ALTER and DROP ROLE, GRANT,
// REVOKE, ALTER DEFAULT PRIVILEGES, REASSIGN OWNED, and CREATE, ALTER and DROP DATABASE.
// Each becomes a catalog change.
//
// These statements contain no expressions, so the package needs only name lookup from
// planner/resolve. It decides how access control lists change; planner/privilege decides what a
// list allows. planner/ddl calls [Default] for the list of a new object, and [RevokeOwned] for DROP
// OWNED.
package acl
