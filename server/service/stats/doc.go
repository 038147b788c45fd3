// Package stats counts what the sessions of one node do: statements by kind with their latencies,
// errors, transactions, rows by table, and the entries of pg_stat_statements. The metrics and the
// pg_stat views read it, and package monitor adds up the nodes. Nothing is stored on disk. The
// planner's statistics are in package statistics.
//
// # Concurrency
//
// Each session counts into a Recorder of its own, so sessions that run the same statement share
// neither a lock nor a cache line. A Recorder hands its counts over to the Node when somebody
// reads them, when it holds too many, and when its session ends. The Node's lock is taken before a
// Recorder's.
package stats
