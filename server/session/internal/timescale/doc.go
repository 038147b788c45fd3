// Package timescale computes TimescaleDB's management functions, such as create_hypertable,
// drop_chunks and add_job. call.go lists those that need more than a change of the catalog. The others
// are bound by planner/ddl, and run as DDL within the statement that calls them.
//
// # Why the functions run as statements
//
// Scripts call create_hypertable with computed arguments and once for each row, so the calls cannot
// be recognized in the text. The calling query therefore runs on one goroutine, and cannot write a
// table that a call changes. drop_chunks waits for the commit because a removed slice cannot be
// brought back. Deleting its rows one by one would be slow, and continuous aggregates would follow
// those deletes.
package timescale
