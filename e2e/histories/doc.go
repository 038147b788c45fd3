// Package histories tests Fasti where its features meet.
//
// A history is a random sequence of statements about tables, continuous aggregates (rollups), views,
// functions, triggers, policies, roles and privileges, in two databases. A seed determines it. Each
// statement runs on Fasti and on PostgreSQL 18, and both must return the same rows or both refuse.
// An internal error or a panic always fails the test.
//
// PostgreSQL runs an equivalent of each statement that only Fasti has. A rollup is a plain view
// there, so its defining query is the oracle, and retention is a DELETE. Rows are from around 1900
// or 2024, and retention removes only the former. The rollups must read the same before and
// after that. From then on only their buckets of 2024 are compared, because the others are frozen.
//
// Tables have all layouts, and some get enough old slices to merge. Every second history also connects to
// a gateway. DDL and drop_chunks are cancelled at random moments (cancel_test.go).
//
// Each history runs twice, once with fasti.shortcuts = off. Both runs must agree with PostgreSQL, so a
// shortcut that skips a feature of a table fails only the first.
//
// After each DDL statement, LISTEN must announce the queues that have due rows. While a node is alone, fasti check
// verifies a copy of its directory after each history, and in make sql-histories after each such statement.
// TestQueueHistories always does both, for the statements that rewrite a queue or change its indexes.
//
// TestIndexHistories needs no PostgreSQL. It takes a table with enough rows to be packed through writes,
// DDL, merges, moves, restores and kills. After each step it compares scans of every index with plain scans.
//
// The tests in heads_test.go need no PostgreSQL either. They compare queries for some series, which read
// heads (kv/scan/head), with plain scans and with a model of the acknowledged writes.
//
// TestLockStep lets two or three sessions run a generated program on PostgreSQL 18 and on Fasti, and compares what
// clients see after each step, including who waits (lockstep_*.go, with the grammar of nested.go). The list in
// lockstep_accepted_test.go has the differences that the manual describes.
//
// TestOptimizations compares Fasti with itself: a second server runs the same statements with all optimizations
// off, and a difference names the one at fault. TestNestedWork bounds the rows that nested statements examine by
// those of PostgreSQL 18. make explore runs both with fresh seeds.
//
// Each history has its own schemas and roles, so a batch of histories can share a server. The batch
// ends with the backup and the dump of package roundtrip.
//
// A failure prints the history as a script for psql, and the flags that run it alone. To cover a new
// feature, add a line to the statements in grammar.go.
//
// make test-all runs fixed seeds, and make sql-histories HISTORIES=200 NODES=3 fresh ones.
package histories
