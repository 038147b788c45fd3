// Package compute evaluates typed expressions over batches. Compile turns a list
// of them into a Program, a straight line of steps over registers that each hold
// one vector; Run executes it on a batch. Most steps call a kernel, which
// computes one signature of sql/function for a whole batch. executor/kernel defines the contract
// of kernels, and executor/builtin has them.
//
// # Programs
//
// Registers 0..n-1 are the input's columns, then come constants, then results. A
// step is the call of a kernel, or one of the few that only a program can do:
//
//	call    kernel over registers → register
//	param   parameter of the statement → register
//	narrow  set of rows, condition register → smaller set of rows
//	merge   (set of rows, register)… → register
//
// Equal sub-expressions share a register (value numbering in the compiler, over
// nearScopes nested conditions at most), a
// register is used again after its last reader, calls of immutable functions
// over constants are folded. A call over registers that are all Const runs on
// one row and gives a Const.
//
// # Which rows
//
// Every step names the set of rows it runs for. Set 0 is what counts of the
// batch. CASE, COALESCE, AND and OR make smaller sets by narrow steps, so that
// an operand runs for exactly the rows for which PostgreSQL would evaluate it
// and an error is raised for these only; merge puts branches together. A step
// whose set is empty is skipped. Calls that are free (total and computed in
// bulk) do not depend on sets and are shared by all.
//
// # Memory of texts
//
// An expression can produce any amount of text, so a run has a budget for it,
// op.Context.TextBudget:
//
//   - A step that exceeds the budget returns kernel.ErrBatchTooLarge, and the program runs again on
//     a quarter of the rows, down to one. Feed and Next hide this: Next returns a batch in parts,
//     and remembers how many rows have fit, so that only the first batch is run in vain.
//   - What cannot be cut is charged to the statement, and may fail with 53200: the text of one
//     row, of a constant, and of a program that writes (nextval), which is never run twice.
//   - Arenas that a run has left large are charged as long as the program keeps them, and
//     given back when a later run does without.
//
// Run evaluates all rows at once: it is for keys and bounds, and for callers that
// have cut their batches.
//
// # Invariants
//
//   - P1: what Run and Next return is valid until the next Run, Next or Filter of the
//     Program, and no longer than the batch that it was given.
//   - P2: rows that do not count are computed or left dirty, but cannot fail, and
//     spans in them lie inside their arena.
//   - P3: after warm-up a program allocates nothing per batch, unless a kernel
//     needs big numbers or an error is made.
//   - P4: a program that writes is run exactly once for each row.
//
// # Rates
//
// CPU ns per value of BenchmarkProgram over 4096 values without NULL, the least of three
// counts, on two shared cores; beside BenchmarkPlain, a bare loop, of the same run, and
// what the prototype of the design took:
//
//	                        design  here  ratio  bare loop
//	a + b, checked            0.68  0.65   0.9   0.47
//	a * b, checked            1.33  1.36   1.0   0.56
//	a / b                     2.1   2.1    1.0
//	f + g, float8             0.42  0.67   1.6
//	a > b                     0.77  0.64   0.8   0.69
//	(a*b + i) > k, a*b > k    2.77  3.59   1.3
//	int8 to float8            1.0   0.59   0.6
//	int8 to int4, checked     1.0   0.61   0.6
//	numeric + numeric         1.6  21     13
//	time_bucket               0.84  0.46   0.5
//	date_trunc day in a zone  2.9   3.3    1.1
//	s LIKE '%77%'            18.6  10.3    0.6   6.9
//	s = constant              4.9   3.8    0.8
//	lower(s)                 17    16.8    1.0   8.4
//	s || constant            12    18.7    1.6  31.7, as strings
//
// Sums of float8 look for overflow, which the prototype did not. The design adds numerics as
// 128-bit integers; values come in PostgreSQL's form here, from which each is read.
//
// # Differences from PostgreSQL
//
//   - An operand of AND or OR that cannot fail may be evaluated before one that
//     can, which PostgreSQL leaves open too.
//   - Constants are folded only where no error comes of it: 1/0 in a branch that
//     no row takes is no error here, while PostgreSQL may raise it when planning.
//
// # Concurrency
//
// A Program belongs to one goroutine: its registers and the state bound to its
// kernels (compiled patterns, the last time bucket) are its own. Every worker
// compiles its own.
package compute
