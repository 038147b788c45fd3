// Package builtin finds the kernel of each built-in scalar function, operator, cast and
// set-returning function. The kernels are in its subpackages, one for each family of types.
// Aggregates and window functions are in executor/operator/agg and executor/operator/window.
//
// To add a function, declare its signature in sql/function, write its kernel against
// executor/eval/kernel, and list the kernel in the Entries or SetEntries table of its family. A test of
// this package fails for a signature without a kernel and for a kernel without a signature. The
// tests of executor/eval/compute compare the results of all families with those recorded from
// PostgreSQL.
package builtin
