// Package executor runs physical plans. Build creates an operator for each node of a plan, and Run
// pulls batches from the top operator.
//
// In a cluster, part of a plan can run on the nodes that lead the shards that it scans. Build puts
// a pushdown operator above each such part. When that operator is opened, it decides whether to
// send the part to those nodes or to run it here; see package fragment.
//
// # Concurrency
//
// The operators of a plan run on one goroutine. The exception is the part below a Gather, of which
// each worker runs its own copy.
package executor
