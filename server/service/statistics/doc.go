// Package statistics samples tables, and keeps the results for the planner (planner/estimate).
//
// Each coordinator has its own Store, in memory and in one file for each table, so that its plans are the
// same after a restart. A background job samples the tables that have no statistics or have changed.
// ANALYZE does so at once. When its transaction commits, it sends the results to the other coordinators.
//
// A sample has a bounded cost. It visits a limited number of rows and keeps a random subset of them, of
// which it stores a hash for each value. It keeps the values themselves for a smaller subset. Those that
// become common values or bounds of a histogram are visible in pg_stats.
//
// # Format 1
//
// A file is named after the storage ID of its table, in decimal. It has the line "fasti statistics
// 1", the xxHash64 of the rest, u64 BE, and a gob of the type record. Nodes send each other the
// same bytes. A file with another first line or a wrong checksum is deleted, and its table is
// sampled again.
package statistics
