// Package quota bounds the memory that one session keeps between statements.
//
// A [Quota] is the session's share of a budget of the node, and refuses to grow beyond it. A [Cache]
// holds what can be computed again, and evicts entries instead. [SizeOf] and [StateVersion] estimate
// what to charge. Nothing in this package is safe for concurrent use.
package quota
