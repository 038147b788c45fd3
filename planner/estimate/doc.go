// Package estimate predicts how many rows each part of a plan returns.
//
// It does no I/O. The caller supplies the row counts of tables and, where a table has been sampled,
// its Statistics. Without statistics, keys and unique indexes still give distinct counts, and the
// remaining conditions get fixed selectivities. Conditions are assumed to be independent.
//
// The rewrite rules and package path estimate logical trees, and EXPLAIN estimates the physical plan.
// All use the formulas of Relation, so a plan carries no estimates.
package estimate
