// Package privilege answers questions about access control from one catalog view: which roles a
// role is a member of, which privileges an access control list grants, and whether a statement may
// run.
//
// An empty list stands for the default privileges of its kind of object (Target.List). A list from
// which everything has been revoked therefore keeps one entry without privileges.
//
// An object's owner appears in lists like any other role. This package adds two rules: an owner may
// always grant, and a superuser may do everything. The owner ID 0 means schema.BootstrapRole.
//
// All functions are pure and may be called concurrently.
package privilege
