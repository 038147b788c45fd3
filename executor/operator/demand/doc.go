// Package demand keeps a plan from causing side effects for rows that nobody takes.
//
// Operators work on whole batches, and workers read ahead. Users notice that only if an expression
// writes, locks or raises (expr.Effect) and its consumer stops early, as a LIMIT, an EXISTS or a
// cursor does. Analyze finds the nodes for which both hold, and gives each an op.Demand. The
// executor then feeds them through Pace, and runs them without workers. Other nodes are unaffected.
//
// A demand for n rows passes unchanged through operators that return at most one row for each input
// row, because they need at least n. Below other streaming operators it becomes a demand for one
// row. It ends at an operator that reads its whole input, such as a sort.
//
// # Why demand is not part of the plan
//
// Only the execution knows whether a portal has a row limit. Running the whole plan in batches of
// one row would be simpler, but would slow down its scans and a queue's leases. A cursor with
// effects has to keep its snapshot open.
package demand
