// Package statistics samples tables, and keeps the results for the planner (planner/estimate).
//
// Each coordinator has its own Store in memory. Nothing is written to disk or sent to other nodes,
// because a sample is cheap to take again: a background job samples the tables that have no
// statistics or have changed, and ANALYZE does so at once.
//
// A sample has a bounded cost. It visits a limited number of rows, keeps a random subset of them,
// and stores a hash instead of each value. The only values that remain are the minimum and maximum
// of numbers and times, and no view shows them.
package statistics
