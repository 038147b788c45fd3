// Package scan implements the operator that reads a table. It filters while it reads: it decodes
// the filter's columns first, and the other columns only for the rows that pass (late
// materialization). Equality conditions are evaluated first, and a batch in which no row passes
// them is skipped.
//
// A Source is one scan of one table. The Scan operators of several workers may share a Source, and
// each row goes to exactly one of them. A Source reads through an interface that this package
// declares, and that kv/txn and the tests implement.
package scan
