// Package array has the kernels over arrays, records and enumerations, whose types are known only
// where a call is bound. The format of arrays and records is defined in kv/nested.
//
// A cast of an array and x op ANY (array) compile a small program of their own and run it on
// batches of elements.
package array
