// Package executor runs physical plans. Build creates an operator for each node of a plan, and Run
// pulls batches from the top operator.
//
// In a cluster, Build puts a pushdown operator wherever a part of the plan could run on the nodes
// that lead its shards. That operator decides when it is opened; see package fragment.
//
// # Concurrency
//
// The operators of a plan run on one goroutine. The exception is the part below a Gather, of which
// each worker runs its own copy.
package executor
