// Package eval is the folder of the expression compiler and the built-in functions.
//
// The code in this folder may touch expressions, never transactions.
//
//   - kernel: the contract that built-in functions are written against: batches, NULL, memory and
//     cancellation.
//   - builtin: the built-in functions, operators and casts, in one subpackage for each family of
//     types.
//   - compute: the expression compiler and its interpreter.
package eval
