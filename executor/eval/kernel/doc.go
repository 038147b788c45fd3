// Package kernel is the contract between the expression interpreter (executor/eval/compute) and the
// built-in functions (executor/eval/builtin). A kernel computes one signature of sql/function for a
// whole batch of rows. This package defines its type (Func, or SetFunc for a set-returning
// function), its registration (Entry), what it may use while it runs (Env), and helpers that read
// arguments and write results.
//
// # Bulk kernels and row kernels
//
// A bulk kernel computes all rows in a loop without branches, including rows that are NULL or not
// selected. Those rows hold arbitrary values and must not cause an error. So the loop only notes
// that something has overflowed, and AnyFails then checks whether that was in a row that matters.
//
// A row kernel visits only the selected rows.
//
// # NULL
//
// A strict function returns NULL if any argument is NULL, and the interpreter handles that for its
// kernel. It merges the null bitmaps of the arguments before the call, removes the NULL rows from a
// row kernel's selection, and zeroes their slots afterwards. Any other kernel tests its arguments
// and calls SetNull itself.
//
// # Memory and cancellation
//
// A call of repeat over one batch can ask for terabytes, so each run of a program has a budget for
// the text that it produces. A kernel whose results may be longer than its arguments calls
// Env.Reserve before it appends each result. A kernel whose results are about as long as its
// arguments may append first, and calls Env.CheckSize after every few results. Both calls cost one
// comparison while the budget lasts. When it is used up, they return ErrBatchTooLarge, and the
// interpreter runs again on fewer rows. If the batch cannot be split, they charge the excess to the
// statement's memory instead.
//
// A kernel that can spend a long time on one value calls Env.Work as it goes, to find out whether
// the statement has been cancelled. Lower packages, such as the JSON parser, do the same through
// the Progress function of Env.Values.
//
// # Performance
//
// The small helpers (Mask, Spans.Get, SetBit, EndValue, Env.Work and the like) run once for each
// row and must stay small enough for the compiler to inline. After its first batch a kernel should
// not allocate; one that needs buffers keeps them in the closure that Entry.Bind returns.
//
// An Env and the kernels bound to a program belong to one goroutine.
package kernel
