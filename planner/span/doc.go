// Package span turns conditions into the parts of a key that can have their rows.
//
// A span (physical.Span) restricts the leading columns of a key with expressions that have no columns. The
// key may be a primary key, an index, the first column of a table's order, a partition key or the ctid.
// Build makes spans while a statement is planned, and Ranges evaluates them when a scan opens. Both are
// pure functions with one promise: a row that satisfies the conditions lies in one of the ranges. A range
// may have other rows too, so the caller still applies the conditions.
//
// The time column of a time-partitioned table can also be restricted through functions that do not
// decrease, such as date_trunc. times.go derives those bounds.
package span
