// Package compute evaluates typed expressions over batches. Compile turns a list of expressions
// into a Program, and Run executes the program on a batch. A program is a sequence of steps over
// registers, each of which holds one vector. Most steps call a kernel, which computes one signature
// of sql/function for a whole batch. Package executor/eval/kernel defines the interface of kernels, and
// executor/eval/builtin implements them.
//
// # Programs
//
// The first registers are the input's columns. Constants and results follow. There are four kinds
// of step:
//
//	call    kernel over registers → register
//	param   parameter of the statement → register
//	narrow  set of rows, condition register → smaller set of rows
//	merge   (set of rows, register)… → register
//
// The compiler gives equal subexpressions the same register, across at most nearScopes nested
// conditions. It reuses a register after its last reader, and folds calls of immutable functions on
// constants. At run time, a call whose arguments are all Const vectors computes one row and returns
// a Const vector.
//
// # Conditional evaluation
//
// Every step names the set of rows for which it runs. Set 0 is the batch's selected rows. CASE,
// COALESCE, AND and OR use narrow steps to make smaller sets, and a merge step combines the
// branches. An operand therefore runs, and can fail, for exactly the rows for which PostgreSQL
// would evaluate it. A step with an empty set is skipped. A cheap call that cannot fail ignores the
// sets, so that all branches can share its result.
//
// # Memory for strings
//
// An expression can produce any amount of string data, so each run has a budget,
// op.Context.TextBudget:
//
//   - A step that exceeds the budget returns kernel.ErrBatchTooLarge, and the program runs again on
//     a quarter of the rows, down to one row. Feed and Next hide this: Next returns the batch in
//     parts, and remembers how many rows fit, so that only the first batch is computed twice.
//   - Strings that cannot be split up are charged to the statement's memory, and may fail with
//     53200 (out_of_memory). That applies to a single row, to a constant, and to a program with side
//     effects such as nextval, which never runs twice.
//   - A large arena stays charged while the program keeps it. It is released when a later run does
//     not need it.
//
// Run evaluates all rows at once. It is meant for keys and bounds, and for callers that have already
// split their batches.
//
// # Invariants
//
//   - P1: the results of Run and Next are valid until the Program's next Run, Next or Filter, and no
//     longer than the input batch.
//   - P2: unselected rows may hold any value, but they never cause an error, and the byte range of
//     an unselected string still lies inside its vector's buffer (the arena).
//   - P3: after warm-up a program allocates nothing for a batch, unless a kernel needs big numbers
//     or returns an error.
//   - P4: a program with side effects runs exactly once for each row.
//
// # Speed
//
// The table gives the CPU time in ns for each value, over 4096 values without NULLs. It compares
// BenchmarkProgram with the hand-written loops of BenchmarkPlain (best of three runs, two shared
// cores). Adding numerics is slow because each value is decoded from its stored form first.
//
//	                          program  plain loop
//	a + b, checked            0.65     0.47
//	a * b, checked            1.36     0.56
//	a / b                     2.1
//	f + g, float8             0.67
//	a > b                     0.64     0.69
//	(a*b + i) > k, a*b > k    3.59
//	int8 to float8            0.59
//	int8 to int4, checked     0.61
//	numeric + numeric         21
//	time_bucket               0.46
//	date_trunc day in a zone  3.3
//	s LIKE '%77%'             10.3     6.9
//	s = constant              3.8
//	lower(s)                  16.8     8.4
//	s || constant             18.7     31.7, as strings
//
// # Differences from PostgreSQL
//
//   - An operand of AND or OR that cannot fail may be evaluated before one that can. PostgreSQL does
//     not define that order either.
//   - A constant expression is folded only if it does not fail. So 1/0 in a branch that no row takes
//     is not an error, while PostgreSQL may report it during planning.
//
// # Concurrency
//
// A Program is used by one goroutine, because it owns its registers and the state of its kernels,
// such as compiled patterns. Each worker compiles its own Program.
package compute
