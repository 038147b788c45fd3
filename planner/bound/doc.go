// Package bound holds the result of binding a statement. planner/bind, planner/acl and planner/ddl
// each produce a [Statement], and package planner turns it into a physical plan.
//
// A query or a write is a logical tree. A statement that changes the catalog is a finished plan,
// which the binder collects in a [Change]. Descriptors in a catalog view are immutable, so a Change
// copies each descriptor the first time that the statement modifies it.
package bound
