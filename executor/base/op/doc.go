// Package op defines the interface of operators. It also holds the state that the operators of a
// running statement share: cancellation, memory accounting, temporary files, the buffer pool and
// the statistics for EXPLAIN ANALYZE.
//
// # Invariants
//
//   - O1: every Account ends at zero. Code that grows an account must shrink or close it.
//   - O2: every loop calls Check at least once in 64 k rows, so that cancellation is prompt.
//   - O3: a batch is valid until the next call on the operator that returned it. Package optest
//     overwrites the batch at that point, to catch code that kept it.
//   - O4: a batch has at most about TextBudget bytes of strings, unless it is a single row. Code
//     that creates strings observes the budget (executor/eval/compute), and Cut enforces it where
//     strings are repeated or come from elsewhere. A consumer can therefore copy a batch first and
//     account for its memory afterwards.
//
// # Concurrency
//
// A Context and its Pool may be shared by the workers of a Gather. An Account is used by one
// goroutine. Its parent, the statement's account, is updated atomically.
package op
